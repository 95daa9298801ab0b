package client

import (
	"net/http"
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
			if n := countRequestsTo(t, c, f, "n1:1", 30); n != 10 {
				t.Errorf("%s: the recovered node got %d of 30 calls, want 10", code, n)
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
