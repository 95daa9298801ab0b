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
)

// BenchmarkAnswered is what each reservation pays for its history.
func BenchmarkAnswered(b *testing.B) {
	r, at := NewRecorder(Config{}), time.Now()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			r.Answered("aurora-sneaker", "ok", at)
		}
	})
}

// The sale of BenchmarkCatalogue.
const (
	saleNodes   = 9
	saleSKUs    = 20_000
	salePace    = 500 // reservations a second at each node
	saleSeconds = 180
	saleBegins  = 1_800_000_000 // a full hour
)

// BenchmarkCatalogue is what the history costs one of nine nodes while a catalogue sells for three minutes. The node counts its own
// answers and a third of all events, and stores the rows of two other nodes. Those send every ten seconds if they have
// no active shard, and otherwise every minute.
func BenchmarkCatalogue(b *testing.B) {
	skus := make([]string, saleSKUs)
	for i := range skus {
		skus[i] = fmt.Sprintf("c-%05d", i)
	}
	entries := eventsBySecond(b, skus)
	for _, every := range []int{10, 60} {
		b.Run(fmt.Sprintf("told every %d s", every), func(b *testing.B) {
			told := toldByOthers(skus, every)
			before := platform.ProcessorTime()
			for b.Loop() {
				keepSale(b, skus, entries, told)
			}
			b.ReportMetric(float64(platform.ProcessorTime()-before)/float64(b.N*saleNodes*salePace*saleSeconds), "cpu-ns/sale")
		})
	}
}

// keepSale does what Run would do in each second of the sale.
func keepSale(b *testing.B, skus []string, entries [][]byte, told [][][]byte) {
	s, err := OpenStore(b.TempDir(), slog.Default())
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	log, random := events.NewLog(64<<20), rand.New(rand.NewPCG(0, 0))
	r := NewRecorder(Config{Self: "n0", Shards: 1, Node: shelf{Log: log}, Store: s, Log: slog.Default(), Nodes: only(strict{Store: s})})
	r.places["0"] = events.Position{Index: 1}
	for second := range saleSeconds {
		answerFor(r, second, skus, random)
		log.Add(uint64(second+1), entries[second])
		r.follow()
		for _, question := range told[second] {
			if _, err := s.Answer(b.Context(), question); err != nil {
				b.Fatal(err)
			}
		}
		if second%60 == 59 {
			r.keep(time.Unix(saleBegins, 0))
			r.tell(r.take())
		}
	}
}

func answerFor(r *Recorder, second int, skus []string, random *rand.Rand) {
	for range salePace {
		r.Answered(skus[random.IntN(len(skus))], "ok", time.Unix(saleBegins+int64(second), 0))
	}
}

func only(node shardrpc.Node) func() map[shardrpc.NodeID]shardrpc.Node {
	return func() map[shardrpc.NodeID]shardrpc.Node { return map[shardrpc.NodeID]shardrpc.Node{"n0": node} }
}

// listener is a node that only notes what it is told.
type listener struct {
	shardrpc.Node
	heard *[][]byte
}

func (l listener) History(_ context.Context, question []byte) ([]byte, error) {
	*l.heard = append(*l.heard, question)
	return nil, nil
}

// toldByOthers returns the requests of each second from the two nodes that send their rows to this one.
func toldByOthers(skus []string, every int) [][][]byte {
	told := make([][][]byte, saleSeconds)
	for node := 1; node < copies; node++ {
		r, random := NewRecorder(Config{Self: fmt.Sprint("n", node)}), rand.New(rand.NewPCG(uint64(node), 0))
		for second := range saleSeconds {
			answerFor(r, second, skus, random)
			if (second+node)%every == 0 || second == saleSeconds-1 {
				r.cfg.Nodes = only(listener{heard: &told[second]})
				r.tell(r.take())
			}
		}
	}
	return told
}

// eventsBySecond gives the events of a third of the sale.
func eventsBySecond(b *testing.B, skus []string) (entries [][]byte) {
	shard, err := ledger.New(ledger.Config{Shards: 1})
	must := func(_ any, err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	must(nil, err)
	must(nil, shard.Begin(saleBegins*1000))
	for _, sku := range skus {
		must(shard.Apply((&allocator.PutSKU{SKU: allocator.SKU(sku), HasOnHand: true, OnHand: 1000}).AppendTo(nil), nil))
	}
	random := rand.New(rand.NewPCG(0, 1))
	for second := range saleSeconds {
		must(nil, shard.Begin(allocator.Millis(saleBegins+second)*1000))
		for i := range salePace * saleNodes / 3 {
			lines := []allocator.Line{{SKU: allocator.SKU(skus[random.IntN(len(skus))]), Quantity: 1}}
			must(shard.Apply((&allocator.Reserve{Key: allocator.Key{byte(i), byte(i >> 8), byte(second), 1}, TTL: 600_000, Lines: lines}).AppendTo(nil), nil))
		}
		entries = append(entries, append([]byte(nil), shard.Events()...))
	}
	return entries
}
