package client

import (
	"net/http"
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

func TestFailedLeaderDoesNotRankAboveSurvivors(t *testing.T) {
	l, err := newNodeList(&Config{Nodes: []string{"leader:1", "survivor:1"}})
	if err != nil {
		t.Fatal(err)
	}
	leader, survivor, now := l.seeds[0], l.seeds[1], time.Now()
	l.recordFailure(leader, now.Add(-maxNodePause))
	l.recordLeaderMissed(survivor, now)
	first, second := l.pick(now, nil), l.pick(now, nil)
	if first != survivor && second != survivor {
		t.Error("pick returned only the failed leader, want the survivor too")
	}
}

func TestDiscoveryUsesUpNoTrial(t *testing.T) {
	hosts := []string{"n1:1", "n2:1"}
	list := newNodeListResponse("c", hosts...)
	f := &fakeNodes{reply: replyReserved, nodeLists: map[string]api.NodeList{hosts[0]: list, hosts[1]: list}}
	runInVirtualTime(t, Config{Nodes: hosts}, f, func(t *testing.T, c *Client) {
		c.nodes.recordLeaderMissed(c.nodes.seeds[0], time.Now())
		time.Sleep(10 * time.Minute)
		if n := countRequestsTo(t, c, f, hosts[0], 10); n < 5 {
			t.Errorf("the recovered node got %d of 10 calls, want at least 5", n)
		}
	})
}

// TestSlowNodeDoesNotTakeAllSlots sends reads faster than a cut-off node's first response can mark that node.
func TestSlowNodeDoesNotTakeAllSlots(t *testing.T) {
	if n := countReadsDelayedByCutOffNode(t, time.Millisecond); n > congestedRequests {
		t.Errorf("%d reads were delayed, want at most %d", n, congestedRequests)
	}
}

func TestStalledNodeGetsNoNewCalls(t *testing.T) {
	const interval = 50 * time.Millisecond
	if n, limit := countReadsDelayedByCutOffNode(t, interval), int64(maxProbeDelay/interval); n > limit {
		t.Errorf("%d reads were delayed, want at most %d", n, limit)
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
				_ = crowdCalls["read"](t.Context(), c)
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
		c.nodes.recordLeaderMissed(c.nodes.seeds[0], time.Now())
		_ = crowdCalls["token"](t.Context(), c)
		if !c.nodes.seeds[0].leaderAccess.isCutOff() {
			t.Error("the node counts as healthy after a request for a token, want it to stay cut off")
		}
	})
}

func TestPurchaseTokenUsesNoTrial(t *testing.T) {
	f := &fakeNodes{reply: replySoldOut}
	runInVirtualTime(t, Config{Nodes: []string{"n1:1", "n2:1"}, FixedNodes: true}, f, func(t *testing.T, c *Client) {
		c.nodes.recordLeaderMissed(c.nodes.seeds[0], time.Now())
		time.Sleep(minTrialInterval)
		_ = crowdCalls["token"](t.Context(), c)
		_ = crowdCalls["read"](t.Context(), c)
		if got := f.requests(); got[0].host != "n2:1" || got[1].host != "n1:1" {
			t.Errorf("the token went to %s and the read to %s, want only the read to try n1:1", got[0].host, got[1].host)
		}
	})
}
