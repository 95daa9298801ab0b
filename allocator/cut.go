package allocator

import (
	"cmp"
	"fmt"
	"slices"
)

// Cut is what all shards know of one SKU: one report per shard, in the order of
// ShardID. The reports may be from different times; their flows show how they
// fit together. For the units of this SKU that went from shard s to shard d:
//
//   - Sent, in the report of s, are no longer in its bucket;
//   - Acked, in the report of s, are no longer in its outbox either;
//   - Received, in the report of d, are counted there.
//
// Messages between two shards arrive in order, so comparing these sums compares
// how many messages each report includes.
//
// A cut is consistent when Acked <= Received for every pair. Then it misses no
// unit. Suppose that one is in no bucket and no outbox. Then its shard's report
// is from after the acknowledgement of its transfer, so the next shard's report
// is from after its arrival, and since the unit is not there either, from after
// its next transfer; and so on without end, but a unit has moved only finitely
// often.
//
// Units counts what was sent and not received. It misses no unit even in
// inconsistent cuts, by the same argument with arrivals instead of
// acknowledgements. A refusal requires a consistent cut all the same: reports
// that never become consistent are those of a replica that has lost messages.
//
// A cut is exact when it is consistent and Received <= Sent for every pair. Then
// it counts no unit twice either: each is in the giver's bucket (not sent), in
// the receiver's (received), or in the outbox (sent and not received, so not
// acknowledged).
//
// A Cut's methods only read. Those that compare shards need a complete cut, and
// return false or nothing for others.
type Cut []BucketReport

// MaxCutAge is how old a cut for a refusal may be, in milliseconds.
const MaxCutAge = 50

// Complete reports whether there is exactly one report of each shard, in order.
func (c Cut) Complete(shards int) bool {
	for i := range c {
		if c[i].Shard != ShardID(i) || c[i].Shards != shards {
			return false
		}
	}
	return len(c) == shards && shards > 0
}

// Consistent reports whether the cut includes every unit that was in the cluster
// the whole time.
func (c Cut) Consistent() bool {
	return c.Complete(len(c)) && c.everyPair(func(_, _ int, p pairFlow) bool { return p.acked <= p.received })
}

// Final reports whether the SKU exists, no unit is missed, and nothing else keeps
// units from being found: then a request for more than Units can be refused.
func (c Cut) Final() bool {
	known := false
	for i := range c {
		if c[i].Known && c[i].Policy.Paused {
			return false
		}
		known = known || c[i].Known
	}
	return known && c.Consistent()
}

// Exact reports whether every unit is counted exactly once, so that sums are
// correct and not only upper bounds.
func (c Cut) Exact() bool {
	return c.Complete(len(c)) && c.everyPair(func(_, _ int, p pairFlow) bool {
		return p.acked <= p.received && p.received <= p.sent
	})
}

// pairFlow is what went from one shard to another: sent and acked by the giver's
// report, received by the receiver's.
type pairFlow struct{ sent, acked, received Quantity }

// everyPair reports whether holds is true for all pairs of a giver and a receiver
// that ever traded the SKU.
func (c Cut) everyPair(holds func(s, d int, p pairFlow) bool) bool {
	for s := range c {
		for _, f := range c[s].Flows {
			d := int(f.Peer)
			if d >= len(c) {
				continue
			}
			back := c[d].With(ShardID(s))
			if f.Sent != 0 && !holds(s, d, pairFlow{f.Sent, f.Acked, back.Received}) {
				return false
			}
			// The giver's report is older than its first transfer.
			if back.Sent == 0 && f.Received != 0 && !holds(d, s, pairFlow{received: f.Received}) {
				return false
			}
		}
	}
	return true
}

// With returns the flow with a peer; empty if there is none.
func (r *BucketReport) With(peer ShardID) Flow {
	at, ok := slices.BinarySearchFunc(r.Flows, peer, func(f Flow, p ShardID) int { return cmp.Compare(f.Peer, p) })
	if !ok {
		return Flow{}
	}
	return r.Flows[at]
}

// Of returns the report of a shard; nil if there is none.
func (c Cut) Of(shard ShardID) *BucketReport {
	for i := range c {
		if c[i].Shard == shard {
			return &c[i]
		}
	}
	return nil
}

// Known reports whether any shard has a bucket of the SKU.
func (c Cut) Known() bool {
	for i := range c {
		if c[i].Known {
			return true
		}
	}
	return false
}

// Available is the sum of units for sale in the buckets.
func (c Cut) Available() (sum Quantity) {
	for i := range c {
		sum += c[i].Available
	}
	return sum
}

// Reserved is the sum of units that open reservations hold.
func (c Cut) Reserved() (sum Quantity) {
	for i := range c {
		sum += c[i].Reserved
	}
	return sum
}

// InTransit is the sum of units sent and not yet received.
func (c Cut) InTransit() (sum Quantity) {
	if !c.Complete(len(c)) {
		return 0
	}
	c.everyPair(func(_, _ int, p pairFlow) bool {
		sum += p.inTransit()
		return true
	})
	return sum
}

