package history

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/platform"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/ledgertest"
)

// BenchmarkCountResponse measures the cost that the sales history adds to each reservation.
func BenchmarkCountResponse(b *testing.B) {
	r, at := NewRecorder(Config{}), time.Now()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			r.CountResponse("aurora-sneaker", "ok", at)
		}
	})
}

// These constants describe the sale in BenchmarkCatalogue.
const (
	saleNodes             = 9
	saleSKUs              = 20_000
	reservationsPerSecond = 500 // At each node.
	saleSeconds           = 180
	benchmarkStart        = 1_800_000_000 // The start of an hour.
)

// BenchmarkCatalogue measures the CPU time of the sales history on one of nine nodes, while a catalog sells for
// three minutes. The node counts its own responses and a third of all events, and stores the rows of two other
// nodes. Those send every ten seconds if they have no active shard, and otherwise every minute.
func BenchmarkCatalogue(b *testing.B) {
	skus := make([]string, saleSKUs)
	for i := range skus {
		skus[i] = fmt.Sprintf("c-%05d", i)
	}
	entries := eventsBySecond(b, skus)
	for _, every := range []int{10, 60} {
		b.Run(fmt.Sprintf("sent every %d s", every), func(b *testing.B) {
			incoming := requestsFromOtherNodes(skus, every)
			before := platform.CPUTime()
			for b.Loop() {
				recordSale(b, skus, entries, incoming)
			}
			b.ReportMetric(float64(platform.CPUTime()-before)/float64(b.N*saleNodes*reservationsPerSecond*saleSeconds), "cpu-ns/sale")
		})
	}
}

// recordSale performs the work of Recorder.Run for each second of the sale.
func recordSale(b *testing.B, skus []string, entries [][]byte, incoming [][][]byte) {
	s, err := OpenStore(b.TempDir(), slog.Default())
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	log, random := events.NewLog(64<<20), rand.New(rand.NewPCG(0, 0))
	r := NewRecorder(Config{ProcessName: "n0", ShardCount: 1, LocalNode: eventLogNode{Log: log}, Store: s, Log: slog.Default(), Nodes: singleNodeCluster(sizeLimitedNode{Store: s})})
	r.progress["0"].Next = events.Position{Index: 1}
	for second := range saleSeconds {
		countResponsesOfSecond(r, second, skus, random)
		log.Add(uint64(second+1), entries[second])
		r.countShardEvents()
		for _, encoded := range incoming[second] {
			if _, err := s.HandleRequest(b.Context(), encoded); err != nil {
				b.Fatal(err)
			}
		}
		if second%60 == 59 {
			r.saveUnitRows(time.Unix(benchmarkStart, 0))
			r.sendBatch(r.takeBatch())
		}
	}
}

func countResponsesOfSecond(r *Recorder, second int, skus []string, random *rand.Rand) {
	for range reservationsPerSecond {
		r.CountResponse(skus[random.IntN(len(skus))], "ok", time.Unix(benchmarkStart+int64(second), 0))
	}
}

func singleNodeCluster(node shardrpc.Node) func() map[shardrpc.NodeID]shardrpc.Node {
	return func() map[shardrpc.NodeID]shardrpc.Node { return map[shardrpc.NodeID]shardrpc.Node{"n0": node} }
}

// recordingNode is a node that only records the requests that it receives.
type recordingNode struct {
	shardrpc.Node
	requests *[][]byte
}

func (l recordingNode) CallSalesHistory(_ context.Context, encoded []byte) ([]byte, error) {
	*l.requests = append(*l.requests, encoded)
	return nil, nil
}

// requestsFromOtherNodes returns the requests of each second from the two nodes that send their rows to this one.
func requestsFromOtherNodes(skus []string, every int) [][][]byte {
	incoming := make([][][]byte, saleSeconds)
	for node := 1; node < responseCountCopies; node++ {
		r, random := NewRecorder(Config{ProcessName: fmt.Sprint("n", node)}), rand.New(rand.NewPCG(uint64(node), 0))
		for second := range saleSeconds {
			countResponsesOfSecond(r, second, skus, random)
			if (second+node)%every == 0 || second == saleSeconds-1 {
				r.cfg.Nodes = singleNodeCluster(recordingNode{requests: &incoming[second]})
				r.sendBatch(r.takeBatch())
			}
		}
	}
	return incoming
}

// eventsBySecond returns, for each second, the encoded events of a third of the sale.
func eventsBySecond(b *testing.B, skus []string) (entries [][]byte) {
	shard := ledgertest.New(b, ledger.Config{Shards: 1})
	must := func(_ any, err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	must(nil, shard.BeginBatch(benchmarkStart*1000))
	for _, sku := range skus {
		must(shard.Apply((&allocator.PutSKU{SKU: allocator.SKU(sku), HasOnHand: true, OnHand: 1000}).AppendTo(nil), nil))
	}
	random := rand.New(rand.NewPCG(0, 1))
	for second := range saleSeconds {
		must(nil, shard.BeginBatch(allocator.Millis(benchmarkStart+second)*1000))
		for i := range reservationsPerSecond * saleNodes / 3 {
			lines := []allocator.Line{{SKU: allocator.SKU(skus[random.IntN(len(skus))]), Quantity: 1}}
			must(shard.Apply((&allocator.Reserve{Key: allocator.Key{byte(i), byte(i >> 8), byte(second), 1}, TTL: 600_000, Lines: lines}).AppendTo(nil), nil))
		}
		entries = append(entries, append([]byte(nil), shard.EncodedEventsOfBatch()...))
	}
	return entries
}
