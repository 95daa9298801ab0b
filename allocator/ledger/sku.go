package ledger

import (
	"bytes"

	"stockade/allocator"
)

// findAnchoredSKUOrReject returns the bucket of a SKU that this shard anchors. If there is none, it sets a rejection
// and returns false.
func (s *State) findAnchoredSKUOrReject(sku allocator.SKU) (bucketNo uint32, ok bool) {
	if bucketNo, ok = s.stock.find(sku); ok && s.stock.at(bucketNo).isAnchor {
		return bucketNo, true
	}
	s.rejectWithSKU(allocator.CodeSKUNotFound, sku)
	return 0, false
}

// findAnchoredStockOrReject is like findAnchoredSKUOrReject, but also rejects a SKU that has no stock of its own, or
// whose bucket is exhausted.
func (s *State) findAnchoredStockOrReject(sku allocator.SKU) (bucketNo uint32, ok bool) {
	bucketNo, ok = s.findAnchoredSKUOrReject(sku)
	return bucketNo, ok && !s.rejectIfStockless(bucketNo) && !s.rejectIfExhausted(bucketNo)
}

// rejectIfStockless rejects the command if a SKU is untracked or a bundle, and reports whether it did.
func (s *State) rejectIfStockless(bucketNo uint32) bool {
	switch b := s.stock.at(bucketNo); {
	case b.policy.Untracked:
		s.rejectWithSKU(allocator.CodeSKUUntracked, b.sku())
	case b.policy.IsBundle:
		s.rejectWithSKU(allocator.CodeSKUHasComponents, b.sku())
	default:
		return false
	}
	return true
}

func (s *State) rejectWithSKU(code allocator.Code, sku allocator.SKU) {
	s.result.Code = code
	s.setRejectionDetails(sku, 0, 0)
}

// rejectRemovalBeyondAvailable rejects a command that needs more available units than the bucket has. It lists the
// shortage, because a transfer could bring the units.
func (s *State) rejectRemovalBeyondAvailable(shortage allocator.Shortage) {
	s.result.Code = allocator.CodeTooFewAvailableToRemove
	s.setRejectionDetails(shortage.SKU, shortage.Requested, shortage.Available)
	s.result.Shortages = append(s.result.Shortages, shortage)
}

// rejectIfPlanIsOutdated rejects a command whose sender has planned with another version of the SKU, and reports whether
// it did. The rejection must not be stored under the idempotency key, because the sender's next plan has the same key.
func (s *State) rejectIfPlanIsOutdated(sku allocator.SKU, plannedVersion uint64) bool {
	if plannedVersion == 0 {
		return false
	}
	bucketNo, ok := s.findAnchoredSKUOrReject(sku)
	if !ok {
		return true
	}
	if s.stock.at(bucketNo).policy.PublicVersion() == plannedVersion {
		return false
	}
	s.rejectWithSKU(allocator.CodePreconditionFailed, sku)
	return true
}

// rejectIfSKUExists is like rejectIfPlanIsOutdated, for a sender that has planned to create the SKU.
func (s *State) rejectIfSKUExists(sku allocator.SKU) bool {
	_, exists := s.stock.find(sku)
	if exists {
		s.rejectWithSKU(allocator.CodePreconditionFailed, sku)
	}
	return exists
}

// putSKUIdempotently applies an allocator.PutSKU.
func (s *State) putSKUIdempotently(cmd *allocator.PutSKU) error {
	op := idempotentOp{kind: allocator.KindPutSKU, key: cmd.Key, fingerprint: cmd.Fingerprint, sku: cmd.SKU}
	return s.applyIdempotently(op, func() bool {
		if s.rejectIfPlanIsOutdated(cmd.SKU, cmd.PlannedVersion) || cmd.PlannedAbsent && s.rejectIfSKUExists(cmd.SKU) {
			return false
		}
		s.putSKU(cmd)
		return s.finalizeUnlessTransferMayHelp(cmd.ClusterAvailable)
	})
}

