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

// TestBusyNodeKeepsItsUrgentConnections lets one attempt time out at a node that completes no further handshake.
func TestBusyNodeKeepsItsUrgentConnections(t *testing.T) {
	var stallsNext atomic.Bool
	node := &slowTLSNode{latency: 100 * time.Millisecond}
	node.onRequest = func(*http.Request, []byte) {
		if stallsNext.Swap(false) {
			time.Sleep(DefaultTimeout)
		}
	}
	node.run(t, func(t *testing.T, c *Client) {
		act := openUrgentConnections(t, c)
		node.handshakeDelay.Store(int64(time.Minute))
		stallsNext.Store(true)
		burstOfRejections(t, 1, act)
		began := time.Now()
		burstOfRejections(t, 30, act)
		if took := time.Since(began); took != node.latency {
			t.Errorf("30 actions took %v, want %v, because each has an open connection", took, node.latency)
		}
	})
}

func TestOtherAddressesOfANameAreTried(t *testing.T) {
	node := &slowTLSNode{latency: time.Millisecond}
	node.run(t, func(t *testing.T, c *Client) {
		d := dialerOf(c)
		d.lookUp = func(context.Context, string) ([]string, error) {
			return []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"}, nil
		}
		dial := d.dialTCP
		d.dialTCP = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == "192.0.2.3:1" {
				return dial(ctx, network, "example.com:1")
			}
			time.Sleep(dialTimeout)
			return nil, &net.OpError{Op: "dial", Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}, Err: os.ErrDeadlineExceeded}
		}
		began := time.Now()
		_, err := c.Reserve(t.Context(), "", api.ReserveRequest{SKU: "demo", Quantity: 1})
		if took, want := time.Since(began), 2*dialTimeout+node.latency; !errors.Is(err, InsufficientStock) || took != want {
			t.Errorf("the call returned %v after %v, want a response after %v", err, took, want)
		}
	})
}
