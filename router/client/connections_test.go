package client

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

// slowTLSNode is a sold-out node that delays its handshakes and its responses.
type slowTLSNode struct {
	handshakeDelay atomic.Int64
	handshakes     atomic.Int64
	latency        time.Duration
	lastTimeout    atomic.Value                       // The X-Timeout-Ms header of the last request.
	onHello        func(*tls.ClientHelloInfo) error   // It can delay or reject a handshake, and may be nil.
	retiresNext    atomic.Bool                        // The next response closes its connection.
	onRequest      func(r *http.Request, body []byte) // It can delay a response, and may be nil.
}

func (n *slowTLSNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.lastTimeout.Store(r.Header.Get("X-Timeout-Ms"))
	body, _ := io.ReadAll(r.Body)
	if n.onRequest != nil {
		n.onRequest(r, body)
	}
	if r.URL.Path == "/v1/events" {
		_, _ = io.WriteString(w, `{"cursor":"c1"}`+"\n")
		return
	}
	var request struct {
		WaitMS                        int64 `json:"wait_ms"`
		Reservations, Actions, Tokens []json.RawMessage
	}
	_ = json.Unmarshal(body, &request) // Only reservations and batches have these fields.
	timeout, _ := time.ParseDuration(r.Header.Get("X-Timeout-Ms") + "ms")
	wait := min(time.Duration(request.WaitMS)*time.Millisecond, timeout-2*n.latency)
	time.Sleep(n.latency + max(0, wait))
	reply := replySoldOut(&fakeRequest{path: r.URL.Path, keys: []string{""}})
	if items := len(request.Reservations) + len(request.Actions) + len(request.Tokens); items > 0 {
		rejection := api.BatchResult{Status: reply.status, Problem: new(reply.body.(api.Problem))}
		reply = fakeReply{status: http.StatusOK, body: api.BatchAnswer{Results: slices.Repeat([]api.BatchResult{rejection}, items)}}
	}
	if n.retiresNext.Swap(false) {
		w.Header().Set("Connection", "close")
	}
	w.WriteHeader(reply.status)
	_ = json.NewEncoder(w).Encode(reply.body)
}

// run runs a test in virtual time, with a client that reaches the node through its default transport.
func (n *slowTLSNode) run(t *testing.T, test func(t *testing.T, c *Client)) {
	t.Helper()
	simtime.Test(t, func(t *testing.T) {
		const address = "example.com:1" // The test certificate has this name. The network is in memory.
		network := memnet.New()
		listener, err := network.Host("node").Listen(address)
		if err != nil {
			t.Fatal(err)
		}
		server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: n, ErrorLog: log.New(io.Discard, "", 0)}}
		server.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			n.handshakes.Add(1)
			time.Sleep(time.Duration(n.handshakeDelay.Load()))
			if n.onHello != nil {
				return server.TLS, n.onHello(hello)
			}
			return server.TLS, nil
		}}
		server.StartTLS()
		defer server.Close()
		defer time.Sleep(time.Minute) // The handshakes end.
		trust := server.Client().Transport.(*http.Transport).TLSClientConfig
		c, err := New(Config{Nodes: []string{address}, FixedNodes: true, TLS: trust})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		d := dialerOf(c)
		d.transport.Proxy = nil
		d.lookUp = func(context.Context, string) ([]string, error) { return nil, nil }
		d.dialTCP = func(ctx context.Context, _, address string) (net.Conn, error) {
			return network.Host("shop").Dial(ctx, "", address)
		}
		test(t, c)
	})
}

func dialerOf(c *Client) *dialer { return c.http.Transport.(*transport).dialer }

// burstOfRejections starts calls that must all be rejected as sold out, and waits for them.
func burstOfRejections(t *testing.T, calls int, call func() error) {
	var running sync.WaitGroup
	var firstFailure sync.Once
	for range calls {
		running.Go(func() {
			if err := call(); !errors.Is(err, InsufficientStock) {
				firstFailure.Do(func() { t.Errorf("a call of the burst returned %v, want %v", err, InsufficientStock) })
			}
		})
	}
	running.Wait()
}

