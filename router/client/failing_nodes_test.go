package client

import (
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/router/api"
)

// countRequestsTo makes ten calls per second, and returns how many requests a host has received meanwhile.
func countRequestsTo(t *testing.T, c *Client, f *fakeNodes, host string, calls int) (count int) {
	t.Helper()
	before := len(f.requests())
	for range calls {
		time.Sleep(100 * time.Millisecond)
		if _, err := c.Reserve(t.Context(), "", reserveOneUnit); err != nil {
			t.Fatal(err)
		}
	}
	for _, q := range f.requests()[before:] {
		if q.host == host {
			count++
		}
	}
	return count
}

func TestCutOffNodeIsLastChoice(t *testing.T) {
	for code, isAvoided := range map[string]bool{"shard-unavailable": true, "overloaded": false} {
		isFailing := true
		f := &fakeNodes{reply: func(q *fakeRequest) fakeReply {
			if q.host == "n1:1" && isFailing {
				return problemReply(http.StatusServiceUnavailable, code)
			}
			return replyReserved(q)
		}}
		runInVirtualTime(t, Config{Nodes: []string{"n1:1", "n2:1", "n3:1"}}, f, func(t *testing.T, c *Client) {
			if n := countRequestsTo(t, c, f, "n1:1", 300); isAvoided != (n <= 3) {
				t.Errorf("%s: the failing node got %d of 300 calls, want it to be avoided: %t", code, n, isAvoided)
			}
			isFailing = false
			time.Sleep(failureMemory)
			if n := countRequestsTo(t, c, f, "n1:1", 30); n < 10 {
				t.Errorf("%s: the recovered node got %d of 30 calls, want at least 10", code, n)
			}
		})
	}
}

// replyAsProxy returns nodes at which the host n1 returns a proxy's error with the given status.
func replyAsProxy(status int) *fakeNodes {
	return &fakeNodes{reply: func(q *fakeRequest) fakeReply {
		if q.host == "n1:1" {
			return fakeReply{status: status, body: "a proxy"}
		}
		return replyReserved(q)
	}}
}

func TestDeadRouteFailsNoCall(t *testing.T) {
	f := replyAsProxy(http.StatusNotFound)
	runInVirtualTime(t, Config{Nodes: []string{"n1:1", "n2:1"}}, f, func(t *testing.T, c *Client) {
		if n := countRequestsTo(t, c, f, "n1:1", 1500); n > 6 {
			t.Errorf("the dead route got %d of 1500 calls, want at most 6, which is one after each pause", n)
		}
	})
}

// TestDeadRouteOfOnlyRouterFailsNoLaterCall lets a client fall back to a discovered node. The client keeps trying its
// only configured address.
func TestDeadRouteOfOnlyRouterFailsNoLaterCall(t *testing.T) {
	f := replyAsProxy(http.StatusNotFound)
	list := newNodeListResponse("c", "n2:1")
	f.nodeLists = map[string]api.NodeList{"n1:1": list, "n2:1": list}
	runInVirtualTime(t, Config{Nodes: []string{"n1:1"}}, f, func(t *testing.T, c *Client) {
		synctest.Wait()
		c.nodes.recordRouter(c.nodes.seeds[0])
		// The proxy may block just this route, so the client does not bypass the proxy at once.
		if _, err := c.Reserve(t.Context(), "", reserveOneUnit); KindOf(err) != api.KindInvalid {
			t.Fatalf("the first call returned %v, want an error of the kind invalid", err)
		}
		time.Sleep(pauseAfterError.downAfter)
		if n := countRequestsTo(t, c, f, "n1:1", 1500); n == 0 || n > 6 {
			t.Errorf("the dead route got %d of 1500 calls, want 1 to 6, which is one after each pause", n)
		}
	})
}

