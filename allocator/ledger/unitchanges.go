package ledger

import "stockade/allocator"

// unitChanges collects the changes of units in the current log entry, for sales reports. It is not part of the
// replicated state.
//
// The methods of stock that move units record the changes. A report therefore includes every command, and does not
// depend on which events the command emits.
type unitChanges struct {
	list       []allocator.UnitChange
	lastBucket uint32 // The bucket of the last change in the list.
}

// editUnitChange returns the unit change of a bucket for writing. The result is valid until the next call.
// Consecutive calls for one bucket share a change, so a log entry of a flash sale needs only one.
func (s *stock) editUnitChange(bucketNo uint32) *allocator.UnitChange {
	changes := &s.unitChanges
	if len(changes.list) == 0 || changes.lastBucket != bucketNo {
		b := s.at(bucketNo)
		changes.list = append(changes.list, allocator.UnitChange{SKU: b.name[:b.nameLen]}) // A name never changes.
		changes.lastBucket = bucketNo
	}
	return &changes.list[len(changes.list)-1]
}

// recordMoveAsUnitChange records for sales reports that units have moved between two accounts.
func (s *stock) recordMoveAsUnitChange(bucketNo uint32, from, to account, q allocator.Quantity) {
	if q == 0 || from == accountSafety || to == accountSafety {
		return
	}
	change := s.editUnitChange(bucketNo)
	switch {
	case from == accountAvailable:
		change.Reserved += q
		change.Marks |= allocator.MarkChecked
		if b := s.at(bucketNo); b.accounts[accountAvailable] == 0 && !b.policy.Untracked {
			change.Marks |= allocator.MarkEmptied
			s.edit(bucketNo).emptiedByRemovalAt = 0
		}
	case from == accountReserved && to == accountAvailable:
		change.Released += q
	case from == accountCommitted:
		change.RemovedFromCommitted += q
	}
	if to == accountCommitted {
		change.Sold += q
	}
}

// recordPolicyAsUnitChange records how a new policy affects the available units of a bucket that still has the old one.
func (s *stock) recordPolicyAsUnitChange(bucketNo uint32, policy *allocator.Policy) {
	old := &s.at(bucketNo).policy
	safetyIncrease := policy.SafetyStock - old.SafetyStock
	s.editUnitChange(bucketNo).PolicyDelta += policy.BackorderLimit - old.BackorderLimit - safetyIncrease
}

// setAsideForWaitlist moves available units to the reserved account for the first entry of a waitlist. A negative q
// moves them back. No reservation holds these units, so they do not count as reserved or released in a report.
func (s *stock) setAsideForWaitlist(bucketNo uint32, q allocator.Quantity) {
	s.moveWithoutUnitChange(bucketNo, accountAvailable, accountReserved, q)
	s.editUnitChange(bucketNo).WaitlistSetAsideDelta += q
}
