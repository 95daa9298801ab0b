package httpapi

import (
	"context"
	"log/slog"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/testutil/simtime"
	"stockade/router/access"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// nodeWithLoad is a node that reports whether it has spare CPU time.
type nodeWithLoad struct {
	shardrpc.Node
	isBusy atomic.Bool
}

func (n *nodeWithLoad) Status(ctx context.Context) (shardrpc.Status, error) {
	status, err := n.Node.Status(ctx)
	status.HasSpareCPU = !n.isBusy.Load()
	return status, err
}

func TestPreferredNodeHeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h, headers := newHarnessWithTokens(t)
		dispatcher := h.shards.Dispatcher(t)
		directory := dispatcher.Directory()
		serveAs := func(node shardrpc.NodeID) {
			registry := prometheus.NewRegistry()
			h.data, _ = New(Config{
				Router: h.newRouter(dispatcher, registry), Metrics: NewMetrics(registry), Log: slog.New(slog.DiscardHandler),
				Access: access.New(h.members.Cluster, false), Node: node,
			})
		}
		expect := func(situation, token, want string) {
			t.Helper()
			var got string
			time.Sleep(300 * time.Millisecond)
			for range 2 { // The first request refreshes the leader's status.
				response := h.do("POST", "/v1/reservations", reserveOneDemo, headers[token]).wantStatus(http.StatusCreated)
				got = response.Header.Get(api.HeaderPreferredNode)
				synctest.Wait()
			}
			if got != want {
				t.Errorf("%s: the preferred node is %q, want %q", situation, got, want)
			}
		}
		h.members.cluster.Tokens[0].RateLimit = 100 // This is the token "boss".
		leader := &nodeWithLoad{}
		leader.Node, _ = directory.Member("n1")
		directory.SetMember("n1", leader)
		serveAs("n2")
		expect("several active shards", "seller", "")
		directory.SetActiveShards(1)
		expect("one active shard", "seller", "http-n1")
		expect("rate limit", "boss", "")

		leader.isBusy.Store(true)
		expect("busy leader", "seller", "")
		leader.isBusy.Store(false)
		serveAs("")
		time.Sleep(time.Second)
		expect("standalone router", "seller", "")

		serveAs("n1")
		follower, _ := directory.Member("n2")
		directory.SetMember("n4", follower)
		expect("four nodes", "seller", "http-n1")
		directory.SetMember("n5", follower)
		expect("five nodes", "seller", "")
	})
}
