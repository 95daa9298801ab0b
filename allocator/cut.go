package allocator

import (
	"cmp"
	"fmt"
	"slices"
)

// Cut is a cluster-wide view of one SKU, with one report per shard in the order of ShardID. The reports may be from
// different times, and their transfer totals show whether they fit together. For the units of this SKU that went from
// shard s to shard d:
//
//   - Sent, in the report of s, counts the units that have left the bucket of s.
//   - Acked, in the report of s, counts the units that have also left the outbox of s.
//   - Received, in the report of d, counts the units that d has accepted.
//
// Messages between two shards arrive in order, so comparing these totals compares how many messages each report
// includes.
//
// A cut is consistent if Acked <= Received for every pair of shards. A consistent cut misses no unit. To see why,
// suppose that a unit is in no bucket and no outbox. Then the report of its first shard is from after the
// acknowledgement of its transfer. The report of the next shard is therefore from after the unit's arrival, and since
// the unit is missing there too, from after the unit's next transfer. This argument repeats forever, but a unit has
// been transferred only a finite number of times.
//
// AvailableOrInTransit includes the units that were sent and not received. It misses no unit even in an inconsistent
// cut, by the same argument with arrivals instead of acknowledgements. A rejection still requires a consistent cut,
// because reports that never become consistent indicate a replica that has lost messages.
//
// A cut is exact if it is consistent and Received <= Sent for every pair of shards. An exact cut also counts no unit
// twice. Each unit is in the sender's bucket (not sent), in the receiver's bucket (received), or in the outbox (sent
// but not received, and therefore not acknowledged).
//
// The methods of Cut do not modify it. Methods that compare shards need a complete cut, and otherwise return false or
// zero.
type Cut []BucketReport

// MaxRejectionCutAgeMillis is the maximum age, in milliseconds, of a cut that is used to reject a request.
const MaxRejectionCutAgeMillis = 50

// IsComplete reports whether the cut has exactly one report from each of the given number of shards, in order, and
// whether no other shard is active. Shard 0 decides the latter, because a split takes effect in its log.
func (c Cut) IsComplete(shards int) bool {
	for i := range c {
		if c[i].Shard != ShardID(i) {
			return false
		}
	}
	return len(c) == shards && shards > 0 && c[0].ActiveShards == shards
}

// MissesNoUnits reports whether the cut includes every unit that was in the cluster while the reports were
// collected.
func (c Cut) MissesNoUnits() bool {
	return c.IsComplete(len(c)) && c.allPairFlowsSatisfy(func(_, _ int, p pairFlow) bool { return p.acked <= p.received })
}

// IsExact reports whether the cut counts every unit exactly once. Sums over a cut that is only consistent are upper
// bounds.
func (c Cut) IsExact() bool {
	return c.IsComplete(len(c)) && c.allPairFlowsSatisfy(func(_, _ int, p pairFlow) bool {
		return p.acked <= p.received && p.received <= p.sent
	})
}

// pairFlow contains the transfer totals from one shard to another. The fields sent and acked come from the sender's
// report, and received comes from the receiver's report.
type pairFlow struct{ sent, acked, received Quantity }

// allPairFlowsSatisfy reports whether predicate is true for every sender and receiver that have ever transferred units
// of the SKU.
func (c Cut) allPairFlowsSatisfy(predicate func(s, d int, p pairFlow) bool) bool {
	for s := range c {
		for _, f := range c[s].Flows {
			d := int(f.Peer)
			if d >= len(c) {
				continue
			}
			reverse := c[d].FlowWith(ShardID(s))
			if f.Sent != 0 && !predicate(s, d, pairFlow{f.Sent, f.Acked, reverse.Received}) {
				return false
			}
			// In this case, the report of sender d is older than its first transfer to s.
			if reverse.Sent == 0 && f.Received != 0 && !predicate(d, s, pairFlow{received: f.Received}) {
				return false
			}
		}
	}
	return true
}

// FlowWith returns the transfer totals with a peer, or the zero value if there were no transfers.
func (r *BucketReport) FlowWith(peer ShardID) TransferFlow {
	at, ok := slices.BinarySearchFunc(r.Flows, peer, func(f TransferFlow, p ShardID) int { return cmp.Compare(f.Peer, p) })
	if !ok {
		return TransferFlow{}
	}
	return r.Flows[at]
}

// ReportOf returns the report of a shard, or nil if the cut has none.
func (c Cut) ReportOf(shard ShardID) *BucketReport {
	for i := range c {
		if c[i].Shard == shard {
			return &c[i]
		}
	}
	return nil
}

// HasBucket reports whether any shard has a bucket for the SKU.
func (c Cut) HasBucket() bool {
	for i := range c {
		if c[i].HasBucket {
			return true
		}
	}
	return false
}

// Available returns the available units in all buckets.
func (c Cut) Available() (sum Quantity) {
	for i := range c {
		sum += c[i].Available
	}
	return sum
}

// Reserved returns the reserved units in all buckets.
func (c Cut) Reserved() (sum Quantity) {
	for i := range c {
		sum += c[i].Reserved
	}
	return sum
}

// InTransit returns the units that have been sent but not yet received.
func (c Cut) InTransit() (sum Quantity) {
	if !c.IsComplete(len(c)) {
		return 0
	}
	c.allPairFlowsSatisfy(func(_, _ int, p pairFlow) bool {
		sum += p.inTransit()
		return true
	})
	return sum
}

// FlowInTransit returns how many units of flow f, sent by shard from, the peer has not received yet. It returns
// zero if the cut has no report from the peer. The cut may be incomplete, but its reports must be in order,
// starting at shard 0.
func (c Cut) FlowInTransit(from ShardID, f TransferFlow) Quantity {
	if int(f.Peer) >= len(c) {
		return 0
	}
	return pairFlow{sent: f.Sent, received: c[f.Peer].FlowWith(from).Received}.inTransit()
}