func TestSlowHandshakesAreFewAndFinish(t *testing.T) {
	suite.Require(t, suite.Slow)
	const handshakeTime = 3500 * time.Millisecond
	node := &slowTLSNode{latency: time.Millisecond}
	node.handshakeDelay.Store(int64(handshakeTime))
	node.run(t, func(t *testing.T, c *Client) {
		burstOfRejections(t, 300, func() error { return crowdCalls["browse"](t.Context(), c) })
		time.Sleep(time.Minute)
		if got, want := node.handshakes.Load(), int64(handshakeTime/stuckHandshakeTime+2)*maxOpeningConns; got > want {
			t.Errorf("the client started %d handshakes, want at most %d", got, want)
		}
	})
}

// TestBusyNodeGetsNoFurtherHandshakes lets many callers share one open connection while the next ones are being opened.
func TestBusyNodeGetsNoFurtherHandshakes(t *testing.T) {
	node := &slowTLSNode{latency: 10 * time.Millisecond}
	node.run(t, func(t *testing.T, c *Client) {
		browse := func() error { return crowdCalls["browse"](t.Context(), c) }
		burstOfRejections(t, 1, browse)
		node.handshakeDelay.Store(int64(5 * time.Second))
		for range 8 {
			burstOfRejections(t, 50, browse)
		}
		if got := node.handshakes.Load(); got != 1+maxOpeningConns {
			t.Errorf("the client started %d handshakes, want %d", got, 1+maxOpeningConns)
		}
	})
}

// TestColdBurstSucceeds sends bursts over a round trip of 10 ms. Each needs most of the timeout, or more connections
// than the client can open within it.
func TestColdBurstSucceeds(t *testing.T) {
	suite.Require(t, suite.Slow)
	const roundTrip = 10 * time.Millisecond
	wait := func(ms int64) func(context.Context, *Client) error {
		return func(ctx context.Context, c *Client) error {
			_, err := c.Reserve(ctx, "", api.ReserveRequest{SKU: "demo", Quantity: 1, WaitMS: ms})
			return err
		}
	}
	for _, row := range []struct {
		name  string
		call  func(context.Context, *Client) error
		calls int
	}{
		{"reads of different SKUs", crowdCalls["browse"], 2500},
		{"short waits", wait(100), 1000},
		{"long waits", wait(900), 1000},
	} {
		t.Run(row.name, func(t *testing.T) {
			node := &slowTLSNode{latency: roundTrip}
			node.handshakeDelay.Store(int64(2 * roundTrip))
			node.run(t, func(t *testing.T, c *Client) {
				c.defaultCallTimeout = time.Second // A short timeout keeps the bursts small.
				burstOfRejections(t, row.calls, func() error { return row.call(t.Context(), c) })
			})
		})
	}
}

func TestOneStalledHandshakeDelaysNoOtherCall(t *testing.T) {
	suite.Require(t, suite.Slow)
	node := &slowTLSNode{latency: time.Millisecond}
	node.run(t, func(t *testing.T, c *Client) {
		wait := func(ctx context.Context) error {
			_, err := c.Reserve(ctx, "", api.ReserveRequest{SKU: "demo", Quantity: 1, WaitMS: 5000})
			return err
		}
		node.handshakeDelay.Store(int64(time.Minute))
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		_ = wait(ctx)
		node.handshakeDelay.Store(int64(50 * time.Millisecond))
		go func() { _ = wait(t.Context()) }()
		time.Sleep(time.Millisecond)
		if got := node.handshakes.Load(); got != 2 {
			t.Errorf("the client started %d handshakes for two calls, want 2", got)
		}
		time.Sleep(stuckHandshakeTime)
		burstOfRejections(t, 500, func() error { return wait(t.Context()) })
	})
}

func TestStreamDoesNotWaitForStalledHandshake(t *testing.T) {
	node := new(slowTLSNode)
	node.handshakeDelay.Store(int64(time.Minute))
	node.run(t, func(t *testing.T, c *Client) {
		began := time.Now()
		err := c.readEvents(t.Context(), c.nodes.seeds[0], "", nil)
		if took := time.Since(began); err == nil || took != minConnectionWait {
			t.Errorf("readEvents returned %v after %v, want an error after %v", err, took, minConnectionWait)
		}
	})
}

// TestStalledHandshakesDoNotBlockAnAddress simulates a load balancer that replaces a frozen node.
func TestStalledHandshakesDoNotBlockAnAddress(t *testing.T) {
	suite.Require(t, suite.Slow)
	node := &slowTLSNode{latency: time.Millisecond}
	node.handshakeDelay.Store(int64(time.Minute))
	node.run(t, func(t *testing.T, c *Client) {
		time.AfterFunc(time.Second/2, func() { node.handshakeDelay.Store(0) })
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		burstOfRejections(t, 300, func() error { return crowdCalls["browse"](ctx, c) })
	})
}

