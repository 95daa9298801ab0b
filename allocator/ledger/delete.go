package ledger

import (
	"slices"

	"stockade/allocator"
)

// The bucket of a deleted SKU stays, because reservations, receipts and flows refer to it by its number. A lookup
// by name no longer finds the bucket, and all units that are freed or returned there are written off.
//
// A recreated SKU of the same name is a new incarnation. It gets another bucket and inherits nothing. A message
// between shards can be older than the deletion, so it identifies its SKU by the name and by the incarnation, which
// is allocator.Policy.Born.

// deletedSKUMaxima contains the highest versions and the highest incarnation of the SKUs that were deleted at this
// anchor. A new SKU starts above them, so that it cannot be confused with a deleted SKU of the same name.
type made struct {
	version uint64
	public  uint64
	born    allocator.Millis
}

// deleteSKU deletes a SKU whose sale is paused or has ended.
func (s *State) deleteSKU(v *allocator.DeleteSKU) {
	no, ok := s.anchored(v.SKU)
	if !ok {
		return
	}
	policy := s.stock.at(no).policy
	first, end := s.loans.of(no)
	switch {
	case v.IfMatch != 0 && v.IfMatch != policy.PublicVersion():
		s.refuseSKU(allocator.CodePreconditionFailed, v.SKU)
		return
	case !policy.Paused && !policy.Ended(s.clock.now):
		s.refuseSKU(allocator.CodeSKUOnSale, v.SKU)
		return
	case first < end && s.stock.at(no).there() > 0: // Units must move back to another SKU.
		s.refuseSKU(allocator.CodePreconditionFailed, v.SKU)
		return
	case s.outboxesFull():
		s.refuseSKU(allocator.CodeOutboxFull, v.SKU)
		return
	}
	s.startReceipts()
	policy.Version++
	s.stock.deleted.note(policy)
	s.closeList(no)
	s.closeBacklog(no)
	s.publish(no, deleted(policy))
	s.loans = slices.Delete(s.loans, first, end)
	s.tellSKU(allocator.EventSKUDeleted, no, 0, "")
}

// observe raises the maxima to include the policy of a deleted SKU.
func (m *made) note(p allocator.Policy) {
	m.version = max(m.version, p.Version)
	m.born = max(m.born, p.Born)
	m.public = max(m.public, p.PublicVersion())
}

// nextVersionAndIncarnation returns the first version and the incarnation for a new SKU. Until the first SKU is
// deleted, every new SKU has version 1 and incarnation 0. Afterwards, the incarnation is normally the creation
// time.
func (m made) next(now allocator.Millis) (version uint64, born allocator.Millis) {
	if m.version == 0 {
		return 1, 0
	}
	return m.version + 1, max(now, m.born+1)
}

// markedDeleted returns a copy of a policy that marks its SKU as deleted.
func deleted(p allocator.Policy) allocator.Policy {
	p.Paused = true
	p.Deleted = true
	p.Watch = false
	p.Short = false
	return p
}

// findOrCreateBucket returns the bucket of the SKU incarnation that a message or command names, and creates the
// bucket if needed. It also adopts the given policy if that is newer.
func (s *State) bucketFor(sku allocator.SKU, policy allocator.Policy) uint32 {
	no, known := s.stock.findBorn(sku, policy.Born)
	if !known {
		no = s.openFor(sku, policy)
	}
	s.follow(no, policy)
	return no
}

// createBucketFromMessage creates a bucket with a policy that was received from another shard. If another
// incarnation of the SKU has a bucket, it marks the older of the two as deleted.
func (s *State) openFor(sku allocator.SKU, policy allocator.Policy) uint32 {
	live, twice := s.stock.find(sku)
	no := s.stock.open(sku, allocator.Anchor(sku, s.cfg.InUse) == s.cfg.Shard, s.clock.now)
	s.stock.setPolicy(no, policy)
	if twice {
		older := live
		if policy.Born < s.stock.at(live).policy.Born {
			older = no
		}
		s.stock.setPolicy(older, deleted(s.stock.at(older).policy))
	}
	return no
}

// writeOffDeletedStock removes the available units and the safety stock of a deleted SKU, by counting them as
// shipped.
func (s *State) bury(no uint32) {
	for _, account := range [...]account{accountAvailable, accountSafety} {
		if q := s.stock.at(no).accounts[account]; q > 0 {
			s.stock.leave(no, account, q)
		}
	}
}
