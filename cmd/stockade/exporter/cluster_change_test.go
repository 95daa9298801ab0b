package exporter

import (
	"context"
	"encoding/base64"
	"errors"
	"iter"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/client"
)

// cursorIn returns the cursor of a log index in a cluster with one shard.
func cursorIn(cluster, index byte) string {
	return base64.RawURLEncoding.EncodeToString([]byte{1, cluster, 0, 0, 0, index, 0})
}

var (
	oldPosition = cursorIn('a', 9)
	newRecovery = cursorIn('b', 1)
	newPosition = cursorIn('b', 5)
)

// replacedCluster has replaced the cluster of oldPosition. A stream without a cursor still starts in the old cluster.
type replacedCluster struct {
	Cluster
	restoredFrom time.Time // The restore ends at this time, or never if it is zero.
	err          error
}

func (c *replacedCluster) RestoredBackup(context.Context) (api.Time, time.Duration, error) {
	if c.restoredFrom.IsZero() || time.Now().Before(c.restoredFrom) {
		return 0, 0, c.err
	}
	return 1, time.Hour, nil
}

func (*replacedCluster) stream(ctx context.Context, after string) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		if after == newRecovery {
			yield(api.Event{Cursor: newPosition}, nil)
			<-ctx.Done()
			return
		}
		if after == "" {
			yield(api.Event{Cursor: oldPosition}, nil)
		}
		yield(api.Event{}, gapError(newRecovery))
	}
}

func TestPositionBelongsToOneCluster(t *testing.T) {
	const offer = "restart with --after "
	sinks := map[string]func(t *testing.T) Sink{
		"file":    func(t *testing.T) Sink { return &File{Path: filepath.Join(t.TempDir(), "events")} },
		"webhook": func(t *testing.T) Sink { return newReceiver(t).newWebhook() },
	}
	for name, c := range map[string]struct {
		stored, initial string
		restoreTakes    time.Duration
		err             error
		want, wantLog   string
	}{
		"an unrelated cluster":           {stored: oldPosition, want: oldPosition, wantLog: offer + newRecovery},
		"a replacement during a stream":  {want: oldPosition, wantLog: offer + newRecovery},
		"--after oldest":                 {stored: oldPosition, initial: client.Oldest, want: oldPosition, wantLog: offer},
		"--after of the old cluster":     {stored: oldPosition, initial: cursorIn('a', 1), want: oldPosition, wantLog: offer},
		"an unknown state":               {stored: oldPosition, err: errors.New("out of order"), want: oldPosition, wantLog: "out of order"},
		"the offered --after":            {stored: oldPosition, initial: newRecovery, want: newPosition},
		"any --after of the new cluster": {stored: oldPosition, initial: cursorIn('b', 3), want: newPosition},
		"a running restore":              {stored: oldPosition, restoreTakes: 30 * time.Second, want: newPosition},
		"a gap in the same cluster":      {stored: cursorIn('b', 0), err: errors.New("not to be asked"), want: newPosition},
	} {
		for kind, newSink := range sinks {
			t.Run(kind+" and "+name, func(t *testing.T) {
				simtime.Test(t, func(t *testing.T) {
					sink, cluster, log := newSink(t), &replacedCluster{err: c.err}, new(clitest.SyncBuffer)
					if c.restoreTakes > 0 {
						cluster.restoredFrom = time.Now().Add(c.restoreTakes)
					}
					if c.stored != "" {
						_, openErr := sink.Open(t.Context())
						_, writeErr := sink.Write(t.Context(), nil, c.stored)
						noError(t, errors.Join(openErr, writeErr, sink.Close()))
					}
					w := &Exporter{
						StreamEvents: cluster.stream, Sink: sink, InitialCursor: c.initial, Cluster: cluster,
						Log: slog.New(slog.NewTextHandler(log, nil)),
					}
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					noError(t, w.Run(ctx))

					position, err := sink.Open(t.Context())
					noError(t, errors.Join(err, sink.Close()))
					if position != c.want || !strings.Contains(log.String(), c.wantLog) {
						t.Errorf("the position is %q, want %q and %q in the log:\n%s", position, c.want, c.wantLog, log)
					}
					if hasGap := w.metrics.gaps.Load() > 0; hasGap != (c.want == newPosition) {
						t.Errorf("the exporter counted %d gaps, want one only if it has continued", w.metrics.gaps.Load())
					}
				})
			})
		}
	}
}
