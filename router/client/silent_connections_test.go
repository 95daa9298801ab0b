package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"stockade/router/api"
)

// forgettableConn loses what is written to it once a middlebox has forgotten it.
type forgettableConn struct {
	net.Conn
	isForgotten func() bool
}

func (c forgettableConn) Write(b []byte) (int, error) {
	if c.isForgotten() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// openUrgentConnections leaves many idle connections for actions, and returns a call that uses them. The node rejects that call.
func openUrgentConnections(t *testing.T, c *Client) (act func() error) {
	c.disableBatching = true
	act = func() error {
		_, err := c.Extend(t.Context(), "r-1", time.Minute)
		return err
	}
	burstOfRejections(t, 40, act)
	time.Sleep(time.Second)
	return act
}

func TestForgottenConnectionsCostOneAttempt(t *testing.T) {
	node := &slowTLSNode{latency: 100 * time.Millisecond}
	node.run(t, func(t *testing.T, c *Client) {
		var opened, forgotten atomic.Int64
		dial := dialerOf(c).dialTCP
		dialerOf(c).dialTCP = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			number := opened.Add(1)
			return forgettableConn{conn, func() bool { return number <= forgotten.Load() }}, err
		}
		act := openUrgentConnections(t, c)
		forgotten.Store(opened.Load())
		for _, wantAttempts := range []int{2, 1, 1} {
			if e, ok := errors.AsType[*Error](act()); !ok || !errors.Is(e, InsufficientStock) || e.Attempts != wantAttempts {
				t.Errorf("with %d forgotten connections, a call returned %+v, want a response in attempt %d", forgotten.Load(), e, wantAttempts)
			}
		}
	})
}

// TestBusyNodeKeepsItsUrgentConnections lets a call time out at a node that stalls, and completes no further handshake.
func TestBusyNodeKeepsItsUrgentConnections(t *testing.T) {
	const stall = 8 * time.Second
	for _, timeout := range []time.Duration{20 * time.Millisecond, 3 * time.Second} {
		var stallsUntil, probes atomic.Int64
		node := &slowTLSNode{latency: 100 * time.Millisecond}
		node.onRequest = func(r *http.Request, _ []byte) {
			if r.Method == http.MethodHead {
				probes.Add(1)
			}
			time.Sleep(time.Until(time.UnixMilli(stallsUntil.Load())))
		}
		node.run(t, func(t *testing.T, c *Client) {
			act := openUrgentConnections(t, c)
			time.Sleep(minIdleTimeBeforeProbe)
			node.handshakeDelay.Store(int64(time.Minute))
			stallsUntil.Store(time.Now().Add(stall).UnixMilli())
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			_, _ = c.Extend(ctx, "r-1", time.Minute)
			time.Sleep(stall + time.Second)
			began := time.Now()
			burstOfRejections(t, 30, act)
			if took := time.Since(began); took != node.latency {
				t.Errorf("30 actions took %v, want %v, because each has an open connection", took, node.latency)
			}
			if (probes.Load() > 0) != (timeout > minSilenceBeforeProbes) {
				t.Errorf("a call with a timeout of %v caused %d probes, want some only after a long silence", timeout, probes.Load())
			}
		})
	}
}

// silenceFirstAddresses gives the node's name three addresses, of which only the last one works.
func silenceFirstAddresses(d *dialer) {
	d.lookUp = func(context.Context, string) ([]string, error) {
		return []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"}, nil
	}
	dial := d.dialTCP
	d.dialTCP = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == "192.0.2.3:1" {
			return dial(ctx, network, "example.com:1")
		}
		sleep(ctx, dialTimeout)
		return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
	}
}

func TestOtherAddressesOfANameAreTried(t *testing.T) {
	node := &slowTLSNode{latency: time.Millisecond}
	node.handshakeDelay.Store(int64(time.Millisecond))
	node.run(t, func(t *testing.T, c *Client) {
		silenceFirstAddresses(dialerOf(c))
		began := time.Now()
		_, err := c.Reserve(t.Context(), "", api.ReserveRequest{SKU: "demo", Quantity: 1})
		if took, want := time.Since(began), dialTimeout+2*time.Millisecond; !errors.Is(err, InsufficientStock) || took != want {
			t.Errorf("the call returned %v after %v, want a response after %v", err, took, want)
		}
		for _, err := range c.Events(t.Context(), "") {
			if err != nil {
				t.Errorf("the stream ended with %v, want an event", err)
			}
			break
		}
	})
}
