package client

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// nodesWithOneStarting simulates threeNodes. The last node is loading its data, and rejects all requests at once.
type nodesWithOneStarting struct {
	delay    time.Duration // How long the other nodes take for a request or a probe.
	others   fakeNodes
	rejected atomic.Int64
}

// RoundTrip implements http.RoundTripper.
func (n *nodesWithOneStarting) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == threeNodes[2] {
		n.rejected.Add(1)
		response, err := toHTTPResponse(problemReply(http.StatusServiceUnavailable, "not-ready"))
		response.Header.Set("Retry-After", "1")
		response.Header.Set(api.HeaderNodeStarting, "true")
		return response, err
	}
	if !sleep(r.Context(), n.delay) {
		return nil, r.Context().Err()
	}
	return n.others.RoundTrip(r)
}

// reserveWhileNodeStarts sends one call after another, and returns how many requests the starting node received.
func reserveWhileNodeStarts(t *testing.T, calls int, delay time.Duration) int64 {
	nodes := &nodesWithOneStarting{delay: delay, others: fakeNodes{reply: replyReserved}}
	simtime.Test(t, func(t *testing.T) {
		c, err := New(Config{Nodes: threeNodes, FixedNodes: true, HTTP: &http.Client{Transport: nodes}})
		if err != nil {
			t.Fatal(err)
		}
		defer sleep(t.Context(), responsivenessCheckTimeout) // The last check of a node must end.
		defer c.Close()
		for range calls {
			began := time.Now()
			if _, err := c.Reserve(t.Context(), "", reserveOneUnit); err != nil {
				t.Fatalf("Reserve returned %v, want success", err)
			}
			if lost := time.Since(began) - delay; lost >= time.Second {
				t.Fatalf("the starting node delayed a call by %v of virtual time, want an immediate retry on another node", lost)
			}
		}
	})
	return nodes.rejected.Load()
}

func TestStartingNodeIsAvoided(t *testing.T) {
	if got := reserveWhileNodeStarts(t, 1000, 10*time.Millisecond); got > 10 {
		t.Errorf("the starting node received %d of 1,000 calls, want at most 10", got)
	}
}

func TestBusyNodesAreNotAbandonedForStartingNode(t *testing.T) {
	reserveWhileNodeStarts(t, 10, 3*maxProbeDelay)
}
