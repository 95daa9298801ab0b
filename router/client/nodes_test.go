package client

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"stockade/router/api"
)

func newNodeListResponse(cluster string, hosts ...string) api.NodeList {
	l := api.NodeList{ClusterID: cluster}
	for _, h := range hosts {
		l.Nodes = append(l.Nodes, api.NodeAddress{ID: h, HTTP: h, Alive: true})
	}
	return l
}

// TestClientFollowsNodes checks that the client discovers all nodes through one, uses only those that respond with
// the same cluster ID, and notices changes.
func TestClientFollowsNodes(t *testing.T) {
	f := &fakeNodes{reply: replyReserved, nodeLists: map[string]api.NodeList{
		"n1:1": newNodeListResponse("c", "n1:1", "n2:1", "n3:1", "other:1", "0.0.0.0:1", "127.0.0.1:1"),
		"n2:1": newNodeListResponse("c"), "other:1": newNodeListResponse("d"), "0.0.0.0:1": newNodeListResponse("c"), "127.0.0.1:1": newNodeListResponse("c"),
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		synctest.Wait()
		if got := c.Nodes(); !slices.Equal(got, []string{"http://n1:1", "http://n2:1"}) {
			t.Errorf("the client discovered %v, want n1 and n2", got)
		}
		for range 4 {
			if _, err := c.Reserve(t.Context(), "", reserveOneUnit); err != nil {
				t.Error(err)
			}
		}
		hosts := make(map[string]int)
		for _, q := range f.requests() {
			hosts[q.host]++
		}
		if hosts["n1:1"] != 2 || hosts["n2:1"] != 2 {
			t.Errorf("requests went to %v, want two each to n1 and n2", hosts)
		}
		f.mu.Lock()
		f.nodeLists["n3:1"], f.nodeLists["n1:1"] = newNodeListResponse("c"), newNodeListResponse("c", "n2:1", "n3:1")
		f.nodeLists["n2:1"] = f.nodeLists["n1:1"]
		f.mu.Unlock()
		time.Sleep(discoveryInterval + time.Second)
		if got := c.Nodes(); !slices.Equal(got, []string{"http://n2:1", "http://n3:1"}) {
			t.Errorf("after the change, the client discovered %v, want n2 and n3", got)
		}
	})
}

// TestDeadNodeCausesNoDelay checks that a call to a dead node is retried immediately on another node, and that
// later calls avoid the dead node.
func TestDeadNodeCausesNoDelay(t *testing.T) {
	f := &fakeNodes{}
	f.reply = func(q *fakeRequest) fakeReply {
		if q.host == "n1:1" {
			return fakeReply{err: connectionRefusedError()}
		}
		return replyReserved(q)
	}
	runInVirtualTime(t, Config{Nodes: []string{"n1:1", "n2:1"}}, f, func(t *testing.T, c *Client) {
		began := time.Now()
		for range 10 {
			if _, err := c.Reserve(t.Context(), "", reserveOneUnit); err != nil {
				t.Error(err)
			}
		}
		dead := 0
		for _, q := range f.requests() {
			if q.host == "n1:1" {
				dead++
			}
		}
		if took := time.Since(began); took != 0 || dead != 1 {
			t.Errorf("the calls took %v and sent %d requests to the dead node, want 0s and 1", took, dead)
		}
	})
}

// TestCanceledCallIsNotANodeFailure checks that a call that the caller gives up on does not count against the node.
func TestCanceledCallIsNotANodeFailure(t *testing.T) {
	f := &fakeNodes{latency: time.Second, reply: func(*fakeRequest) fakeReply { return fakeReply{status: 200, body: api.Availability{}} }}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := c.Availability(ctx, "demo"); err == nil {
			t.Error("the call succeeded before the node responded, want an error")
		}
		if n := c.nodes.seeds[0]; n.pause != 0 {
			t.Errorf("the node is paused for %v after a canceled call, want no pause", n.pause)
		}
	})
}

// TestUnreachableAddressIsTriedOncePerDiscovery checks that an unreachable address does not trigger additional
// discoveries.
func TestUnreachableAddressIsTriedOncePerDiscovery(t *testing.T) {
	f := &fakeNodes{reply: replyReserved, nodeLists: map[string]api.NodeList{"n1:1": newNodeListResponse("c", "n1:1", "far:1")}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		time.Sleep(10*discoveryInterval + time.Second)
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.nodeListRequests["far:1"] != 11 {
			t.Errorf("the unreachable address was tried %d times, want 11", f.nodeListRequests["far:1"])
		}
	})
}

// TestFailingNodesArePaused checks that the pause of a failing node grows. If all nodes are paused, pick must
// return the node whose pause ends first.
func TestFailingNodesArePaused(t *testing.T) {
	runInVirtualTime(t, Config{Nodes: []string{"a:1", "b:1"}}, new(fakeNodes), func(t *testing.T, c *Client) {
		l, now := c.nodes, time.Now()
		a, b := l.seeds[0], l.seeds[1]
		l.recordFailure(a, now, pauseAfterRefusal)
		if n := l.pick(now, nil); n != b {
			t.Error("pick returned the paused node, want the other node")
		}
		if n := l.pick(now, b); n != b {
			t.Error("pick returned the paused node, want the node to avoid")
		}
		time.Sleep(a.pause)
		now = time.Now()
		l.recordFailure(a, now, pauseAfterRefusal)
		l.recordFailure(b, now, pauseAfterRefusal)
		if n := l.pick(now, nil); n != b {
			t.Error("pick returned the node with the longer pause, want the one whose pause ends first")
		}
		for range 20 {
			time.Sleep(a.pause)
			l.recordFailure(a, time.Now(), pauseAfterRefusal)
		}
		if got := a.pause; got != pauseAfterRefusal.longest {
			t.Errorf("after many failures the node is paused for %v, want %v", got, pauseAfterRefusal.longest)
		}
		l.recordService(a)
		if n := l.pick(time.Now(), b); n != a {
			t.Error("pick skipped a node that has served a call, want its pause to end")
		}
	})
}
