package e2e

import (
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"stockade/internal/certs"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	waitSKU         = "sold-out"
	concurrentWaits = 100
	// slowHandshake is a delay that a busy router can cause, and that fits into one attempt of a client.
	slowHandshake = 1500 * time.Millisecond
)

// proxiedSale is a Go client that reaches two routers with TLS, directly or through a proxy with the supplied configuration.
type proxiedSale struct {
	routers        []*proctest.Process
	front          string // It is empty without a proxy.
	handshakeDelay atomic.Int64
	connections    atomic.Int64 // How many the routers have received.
	batching       *client.Client
	unbatched      *client.Client // Each of its callers has its own request in progress when a fault begins.
	sold           atomic.Int64
}

// TestProxyScenarios checks that no checkout fails behind a supplied proxy that would succeed without it.
func TestProxyScenarios(t *testing.T) {
	suite.Require(t, suite.Full)
	for _, proxy := range []string{"none", "haproxy", "nginx"} {
		t.Run(proxy, func(t *testing.T) {
			node := proctest.StartCluster(t)[0]
			proctest.CreateSKU(t, node, checkoutSKU, 1_000_000)
			proctest.CreateSKU(t, node, waitSKU, 0)
			s := startProxiedSale(t, node, proxy)
			// The scenarios take the outer test, because the routers that they start must outlive them.
			s.checkSlowHandshakes(t)
			if opened := s.checkLargeBatchesBesideWaits(t); proxy == "haproxy" && opened >= concurrentWaits/2 {
				t.Errorf("HAProxy opened %d connections for %d waits, want them to share a few", opened, concurrentWaits)
			}
			s.checkStartingRouter(t)
			s.checkRestarts(t)
			s.checkFrozenRouter(t)
			if got := reconcileStock(t, node.Addresses, checkoutSKU); got.Committed != s.sold.Load() || got.Reserved != 0 {
				t.Errorf("the stock is %+v, want %d committed units and no reserved units", got.Sums, s.sold.Load())
			}
		})
	}
}

func startProxiedSale(t *testing.T, node *proctest.Process, proxy string) *proxiedSale {
	routers, authority := startTLSRouters(t, node)
	s := &proxiedSale{routers: routers}
	delayed := []*proctest.Process{s.startDelayingRelay(t, routers[0]), s.startDelayingRelay(t, routers[1])}
	config := client.Config{FixedNodes: true, Timeout: clitest.Timeout}
	switch proxy {
	case "haproxy":
		needHAProxy(t)
		s.front = startHAProxy(t, clitest.RandomLoopbackPrefix()+"1", authority, delayed)
	case "nginx":
		needNginx(t)
		s.front = startNginx(t, authority, delayed)
	}
	config.Nodes = []string{s.front}
	if s.front == "" {
		trust, err := certs.ClientTLSConfig(filepath.Join(filepath.Dir(authority), routers[0].ID))
		if err != nil {
			t.Fatal(err)
		}
		config.Nodes, config.TLS = []string{delayed[0].HTTP, delayed[1].HTTP}, trust
	}
	for _, c := range []**client.Client{&s.batching, &s.unbatched} {
		config.DisableBatching = c == &s.unbatched
		var err error
		if *c, err = client.New(config); err != nil {
			t.Fatal(err)
		}
		t.Cleanup((*c).Close)
	}
	return s
}

// startDelayingRelay forwards connections to a router's data port after s.handshakeDelay. The result has the relay's address.
func (s *proxiedSale) startDelayingRelay(t *testing.T, router *proctest.Process) *proctest.Process {
	host, _, _ := net.SplitHostPort(router.HTTP) // HAProxy checks the admin port of the same host.
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", host+":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	target := router.HTTP
	relay := func(near net.Conn) {
		defer near.Close()
		time.Sleep(time.Duration(s.handshakeDelay.Load()))
		far, err := new(net.Dialer).DialContext(t.Context(), "tcp", target)
		if err != nil {
			return
		}
		go func() {
			defer far.Close()
			_, _ = io.Copy(far, near)
		}()
		_, _ = io.Copy(near, far)
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			s.connections.Add(1)
			go relay(conn)
		}
	}()
	return &proctest.Process{ID: router.ID, Addresses: proctest.Addresses{HTTP: listener.Addr().String()}}
}

func (s *proxiedSale) checkout(t *testing.T, c *client.Client) func(int) error {
	return func(int) error {
		reservation, err := c.Reserve(t.Context(), "", api.ReserveRequest{SKU: checkoutSKU, Quantity: 1})
		if err == nil {
			_, err = c.Confirm(t.Context(), reservation.ID)
		}
		if err == nil {
			s.sold.Add(1)
		}
		return err
	}
}