// putSKU creates a SKU or replaces its policy. A shard that is not the anchor rejects the command as "not found",
// because the SKU would otherwise have two owners.
func (s *State) putSKU(cmd *allocator.PutSKU) {
	bucketNo, exists := s.stock.find(cmd.SKU)
	mayCreate := cmd.HasOnHand || cmd.Policy.IsBundle || cmd.Policy.Untracked
	switch {
	case allocator.AnchorShard(cmd.SKU, s.cfg.InUse) != s.cfg.Shard, !exists && !mayCreate:
		s.rejectWithSKU(allocator.CodeSKUNotFound, cmd.SKU)
	case exists && cmd.IfNoneMatch,
		cmd.IfMatch != 0 && (!exists || s.stock.at(bucketNo).policy.PublicVersion() != cmd.IfMatch):
		s.rejectWithSKU(allocator.CodePreconditionFailed, cmd.SKU)
	case exists && cmd.HasOnHand:
		s.rejectWithSKU(allocator.CodeSKUExists, cmd.SKU)
	case exists && s.stock.at(bucketNo).policy.Untracked != cmd.Policy.Untracked:
		s.rejectWithSKU(allocator.CodeTrackingFixed, cmd.SKU)
	// Turning a SKU into a bundle or back would lose its stock or its components.
	case exists && s.stock.at(bucketNo).policy.IsBundle != cmd.Policy.IsBundle:
		s.rejectWithSKU(allocator.CodeSKUHasComponents, cmd.SKU)
	case exists:
		s.replacePolicy(bucketNo, cmd)
	default:
		s.createSKU(cmd)
	}
}

// createSKU creates the bucket of a new SKU and deposits the initial stock. The safety stock is taken from that
// deposit first. A negative initial stock becomes a shortfall.
func (s *State) createSKU(cmd *allocator.PutSKU) {
	safety := cmd.Policy.SafetyStock
	deposit := max(0, cmd.OnHand)
	if safety > deposit {
		s.rejectRemovalBeyondAvailable(allocator.Shortage{SKU: cmd.SKU, Requested: safety, Available: deposit})
		return
	}
	if s.stock.deletedSKUMaxima.maxVersion > 0 && s.anyOutboxFull() {
		s.rejectWithSKU(allocator.CodeOutboxFull, cmd.SKU)
		return
	}
	bucketNo := s.stock.createBucket(cmd.SKU, true, s.clock.now)
	policy := cmd.Policy
	policy.Paused = cmd.Paused
	policy.AnchorNeedsStock = false
	policy.Deleted = false
	policy.Version, policy.Incarnation = s.stock.deletedSKUMaxima.nextVersionAndIncarnation(s.clock.now)
	// The public version continues from the highest public version of the deleted SKUs.
	policy.InternalChanges = s.stock.deletedSKUMaxima.maxVersion - s.stock.deletedSKUMaxima.maxPublicVersion
	s.stock.setPolicy(bucketNo, policy)
	if policy.Incarnation != 0 { // Other shards may still have an earlier incarnation of the SKU.
		s.publishPolicy(bucketNo, policy)
	}
	if cmd.Paused && s.usesRules13() {
		s.recordPauseTimes(bucketNo, 0)
	}
	s.recordInitialCount(bucketNo, cmd)
	s.stock.deposit(bucketNo, deposit)
	if cmd.OnHand < 0 {
		s.changeOnHandAllowingShortfall(bucketNo, cmd.OnHand)
	}
	s.stock.moveBetweenAccounts(bucketNo, accountAvailable, accountSafety, safety)
	s.stock.setMetadata(bucketNo, cmd.Metadata)
	if policy.BackorderLimit|policy.LowAt != 0 {
		s.ensureReceiptsEnabled()
	}
	if s.records.Receipts.ReturnWindow != 0 {
		unsold := max(0, cmd.OnHand-safety+policy.BackorderLimit)
		s.stock.edit(bucketNo).reportedAlertLevel = alertLevelFor(&policy, unsold)
	}
	s.result.CreatedSKU = true
	s.setPolicyVersionResult(bucketNo)
	s.emitSKUEvent(allocator.EventSKUCreated, bucketNo, cmd.OnHand, "")
}

