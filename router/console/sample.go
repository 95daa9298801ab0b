package console

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// Sample contains the measurements of one process for one second.
type Sample struct {
	At        int64            `json:"at"` // The end of the second, in Unix time.
	Requests  ReserveOutcomes  `json:"requests"`
	Durations LatencyHistogram `json:"durations,omitempty"`
	SKUs      []api.BusySKU    `json:"skus,omitempty"` // The busiest SKUs whose anchor shard the node leads.
	// Partial reports that the sample may omit busy SKUs, because no console was open.
	Partial bool `json:"partial,omitempty"`
	// Router identifies the standalone router that took the sample. It is empty for a node.
	Router string `json:"router,omitempty"`
	// RouterSamples are samples that routers have sent to the node, for any seconds. They are nested because earlier
	// releases would take their times for the node's own progress.
	RouterSamples []Sample `json:"router_samples,omitempty"`
}

// ReserveOutcomes counts reservation requests by their result. Each item of a batch counts separately.
type ReserveOutcomes struct {
	Reserved uint64 `json:"reserved"` // Successful, including replays.
	SoldOut  uint64 `json:"sold_out"` // Rejected for insufficient stock.
	Rejected uint64 `json:"refused"`  // Rejected by a policy rule, or as invalid.
	Failed   uint64 `json:"failed"`   // Failed temporarily, or with an unknown outcome.
}

// LatencyHistogram counts responses by latency. A key is the upper bound of a bucket in microseconds.
type LatencyHistogram map[int64]uint64

// Quantile returns the upper bound, in microseconds, of the bucket that contains the quantile q. It returns 0 if
// the histogram is empty.
func (d LatencyHistogram) Quantile(q float64) int64 {
	var all uint64
	for _, n := range d {
		all += n
	}
	rank := uint64(q * float64(all))
	for _, upTo := range slices.Sorted(maps.Keys(d)) {
		if n := d[upTo]; rank >= n {
			rank -= n
			continue
		}
		return upTo
	}
	return 0
}

// add adds the counts of another histogram.
func (d LatencyHistogram) add(others LatencyHistogram) {
	for upTo, n := range others {
		d[upTo] += n
	}
}

// since returns the counts that were added after an earlier copy of the same histogram.
func (d LatencyHistogram) since(before LatencyHistogram) LatencyHistogram {
	now := make(LatencyHistogram)
	for upTo, n := range d {
		if was := before[upTo]; n > was {
			now[upTo] = n - was
		}
	}
	return now
}

// summarizeStock sums the stock levels and the demand of a SKU over all shards, and calculates any oversold units.
func summarizeStock(s *router.Stock) api.BusySKU {
	document := s.Document()
	b := api.BusySKU{SKU: document.SKU, Sums: document.Sums, Drawing: isDrawing(&document), LimitGroup: document.LimitGroup}
	b.Oversold = b.OnHand + int64(s.Anchor.NotInWarehouse)
	for i := range s.Cut {
		b.Rate += s.Cut[i].DemandRate
		b.Asked += s.Cut[i].RequestedUnits
		b.Oversold -= int64(s.Cut[i].NetInflow())
	}
	b.Oversold = max(0, b.Oversold)
	if s.Anchor.Policy.Untracked {
		b.Tracked = new(false)
		b.Oversold = 0 // An untracked SKU has no stock that its sales could exceed.
	}
	return b
}

// transferID identifies a message that transfers units from one shard to another.
type transferID struct {
	from, to allocator.ShardID
	seq      uint64
}

// transfersInTransit returns the units of each transfer that was sent but has not been received.
func transfersInTransit(s *router.Stock) map[transferID]int64 {
	found := make(map[transferID]int64)
	for i := range s.Cut {
		from := &s.Cut[i]
		for _, m := range from.Outbox {
			if to := s.ReportOf(m.To); to != nil && m.Seq > to.TransferVector.LastReceivedSeq[from.Shard] {
				found[transferID{from.Shard, m.To, m.Seq}] = int64(m.Quantity)
			}
		}
	}
	return found
}

// compareByRate sorts SKUs by demand, the highest first. SKUs whose rates are within the same power of two are
// sorted by name, so that the list stays stable between updates.
func compareByRate(a, b api.BusySKU) int {
	return cmp.Or(cmp.Compare(math.Ilogb(b.Rate), math.Ilogb(a.Rate)), cmp.Compare(a.SKU, b.SKU))
}
