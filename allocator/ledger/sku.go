package ledger

import "stockade/allocator"

// findAnchoredOrReject returns the bucket of a SKU that this shard anchors. If there is none, it sets a rejection
// and returns false.
func (s *State) anchored(sku allocator.SKU) (no uint32, ok bool) {
	if no, ok = s.stock.find(sku); ok && s.stock.at(no).anchor {
		return no, true
	}
	s.refuseSKU(allocator.CodeSKUNotFound, sku)
	return 0, false
}

// findStockedSKUOrReject is like findAnchoredOrReject, but also rejects a bundle, which has no stock of its own.
func (s *State) stocked(sku allocator.SKU) (no uint32, ok bool) {
	if no, ok = s.anchored(sku); ok && s.stock.at(no).policy.Composed {
		s.refuseSKU(allocator.CodeSKUComposed, sku)
		return 0, false
	}
	return no, ok
}

func (s *State) refuseSKU(code allocator.Code, sku allocator.SKU) {
	s.answer.Code = code
	s.explain(sku, 0, 0)
}

// rejectBelowReserved rejects a command that needs more available units than the bucket has. It lists the shortage,
// because a transfer could bring the units.
func (s *State) belowReserved(short allocator.Shortage) {
	s.answer.Code = allocator.CodeBelowReserved
	s.explain(short.SKU, short.Requested, short.Available)
	s.answer.Shortages = append(s.answer.Shortages, short)
}

// putSKU creates a SKU or replaces its policy. A shard that is not the anchor rejects the command as "not found",
// because the SKU would otherwise have two owners.
func (s *State) putSKU(v *allocator.PutSKU) {
	no, exists := s.stock.find(v.SKU)
	switch {
	case allocator.Anchor(v.SKU, s.cfg.InUse) != s.cfg.Shard, !exists && !v.HasOnHand && !v.Policy.Composed:
		s.refuseSKU(allocator.CodeSKUNotFound, v.SKU)
	case exists && v.IfNoneMatch, v.IfMatch != 0 && (!exists || s.stock.at(no).policy.PublicVersion() != v.IfMatch):
		s.refuseSKU(allocator.CodePreconditionFailed, v.SKU)
	case exists && v.HasOnHand:
		s.refuseSKU(allocator.CodeSKUExists, v.SKU)
	// Turning a SKU into a bundle or back would lose its stock or its components.
	case exists && s.stock.at(no).policy.Composed != v.Policy.Composed:
		s.refuseSKU(allocator.CodeSKUComposed, v.SKU)
	case exists:
		s.replacePolicy(no, v)
	default:
		s.createSKU(v)
	}
}

// createSKU creates the bucket of a new SKU and deposits the initial stock. The safety stock is taken from that
// deposit first.
func (s *State) createSKU(v *allocator.PutSKU) {
	safety := v.Policy.SafetyStock
	if safety > v.OnHand {
		s.belowReserved(allocator.Shortage{SKU: v.SKU, Requested: safety, Available: v.OnHand})
		return
	}
	if s.stock.deleted.version > 0 && s.outboxesFull() {
		s.refuseSKU(allocator.CodeOutboxFull, v.SKU)
		return
	}
	no := s.stock.open(v.SKU, true, s.clock.now)
	policy := v.Policy
	policy.Paused = v.Paused
	policy.Short = false
	policy.Deleted = false
	policy.Version, policy.Born = s.stock.deleted.next(s.clock.now)
	// The public version continues from the highest public version of the deleted SKUs.
	policy.InternalChanges = s.stock.deleted.version - s.stock.deleted.public
	s.stock.setPolicy(no, policy)
	if policy.Born != 0 { // Other shards may still have an earlier incarnation of the SKU.
		s.announce(no, policy)
	}
	s.stock.deposit(no, v.OnHand)
	s.stock.move(no, accountAvailable, accountSafety, safety)
	s.stock.describe(no, v.Metadata)
	if policy.BackorderLimit|policy.LowAt != 0 {
		s.startReceipts()
	}
	if s.records.Receipts.Keep != 0 {
		s.stock.edit(no).supply = supplyOf(&policy, v.OnHand-safety+policy.BackorderLimit)
	}
	s.answer.Created = true
	s.showVersion(no)
	s.tellSKU(allocator.EventSKUCreated, no, v.OnHand, "")
}

// replacePolicy creates a new version of a SKU's policy. It keeps the paused state, so that a policy change does
// not resume the sale by accident.
func (s *State) replacePolicy(no uint32, v *allocator.PutSKU) {
	b := s.stock.at(no)
	more := v.Policy.SafetyStock - b.accounts[accountSafety]
	if s.lacks(no, more) {
		return
	}
	if s.outboxesFull() {
		s.refuseSKU(allocator.CodeOutboxFull, v.SKU)
		return
	}
	policy := v.Policy
	policy.Version = b.policy.Version + 1
	policy.Paused = b.policy.Paused
	policy.Short = b.policy.Short
	policy.Deleted = false
	policy.Born = b.policy.Born
	policy.InternalChanges = b.policy.InternalChanges
	s.stock.move(no, accountAvailable, accountSafety, more)
	s.stock.describe(no, v.Metadata)
	s.publish(no, policy)
	s.tellSKU(allocator.EventSKUChanged, no, 0, "")
	if policy.LowAt > 0 || policy.BackorderLimit > 0 || b.short > 0 {
		s.startReceipts()
	}
	s.settle(no) // This can change the version again.
	s.showVersion(no)
}