// replacePolicy creates a new version of a SKU's policy. It keeps the paused state, so that a policy change does
// not resume the sale by accident.
func (s *State) replacePolicy(bucketNo uint32, cmd *allocator.PutSKU) {
	b := s.stock.at(bucketNo)
	policy := cmd.Policy
	policy.Version = b.policy.Version
	policy.Paused = b.policy.Paused
	policy.AnchorNeedsStock = b.policy.AnchorNeedsStock
	policy.Deleted = false
	policy.Incarnation = b.policy.Incarnation
	policy.InternalChanges = b.policy.InternalChanges
	if cmd.OnlyIfChanged && policy == b.policy && bytes.Equal(cmd.Metadata, s.stock.metadataOf(bucketNo)) {
		s.setPolicyVersionResult(bucketNo)
		return
	}
	safetyIncrease := cmd.Policy.SafetyStock - b.accounts[accountSafety]
	if s.rejectIfNotEnoughInStock(bucketNo, safetyIncrease) {
		return
	}
	if s.anyOutboxFull() {
		s.rejectWithSKU(allocator.CodeOutboxFull, cmd.SKU)
		return
	}
	policy.Version++
	s.stock.recordPolicyAsUnitChange(bucketNo, &policy)
	s.stock.moveBetweenAccounts(bucketNo, accountAvailable, accountSafety, safetyIncrease)
	s.noteRemoval(bucketNo, safetyIncrease)
	s.stock.setMetadata(bucketNo, cmd.Metadata)
	s.publishPolicyAndSetResult(bucketNo, policy)
	s.emitSKUEvent(allocator.EventSKUChanged, bucketNo, 0, "")
	if policy.LowAt > 0 || policy.BackorderLimit > 0 || b.unitsNotInStock > 0 {
		s.ensureReceiptsEnabled()
	}
	s.settleAvailableUnits(bucketNo) // This can change the version again.
	s.setPolicyVersionResult(bucketNo)
}

// setPausedIdempotently applies an allocator.SetPaused. A resume that changes nothing spends its key too, because its
// retry would otherwise undo a later pause. A rejection spends no key.
func (s *State) setPausedIdempotently(cmd *allocator.SetPaused) error {
	op := idempotentOp{kind: allocator.KindSetPaused, key: cmd.Key, fingerprint: cmd.Fingerprint, keyTime: cmd.KeyTime, sku: cmd.SKU}
	return s.applyIdempotently(op, func() bool {
		if s.rejectIfPlanIsOutdated(cmd.SKU, cmd.PlannedVersion) {
			return false
		}
		s.setPaused(cmd)
		return s.result.Code == allocator.CodeOK
	})
}

func (s *State) setPaused(cmd *allocator.SetPaused) {
	bucketNo, ok := s.findAnchoredSKUOrReject(cmd.SKU)
	if !ok {
		return
	}
	policy := s.stock.at(bucketNo).policy
	if cmd.IfMatch != 0 && cmd.IfMatch != policy.PublicVersion() {
		s.rejectWithSKU(allocator.CodePreconditionFailed, cmd.SKU)
		return
	}
	if policy.Paused == cmd.Paused {
		s.setPolicyVersionResult(bucketNo)
		return
	}
	if s.anyOutboxFull() {
		s.rejectWithSKU(allocator.CodeOutboxFull, cmd.SKU)
		return
	}
	policy.Version++
	policy.Paused = cmd.Paused
	if s.usesRules6() {
		s.stock.edit(bucketNo).lastPauseOrResume = allocator.PauseChange{Version: policy.PublicVersion(), Job: cmd.Job}
	}
	if cmd.Paused && s.usesRules13() {
		s.recordPauseTimes(bucketNo, cmd.StoppedSince)
		s.result.Scalar = 1 // See allocator.Result.HasPaused.
	}
	s.publishPolicyAndSetResult(bucketNo, policy)
	s.emitSKUEvent(allocator.EventSKUChanged, bucketNo, 0, "")
}

// recordPauseTimes stores the times of a pause that begins now. stoppedSince is the start of a stop of all sales, or zero. It
// comes from another clock, so it can be later than the log time.
func (s *State) recordPauseTimes(bucketNo uint32, stoppedSince allocator.Millis) {
	pause := &s.stock.edit(bucketNo).lastPauseOrResume
	pause.PausedAt = s.clock.now
	pause.ClosedSince = s.clock.now
	if stoppedSince != 0 {
		pause.ClosedSince = min(stoppedSince, s.clock.now)
	}
}

// anyOutboxFull reports whether the outbox to any active shard is full, so that a policy cannot be sent to all of
// them.
func (s *persistentState) anyOutboxFull() bool {
	for i := range s.outboxes[:s.numActiveShards] {
		if s.outboxes[i].isFull() {
			return true
		}
	}
	return false
}

