package httpapi

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/shard/levels"
	"stockade/shard/shardrpc"
)

// BenchmarkEdgeRefusal measures rejections for a SKU that the level table shows as sold out on 16 shards. It
// measures the handler alone, the handler over loopback, and a baseline handler over loopback. The ratio of the
// last two is the relevant result.
func BenchmarkEdgeRefusal(b *testing.B) {
	data := newSoldOutHandler(b)
	b.Run("handler", func(b *testing.B) { benchmarkRequest(b, data, "/v1/reservations", reserveOneDemo) })
	b.Run("wire", func(b *testing.B) { benchmarkOverLoopback(b, data, http.StatusConflict) })
	b.Run("nothing", func(b *testing.B) { benchmarkOverLoopback(b, http.HandlerFunc(serveBaseline), http.StatusConflict) })
}

// serveBaseline reads the request, and responds with as many bytes as a rejection has.
func serveBaseline(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set(headerContentType, jsonType)
	w.WriteHeader(http.StatusConflict)
	_, _ = io.WriteString(w, baselineBody)
}

var baselineBody = strings.Repeat("x", 320)

// benchmarkOverLoopback sends reserve requests to a handler over real connections, and reports the fraction of
// responses with an unexpected status. On an overloaded machine, the levels become too stale for a rejection, and
// the router forwards the request to the shard.
func benchmarkOverLoopback(b *testing.B, h http.Handler, want int) {
	server := httptest.NewServer(h)
	defer server.Close()
	b.SetParallelism(32)
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1024}}
	defer client.CloseIdleConnections()
	var others atomic.Int64
	b.RunParallel(func(p *testing.PB) {
		for p.Next() {
			resp, err := client.Post(server.URL+"/v1/reservations", jsonType, strings.NewReader(reserveOneDemo))
			if err != nil {
				b.Error(err)
				return
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
			if resp.StatusCode != want {
				others.Add(1)
			}
		}
	})
	b.ReportMetric(float64(others.Load())/float64(b.N), "others/op")
}

// newSoldOutHandler returns the data port's handler for a router whose levels show "demo" as sold out. The shards
// accept no command, so any request that is not rejected locally gets status 503.
func newSoldOutHandler(b *testing.B) http.Handler {
	known := make(chan struct{}, 1)
	var table *levels.Table
	data := newBenchmarkHandler(b, soldOutNode{}, soldOutShards, func(directory *shardrpc.Directory) *levels.Table {
		table = levels.NewTable(levels.Config{Directory: directory, OnChange: func([]allocator.SKU) {
			select {
			case known <- struct{}{}:
			default:
			}
		}})
		b.Cleanup(table.Close)
		return table
	}, nil)
	for table.RecordUse("demo"); !table.SoldOut("demo", 1); {
		select {
		case <-known:
		case <-time.After(10 * time.Second):
			b.Fatal("the level table did not show the SKU as sold out within 10 seconds")
		}
	}
	return data
}

// soldOutNode is a fake node that leads all shards and has no stock left. It serves only level requests.
type soldOutNode struct{ shardrpc.Node }

const soldOutShards = 16

// Status implements shardrpc.Node.
func (soldOutNode) Status(context.Context) (s shardrpc.Status, err error) {
	s.Node = "n1"
	for shard := range allocator.ShardID(soldOutShards) {
		s.Shards = append(s.Shards, shardrpc.ShardStatus{Shard: shard, Leader: "n1", IsReadyLeader: true, Term: 1})
	}
	return s, nil
}

// Propose implements shardrpc.Node.
func (soldOutNode) Propose(p *shardrpc.Proposal) {
	p.Done(shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonOverloaded, Shard: p.Shard})
}

// OpenLevelStream implements shardrpc.Node.
func (n soldOutNode) OpenLevelStream(context.Context) (shardrpc.LevelStream, error) { return n, nil }

// Poll implements shardrpc.LevelStream. It reports completed transfers between every pair of shards.
func (soldOutNode) Poll(_ context.Context, r shardrpc.LevelsRequest) (shardrpc.LevelsResponse, error) {
	reply := shardrpc.LevelsResponse{PollNumber: r.PollNumber}
	for shard := range allocator.ShardID(soldOutShards) {
		levels := shardrpc.ShardLevels{Shard: shard, AsOfPoll: r.PollNumber}
		for _, sku := range r.Subscribe {
			report := allocator.BucketReport{Shard: shard, ActiveShards: soldOutShards, SKU: sku, HasBucket: true, Committed: 100}
			for peer := range allocator.ShardID(soldOutShards) {
				if peer != shard {
					report.Flows = append(report.Flows, allocator.TransferFlow{Peer: peer, Sent: 50, Acked: 50, Received: 50})
				}
			}
			levels.Changed = append(levels.Changed, report)
		}
		reply.Shards = append(reply.Shards, levels)
	}
	return reply, nil
}
