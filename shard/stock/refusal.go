package stock

import (
	"context"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
	"stockade/shard/stock/line"
)

// maxCarts bounds the refused carts for which all shards are asked at the same time. In a flood of them the others
// are told what is known.
const maxCarts = 8

// refuse ends a request for which there are too few units in all shards together. A cart is told every SKU that it
// lacks. The refusal stands on the one that res names; what there is of the others is known from levels, or the shards
// are asked, by a goroutine that ends within askTimeout.
func (s *Stock) refuse(needs []line.Need, res allocator.Result, deadline time.Time, leave func(shardrpc.Response)) {
	if len(needs) < 2 || res.Code != allocator.CodeInsufficientStock {
		leave(s.unlogged(res))
		return
	}
	short, unknown := make([]allocator.Shortage, len(needs)), []int(nil)
	for i, n := range needs {
		cut, asOf, ok := s.Levels.Cut(n.SKU)
		switch {
		case n.SKU == res.SKU:
			short[i] = allocator.Shortage{SKU: n.SKU, Requested: res.Requested, Available: res.Available, Known: true}
		case ok && time.Since(asOf) <= line.UsefulPictureAge:
			short[i] = lacks(n, cut)
		default:
			s.Levels.Want(n.SKU)
			unknown = append(unknown, i)
		}
	}
	end := func() {
		res.Shortages = slices.DeleteFunc(short, func(s allocator.Shortage) bool { return s.SKU == "" })
		if len(res.Shortages) > 0 { // Name the first line that is short, whichever shard reported first.
			first := res.Shortages[0]
			res.SKU, res.Requested, res.Available = first.SKU, first.Requested, first.Available
		}
		leave(s.unlogged(res))
	}
	if len(unknown) == 0 {
		end()
		return
	}
	if s.asking.Add(1) > maxCarts {
		s.asking.Add(-1)
		end()
		return
	}
	go func() {
		defer s.asking.Add(-1)
		ctx, cancel := context.WithTimeout(context.Background(), min(askTimeout, time.Until(deadline)/2))
		defer cancel()
		var asked sync.WaitGroup
		for _, i := range unknown {
			asked.Go(func() {
				if all := s.Cluster.Buckets(ctx, needs[i].SKU, false); len(all.Missing) == 0 {
					short[i] = lacks(needs[i], all.Cut)
				}
			})
		}
		asked.Wait()
		end()
	}()
}

// lacks is a shortage if all shards together have too few units; else it is empty.
func lacks(n line.Need, cut allocator.Cut) (s allocator.Shortage) {
	if units := cut.Units(); units < n.Quantity {
		s = allocator.Shortage{SKU: n.SKU, Requested: n.Quantity, Available: units, Known: true}
	}
	return s
}