func (p pairFlow) inTransit() Quantity { return max(0, p.sent-p.received) }

// AvailableOrInTransit returns the units that are available or in transit. If the cut is consistent, no other units can
// be sold.
func (c Cut) AvailableOrInTransit() Quantity { return c.Available() + c.InTransit() }

// OnHand returns all units in buckets and in transit, including those that are not in stock (see
// BucketReport.NotInWarehouse). In an exact cut, this equals the sum of BucketReport.NetInflow over all shards.
func (c Cut) OnHand() Quantity {
	sum := c.InTransit()
	for i := range c {
		sum += c[i].TotalUnits()
	}
	return sum
}

// Reconciliation is the result of checking that no unit of a SKU was lost or duplicated.
type Reconciliation struct {
	// IsCutExact is true if the reports fit together. Otherwise, TransferBalances and the totals are meaningless, and
	// the caller should fetch the reports again.
	IsCutExact bool
	// Balanced is true if the cut is exact and all sums match.
	Balanced bool
	// ExpectedOnHand is the total of deposits and adjustments minus shipments. OnHand is the number of units that
	// the reports contain. The two are equal if Balanced is true.
	ExpectedOnHand Quantity
	OnHand         Quantity
	// TransferBalances lists the totals for each pair of shards that have ever transferred units of the SKU.
	TransferBalances []TransferBalance
	// Problems describes each difference in a sentence.
	Problems []string
}

// TransferBalance compares the units that one shard sent with the units that another shard received.
type TransferBalance struct {
	From      ShardID
	To        ShardID
	Sent      Quantity // The total sent by From.
	InTransit Quantity // The units that were sent but not received.
	Received  Quantity // The total received by To.
}

// Reconcile checks each bucket and each pair of shards, and compares the expected stock with the units on hand.
func (c Cut) Reconcile() Reconciliation {
	b := Reconciliation{IsCutExact: c.IsExact(), OnHand: c.OnHand()}
	for i := range c {
		b.ExpectedOnHand += c[i].NetInflow()
		b.checkBucket(&c[i])
	}
	if b.IsCutExact {
		c.addTransferBalances(&b)
		if b.ExpectedOnHand != b.OnHand {
			b.addProblem("stock mismatch: stock received minus stock removed is %d units, but the shards account for %d",
				b.ExpectedOnHand, b.OnHand)
		}
	} else {
		c.explainInexact(&b)
	}
	b.Balanced = len(b.Problems) == 0
	return b
}

func (b *Reconciliation) addProblem(format string, args ...any) {
	b.Problems = append(b.Problems, fmt.Sprintf(format, args...))
}

// checkBucket records a problem unless every unit that entered the bucket is still there, was shipped or was sent.
// It also checks that the outbox contains exactly the unacknowledged units.
func (b *Reconciliation) checkBucket(r *BucketReport) {
	in, out := r.InitialAndRestocked+r.NetAdjustment, r.TotalUnits()+r.Shipped
	for _, f := range r.Flows {
		in += f.Received
		out += f.Sent
		if int(f.Peer) >= r.ActiveShards {
			b.addProblem("shard %d has transfers with shard %d, which does not exist", r.Shard, f.Peer)
		}
		if inOutbox := r.outboxUnitsTo(f.Peer); f.Sent-f.Acked != inOutbox {
			b.addProblem("shard %d: %d units sent to shard %d are unacknowledged, but the outbox contains %d",
				r.Shard, f.Sent-f.Acked, f.Peer, inOutbox)
		}
	}
	if in != out {
		b.addProblem("shard %d: inflow is %d units, but current stock plus outflow is %d", r.Shard, in, out)
	}
	if min(r.Available, r.Reserved, r.Committed, r.SafetyStock) < 0 {
		b.addProblem("shard %d has a negative quantity: available %d, reserved %d, committed %d, safety stock %d",
			r.Shard, r.Available, r.Reserved, r.Committed, r.SafetyStock)
	}
}

func (r *BucketReport) outboxUnitsTo(peer ShardID) (sum Quantity) {
	for _, m := range r.Outbox {
		if m.To == peer {
			sum += m.Quantity
		}
	}
	return sum
}

// addTransferBalances adds the transfer totals of each pair of shards to b. The totals always match in an exact cut.
func (c Cut) addTransferBalances(b *Reconciliation) {
	c.allPairFlowsSatisfy(func(s, d int, p pairFlow) bool {
		b.TransferBalances = append(b.TransferBalances, TransferBalance{
			From: ShardID(s), To: ShardID(d), Sent: p.sent, InTransit: p.inTransit(), Received: p.received,
		})
		return true
	})
	slices.SortFunc(b.TransferBalances, func(x, y TransferBalance) int {
		return cmp.Or(cmp.Compare(x.From, y.From), cmp.Compare(x.To, y.To))
	})
}

// explainInexact adds the reasons why the cut is not exact to the problems of b.
func (c Cut) explainInexact(b *Reconciliation) {
	if !c.IsComplete(len(c)) {
		b.addProblem("expected exactly one report from each shard")
		return
	}
	c.allPairFlowsSatisfy(func(s, d int, p pairFlow) bool {
		if p.acked > p.received {
			b.addProblem("the report from shard %d is stale: it shows %d units received from shard %d, but the sender shows %d acknowledged",
				d, p.received, s, p.acked)
		}
		if p.received > p.sent {
			b.addProblem("the report from shard %d is stale: it shows %d units sent to shard %d, but the receiver shows %d",
				s, p.sent, d, p.received)
		}
		return true
	})
}
