package bench

import (
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
)

// TestRunCrowd checks that each mode sells the drop, counts no 404 as useful, measures the capacity, and removes its
// SKUs.
func TestRunCrowd(t *testing.T) {
	for _, mode := range []string{"capacity", "workers", "client"} {
		t.Run(mode, func(t *testing.T) {
			f := newFakeCluster(t, "")
			cfg := f.config(CrowdWorkload)
			cfg.Stock = 5
			cfg.Connections = 32
			cfg.UseGoClient = mode == "client"
			if mode != "capacity" {
				cfg.Arrivals, cfg.Rate = Constant, 400
				cfg.CapacityDuration = 100 * time.Millisecond
			}
			r := runOnce(t, &cfg)
			if !r.Proof.Holds() || r.Crowd.TakenUnits != 5 || r.Crowd.OrphanedUnits != 0 {
				t.Errorf("got %+v and %+v, want a passing proof, five taken units and no orphaned unit", r.Proof, r.Crowd)
			}
			if r.Cluster.Shards != 2 || r.Cluster.ActiveShards != 1 {
				t.Errorf("got the cluster %+v, want one of two shards to be active", r.Cluster)
			}
			if reads := r.Crowd.Groups[0]; reads.Failed == 0 || reads.Useful != 0 {
				t.Errorf("got the reads %+v, want only failures, because the fake cluster returns 404", reads)
			}
			if r.Proof.OnHand != 5 || r.Proof.Sold != 5 {
				t.Errorf("the proof counts %d of %d units, want only the five of the drop", r.Proof.Sold, r.Proof.OnHand)
			}
			if c := r.Crowd.Capacity; c == nil || c.FailureReason != "" {
				t.Errorf("got the capacity %+v, want a finished measurement", c)
			}
			if v := r.Crowd.Verdict; v.Status != NotReady || !strings.Contains(strings.Join(v.Findings, " "), "HTTP 404") {
				t.Errorf("got the verdict %+v, want not ready because of HTTP 404", v)
			}
			if left := f.skuNames(); len(left) > 0 {
				t.Errorf("the run left the SKUs %v, want none: %+v", left, r.Crowd.Cleanup)
			}
		})
	}
}

// TestCrowdStats checks that useful responses count when they arrive, and that recovery needs lasting normal latency.
func TestCrowdStats(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	s := newCrowdStats(crowdPhases{peakStart: at(0), peakEnd: at(10), end: at(14)})
	for _, ended := range []int64{1, 6, 7, 11} {
		s.record(call{op: opReserve, due: at(0)}, callResult{outcome: SoldOut}, at(ended))
	}
	s.record(call{op: opReserve, due: at(0)}, callResult{outcome: NotExecuted, cause: causeOverloaded}, at(1))
	for due, took := range map[int64]int64{-1: 0, 10: 0, 11: 1, 12: 0, 13: 0} {
		s.record(call{op: opShopperReserve, due: at(due)}, callResult{outcome: Accepted}, at(due+took))
	}
	r := s.summarize(10 * time.Second)
	if r.UsefulRate != 0.3 || r.OpeningUsefulRate != 0.2 {
		t.Errorf("got the rates %v and %v, want 0.3 and 0.2", r.UsefulRate, r.OpeningUsefulRate)
	}
	if g := r.Groups[1]; g.Calls != 5 || g.Useful != 4 || g.Overloaded != 1 {
		t.Errorf("got the reservations %+v, want four useful calls and an overloaded one", g)
	}
	if r.RecoverySeconds == nil || *r.RecoverySeconds != 2 {
		t.Errorf("got another recovery than 2 seconds from %+v", r.ShopperSeconds)
	}
}

// TestUnexpectedRejectionsAreFailures checks that a drop does not pass because its sale was paused or opened late.
func TestUnexpectedRejectionsAreFailures(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	s := newCrowdStats(crowdPhases{peakStart: at(0), peakEnd: at(10), end: at(10)})
	paused := Cause{Status: http.StatusConflict, Code: "sku-paused"}
	for due, cause := range []Cause{causeSaleNotOpen, causeSaleNotOpen, paused, paused} {
		s.record(call{op: opReserve, due: at(int64(due))}, callResult{outcome: Rejected, cause: cause}, at(5))
	}
	g := s.peak.summarizeGroup(opReserve)
	if want := []Failure{{paused, 2}, {causeSaleNotOpen, 1}}; !slices.Equal(g.Failures, want) || g.Useful != 4 {
		t.Errorf("got the reservations %+v, want four useful calls and the failures %+v", g, want)
	}
}

