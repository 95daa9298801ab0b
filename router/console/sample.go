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

// Sample is what one process saw in one second.
type Sample struct {
	At        int64         `json:"at"` // the end of the second, in Unix time
	Requests  Outcomes      `json:"requests"`
	Durations Durations     `json:"durations,omitempty"`
	SKUs      []api.BusySKU `json:"skus,omitempty"` // those that sell and are anchored at the node
	// Partial reports that the sample may omit busy SKUs, because no console was open.
	Partial bool `json:"partial,omitempty"`
}

// Outcomes are how many reservations were answered, by what became of them. Each item of a batch counts.
type Outcomes struct {
	Reserved uint64 `json:"reserved"` // also the first answer again
	SoldOut  uint64 `json:"sold_out"` // refused for lack of stock
	Refused  uint64 `json:"refused"`  // by a rule, or because the request is invalid
	Failed   uint64 `json:"failed"`   // not done or not known to be done, for now
}

// Durations counts answers by how long they took: up to so many microseconds.
type Durations map[int64]uint64

// Quantile is how long the given part of the answers took at most, in microseconds; 0 without any.
func (d Durations) Quantile(q float64) int64 {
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

// add adds what others counted.
func (d Durations) add(others Durations) {
	for upTo, n := range others {
		d[upTo] += n
	}
}

// since is what was counted after an earlier state of the same counters.
func (d Durations) since(before Durations) Durations {
	now := make(Durations)
	for upTo, n := range d {
		if was := before[upTo]; n > was {
			now[upTo] = n - was
		}
	}
	return now
}

// summarizeStock sums the stock of a SKU up.
func summarizeStock(s *router.Stock) api.BusySKU {
	b := api.BusySKU{SKU: string(s.Anchor.SKU), Sums: s.Sums()}
	b.Oversold = b.OnHand + int64(s.Anchor.Short)
	for i := range s.Cut {
		b.Rate += s.Cut[i].Rate
		b.Asked += s.Cut[i].Asked
		b.Oversold -= int64(s.Cut[i].Stocked())
	}
	b.Oversold = max(0, b.Oversold)
	return b
}

// transferID is one that carries units between two shards.
type transferID struct {
	from, to allocator.ShardID
	seq      uint64
}

// transfersInTransit lists the messages that have not arrived, with their units.
func transfersInTransit(s *router.Stock) map[transferID]int64 {
	found := make(map[transferID]int64)
	for i := range s.Cut {
		from := &s.Cut[i]
		for _, m := range from.Outbox {
			if to := s.Of(m.To); to != nil && m.Seq > to.Vector.Received[from.Shard] {
				found[transferID{from.Shard, m.To, m.Seq}] = int64(m.Quantity)
			}
		}
	}
	return found
}

// compareByRate puts the SKUs that sell most first. Those that sell about as fast, within a power of two, are in the order of
// their names: so a list does not jump.
func compareByRate(a, b api.BusySKU) int {
	return cmp.Or(cmp.Compare(math.Ilogb(b.Rate), math.Ilogb(a.Rate)), cmp.Compare(a.SKU, b.SKU))
}
