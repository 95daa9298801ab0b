package ledger_test

// This part of the reference model covers moves and allocations between SKUs.

import (
	"slices"

	"pgregory.net/rapid"

	"stockade/allocator"
)

func (m *model) moveStock(c *allocator.MoveStock) allocator.Result {
	if c.ReplayOnly {
		return allocator.Result{Code: allocator.CodePreconditionFailed, SKU: c.SKU}
	}
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	}
	if b.Policy.IsBundle {
		return bundleRejection(c.SKU)
	}
	m.ensureReceiptsEnabled()
	if c.EndsAllocation {
		return m.endAllocation(b, c)
	}
	to := m.resolveMoveTarget(c)
	switch {
	case to == nil:
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.To}
	case to.Policy.IsBundle:
		return bundleRejection(c.To)
	case c.At != 0:
		return m.recordDatedMove(b, to, c)
	case c.Quantity > b.Available+b.setAsideUnits-b.NotInWarehouse:
		return b.notEnoughInStockResult(c.Quantity)
	}
	b.releaseSetAsideUnits()
	m.moveUnitsToSKU(b, to, c.Quantity, c.BackAt)
	b.deductMovedBack(c)
	return b.result()
}

// recordDatedMove applies a move that has already happened. It is a loss at the source, and a delivery at the target.
func (m *model) recordDatedMove(from, to *modelBucket, c *allocator.MoveStock) allocator.Result {
	if r, needed := from.needsUnitsOfOtherShards(-c.Quantity, c.ClusterAvailable); needed && !m.includedInLastCount(from, c.At) {
		return r
	}
	m.recordRemoval(from, c.Quantity, c.At)
	from.deductMovedBack(c)
	to.NetAdjustment += c.Quantity
	to.Available += c.Quantity
	if to.IsAnchor {
		m.recordStockMovement(to, c.Quantity, c.At, true)
	} else {
		peer := allocator.AnchorShard(to.SKU, m.cfg.Shards)
		m.takeForTransfer(to, peer, c.Quantity)
		m.send(int(peer), modelMessage{
			kind: allocator.MessageStockMovedAt, sku: to.SKU, name: to.SKU, qty: c.Quantity, from: from.SKU, ticket: uint64(m.effectiveTime(c.At)),
		})
	}
	return m.finishCorrection(from)
}

// deductMovedBack reduces the allocations that a move has paid back.
func (b *modelBucket) deductMovedBack(c *allocator.MoveStock) {
	units := c.Quantity
	for i := range b.ReceivedAllocations {
		if l := &b.ReceivedAllocations[i]; l.SourceSKU == c.To {
			paid := min(l.Units, units)
			l.Units, units = l.Units-paid, units-paid
		}
	}
	b.removeEmptyAllocations()
}

// resolveMoveTarget returns this shard's bucket of the SKU that receives a move, or nil if that SKU does not exist.
func (m *model) resolveMoveTarget(c *allocator.MoveStock) *modelBucket {
	if m.anchors(c.To) {
		return m.buckets[c.To]
	}
	b := m.findOrCreateBucket(allocator.Message{Kind: allocator.MessagePolicy, SKU: c.To, Policy: c.Policy})
	m.adoptPolicyIfNewer(b, c.Policy)
	if b.Policy.Deleted {
		return nil
	}
	return b
}

func (m *model) moveUnitsToSKU(from, to *modelBucket, units allocator.Quantity, backAt allocator.Millis) {
	from.NetAdjustment -= units
	m.takeOffSale(from, units)
	to.NetAdjustment += units
	if !from.Policy.Deleted {
		m.recordStockMovement(from, -units, 0, true)
	}
	if to.IsAnchor {
		to.Available += units
		m.onMovedUnitsReceived(to, units, from.SKU, backAt)
		return
	}
	peer := allocator.AnchorShard(to.SKU, m.cfg.Shards)
	to.sent[peer] += units
	m.stats.Transfers++
	m.stats.UnitsSent += units
	m.send(int(peer), modelMessage{kind: allocator.MessagePolicy, sku: from.modelName(), name: from.SKU})
	m.send(int(peer), modelMessage{kind: allocator.MessageStockMoved, sku: to.SKU, name: to.SKU, qty: units, from: from.SKU, ticket: uint64(from.Policy.Incarnation), backAt: backAt})
}

// returnMovedUnitsToSource sends moved units back if their target SKU was deleted while they were in transit.
func (m *model) returnMovedUnitsToSource(b *modelBucket, msg allocator.Message) {
	if home := m.buckets[msg.SourceSKU]; home != nil && home.Policy.Incarnation == allocator.Millis(msg.ReservationSeqOrTime) {
		m.moveUnitsToSKU(b, home, msg.Quantity, 0)
	}
}

