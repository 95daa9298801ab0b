package ledger_test

// These checks verify that a random program conserves units across all shards. They use reports from one moment,
// cuts of reports from different moments, and the state after all messages are delivered.

import (
	"slices"

	"stockade/allocator"
)

// checkCluster adds up the units of every SKU over all shards.
func (w *modelCluster) checkCluster() {
	for _, sku := range modelSKUs {
		if w.deleted[sku] && !w.drained { // Some shards may still have the deleted incarnation.
			continue
		}
		now := make(allocator.Cut, len(w.shards))
		for i, m := range w.shards {
			now[i] = m.real.FullBucketReport(sku)
		}
		w.checkCut(now)
		if n := len(w.shards); !now.IsComplete(n) || now.IsComplete(n+1) || !now.IsExact() {
			w.Fatalf("reports of one moment: complete %v, complete for one more shard %v, exact %v; want true, false, true",
				now.IsComplete(n), now.IsComplete(n+1), now.IsExact())
		}
		w.checkTampered(now)
		if !w.deleted[sku] {
			w.checkPastCut(sku)
		}
	}
}

// checkPastCut draws an earlier report of each shard. Most such cuts are not exact. An exact cut must balance, and
// a consistent cut must miss no unit.
func (w *modelCluster) checkPastCut(sku allocator.SKU) {
	cut := make(allocator.Cut, len(w.shards))
	for i, m := range w.shards {
		past := m.pastReports[sku]
		cut[i] = past[len(past)-1-w.pick(min(len(past), 6), "age")]
	}
	w.checkCut(cut)
}

// checkCut compares the results of a cut's methods with independently computed sums.
func (w *modelCluster) checkCut(cut allocator.Cut) {
	consistent, exact := classifyCut(cut)
	if cut.MissesNoUnits() != consistent || cut.IsExact() != exact {
		w.Fatalf("consistent %v, exact %v; want %v, %v: %+v", cut.MissesNoUnits(), cut.IsExact(), consistent, exact, cut)
	}
	var deposited, held, moving, boxed, free allocator.Quantity
	for _, r := range cut {
		deposited += r.InitialAndRestocked + r.NetAdjustment - r.Shipped
		held += r.TotalUnits()
		free += r.Available
		for _, o := range r.Outbox {
			if o.Seq > cut[o.To].TransferVector.LastReceivedSeq[r.Shard] {
				boxed += o.Quantity
			}
		}
		for d := range cut {
			moving += max(0, flowOf(&r, d).Sent-flowOf(&cut[d], int(r.Shard)).Received)
		}
	}
	if consistent && moving != boxed {
		w.Fatalf("%d units are in transit, want %d as in the outboxes: %+v", moving, boxed, cut)
	}
	got := [...]allocator.Quantity{cut.Available(), cut.InTransit(), cut.AvailableOrInTransit(), cut.OnHand()}
	if want := [...]allocator.Quantity{free, moving, free + moving, held + moving}; got != want {
		w.Fatalf("available, in transit, units and on hand are %d, want %d", got, want)
	}
	if consistent && held+moving < deposited || exact && held+moving != deposited {
		w.Fatalf("%d units are in buckets and %d in transit, want a total of %d (exact cut: %v): %+v", held, moving, deposited, exact, cut)
	}
	b := cut.Reconcile()
	if b.IsCutExact != exact || b.Balanced != exact || b.ExpectedOnHand != deposited || b.OnHand != held+moving || b.Balanced != (len(b.Problems) == 0) {
		w.Fatalf("the balance does not match the sums (exact cut: %v): %+v of %+v", exact, b, cut)
	}
}

