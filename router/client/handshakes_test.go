package client

import (
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/certs"
	"stockade/router/api"
)

// TestCrowdCompletesItsHandshakes gives the client its share of a busy node, which is one handshake per second.
func TestCrowdCompletesItsHandshakes(t *testing.T) {
	node := &slowTLSNode{latency: 300 * time.Millisecond}
	node.run(t, func(t *testing.T, c *Client) {
		var rejected atomic.Int64
		turns := time.NewTicker(time.Second)
		defer turns.Stop()
		calls := []func(){
			func() { _ = crowdCalls["browse"](t.Context(), c) },
			func() { _ = crowdCalls["token"](t.Context(), c) },
			func() { _ = crowdCalls["reserve"](t.Context(), c) },
			func() { _, _ = c.Reserve(t.Context(), "", api.ReserveRequest{SKU: "demo", Quantity: 1, WaitMS: 5000}) },
		}
		for _, call := range calls {
			call()
		}
		node.onHello = func(*tls.ClientHelloInfo) error {
			select {
			case <-turns.C:
				return nil
			case <-time.After(5 * time.Second):
				rejected.Add(1)
				return certs.ErrTooManyHandshakes
			}
		}
		var running sync.WaitGroup
		for range 300 {
			for _, call := range calls {
				running.Go(call)
			}
			time.Sleep(30 * time.Millisecond)
		}
		running.Wait()
		if n := rejected.Load(); n != 0 {
			t.Errorf("%d of %d handshakes waited in vain, want 0", n, node.handshakes.Load())
		}
	})
}

// TestConfirmationsShareScarceConnection leaves the client with one connection to a busy node.
func TestConfirmationsShareScarceConnection(t *testing.T) {
	node := &slowTLSNode{latency: 170 * time.Millisecond}
	node.run(t, func(t *testing.T, c *Client) {
		confirm := func() {
			began, limit := time.Now(), time.Second
			_, err := c.Confirm(t.Context(), "r-1")
			isDecided := err == nil || errors.Is(err, InsufficientStock) // The node rejects the items of a batch.
			if took := time.Since(began); !isDecided || took > limit {
				t.Errorf("Confirm returned %v after %v, want a decision within %v", err, took, limit)
			}
		}
		confirm()
		node.handshakeDelay.Store(int64(time.Minute))
		var running sync.WaitGroup
		for range 60 {
			running.Go(confirm)
			time.Sleep(33 * time.Millisecond)
		}
		running.Wait()
	})
}

// TestHandshakesDescribeTheirConnections also checks that the additional connections of one group delay neither the first
// connection of another group, nor any connection for actions.
func TestHandshakesDescribeTheirConnections(t *testing.T) {
	var offered atomic.Pointer[[]string]
	node := &slowTLSNode{latency: 100 * time.Millisecond, onHello: func(hello *tls.ClientHelloInfo) error {
		offered.Store(&hello.SupportedProtos)
		if slices.Contains(hello.SupportedProtos, certs.AdditionalHint) {
			time.Sleep(time.Second)
		}
		return nil
	}}
	node.run(t, func(t *testing.T, c *Client) {
		expect := func(name string, call func(), hints ...string) {
			go call()
			synctest.Wait()
			want := append([]string{"http/1.1"}, hints...)
			if got := offered.Swap(nil); got == nil || !slices.Equal(*got, want) {
				t.Errorf("the handshake of %s offered %v, want %v", name, got, want)
			}
		}
		read := func() { _ = crowdCalls["browse"](t.Context(), c) }
		confirm := func() { _, _ = c.Confirm(t.Context(), "r-1") }
		expect("the first read", read)
		expect("the second read", read, certs.AdditionalHint)
		expect("the third read", read, certs.AdditionalHint)
		expect("the first reservation", func() { _ = crowdCalls["reserve"](t.Context(), c) })
		expect("the first confirmation", confirm, certs.UrgentHint)
		expect("the second confirmation", confirm, certs.UrgentHint, certs.AdditionalHint)
		time.Sleep(2 * idleConnTimeout)
		expect("a confirmation after all connections were closed", confirm, certs.UrgentHint)
	})
}

// TestRetiredConnectionIsReplacedAtOnce retires the only connection to a busy node, which postpones all additional
// handshakes.
func TestRetiredConnectionIsReplacedAtOnce(t *testing.T) {
	for _, callers := range []int{1, 8} {
		node := &slowTLSNode{latency: time.Millisecond, onHello: func(hello *tls.ClientHelloInfo) error {
			if slices.Contains(hello.SupportedProtos, certs.AdditionalHint) {
				time.Sleep(5 * time.Second)
			}
			return nil
		}}
		node.run(t, func(t *testing.T, c *Client) {
			browse := func() error { return crowdCalls["browse"](t.Context(), c) }
			burstOfRejections(t, callers, browse)
			for range 5 {
				node.retiresNext.Store(true)
				began, want := time.Now(), time.Duration(callers)*node.latency
				burstOfRejections(t, callers, browse)
				if took := time.Since(began); took > want {
					t.Errorf("%d calls took %v, want at most %v", callers, took, want)
				}
			}
		})
	}
}