func TestWaitForConnectionCountsTowardTheTimeout(t *testing.T) {
	node := new(slowTLSNode)
	node.handshakeDelay.Store(int64(800 * time.Millisecond))
	node.run(t, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		burstOfRejections(t, 1, func() error { return crowdCalls["reserve"](ctx, c) })
		if got := node.lastTimeout.Load(); got != "200" {
			t.Errorf("the node got a timeout of %v ms, want the remaining 200 ms", got)
		}
	})
}

func TestReservationIsNotSentAtItsDeadline(t *testing.T) {
	node := &slowTLSNode{latency: time.Second}
	const timeout = 5 * time.Second
	node.handshakeDelay.Store(int64(timeout - 200*time.Millisecond))
	node.run(t, func(t *testing.T, c *Client) {
		c.defaultCallTimeout = timeout
		if err := crowdCalls["reserve"](t.Context(), c); !errors.Is(err, ErrNothingDone) {
			t.Errorf("Reserve returned %v, want ErrNothingDone", err)
		}
	})
}

func TestBurstOfWaitsConnectsToDistantNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	node := &slowTLSNode{latency: 50 * time.Millisecond}
	node.handshakeDelay.Store(int64(100 * time.Millisecond))
	node.run(t, func(t *testing.T, c *Client) {
		burstOfRejections(t, 200, func() error {
			_, err := c.Reserve(t.Context(), "", api.ReserveRequest{SKU: "demo", Quantity: 1, WaitMS: 7000})
			return err
		})
	})
}

func TestConfirmationNeedsNoNewConnection(t *testing.T) {
	node := &slowTLSNode{latency: 100 * time.Millisecond}
	node.run(t, func(t *testing.T, c *Client) {
		burstOfRejections(t, 1, func() error { return crowdCalls["reserve"](t.Context(), c) })
		node.handshakeDelay.Store(int64(time.Minute))
		for range 100 {
			go func() { _ = crowdCalls["browse"](t.Context(), c) }()
		}
		began, want := time.Now(), node.latency
		if _, err := c.Confirm(t.Context(), "r-1"); err != nil || time.Since(began) > want {
			t.Errorf("Confirm returned %v after %v, want success within %v", err, time.Since(began), want)
		}
	})
}

// TestConfirmationPassesFrozenNodeBehindLoadBalancer stalls the first handshakes of a confirmation while reads get responses.
func TestConfirmationPassesFrozenNodeBehindLoadBalancer(t *testing.T) {
	node := &slowTLSNode{latency: 10 * time.Millisecond}
	node.run(t, func(t *testing.T, c *Client) {
		go func() {
			for range 100 {
				_ = crowdCalls["read"](t.Context(), c)
				time.Sleep(100 * time.Millisecond)
			}
		}()
		time.Sleep(time.Second)
		node.handshakeDelay.Store(int64(time.Minute))
		time.AfterFunc(stuckHandshakeTime/2, func() { node.handshakeDelay.Store(0) })
		ctx, cancel := context.WithTimeout(t.Context(), 2*stuckHandshakeTime)
		defer cancel()
		if _, err := c.Confirm(ctx, "r-1"); err != nil {
			t.Errorf("Confirm returned %v, want success", err)
		}
	})
}

// TestBurstReportsUntrustedCertificate starts more calls than can make a handshake each.
func TestBurstReportsUntrustedCertificate(t *testing.T) {
	node := new(slowTLSNode)
	node.handshakeDelay.Store(int64(100 * time.Millisecond))
	node.run(t, func(t *testing.T, c *Client) {
		dialerOf(c).transport.TLSClientConfig.ServerName = "wrong.invalid"
		var running sync.WaitGroup
		for range 300 {
			running.Go(func() {
				if err := crowdCalls["browse"](t.Context(), c); KindOf(err) != api.KindInvalid || !isMisconfigured(err) {
					t.Errorf("got %v of kind %s, want a certificate error of kind invalid", err, KindOf(err))
				}
			})
		}
		running.Wait()
	})
}