// UnderWay is how many units of a shard's flow its peer has not received yet; 0
// without a report of the peer. The cut need not be complete, but its reports
// must be in order, from shard 0 on.
func (c Cut) UnderWay(from ShardID, f Flow) Quantity {
	if int(f.Peer) >= len(c) {
		return 0
	}
	return pairFlow{sent: f.Sent, received: c[f.Peer].With(from).Received}.inTransit()
}

func (p pairFlow) inTransit() Quantity { return max(0, p.sent-p.received) }

// Units is everything that can be sold: available and in transit. In a
// consistent cut there are no others.
func (c Cut) Units() Quantity { return c.Available() + c.InTransit() }

// OnHand is all units in buckets and in transit. In an exact cut it equals what
// came in less what left.
func (c Cut) OnHand() Quantity {
	sum := c.InTransit()
	for i := range c {
		sum += c[i].Held()
	}
	return sum
}

// Balance is the proof that no unit of a SKU was lost or created.
type Balance struct {
	// Exact reports whether the reports fit together. If not, pairs and the total
	// are undefined: read the reports again.
	Exact bool
	// Balanced: the cut is exact, and all sums are right.
	Balanced bool
	// Stocked is the total of deposits and adjustments, less what was shipped; OnHand is what the
	// reports have. They are equal if balanced.
	Stocked Quantity
	OnHand  Quantity
	// Pairs are the flows between shards that ever traded the SKU.
	Pairs []PairBalance
	// Problems describes each difference in a sentence.
	Problems []string
}

// PairBalance compares what one shard sent with what another received.
type PairBalance struct {
	From      ShardID
	To        ShardID
	Sent      Quantity // total sent by From
	InTransit Quantity // sent and not received
	Received  Quantity // total received by To
}

// Balance checks each bucket, each pair of shards, and the deposits against the
// units on hand.
func (c Cut) Balance() Balance {
	b := Balance{Exact: c.Exact(), OnHand: c.OnHand()}
	for i := range c {
		b.Stocked += c[i].Stocked()
		b.addBucket(&c[i])
	}
	if b.Exact {
		c.addPairs(&b)
		if b.Stocked != b.OnHand {
			b.problem("stock mismatch: stock received minus stock removed is %d units, but the shards account for %d", b.Stocked, b.OnHand)
		}
	} else {
		c.explain(&b)
	}
	b.Balanced = len(b.Problems) == 0
	return b
}

func (b *Balance) problem(format string, args ...any) {
	b.Problems = append(b.Problems, fmt.Sprintf(format, args...))
}

// addBucket checks one bucket: units that came in are there or were sent, and
// units sent and not acknowledged are in the outbox.
func (b *Balance) addBucket(r *BucketReport) {
	in, out := r.Deposited+r.Adjusted, r.Held()+r.Gone
	for _, f := range r.Flows {
		in += f.Received
		out += f.Sent
		if int(f.Peer) >= r.Shards {
			b.problem("shard %d has transfers with shard %d, which does not exist", r.Shard, f.Peer)
		}
		if box := r.outboxTo(f.Peer); f.Sent-f.Acked != box {
			b.problem("shard %d: %d units sent to shard %d are unacknowledged, but the outbox contains %d", r.Shard, f.Sent-f.Acked, f.Peer, box)
		}
	}
	if in != out {
		b.problem("shard %d: inflow is %d units, but current stock plus outflow is %d", r.Shard, in, out)
	}
	if min(r.Available, r.Reserved, r.Committed, r.Safety) < 0 {
		b.problem("shard %d has a negative quantity: available %d, reserved %d, committed %d, safety stock %d",
			r.Shard, r.Available, r.Reserved, r.Committed, r.Safety)
	}
}

func (r *BucketReport) outboxTo(peer ShardID) (sum Quantity) {
	for _, m := range r.Outbox {
		if m.To == peer {
			sum += m.Quantity
		}
	}
	return sum
}

// addPairs lists what each shard sent and the other received. In an exact cut
// these always fit.
func (c Cut) addPairs(b *Balance) {
	c.everyPair(func(s, d int, p pairFlow) bool {
		b.Pairs = append(b.Pairs, PairBalance{
			From: ShardID(s), To: ShardID(d), Sent: p.sent, InTransit: p.inTransit(), Received: p.received,
		})
		return true
	})
	slices.SortFunc(b.Pairs, func(x, y PairBalance) int {
		return cmp.Or(cmp.Compare(x.From, y.From), cmp.Compare(x.To, y.To))
	})
}

// explain says why the reports do not fit together.
func (c Cut) explain(b *Balance) {
	if !c.Complete(len(c)) {
		b.problem("expected exactly one report from each shard")
		return
	}
	c.everyPair(func(s, d int, p pairFlow) bool {
		if p.acked > p.received {
			b.problem("the report from shard %d is stale: it shows %d units received from shard %d, but the sender shows %d acknowledged", d, p.received, s, p.acked)
		}
		if p.received > p.sent {
			b.problem("the report from shard %d is stale: it shows %d units sent to shard %d, but the receiver shows %d", s, p.sent, d, p.received)
		}
		return true
	})
}