func (s *State) setPaused(v *allocator.SetPaused) {
	no, ok := s.anchored(v.SKU)
	if !ok {
		return
	}
	policy := s.stock.at(no).policy
	if v.IfMatch != 0 && v.IfMatch != policy.PublicVersion() {
		s.refuseSKU(allocator.CodePreconditionFailed, v.SKU)
		return
	}
	if policy.Paused == v.Paused {
		s.showVersion(no)
		return
	}
	if s.outboxesFull() {
		s.refuseSKU(allocator.CodeOutboxFull, v.SKU)
		return
	}
	policy.Version++
	policy.Paused = v.Paused
	if s.usesRules6() {
		s.stock.edit(no).lastPause = allocator.PauseChange{Version: policy.PublicVersion(), Job: v.Job}
	}
	s.publish(no, policy)
	s.tellSKU(allocator.EventSKUChanged, no, 0, "")
}

// anyOutboxFull reports whether the outbox to any active shard is full, so that a policy cannot be sent to all of
// them.
func (s *data) outboxesFull() bool {
	for i := range s.outboxes[:s.homes] {
		if s.outboxes[i].full() {
			return true
		}
	}
	return false
}

// publishPolicyAndSetResult calls publishPolicy and adds the new version to the result.
func (s *State) publish(no uint32, policy allocator.Policy) {
	s.announce(no, policy)
	s.showVersion(no)
}

// showVersion adds the policy version of a SKU to the result.
func (s *State) showVersion(no uint32) {
	policy := &s.stock.at(no).policy
	s.answer.Version, s.answer.InternalChanges = policy.Version, policy.InternalChanges
}

// setPolicyShortFlag changes allocator.Policy.Short and replicates the change. From format 6 on, clients cannot see
// the change: it does not affect the public version or the update time, and it emits no event.
func (s *State) setShort(no uint32, short bool) {
	policy := s.stock.at(no).policy
	policy.Version++
	policy.Short = short
	if !s.usesRules6() {
		s.announce(no, policy)
		s.tellSKU(allocator.EventSKUChanged, no, 0, "")
		return
	}
	policy.InternalChanges++
	s.stock.setPolicy(no, policy)
	s.sendPolicy(no)
}

// publishPolicy stores a new policy version and sends it to every other active shard. Shards without a bucket get
// it too, because a transfer that creates the bucket may be on its way.
func (s *State) announce(no uint32, policy allocator.Policy) {
	before := s.stock.at(no).policy.MaxPerBuyer
	s.stock.setPolicy(no, policy).updated = s.clock.now
	s.limited(no, before)
	s.sendPolicy(no)
}

// sendPolicy sends the current policy of a SKU to every other active shard.
func (s *State) sendPolicy(no uint32) {
	for i := range s.outboxes[:s.homes] {
		if allocator.ShardID(i) != s.cfg.Shard {
			s.outboxes[i].push(outboxEntry{bucket: no})
		}
	}
}

func (s *State) restock(v *allocator.Restock) {
	no, ok := s.stocked(v.SKU)
	if !ok || s.beyondOnHand(no, v.Quantity) {
		return
	}
	s.stock.deposit(no, v.Quantity)
	s.showVersion(no)
	s.ownUnits(no, v.Quantity)
	s.goods(allocator.EventRestocked, no, v.Quantity, v.At, v.Reference)
}

func (s *State) beyondOnHand(no uint32, q allocator.Quantity) bool {
	b := s.stock.at(no)
	if q <= allocator.MaxOnHand-b.onHand() {
		return false
	}
	s.answer.Code = allocator.CodeQuantityLimitExceeded
	s.explain(b.sku(), q, allocator.MaxOnHand-b.onHand())
	s.answer.Limit = allocator.MaxOnHand
	return true
}

// rejectIfNotEnoughInStock rejects the command if fewer than q available units are in stock, and reports whether it
// did. Units that are available only because of the backorder limit cannot be removed.
func (s *State) lacks(no uint32, q allocator.Quantity) bool {
	if q <= 0 {
		return false
	}
	// Units that are set aside for the waitlist belong to no reservation yet.
	s.letGo(no)
	b := s.stock.at(no)
	available := b.accounts[accountAvailable]
	if q <= available-b.short {
		return false
	}
	s.belowReserved(allocator.Shortage{SKU: b.sku(), Requested: q + b.short, Available: available, Known: true})
	s.answer.Requested, s.answer.Available = q, max(0, available-b.short)
	return true
}

func (s *State) adjust(v *allocator.Adjust) {
	no, ok := s.stocked(v.SKU)
	if !ok || s.rejectsUndo(no, v) {
		return
	}
	// An adjustment that the last count already included does not change the on-hand stock, so it needs no checks.
	if !s.counted(no, v.At) && (s.beyondOnHand(no, v.Delta) || s.lacks(no, -v.Delta)) {
		return
	}
	s.stock.adjust(no, v.Delta)
	s.showVersion(no)
	s.ownUnits(no, v.Delta)
	s.goods(allocator.EventAdjusted, no, v.Delta, v.At, v.Reason)
}