// TestBurstPassesOneBadCertificate opens many connections through a load balancer before the first response arrives.
func TestBurstPassesOneBadCertificate(t *testing.T) {
	node := &slowTLSNode{latency: time.Second}
	node.handshakeDelay.Store(int64(10 * time.Millisecond))
	node.run(t, func(t *testing.T, c *Client) {
		var handshakes atomic.Int64
		dialerOf(c).transport.TLSClientConfig.VerifyConnection = func(tls.ConnectionState) error {
			if handshakes.Add(1)%3 == 0 {
				return &tls.CertificateVerificationError{Err: errors.New("unknown authority")}
			}
			return nil
		}
		burstOfRejections(t, 60, func() error { return crowdCalls["browse"](t.Context(), c) })
	})
}

// TestCallsKeepTheirPlaceUntilAConnectionIsFree leaves the client with one connection to a node that is slow but responds.
// Each call must get that connection in its first attempt, with its whole timeout.
func TestCallsKeepTheirPlaceUntilAConnectionIsFree(t *testing.T) {
	calls := map[string]func(context.Context, *Client) error{
		"read": crowdCalls["browse"],
		"cancellation": func(ctx context.Context, c *Client) error {
			_, err := c.Cancel(ctx, "r-1") // The node rejects it, and the error has the number of attempts.
			return err
		},
	}
	for name, call := range calls {
		node := &slowTLSNode{latency: 900 * time.Millisecond}
		node.run(t, func(t *testing.T, c *Client) {
			c.disableBatching = true
			_ = call(t.Context(), c)
			node.handshakeDelay.Store(int64(time.Minute))
			var running sync.WaitGroup
			for range 6 {
				running.Go(func() {
					if err, _ := errors.AsType[*Error](call(t.Context(), c)); !errors.Is(err, InsufficientStock) || err.Attempts != 1 {
						t.Errorf("a %s returned %+v, want a rejection after 1 attempt", name, err)
					}
				})
			}
			running.Wait()
			if got := node.lastTimeout.Load(); got != "2000" {
				t.Errorf("the last %s had a timeout of %v ms, want 2000 ms", name, got)
			}
		})
	}
}

// TestConfirmationTakesTheNextFreeConnection keeps the only connection busy with a crowd of reads.
func TestConfirmationTakesTheNextFreeConnection(t *testing.T) {
	node := &slowTLSNode{latency: 100 * time.Millisecond}
	node.run(t, func(t *testing.T, c *Client) {
		browse := func() error { return crowdCalls["browse"](t.Context(), c) }
		burstOfRejections(t, 1, browse)
		node.handshakeDelay.Store(int64(time.Minute))
		for range 50 {
			go func() { _ = browse() }()
		}
		synctest.Wait()
		began, want := time.Now(), 2*node.latency
		if _, err := c.Confirm(t.Context(), "r-1"); err != nil || time.Since(began) > want {
			t.Errorf("Confirm returned %v after %v, want success within %v", err, time.Since(began), want)
		}
	})
}

// TestCrowdLeavesOtherCallsTheirConnection lets the node accept no further connection during a crowd.
func TestCrowdLeavesOtherCallsTheirConnection(t *testing.T) {
	wait := func(ctx context.Context, c *Client) error {
		_, err := c.Reserve(ctx, "", api.ReserveRequest{SKU: "demo", Quantity: 1, WaitMS: 5000})
		return err
	}
	for _, row := range []struct {
		name         string
		other, crowd func(context.Context, *Client) error
	}{
		{"a reservation among reads", crowdCalls["reserve"], crowdCalls["browse"]},
		{"a reservation among waits", crowdCalls["reserve"], wait},
		{"a read among waits", crowdCalls["read"], wait},
	} {
		node := &slowTLSNode{latency: 500 * time.Millisecond}
		node.run(t, func(t *testing.T, c *Client) {
			call := func() error { return row.other(t.Context(), c) }
			burstOfRejections(t, 1, call)
			node.handshakeDelay.Store(int64(time.Minute))
			for range connectingSlots {
				go func() { _ = row.crowd(t.Context(), c) }()
			}
			synctest.Wait()
			began := time.Now()
			burstOfRejections(t, 1, call)
			if took := time.Since(began); took != node.latency {
				t.Errorf("%s took %v, want %v", row.name, took, node.latency)
			}
		})
	}
}

