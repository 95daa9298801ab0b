package ledger_test

// This part of the reference model covers the units that go through the anchor (allocator/DESIGN.md).

import (
	"stockade/allocator"
)

// keepsStockAtAnchor reports whether other shards keep only the units that they have requested.
func (b *modelBucket) keepsStockAtAnchor() bool {
	return b.Policy.AnchorNeedsStock || b.m.usesRules6() && b.Policy.BackorderLimit > 0
}

// sendSurplusToAnchor sends away the units that belong at the anchor. released means that a reservation has just
// released them.
func (m *model) sendSurplusToAnchor(b *modelBucket, released bool) {
	if released && b.surplusMayStay && m.actualAvailable(b.SKU) > b.pulled {
		return
	}
	b.surplusMayStay = false
	if surplus := b.Available - b.pulled; b.keepsStockAtAnchor() && surplus > 0 {
		m.sendUnits(b, allocator.AnchorShard(b.SKU, m.cfg.Shards), surplus, released)
		b.NotInWarehouse = min(b.NotInWarehouse, b.Available)
	}
}

// sendReturnToAnchor sends returned units to the anchor, which knows whether a count has already included them.
func (m *model) sendReturnToAnchor(b *modelBucket, units allocator.Quantity, at allocator.Millis) {
	anchor := allocator.AnchorShard(b.SKU, m.cfg.Shards)
	b.shippedReported -= units
	m.takeForTransfer(b, anchor, units)
	m.send(int(anchor), modelMessage{kind: allocator.MessageReturnedUnits, sku: b.SKU, name: b.SKU, qty: units, ticket: uint64(m.effectiveTime(at))})
}

// afterUnitsOrPolicyArrived forwards a surplus to the anchor. At the anchor, units that were available in another shard
// show that the SKU is not sold out.
func (m *model) afterUnitsOrPolicyArrived(b *modelBucket, kind allocator.MessageKind) {
	if !b.IsAnchor {
		m.sendSurplusToAnchor(b, false)
	} else if kind.CarriesAvailableUnits() {
		b.setsAsideUnits = false
	}
}
