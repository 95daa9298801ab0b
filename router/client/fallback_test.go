package client

import (
	"maps"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"stockade/router/api"
)

var fiveNodes = []string{"n1:1", "n2:1", "n3:1", "n4:1", "n5:1"}

// reportFallback makes all five nodes report the given host as the fallback node. An empty host means none.
func (f *fakeNodes) reportFallback(host string) {
	list := newNodeListResponse("c", fiveNodes...)
	for i := range list.Nodes {
		list.Nodes[i].Fallback = list.Nodes[i].HTTP == host
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.nodeLists = make(map[string]api.NodeList)
	for _, node := range fiveNodes {
		f.nodeLists[node] = list
	}
}

// TestClientSparesFallbackNode checks that calls are spread evenly over the other nodes, also after a change of leader.
// Without a fallback node, all nodes share the calls.
func TestClientSparesFallbackNode(t *testing.T) {
	const calls = 60
	f := &fakeNodes{reply: replyReservedOrAvailable}
	f.reportFallback("")
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		for _, fallback := range []string{"n1:1", "n3:1", ""} {
			f.reportFallback(fallback)
			sleep(t.Context(), discoveryInterval+time.Second)
			earlier := len(f.requests())
			for i := range calls {
				if err := callOfKind(t, c, i%3); err != nil {
					t.Fatal(err)
				}
			}
			got := make(map[string]int)
			for _, request := range f.requests()[earlier:] {
				got[request.host]++
			}
			want := make(map[string]int)
			for _, host := range fiveNodes {
				if fallback == "" {
					want[host] = calls / len(fiveNodes)
				} else if host != fallback {
					want[host] = calls / (len(fiveNodes) - 1)
				}
			}
			if !maps.Equal(got, want) {
				t.Errorf("fallback node %q: got the requests %v, want %v", fallback, got, want)
			}
		}
	})
}

// TestClientUsesFallbackNode checks that every call succeeds while only the fallback node works, even though the
// cluster still reports the other nodes as alive.
func TestClientUsesFallbackNode(t *testing.T) {
	const fallback = "n3:1"
	for name, failure := range map[string]fakeReply{
		"down":              {err: connectionRefusedError()},
		"broken connection": {err: errBrokenConnection},
		"not ready":         problemReply(http.StatusServiceUnavailable, "not-ready"),
	} {
		f := &fakeNodes{reply: func(request *fakeRequest) fakeReply {
			if request.host != fallback {
				return failure
			}
			return replyReservedOrAvailable(request)
		}}
		f.reportFallback(fallback)
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			synctest.Wait()
			for i := range 12 {
				if err := callOfKind(t, c, i%3); err != nil {
					t.Errorf("other nodes %s: got %v, want success", name, err)
				}
			}
		})
	}
}