// TestWorkerRetries checks that a worker keeps its key, and that only a decision resolves an unknown outcome.
func TestWorkerRetries(t *testing.T) {
	for want, statuses := range map[Outcome][]int{Accepted: {504, 201}, Unknown: {504, 503, 503}, NotExecuted: {401}} {
		remaining := make(chan int, len(statuses))
		for _, status := range statuses {
			remaining <- status
		}
		close(remaining)
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if key := r.Header.Get("Idempotency-Key"); key != "ann" {
				t.Errorf("got the key %q, want ann", key)
			}
			w.Header().Set("Location", "/v1/reservations/r-1")
			w.WriteHeader(<-remaining)
		}))
		defer node.Close()
		cfg := DefaultConfig()
		cfg.Nodes = []string{node.Listener.Addr().String()}
		cfg.Connections = 1
		cfg.Timeout = time.Minute
		pool := newWorkerPool(&cfg)
		send := pool.acquire()
		if pool.tryAcquire(opReserve) != nil {
			t.Error("tryAcquire returned the busy worker, want nil")
		}
		if got := send(call{op: opReserve, sku: "x", buyer: "ann"}).outcome; got != want || len(remaining) > 0 {
			t.Errorf("%v: got %v with %d unused responses, want %v with none", statuses, got, len(remaining), want)
		}
		pool.close()
	}
}

// TestWorkerNeedsNoLocationHeader checks that a winner can confirm behind a proxy that removes the header.
func TestWorkerNeedsNoLocationHeader(t *testing.T) {
	got := decodeSuccess(opReserve, response{status: http.StatusCreated}, []byte(`{"id":"r-1"}`))
	if got.outcome != Accepted || got.reservationID != "r-1" {
		t.Errorf("got %+v, want the accepted reservation r-1", got)
	}
}

// TestWorkerAcceptsARewrittenLocation checks that a winner can confirm behind a proxy that makes the header absolute.
func TestWorkerAcceptsARewrittenLocation(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "http://"+r.Host+"/v1/reservations/r-1")
		w.WriteHeader(http.StatusCreated)
	}))
	defer proxy.Close()
	cfg := DefaultConfig()
	cfg.Nodes = []string{proxy.Listener.Addr().String()}
	cfg.Connections = 1
	cfg.Timeout = time.Minute
	pool := newWorkerPool(&cfg)
	defer pool.close()
	if got := pool.acquire()(call{op: opReserve, sku: "x", buyer: "ann"}).reservationID; got != "r-1" {
		t.Errorf("got the reservation ID %q, want r-1", got)
	}
}

// TestWaitsLeaveWorkersFree checks that waits for units cannot occupy all workers.
func TestWaitsLeaveWorkersFree(t *testing.T) {
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	cfg := DefaultConfig()
	cfg.Nodes = []string{node.Listener.Addr().String()}
	cfg.Connections = 3
	cfg.Timeout = time.Minute
	pool := newWorkerPool(&cfg)
	defer pool.close()

	sendWait := pool.tryAcquire(opWait)
	if pool.tryAcquire(opWait) != nil {
		t.Error("a second wait got one of three workers, want none")
	}
	if pool.tryAcquire(opReserve) == nil {
		t.Error("a reservation got no worker during a wait, want one")
	}
	sendWait(call{op: opWait, sku: "x", buyer: "ann"})
	if pool.tryAcquire(opWait) == nil {
		t.Error("a wait got no worker after the first wait had ended, want one")
	}
}

// TestHandshakeTimesOut checks that a server that never responds to a handshake cannot block a worker.
func TestHandshakeTimesOut(t *testing.T) {
	suite.Require(t, suite.Full) // It uses real time.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	addr := silent.Addr().String()
	c := newConn(&Config{Target: Target{AdminURL: "https://" + addr, Nodes: []string{addr}}}, 0)
	if r := c.post(pathReservations, "key", 1, time.Millisecond); !r.notConnected {
		t.Errorf("got %+v, want a failure to connect", r)
	}
}
