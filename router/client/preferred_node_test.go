package client

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"
)

// These are the arguments of callOfKind.
const (
	writeCall = iota
	readCall
	waitingCall
)

func TestClientFollowsPreferredNode(t *testing.T) {
	const leader, calls, evenShare = "n3:1", 6, 2
	var preferred atomic.Value
	var failsOnce atomic.Bool
	f := &fakeNodes{reply: func(request *fakeRequest) fakeReply {
		reply := replyReservedOrAvailable(request)
		if failsOnce.Swap(false) {
			reply = problemReply(http.StatusServiceUnavailable, "shard-unavailable")
		}
		if request.method == http.MethodPost {
			reply.preferred, _ = preferred.Load().(string)
		}
		return reply
	}}
	runInVirtualTime(t, Config{Nodes: threeNodes}, f, func(t *testing.T, c *Client) {
		expectAtLeader := func(situation string, kind, want int) {
			t.Helper()
			for range 1 + calls { // The first call shows the situation to the client.
				if err := callOfKind(t, c, kind); err != nil {
					t.Fatalf("%s: %v", situation, err)
				}
			}
			requests, got := f.requests(), 0
			for _, request := range requests[len(requests)-calls:] {
				if request.host == leader {
					got++
				}
			}
			if got != want {
				t.Errorf("%s: the leader received %d of %d requests, want %d", situation, got, calls, want)
			}
		}
		for _, other := range []string{"", "unknown:1"} {
			preferred.Store(other)
			expectAtLeader("no usable preference", writeCall, evenShare)
			preferred.Store(leader)
			expectAtLeader("writes", writeCall, calls)
		}
		expectAtLeader("reads", readCall, evenShare)
		expectAtLeader("waiting reservations", waitingCall, evenShare)

		failsOnce.Store(true)
		expectAtLeader("after a failure", writeCall, 0)
		time.Sleep(pauseAfterError.first)
		expectAtLeader("after the pause", writeCall, evenShare)
		time.Sleep(failureMemory)
		expectAtLeader("long after a failure", writeCall, calls)

		f.frozen.Store(leader)
		frozenAt := time.Now()
		expectAtLeader("frozen leader", writeCall, 0)
		if took := time.Since(frozenAt); took >= 3*maxProbeDelay {
			t.Errorf("the calls took %v with a frozen leader, want one delay of about %v", took, 2*maxProbeDelay)
		}
	})
}
