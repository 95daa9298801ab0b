package client

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
)

var threeNodes = []string{"n1:1", "n2:1", "n3:1"}

// replyReservedOrAvailable responds to reserve requests and to reads of availability.
func replyReservedOrAvailable(q *fakeRequest) fakeReply {
	if strings.HasSuffix(q.path, "/availability") {
		return fakeReply{status: http.StatusOK, body: api.Availability{SKU: "demo", Status: "on_sale"}}
	}
	return replyReserved(q)
}

// TestFrozenNodeFailsNoCall runs batched calls, reads and waiting calls while one of three nodes is frozen.
func TestFrozenNodeFailsNoCall(t *testing.T) {
	const concurrentCalls, rounds = 30, 12
	for _, timeout := range []time.Duration{300 * time.Millisecond, 2 * time.Second, DefaultTimeout} {
		for _, frozen := range threeNodes {
			f := &fakeNodes{latency: 10 * time.Millisecond, reply: replyReservedOrAvailable}
			f.frozen.Store(frozen)
			runInVirtualTime(t, Config{Nodes: threeNodes, Timeout: timeout}, f, func(t *testing.T, c *Client) {
				for round := 0; round < rounds && !t.Failed(); round++ {
					var calls sync.WaitGroup
					for i := range concurrentCalls {
						calls.Go(func() {
							if err := callOfKind(t, c, i%3); err != nil {
								t.Errorf("timeout %v, %s frozen: got %v, want success", timeout, frozen, err)
							}
						})
					}
					calls.Wait()
					sleep(t.Context(), 3*time.Second) // Later rounds run after the pause of the node has ended.
				}
			})
		}
	}
}

func callOfKind(t *testing.T, c *Client, kind int) (err error) {
	switch kind {
	case 0:
		_, err = c.Reserve(t.Context(), "", reserveOneUnit)
	case 1:
		_, err = c.Availability(t.Context(), "demo")
	default:
		_, err = c.Reserve(t.Context(), "", api.ReserveRequest{SKU: "demo", Quantity: 1, WaitMS: 10_000})
	}
	return err
}

// TestSlowNodesKeepTheirAttempts checks that a cluster that needs most of the timeout gets no retries and few probes.
func TestSlowNodesKeepTheirAttempts(t *testing.T) {
	const concurrentCalls = 30
	for _, row := range []struct {
		nodes  []string
		probes int64
	}{{threeNodes, 3}, {threeNodes[:1], 0}} {
		f := &fakeNodes{latency: 290 * time.Millisecond, reply: replyReservedOrAvailable}
		runInVirtualTime(t, Config{Nodes: row.nodes, Timeout: 300 * time.Millisecond}, f, func(t *testing.T, c *Client) {
			var calls sync.WaitGroup
			for range concurrentCalls {
				calls.Go(func() {
					if _, err := c.Availability(t.Context(), NewKey()); err != nil {
						t.Errorf("nodes %v: got %v, want success", row.nodes, err)
					}
				})
			}
			calls.Wait()
			if requests, probes := len(f.requests()), f.probes.Load(); requests != concurrentCalls || probes != row.probes {
				t.Errorf("nodes %v: got %d requests and %d probes, want %d and %d",
					row.nodes, requests, probes, concurrentCalls, row.probes)
			}
		})
	}
}

// TestNodeFreezesDuringWait freezes a node after it has passed the first check of a long attempt.
func TestNodeFreezesDuringWait(t *testing.T) {
	f := &fakeNodes{latency: 4 * time.Second, reply: replyReserved}
	runInVirtualTime(t, Config{Nodes: threeNodes}, f, func(t *testing.T, c *Client) {
		time.AfterFunc(time.Second, func() { f.frozen.Store(f.requests()[0].host) })
		if _, err := c.Reserve(t.Context(), "", api.ReserveRequest{SKU: "demo", Quantity: 1, WaitMS: 9000}); err != nil {
			t.Errorf("got %v, want a reservation from another node", err)
		}
	})
}

// TestStreamLeavesFrozenNode checks that opening a stream does not wait for the limit on silence.
func TestStreamLeavesFrozenNode(t *testing.T) {
	for _, frozen := range threeNodes {
		f := &fakeNodes{reply: func(*fakeRequest) fakeReply {
			return fakeReply{status: http.StatusOK, body: `{"cursor":"c1"}` + "\n"}
		}}
		f.frozen.Store(frozen)
		runInVirtualTime(t, Config{Nodes: threeNodes}, f, func(t *testing.T, c *Client) {
			began := time.Now()
			for _, err := range c.Events(t.Context(), "") {
				if took := time.Since(began); err != nil || took > time.Second {
					t.Errorf("%s frozen: got error %v after %v, want a checkpoint within a second", frozen, err, took)
				}
				break
			}
		})
	}
}

// TestForeignSuccess checks that a success status with a body from somewhere else is not taken for a result.
func TestForeignSuccess(t *testing.T) {
	for _, body := range []string{"", "<html>Sign in</html>", "null", "{}", "[]", `{"status":"queued"}`, `{"id":"r-`} {
		f := &fakeNodes{reply: func(*fakeRequest) fakeReply { return fakeReply{status: http.StatusOK, body: body + "\n"} }}
		runInVirtualTime(t, Config{Timeout: time.Second}, f, func(t *testing.T, c *Client) {
			check := func(op string, err, want error) {
				if !errors.Is(err, want) {
					t.Errorf("%s with the body %q: got %v, want %v", op, body, err, want)
				}
			}
			_, err := c.Reserve(t.Context(), "", reserveOneUnit)
			check("reserve", err, ErrUnknown)
			_, err = (&Stock{c}).Pause(t.Context(), "", "demo")
			check("pause", err, ErrUnknown)
			_, err = c.Availability(t.Context(), "demo")
			check("availability", err, ErrNothingDone)
			for event, err := range c.Events(t.Context(), "c1") {
				if err == nil {
					t.Errorf("events with the body %q: got %+v, want an error", body, event)
				}
				break
			}
		})
	}
}

// TestProbeOutlastsItsCheck checks that a late probe is not canceled, which would close its connection.
func TestProbeOutlastsItsCheck(t *testing.T) {
	f := &fakeNodes{reply: replyReserved}
	f.frozen.Store("n1:1")
	runInVirtualTime(t, Config{Nodes: []string{"n1:1", "n2:1"}, FixedNodes: true}, f, func(t *testing.T, c *Client) {
		c.isUnresponsive(c.nodes.seeds[0], maxProbeDelay)
		time.Sleep(maxProbeDelay)
		if n := f.hangingRequests.Load(); n != 1 {
			t.Errorf("%d probes still wait for the slow node, want 1", n)
		}
	})
}
