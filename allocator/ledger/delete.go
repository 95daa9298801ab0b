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
// is allocator.Policy.Incarnation.

// deletedSKUMaxima contains the highest versions and the highest incarnation of the SKUs that were deleted at this
// anchor. A new SKU starts above them, so that it cannot be confused with a deleted SKU of the same name.
type deletedSKUMaxima struct {
	maxVersion       uint64
	maxPublicVersion uint64
	maxIncarnation   allocator.Millis
}

// deleteSKU deletes a SKU whose sale is paused or has ended.
func (s *State) deleteSKU(cmd *allocator.DeleteSKU) {
	bucketNo, ok := s.findAnchoredSKUOrReject(cmd.SKU)
	if !ok {
		return
	}
	b := s.stock.at(bucketNo)
	policy := b.policy
	first, end := s.allocations.rangeForBucket(bucketNo)
	stockStamp := allocator.StockStamp(b.initialAndRestocked, b.netAdjustments, b.unitsNotInStock)
	switch {
	case cmd.IfMatch != 0 && cmd.IfMatch != policy.PublicVersion(),
		cmd.IfStockStamp != 0 && cmd.IfStockStamp != stockStamp:
		s.rejectWithSKU(allocator.CodePreconditionFailed, cmd.SKU)
		return
	case !policy.Paused && !policy.HasSaleEnded(s.clock.now):
		s.rejectWithSKU(allocator.CodeSKUOnSale, cmd.SKU)
		return
	case first < end && b.availableInStock() > 0: // Units must move back to another SKU.
		s.rejectWithSKU(allocator.CodePreconditionFailed, cmd.SKU)
		return
	case s.anyOutboxFull():
		s.rejectWithSKU(allocator.CodeOutboxFull, cmd.SKU)
		return
	}
	s.ensureReceiptsEnabled()
	policy.Version++
	s.stock.deletedSKUMaxima.observe(policy)
	s.cancelAllWaitlistEntries(bucketNo)
	s.dropBackorderTickets(bucketNo)
	s.stock.indexBundle(bucketNo, false)
	s.publishPolicyAndSetResult(bucketNo, policyMarkedDeleted(policy))
	s.allocations = slices.Delete(s.allocations, first, end)
	s.emitSKUEvent(allocator.EventSKUDeleted, bucketNo, 0, "")
}

// observe raises the maxima to include the policy of a deleted SKU.
func (m *deletedSKUMaxima) observe(p allocator.Policy) {
	m.maxVersion = max(m.maxVersion, p.Version)
	m.maxIncarnation = max(m.maxIncarnation, p.Incarnation)
	m.maxPublicVersion = max(m.maxPublicVersion, p.PublicVersion())
}

// nextVersionAndIncarnation returns the first version and the incarnation for a new SKU. Until the first SKU is
// deleted, every new SKU has version 1 and incarnation 0. Afterwards, the incarnation is normally the creation
// time.
func (m deletedSKUMaxima) nextVersionAndIncarnation(
	now allocator.Millis,
) (version uint64, incarnation allocator.Millis) {
	if m.maxVersion == 0 {
		return 1, 0
	}
	return m.maxVersion + 1, max(now, m.maxIncarnation+1)
}

// policyMarkedDeleted returns a copy of a policy that marks its SKU as deleted.
func policyMarkedDeleted(p allocator.Policy) allocator.Policy {
	p.Paused = true
	p.Deleted = true
	p.HasOwnMetrics = false
	p.AnchorNeedsStock = false
	return p
}

// findOrCreateBucketAndAdoptPolicy returns the bucket of the SKU incarnation that a message or command names, and
// creates the bucket if needed. It also adopts the given policy if that is newer.
func (s *State) findOrCreateBucketAndAdoptPolicy(sku allocator.SKU, policy allocator.Policy) uint32 {
	bucketNo, known := s.stock.findIncarnation(sku, policy.Incarnation)
	if !known {
		bucketNo = s.createBucketFromPeerPolicy(sku, policy)
	}
	s.adoptPolicyIfNewer(bucketNo, policy)
	return bucketNo
}

// createBucketFromPeerPolicy creates a bucket with a policy that was received from another shard. If another
// incarnation of the SKU has a bucket, it marks the older of the two as deleted.
func (s *State) createBucketFromPeerPolicy(sku allocator.SKU, policy allocator.Policy) uint32 {
	current, nameInUse := s.stock.find(sku)
	bucketNo := s.stock.createBucket(sku, allocator.AnchorShard(sku, s.cfg.InUse) == s.cfg.Shard, s.clock.now)
	s.stock.setPolicy(bucketNo, policy)
	if nameInUse {
		older := current
		if policy.Incarnation < s.stock.at(current).policy.Incarnation {
			older = bucketNo
		}
		s.stock.setPolicy(older, policyMarkedDeleted(s.stock.at(older).policy))
	}
	return bucketNo
}

// writeOffDeletedStock removes the available units and the safety stock of a deleted SKU, by counting them as
// shipped.
func (s *State) writeOffDeletedStock(bucketNo uint32) {
	for _, account := range [...]account{accountAvailable, accountSafety} {
		if q := s.stock.at(bucketNo).accounts[account]; q > 0 {
			s.stock.markShipped(bucketNo, account, q)
		}
	}
}