func TestDeadRouteDoesNotStopBatches(t *testing.T) {
	f := replyAsProxy(http.StatusNotFound)
	runInVirtualTime(t, Config{Nodes: []string{"n1:1"}}, f, func(t *testing.T, c *Client) {
		c.nodes.recordFailure(c.nodes.seeds[0], time.Now(), pauseAfterError)
		c.batchLimits.maxCalls.Store(maxBatchCalls)
		f.latency = time.Millisecond
		c.ReserveAll(t.Context(), slices.Repeat([]api.ReserveBatchItem{{ReserveRequest: reserveOneUnit}}, 50))
		if !slices.ContainsFunc(f.requests(), func(q *fakeRequest) bool { return q.path == reserveBatchRoute.path }) {
			t.Fatal("the client sent no batch")
		}
		if c.maxBatchSize(reserveBatchRoute) == 0 {
			t.Error("the client has stopped batching because of an address that had already failed")
		}
	})
}

func TestRejectionByProxyEndsNoPause(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound} {
		runInVirtualTime(t, Config{Nodes: []string{"n1:1"}}, replyAsProxy(status), func(t *testing.T, c *Client) {
			n := c.nodes.seeds[0]
			c.nodes.recordFailure(n, time.Now(), pauseAfterSilence)
			if _, err := c.Reserve(t.Context(), "", reserveOneUnit); err == nil {
				t.Fatalf("status %d: the call succeeded", status)
			}
			c.nodes.mu.Lock()
			defer c.nodes.mu.Unlock()
			if !n.isPaused(time.Now()) {
				t.Errorf("a proxy's %d has ended the pause", status)
			}
		})
	}
}

func TestListOfCutOffNodeIsIgnored(t *testing.T) {
	hosts := []string{"n1:1", "n2:1", "n3:1"}
	for cutOff, host := range hosts {
		f := &fakeNodes{reply: replyReserved, nodeLists: make(map[string]api.NodeList)}
		for reporter := range hosts {
			list := newNodeListResponse("c", hosts...)
			for i := range list.Nodes {
				list.Nodes[i].Alive = (i == cutOff) == (reporter == cutOff)
			}
			f.nodeLists[hosts[reporter]] = list
		}
		runInVirtualTime(t, Config{Nodes: hosts}, f, func(t *testing.T, c *Client) {
			synctest.Wait()
			if n := countRequestsTo(t, c, f, host, 300); n != 0 {
				t.Errorf("the cut-off node %s got %d of 300 calls, want 0", host, n)
			}
		})
	}
}

// TestFrozenLeaderDoesNotRankAboveSurvivors lets a survivor fail during the election that follows the freeze.
func TestFrozenLeaderDoesNotRankAboveSurvivors(t *testing.T) {
	runInVirtualTime(t, Config{Nodes: []string{"leader:1", "survivor:1"}}, new(fakeNodes), func(t *testing.T, c *Client) {
		leader, survivor := c.nodes.seeds[0], c.nodes.seeds[1]
		c.nodes.recordFailure(leader, time.Now(), pauseAfterSilence)
		time.Sleep(DefaultAttemptTimeout)
		c.nodes.recordFailure(survivor, time.Now(), pauseAfterError)
		if c.nodes.pick(time.Now(), nil) != survivor {
			t.Error("pick returned the frozen leader, want the survivor")
		}
	})
}

// browseSteadily starts a read of another SKU at each interval, and waits for all of them.
func browseSteadily(t *testing.T, c *Client, interval time.Duration, calls int) {
	var running sync.WaitGroup
	for range calls {
		running.Go(func() { _ = crowdCalls["browse"](t.Context(), c) })
		time.Sleep(interval)
	}
	running.Wait()
}

func TestElectionPausesNodesOnlyBriefly(t *testing.T) {
	f := &fakeNodes{latency: 5 * time.Millisecond, reply: func(*fakeRequest) fakeReply {
		return problemReply(http.StatusServiceUnavailable, "shard-unavailable")
	}}
	runInVirtualTime(t, Config{Nodes: threeNodes, Timeout: 500 * time.Millisecond}, f, func(t *testing.T, c *Client) {
		browseSteadily(t, c, 10*time.Millisecond, 100)
		for _, n := range c.nodes.seeds {
			if n.pause != pauseAfterError.first {
				t.Errorf("%s is paused for %v, want %v", n.baseURL, n.pause, pauseAfterError.first)
			}
		}
	})
}