// TestCallLeavesNodeThatAcceptsNoConnection stalls all new connections to a node that responds on an open one.
func TestCallLeavesNodeThatAcceptsNoConnection(t *testing.T) {
	server := &slowTLSNode{latency: 10 * time.Millisecond}
	server.run(t, func(t *testing.T, c *Client) {
		burstOfRejections(t, 1, func() error { return crowdCalls["reserve"](t.Context(), c) })
		stalled, dial := c.nodes.seeds[0], dialerOf(c).dialTCP
		dialerOf(c).dialTCP = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == "example.com:2" {
				return dial(ctx, network, "example.com:1")
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}
		c.nodes.seeds = []*node{stalled, {baseURL: "https://example.com:2"}}
		go func() {
			for range 100 {
				c.nodes.recordResponse(stalled)
				time.Sleep(100 * time.Millisecond)
			}
		}()
		for range c.nodes.seeds {
			began := time.Now()
			burstOfRejections(t, 1, func() error { return crowdCalls["read"](t.Context(), c) })
			if took, want := time.Since(began), minConnectionWait+server.latency; took > want {
				t.Errorf("the read took %v, want at most %v", took, want)
			}
		}
	})
}

func TestBatchOfCanceledCallsIsNotSent(t *testing.T) {
	node := &slowTLSNode{latency: time.Millisecond}
	node.handshakeDelay.Store(int64(4 * time.Second))
	node.run(t, func(t *testing.T, c *Client) {
		c.batchLimits.maxCalls.Store(maxBatchCalls)
		ctx, cancel := context.WithCancel(t.Context())
		for range 50 {
			go func() { _ = crowdCalls["reserve"](ctx, c) }()
		}
		time.Sleep(time.Second)
		cancel()
		time.Sleep(DefaultTimeout)
		if timeout := node.lastTimeout.Load(); timeout != nil {
			t.Errorf("the node got a request with a timeout of %v ms, want none", timeout)
		}
	})
}

func TestBatchOmitsCallsThatWereCanceledBeforeItsConnection(t *testing.T) {
	const handshakeTime = 4 * time.Second
	node := &slowTLSNode{latency: time.Millisecond}
	node.handshakeDelay.Store(int64(handshakeTime))
	node.onRequest = func(_ *http.Request, body []byte) {
		if strings.Contains(string(body), "left") {
			t.Errorf("the node got %s, want no canceled reservation", body)
		}
	}
	node.run(t, func(t *testing.T, c *Client) {
		c.batchLimits.maxCalls.Store(maxBatchCalls)
		leaving, leave := context.WithCancel(t.Context())
		time.AfterFunc(handshakeTime-time.Millisecond, leave)
		var calls atomic.Int64
		began := time.Now()
		burstOfRejections(t, 50, func() error {
			if calls.Add(1)%2 == 0 {
				_, _ = c.Reserve(leaving, "", api.ReserveRequest{SKU: "left", Quantity: 1})
				return InsufficientStock
			}
			_, err := c.Reserve(t.Context(), "", api.ReserveRequest{SKU: "stayed", Quantity: 1})
			if e, ok := errors.AsType[*Error](err); ok && e.Attempts != 1 {
				t.Errorf("a call that stayed needed %d attempts, want 1", e.Attempts)
			}
			return err
		})
		if took := time.Since(began); took > handshakeTime+50*node.latency {
			t.Errorf("the calls took %v, want only the handshake and their requests", took)
		}
	})
}

// TestProxyIsChosenByHostAndPort covers a setting such as NO_PROXY=host:8400.
func TestProxyIsChosenByHostAndPort(t *testing.T) {
	d := newDialer(nil)
	var got string
	d.proxyFor = func(r *http.Request) (*url.URL, error) {
		got = r.URL.String()
		return nil, errBrokenConnection
	}
	_, err := d.open(t.Context(), endpoint{scheme: "https", host: "::1", port: "8400"}, nil)
	if want := "https://[::1]:8400"; got != want || !errors.Is(err, errBrokenConnection) {
		t.Errorf("open chose a proxy for %q and returned %v, want %q and the error of the choice", got, err, want)
	}
}

func TestCallStaysWithSlowNodeIfTheOtherHasFailed(t *testing.T) {
	server := &slowTLSNode{latency: 10 * time.Millisecond}
	server.handshakeDelay.Store(int64(3 * time.Second))
	server.run(t, func(t *testing.T, c *Client) {
		dead := &node{baseURL: "https://example.com:2"}
		c.nodes.seeds = append(c.nodes.seeds, dead)
		c.nodes.recordFailure(dead, time.Now(), pauseAfterSilence)
		err, _ := errors.AsType[*Error](crowdCalls["reserve"](t.Context(), c))
		if !errors.Is(err, InsufficientStock) || err.Attempts != 1 {
			t.Errorf("Reserve returned %+v, want a rejection after 1 attempt", err)
		}
	})
}
