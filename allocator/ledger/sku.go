package ledger

import "stockade/allocator"

// anchored finds the bucket of a SKU that this shard anchors. If there is none,
// it sets the answer and ok is false.
func (s *State) anchored(sku allocator.SKU) (no uint32, ok bool) {
	if no, ok = s.stock.find(sku); ok && s.stock.at(no).anchor {
		return no, true
	}
	s.refuseSKU(allocator.CodeSKUNotFound, sku)
	return 0, false
}

// stocked is anchored for a SKU that has stock of its own.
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

// belowReserved refuses for a lack of units that a transfer could bring.
func (s *State) belowReserved(short allocator.Shortage) {
	s.answer.Code = allocator.CodeBelowReserved
	s.explain(short.SKU, short.Requested, short.Available)
	s.answer.Shortages = append(s.answer.Shortages, short)
}

// putSKU creates a SKU or replaces its policy. A shard that is not the anchor
// answers "not found": otherwise the SKU would have two owners.
func (s *State) putSKU(v *allocator.PutSKU) {
	no, exists := s.stock.find(v.SKU)
	switch {
	case allocator.Anchor(v.SKU, s.cfg.InUse) != s.cfg.Shard, !exists && !v.HasOnHand && !v.Policy.Composed:
		s.refuseSKU(allocator.CodeSKUNotFound, v.SKU)
	case exists && v.IfNoneMatch, v.IfMatch != 0 && (!exists || s.stock.at(no).policy.PublicVersion() != v.IfMatch):
		s.refuseSKU(allocator.CodePreconditionFailed, v.SKU)
	case exists && v.HasOnHand:
		s.refuseSKU(allocator.CodeSKUExists, v.SKU)
	case exists && s.stock.at(no).policy.Composed != v.Policy.Composed: // what there is of it would be lost
		s.refuseSKU(allocator.CodeSKUComposed, v.SKU)
	case exists:
		s.replacePolicy(no, v)
	default:
		s.createSKU(v)
	}
}

// createSKU opens the bucket with a deposit, from which the safety stock is
// taken first.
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
	policy.Paused, policy.Short, policy.Deleted = v.Paused, false, false
	policy.Version, policy.Born = s.stock.deleted.next(s.clock.now)
	policy.InternalChanges = s.stock.deleted.version - s.stock.deleted.public // The public version continues without them.
	if s.stock.setPolicy(no, policy); policy.Born != 0 {                      // others may still have one of that name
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

// replacePolicy makes a new version of the policy. It keeps Paused, so that a
// change of the policy does not resume the sale by accident.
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
	policy.Version, policy.Paused, policy.Short = b.policy.Version+1, b.policy.Paused, b.policy.Short
	policy.Deleted, policy.Born = false, b.policy.Born
	policy.InternalChanges = b.policy.InternalChanges
	s.stock.move(no, accountAvailable, accountSafety, more)
	s.stock.describe(no, v.Metadata)
	s.publish(no, policy)
	s.tellSKU(allocator.EventSKUChanged, no, 0, "")
	if policy.LowAt > 0 || policy.BackorderLimit > 0 || b.short > 0 {
		s.startReceipts()
	}
	s.settle(no) // it may change the version once more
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
	policy.Version, policy.Paused = policy.Version+1, v.Paused
	if s.usesRules6() {
		s.stock.edit(no).lastPause = allocator.PauseChange{Version: policy.PublicVersion(), Job: v.Job}
	}
	s.publish(no, policy)
	s.tellSKU(allocator.EventSKUChanged, no, 0, "")
}

// outboxesFull reports whether a policy could not be sent to some shard.
func (s *data) outboxesFull() bool {
	for i := range s.outboxes[:s.homes] {
		if s.outboxes[i].full() {
			return true
		}
	}
	return false
}

// publish stores a new policy version and sends it to every other shard in use,
// also to those without a bucket: one may be in transit to them.
func (s *State) publish(no uint32, policy allocator.Policy) {
	s.announce(no, policy)
	s.showVersion(no)
}

// showVersion adds the policy version of a SKU to the result.
func (s *State) showVersion(no uint32) {
	policy := &s.stock.at(no).policy
	s.answer.Version, s.answer.InternalChanges = policy.Version, policy.InternalChanges
}

// setShort changes Policy.Short and replicates the change. From format 6 on, clients cannot see the change: it does
// not affect the public version or the update time, and it emits no event.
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

// announce is publish without an answer.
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

// lacks refuses when fewer than q of the units for sale are there: what may be sold ahead can't be taken out.
func (s *State) lacks(no uint32, q allocator.Quantity) bool {
	if q <= 0 {
		return false
	}
	s.letGo(no) // what has gathered for a waiting list is nobody's yet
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
	if !s.counted(no, v.At) && (s.beyondOnHand(no, v.Delta) || s.lacks(no, -v.Delta)) { // else what is on hand stays as it is
		return
	}
	s.stock.adjust(no, v.Delta)
	s.showVersion(no)
	s.ownUnits(no, v.Delta)
	s.goods(allocator.EventAdjusted, no, v.Delta, v.At, v.Reason)
}