// TestSheddingNodeAttractsNoCalls lets one node reject its requests much faster than the others serve theirs.
func TestSheddingNodeAttractsNoCalls(t *testing.T) {
	const calls = 900
	var shed atomic.Int64
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		if q.host == "n1:1" {
			shed.Add(1)
			reply := problemReply(http.StatusServiceUnavailable, "overloaded")
			reply.retryAfter = "1"
			return reply
		}
		time.Sleep(20 * time.Millisecond)
		return replySoldOut(q)
	}}
	runInVirtualTime(t, Config{Nodes: threeNodes}, f, func(t *testing.T, c *Client) {
		browseSteadily(t, c, 2*time.Millisecond, calls)
		if got := shed.Load(); got < calls/4 || got > calls/2 {
			t.Errorf("the node shed %d of %d calls, want about a third", got, calls)
		}
	})
}

func TestAttemptsThatFailTogetherCountOnce(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		if q.host == "n1:1" {
			return problemReply(http.StatusServiceUnavailable, "shard-unavailable")
		}
		return replyReserved(q)
	}}
	runInVirtualTime(t, Config{Nodes: threeNodes, DisableBatching: true}, f, func(t *testing.T, c *Client) {
		reserveBurst(t, c, 30, reserveOneUnit)()
		if got := c.nodes.seeds[0].pause; got != pauseAfterError.first {
			t.Errorf("the node is paused for %v, want %v", got, pauseAfterError.first)
		}
	})
}

// TestNodeThatServesOtherCallsIsNotPaused lets one attempt miss its deadline, as it does if one shard is slow.
func TestNodeThatServesOtherCallsIsNotPaused(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		if q.sequence == 0 {
			time.Sleep(time.Second)
			return problemReply(http.StatusServiceUnavailable, "deadline-exceeded")
		}
		return replyReserved(q)
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		waitForSlowCall := reserveBurst(t, c, 1, reserveOneUnit)
		reserveBurst(t, c, 1, reserveOneUnit)()
		waitForSlowCall()
		if failedAt := c.nodes.seeds[0].failedAt; !failedAt.IsZero() {
			t.Errorf("the node has a failure at %v, want none", failedAt)
		}
	})
}

// TestStalledNodeDelaysFewCalls sends reads faster than a cut-off node's first response can pause that node.
func TestStalledNodeDelaysFewCalls(t *testing.T) {
	for _, interval := range []time.Duration{time.Millisecond, 50 * time.Millisecond} {
		if n := countReadsDelayedByCutOffNode(t, interval); n > backlogStep {
			t.Errorf("with a read every %v, %d reads were delayed, want at most %d", interval, n, backlogStep)
		}
	}
}

// countReadsDelayedByCutOffNode starts reads for two seconds, while one of three nodes holds requests until their timeout.
func countReadsDelayedByCutOffNode(t *testing.T, interval time.Duration) int64 {
	t.Helper()
	var delayed atomic.Int64
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		if q.host == "n1:1" {
			time.Sleep(q.timeout)
			return problemReply(http.StatusServiceUnavailable, "shard-unavailable")
		}
		return replySoldOut(q)
	}}
	runInVirtualTime(t, Config{Nodes: []string{"n1:1", "n2:1", "n3:1"}}, f, func(t *testing.T, c *Client) {
		var running sync.WaitGroup
		for range 2 * time.Second / interval {
			running.Go(func() {
				began := time.Now()
				_ = crowdCalls["browse"](t.Context(), c)
				if time.Since(began) > f.latency {
					delayed.Add(1)
				}
			})
			time.Sleep(interval)
		}
		running.Wait()
	})
	return delayed.Load()
}

func TestPurchaseTokenProvesNoLeader(t *testing.T) {
	f := &fakeNodes{reply: replySoldOut}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		c.nodes.recordFailure(c.nodes.seeds[0], time.Now(), pauseAfterError)
		_ = crowdCalls["token"](t.Context(), c)
		if !c.nodes.seeds[0].isPaused(time.Now()) {
			t.Error("the node counts as healthy after a request for a token, want it to stay paused")
		}
	})
}
