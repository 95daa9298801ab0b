package eventloop

import (
	"context"
	"net"
	"testing"
	"time"

	"stockade/internal/connlimit"
	"stockade/internal/testutil/simtime"
)

// idlePort is a listener whose connections do nothing.
type idlePort struct{ net.Listener }

func (idlePort) Accept() (net.Conn, error) { return new(net.TCPConn), nil }
func (idlePort) Close() error              { return nil }

func TestDrainDuration(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		closesAfter, extendsFor, timeout time.Duration
		want                             time.Duration
	}{
		"the last connection ends":       {idleGrace / 10, 0, never, idleGrace / 10},
		"a connection stays idle":        {never, 0, never, idleGrace},
		"a connection becomes idle late": {never, idleGrace / 2, never, idleGrace * 3 / 2},
		"connections keep becoming idle": {never, never, never, maxGracePeriods * idleGrace},
		"the shutdown has little time":   {never, 0, idleGrace, idleGrace / 4},
	} {
		simtime.Test(t, func(t *testing.T) {
			d := newDrain()
			conn, err := d.listen(idlePort{}, 1).Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer time.AfterFunc(c.closesAfter, conn.(*connlimit.Conn).Release).Stop()
			for at := idleGrace / 2; at <= min(c.extendsFor, 2*c.want); at += idleGrace / 2 {
				defer time.AfterFunc(at, d.extendGrace).Stop()
			}
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			start := time.Now()
			d.run(ctx)
			if got := time.Since(start); got < c.want || got > c.want+drainPollInterval {
				t.Errorf("%s: the drain took %v, want %v", name, got, c.want)
			}
		})
	}
}