// callTogether makes concurrent calls, none of which may fail.
func callTogether(t *testing.T, description string, calls int, call func(int) error) {
	run := startLoad(fromCallers(calls, 0).limitedTo(calls), call)
	run.wait()
	run.expectNoFailures(t, description)
}

// checkSlowHandshakes starts without connections.
func (s *proxiedSale) checkSlowHandshakes(t *testing.T) {
	s.handshakeDelay.Store(int64(slowHandshake))
	defer s.handshakeDelay.Store(0)
	callTogether(t, "checkouts with slow handshakes", 20, s.checkout(t, s.unbatched))
}

// startWaits starts concurrent reservations that must end as sold out.
func (s *proxiedSale) startWaits(t *testing.T, schedule loadSchedule) *loadRun {
	return startLoad(schedule, func(int) error {
		_, err := s.batching.Reserve(t.Context(), "", api.ReserveRequest{SKU: waitSKU, Quantity: 1, WaitMS: 2000})
		if errors.Is(err, client.InsufficientStock) {
			return nil
		}
		return errors.Join(errors.New("want the rejection of a sold-out SKU"), err)
	})
}

// checkLargeBatchesBesideWaits returns the number of new connections to the routers.
func (s *proxiedSale) checkLargeBatchesBesideWaits(t *testing.T) (opened int64) {
	callTogether(t, "checkouts before the waits", 20, s.checkout(t, s.batching))
	s.handshakeDelay.Store(int64(slowHandshake))
	defer s.handshakeDelay.Store(0)
	before := s.connections.Load()
	waits := s.startWaits(t, fromCallers(concurrentWaits, 0).limitedTo(concurrentWaits))
	callTogether(t, "checkouts in large batches", 500, s.checkout(t, s.batching))
	waits.wait()
	waits.expectNoFailures(t, "waits")
	return s.connections.Load() - before
}

// checkStartingRouter keeps one router from joining. A proxy must avoid it even for callers that never retry.
func (s *proxiedSale) checkStartingRouter(t *testing.T) {
	router := s.routers[1]
	router.Stop(t)
	args := router.Args
	router.Args = slices.Clone(args)
	router.Args[slices.Index(args, "--join")+1] = router.HTTP // Its own data port is no member of a cluster.
	router.Start(t)
	await.Eventually(t, "the router has opened its ports", func() error {
		_, err := apitest.Call(http.MethodGet, router.Ops, "/livez", "", nil)
		return err
	})
	callTogether(t, "checkouts beside a starting router", 20, s.checkout(t, s.unbatched))
	for i := 0; i < 10 && s.front != ""; i++ {
		apitest.MustCall(t, http.StatusConflict, http.MethodPost, s.front, "/v1/reservations", "", api.ReserveRequest{SKU: waitSKU, Quantity: 1})
	}
	apitest.MustCall(t, http.StatusServiceUnavailable, http.MethodGet, router.Ops, "/readyz", "", nil)
	router.Kill(t)
	router.Args = args
	proctest.StartAll(t, s.routers)
}

// checkRestarts restarts both routers in turn, and then kills one.
func (s *proxiedSale) checkRestarts(t *testing.T) {
	sellMore := func() { waitForReservations(t, &s.sold, s.sold.Load()+200) }
	run := startLoad(fromCallers(16, reservePause), s.checkout(t, s.unbatched))
	defer run.expectNoFailures(t, "checkouts during restarts") // The failures can explain a t.Fatal below.
	waits := s.startWaits(t, fromCallers(8, 0))
	defer waits.expectNoFailures(t, "waits during restarts")
	defer waits.stop()
	run.stopAfter(func() {
		for _, router := range s.routers {
			sellMore()
			router.Restart(t)
		}
		sellMore()
		s.routers[0].Kill(t)
		sellMore()
		proctest.StartAll(t, s.routers)
		sellMore()
	})
}

// checkFrozenRouter has many idle connections to the frozen router, and too little traffic to use them up.
func (s *proxiedSale) checkFrozenRouter(t *testing.T) {
	callTogether(t, "checkouts before the freeze", 100, s.checkout(t, s.unbatched))
	s.routers[1].Signal(t, syscall.SIGSTOP)
	run := startLoad(atRate(2).limitedTo(8), s.checkout(t, s.unbatched))
	run.wait()
	run.expectNoFailures(t, "checkouts beside a frozen router")
	t.Logf("the slowest checkout beside the frozen router took %v", run.latency(100))
}