func (m *model) onMovedUnitsReceived(
	b *modelBucket, units allocator.Quantity, from allocator.SKU, backAt allocator.Millis,
) {
	m.recordStockMovement(b, units, 0, backAt == 0)
	if backAt == 0 {
		return
	}
	for i := range b.ReceivedAllocations {
		if l := &b.ReceivedAllocations[i]; l.SourceSKU == from && l.BackAt == backAt {
			l.Units += units
			return
		}
	}
	b.ReceivedAllocations = append(b.ReceivedAllocations, allocator.TemporaryAllocation{SKU: b.SKU, SourceSKU: from, BackAt: backAt, Units: units})
}

func (b *modelBucket) removeEmptyAllocations() {
	b.ReceivedAllocations = slices.DeleteFunc(slices.Clone(b.ReceivedAllocations), func(l allocator.TemporaryAllocation) bool { return l.Units == 0 })
}

func (m *model) endAllocation(b *modelBucket, c *allocator.MoveStock) allocator.Result {
	for i := range b.ReceivedAllocations {
		l := &b.ReceivedAllocations[i]
		if l.SourceSKU != c.To || l.BackAt != c.BackAt {
			continue
		}
		unsold := min(l.Units, c.ClusterAvailable.Units)
		goes := min(unsold, max(0, b.Available-b.NotInWarehouse))
		if c.Policy.Deleted {
			unsold, goes = 0, 0
		}
		if goes > 0 {
			to := m.resolveMoveTarget(c)
			if to == nil {
				return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.To}
			}
			if to.Policy.IsBundle {
				return bundleRejection(c.To)
			}
			m.moveUnitsToSKU(b, to, goes, 0)
		}
		l.Units = unsold - goes
		break
	}
	b.removeEmptyAllocations()
	return allocator.Result{}
}

// drawKnownPolicy returns the policy of a SKU as a router knows it, which is either the current one or a stale one.
func (w *modelCluster) drawKnownPolicy(sku allocator.SKU) (p allocator.Policy, ok bool) {
	if p, ok = w.stalePolicies[sku]; ok && w.pick(4, "old policy") == 3 {
		return p, true
	}
	b := w.shards[w.anchor(sku)].model.buckets[sku]
	if b == nil {
		return p, false
	}
	p = b.Policy
	p.InternalChanges = 0 // A command does not carry this count.
	w.stalePolicies[sku] = p
	return p, true
}

// move moves units to another SKU, usually as an allocation with a due time, or as a report with its own time.
func (w *modelCluster) move() {
	c := &allocator.MoveStock{Key: w.newKey(), SKU: w.drawSKU(), To: w.drawSKU(), Quantity: allocator.Quantity(1 + w.pick(12, "quantity"))}
	if c.To == c.SKU {
		c.To = modelSKUs[(slices.Index(modelSKUs, c.SKU)+1)%len(modelSKUs)]
	}
	var ok bool
	c.Policy, ok = w.drawKnownPolicy(c.To)
	if !ok {
		return
	}
	c.BackAt = allocator.Millis(rapid.SampledFrom([]int{2000, 1000, 0}).Draw(w.T, "backAt"))
	if w.shards[w.anchor(c.SKU)].model.usesRules13() {
		c.At = w.drawEventTime(w.anchor(c.SKU))
	}
	if c.At != 0 {
		c.BackAt = 0
	}
	c.ClusterAvailable, c.ReplayOnly = w.drawClusterAvailable(c.SKU), w.pick(8, "repeat") == 7
	w.keyedCommands = append(w.keyedCommands, c)
	w.applyAndCheck(w.anchor(c.SKU), c)
}

// endDueAllocations proposes the end of the due allocations as a leader would, sometimes with units in other
// shards.
func (w *modelCluster) endDueAllocations() {
	shard := w.pick(len(w.shards), "shard")
	m := w.shards[shard]
	for _, l := range m.real.Allocations("", 2000) {
		b := m.model.buckets[l.SKU]
		c := &allocator.MoveStock{SKU: l.SKU, To: l.SourceSKU, Quantity: l.Units, BackAt: l.BackAt, EndsAllocation: true}
		c.ClusterAvailable = allocator.ClusterAvailable{SKU: l.SKU, Units: b.Available + b.Reserved + allocator.Quantity(w.pick(3, "elsewhere"))}
		var ok bool
		c.Policy, ok = w.drawKnownPolicy(l.SourceSKU)
		if !ok {
			c.Policy.Deleted = true
		}
		w.applyAndCheck(shard, c)
	}
}
