package client

import (
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"stockade/router/api"
)

var threeRouters = []string{"r1:1", "r2:1", "r3:1"}

// routedCluster has three routers, and five nodes whose leader n1 is both the preferred node and a fallback node.
type routedCluster struct {
	fakeNodes
	failures map[string]fakeReply // The key is a host.
}

func newRoutedCluster() *routedCluster {
	f := &routedCluster{failures: make(map[string]fakeReply)}
	f.reply = func(q *fakeRequest) fakeReply {
		if failure, isFailing := f.failures[q.host]; isFailing {
			return failure
		}
		reply := replyReserved(q)
		if slices.Contains(fiveNodes, q.host) {
			reply.preferred = "n1:1"
		}
		return reply
	}
	f.reportFallback("n1:1")
	for _, router := range threeRouters {
		f.setList(router, "c", true)
	}
	return f
}

func (f *routedCluster) setList(host, clusterID string, fromRouter bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.nodeLists[host] = api.NodeList{ClusterID: clusterID, Nodes: f.nodeLists["n1:1"].Nodes, FromRouter: fromRouter}
}

// run runs a test after the client's first discovery.
func (f *routedCluster) run(t *testing.T, addresses []string, test func(t *testing.T, c *Client)) {
	t.Helper()
	runInVirtualTime(t, Config{Nodes: addresses}, &f.fakeNodes, func(t *testing.T, c *Client) {
		synctest.Wait()
		test(t, c)
	})
}

// expectTurns checks that a series of reservations goes to each of the sorted hosts once.
func (f *routedCluster) expectTurns(t *testing.T, c *Client, hosts ...string) {
	t.Helper()
	synctest.Wait()
	before := len(f.requests())
	for range hosts {
		reserveBurst(t, c, 1, reserveOneUnit)()
	}
	var got []string
	for _, q := range f.requests()[before:] {
		got = append(got, q.host)
	}
	slices.Sort(got)
	if !slices.Equal(got, hosts) {
		t.Errorf("the requests went to %v, want %v", got, hosts)
	}
}

func TestRoutersKeepTheirSharesAfterRollingRestart(t *testing.T) {
	f := newRoutedCluster()
	f.run(t, threeRouters, func(t *testing.T, c *Client) {
		for _, router := range threeRouters {
			f.failures[router] = fakeReply{err: connectionRefusedError()}
			countRequestsTo(t, c, &f.fakeNodes, router, 100)
			clear(f.failures)
		}
		time.Sleep(pauseAfterRefusal.longest)
		f.expectTurns(t, c, threeRouters...)
		if slices.ContainsFunc(f.requests(), func(q *fakeRequest) bool { return slices.Contains(fiveNodes, q.host) }) {
			t.Error("a node received a call, want only the routers to receive calls")
		}
		if got := c.Nodes(); len(got) != 8 || got[0] != "http://r1:1" {
			t.Errorf("Nodes returned %v, want the routers and then the nodes", got)
		}
	})
}

func TestBusyRouterIsNotBypassed(t *testing.T) {
	for name, row := range map[string]struct {
		failure  fakeReply
		duration time.Duration
	}{
		"overload":              {problemReply(http.StatusServiceUnavailable, "overloaded"), 5 * time.Second},
		"election":              {problemReply(http.StatusServiceUnavailable, "shard-unavailable"), time.Second},
		"load balancer's queue": {fakeReply{status: http.StatusServiceUnavailable, body: "<html>"}, time.Second},
		"broken connection":     {fakeReply{err: errBrokenConnection}, time.Second},
	} {
		f := newRoutedCluster()
		f.run(t, []string{"r1:1"}, func(t *testing.T, c *Client) {
			recoversAt := time.Now().Add(row.duration)
			f.reply = func(q *fakeRequest) fakeReply {
				if q.host != "r1:1" {
					t.Errorf("%s: a request went to %s, want the router", name, q.host)
				} else if time.Now().Before(recoversAt) {
					return row.failure
				}
				return replyReserved(q)
			}
			reserveBurst(t, c, 1, reserveOneUnit)()
		})
	}
}

func TestNodesAreLastResort(t *testing.T) {
	for name, failure := range map[string]fakeReply{
		"stopped":             {err: connectionRefusedError()},
		"cut off":             problemReply(http.StatusServiceUnavailable, "shard-unavailable"),
		"empty load balancer": {status: http.StatusServiceUnavailable, body: "<html>"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newRoutedCluster()
			f.run(t, threeRouters, func(t *testing.T, c *Client) {
				for _, router := range threeRouters {
					f.failures[router] = failure
				}
				if n := countRequestsTo(t, c, &f.fakeNodes, "r1:1", 300); n > 30 {
					t.Errorf("a failed router got %d requests for 300 calls, want at most 30", n)
				}
				clear(f.failures)
				time.Sleep(failureMemory)
				f.expectTurns(t, c, threeRouters...)
			})
		})
	}
}

// TestUnmarkedListIsNotFinal changes the process behind a load balancer. Only a router marks its list.
func TestUnmarkedListIsNotFinal(t *testing.T) {
	f := newRoutedCluster()
	f.setList("balancer:1", "c", false)
	f.run(t, []string{"balancer:1"}, func(t *testing.T, c *Client) {
		reserveBurst(t, c, 1, reserveOneUnit)() // The response names the preferred node.
		for _, step := range []struct {
			clusterID  string
			fromRouter bool
			want       string
		}{{"other", true, "n1:1"}, {"c", true, "balancer:1"}, {"c", false, "balancer:1"}} {
			f.setList("balancer:1", step.clusterID, step.fromRouter)
			time.Sleep(discoveryInterval)
			f.expectTurns(t, c, step.want, step.want)
		}
	})
}

func TestConfiguredNodesShareCallsWithRouters(t *testing.T) {
	f := newRoutedCluster()
	f.run(t, []string{"n1:1", "n2:1", "r1:1"}, func(t *testing.T, c *Client) {
		f.expectTurns(t, c, "n2:1", "n2:1", "r1:1", "r1:1")
	})
}

// TestStreamUsesNodesAsLastResort uses routers that serve everything except event streams.
func TestStreamUsesNodesAsLastResort(t *testing.T) {
	f := newRoutedCluster()
	f.reply = func(q *fakeRequest) fakeReply {
		if slices.Contains(threeRouters, q.host) {
			return problemReply(http.StatusServiceUnavailable, "shard-unavailable")
		}
		return fakeReply{status: http.StatusOK, body: `{"cursor":"c1"}` + "\n"}
	}
	f.run(t, threeRouters, func(t *testing.T, c *Client) {
		for _, err := range c.Events(t.Context(), "c0") {
			if requests := len(f.requests()); err != nil || requests != len(threeRouters)+1 {
				t.Errorf("Events yielded the error %v after %d requests, want an event after trying each router", err, requests)
			}
			break
		}
	})
}