// publishPolicyAndSetResult calls publishPolicy and adds the new version to the result.
func (s *State) publishPolicyAndSetResult(bucketNo uint32, policy allocator.Policy) {
	s.publishPolicy(bucketNo, policy)
	s.setPolicyVersionResult(bucketNo)
}

// setPolicyVersionResult adds the policy version of a SKU to the result.
func (s *State) setPolicyVersionResult(bucketNo uint32) {
	policy := &s.stock.at(bucketNo).policy
	s.result.PolicyVersion, s.result.InternalChanges = policy.Version, policy.InternalChanges
}

// setAnchorNeedsStock changes allocator.Policy.AnchorNeedsStock and replicates the change. From format 6 on,
// clients cannot see the change: it does not affect the public version or the update time, and it emits no event.
func (s *State) setAnchorNeedsStock(bucketNo uint32, needsStock bool) {
	policy := s.stock.at(bucketNo).policy
	policy.Version++
	policy.AnchorNeedsStock = needsStock
	if !s.usesRules6() {
		s.publishPolicy(bucketNo, policy)
		s.emitSKUEvent(allocator.EventSKUChanged, bucketNo, 0, "")
		return
	}
	policy.InternalChanges++
	s.stock.setPolicy(bucketNo, policy)
	s.sendPolicyToActiveShards(bucketNo)
}

// publishPolicy stores a new policy version and sends it to every other active shard. Shards without a bucket get
// it too, because a transfer that creates the bucket may be on its way.
func (s *State) publishPolicy(bucketNo uint32, policy allocator.Policy) {
	oldLimit := s.stock.at(bucketNo).policy.MaxPerBuyer
	s.stock.setPolicy(bucketNo, policy).updated = s.clock.now
	s.scheduleLimitBackfill(bucketNo, oldLimit)
	s.sendPolicyToActiveShards(bucketNo)
}

// sendPolicyToActiveShards sends the current policy of a SKU to every other active shard.
func (s *State) sendPolicyToActiveShards(bucketNo uint32) {
	for i := range s.outboxes[:s.numActiveShards] {
		if allocator.ShardID(i) != s.cfg.Shard {
			s.outboxes[i].push(outboxEntry{bucket: bucketNo})
		}
	}
}

// rejectIfExceedsMaxOnHand rejects the command if q more units would raise the on-hand stock above
// allocator.MaxOnHand, and reports whether it did.
func (s *State) rejectIfExceedsMaxOnHand(bucketNo uint32, q allocator.Quantity) bool {
	b := s.stock.at(bucketNo)
	if q <= allocator.MaxOnHand-b.onHand() {
		return false
	}
	s.result.Code = allocator.CodeQuantityLimitExceeded
	s.setRejectionDetails(b.sku(), q, allocator.MaxOnHand-b.onHand())
	s.result.Limit = allocator.MaxOnHand
	return true
}

// rejectIfNotEnoughInStock rejects the command if fewer than q available units are in stock, and reports whether it
// did. Units that are available only because of the backorder limit cannot be removed.
func (s *State) rejectIfNotEnoughInStock(bucketNo uint32, q allocator.Quantity) bool {
	if q <= 0 {
		return false
	}
	// Units that are set aside for the waitlist belong to no reservation yet.
	s.releaseSetAsideUnits(bucketNo)
	b := s.stock.at(bucketNo)
	available := b.accounts[accountAvailable]
	if q <= available-b.unitsNotInStock {
		return false
	}
	shortage := allocator.Shortage{SKU: b.sku(), Requested: q + b.unitsNotInStock, Available: available, HasBucket: true}
	s.rejectRemovalBeyondAvailable(shortage)
	s.result.Requested, s.result.Available = q, max(0, available-b.unitsNotInStock)
	return true
}

// noteRemoval must follow every change that takes available units off sale. If they were the bucket's last units, it
// records the time, so that the sales history does not mistake the empty SKU for a sellout.
func (s *State) noteRemoval(bucketNo uint32, removed allocator.Quantity) {
	if removed > 0 && s.stock.at(bucketNo).accounts[accountAvailable] == 0 && s.usesRules9() {
		s.stock.edit(bucketNo).emptiedByRemovalAt = s.clock.now
	}
}