// checkTampered changes one number in an exact cut, and checks that the balance detects the change.
func (w *modelCluster) checkTampered(cut allocator.Cut) {
	shard := w.pick(len(cut), "tampered")
	r := &cut[shard]
	if !r.HasBucket {
		return
	}
	fields := []*allocator.Quantity{&r.Available, &r.Reserved, &r.Committed, &r.SafetyStock, &r.InitialAndRestocked, &r.NetAdjustment, &r.Shipped}
	r.Flows, r.Outbox = slices.Clone(r.Flows), slices.Clone(r.Outbox)
	for i := range r.Flows {
		fields = append(fields, &r.Flows[i].Sent, &r.Flows[i].Acked, &r.Flows[i].Received)
	}
	for i := range r.Outbox {
		fields = append(fields, &r.Outbox[i].Quantity)
	}
	which := w.pick(len(fields), "field")
	*fields[which]++
	if b := cut.Reconcile(); b.Balanced || len(b.Problems) == 0 {
		w.Fatalf("field %d of shard %d was changed, but the balance is %+v; want a problem", which, shard, b)
	}
}

// classifyCut derives from the flows alone whether a cut is consistent and whether it is exact.
func classifyCut(cut allocator.Cut) (consistent, exact bool) {
	consistent, exact = true, true
	for s := range cut {
		for d := range cut {
			there, received := flowOf(&cut[s], d), flowOf(&cut[d], s).Received
			consistent = consistent && there.Acked <= received
			exact = exact && received <= there.Sent
		}
	}
	return consistent, exact && consistent
}

// flowOf returns a report's flow with a peer. It does not use the implementation's search.
func flowOf(r *allocator.BucketReport, peer int) (f allocator.TransferFlow) {
	for i := range r.Flows {
		if int(r.Flows[i].Peer) == peer {
			f = r.Flows[i]
		}
	}
	return f
}

// drain ends a program. It lets every reservation expire, and delivers and acknowledges all messages. All units
// must then be in buckets.
func (w *modelCluster) drain() {
	for i, m := range w.shards {
		w.expireAllReservations(i, m)
	}
	w.deliverAll()
	w.drained = true
	w.checkCluster()
	w.checkStock()
}

// deliverAll delivers all messages, including those that the deliveries cause.
func (w *modelCluster) deliverAll() {
	for more := true; more; {
		more = false
		for from, m := range w.shards {
			for _, to := range m.real.ShardsWithPendingMessages() {
				w.drainOutbox(from, to)
				more = true
			}
		}
	}
}

// checkStock checks that each anchor knows the on-hand stock of all shards. All messages must have been delivered.
func (w *modelCluster) checkStock() {
	for _, sku := range modelSKUs {
		w.checkIssuedBackorders(sku)
		m := w.shards[w.anchor(sku)]
		if b := m.model.buckets[sku]; b != nil {
			var held allocator.Quantity
			for _, other := range w.shards {
				r := other.real.FullBucketReport(sku)
				held += r.TotalUnits()
			}
			if now := b.stock(); now.OnHand != max(0, held-b.NotInWarehouse) {
				w.Fatalf("%s: the anchor reports %+v, but all shards together have %d units", sku, now, held)
			}
		}
	}
}

func (w *modelCluster) drainOutbox(from int, to allocator.ShardID) {
	giver := w.shards[from]
	for range 1000 {
		got, first := giver.real.OutboxMessages(to, giver.model.vector.LastAckedSeq[to], 3)
		if len(got) == 0 {
			return
		}
		r := w.applyAndCheck(int(to), &allocator.TransferIn{From: allocator.ShardID(from), FirstSeq: first, Messages: got})
		w.applyAndCheck(from, &allocator.TransferAck{To: to, ThroughSeq: r.TransferSeq()})
	}
	w.Fatalf("the outbox of %d to %d does not become empty", from, to)
}

// expireAllReservations advances the time as an idle leader would, from one due time to the next, until no
// reservation is open.
func (w *modelCluster) expireAllReservations(shard int, m *shardPair) {
	for range 10_000 {
		if s := m.real.Stats(); s.OpenReservations+s.Waitlisted == 0 {
			return
		}
		due, ok := m.real.NextDueTime()
		if !ok {
			break
		}
		w.begin(shard, max(due, m.model.now+1))
	}
	w.Fatalf("shard %d: %d reservations never expire", shard, m.real.Stats().OpenReservations)
}
