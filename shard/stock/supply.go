package stock

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
)

const (
	// supplyEvery is the pause between two looks at supplySKUs buckets: sixteen thousand are seen in a second.
	supplyEvery = 250 * time.Millisecond
	supplySKUs  = 4096
	// supplyAsked is for how many SKUs other shards are asked in a look.
	supplyAsked = 4
)

// supply has the log tell when a SKU that this shard anchors runs low, runs out, or is back. run is one goroutine.
type supply struct {
	*Stock
	next int // the bucket at which the next look begins
}

func (s *supply) run(ctx context.Context) {
	tick := time.NewTicker(supplyEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.look(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// look notes what has changed in some of the buckets. What is not noted is found again.
func (s *supply) look(ctx context.Context) {
	var turned []allocator.Line
	now := s.Replica.Now()
	alone, most := s.Selling() == 1, supplyAsked
	if alone {
		most = supplySKUs
	}
	s.Replica.Read(func(st *ledger.State) { turned, s.next = st.Turned(s.next, supplySKUs, most, now) })
	for _, l := range turned {
		if alone || s.everywhere(ctx, &l) {
			note := allocator.NoteSupply{SKU: l.SKU, Left: l.Quantity}
			s.commit(nil, note.AppendTo(nil), time.Now().Add(homingTimeout), func(raftfsm.Completion) {})
		}
	}
}

// everywhere adds what other shards have left of a SKU. False: then there is nothing to tell, or one did not answer. Only
// what leaders say that are proven to lead is told; most often the first look shows that there is nothing.
func (s *supply) everywhere(ctx context.Context, l *allocator.Line) (turns bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, strong := range []bool{false, true} {
		all := s.Cluster.Buckets(ctx, l.SKU, strong)
		l.Quantity = all.Cut.Units() + all.Cut.Reserved()
		now := s.Replica.Now()
		s.Replica.Read(func(st *ledger.State) { turns = st.Turns(l.SKU, l.Quantity, now) })
		if !turns || len(all.Missing) > 0 || !all.Cut.Consistent() {
			return false
		}
	}
	return true
}
