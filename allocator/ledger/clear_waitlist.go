package ledger

import (
	"slices"

	"stockade/allocator"
)

// maxEntriesClearedPerCommand limits the waitlist entries that one allocator.ClearWaitlist cancels.
const maxEntriesClearedPerCommand = 512

// clearWaitlist cancels entries of a SKU's waitlist, and reports whether the list is empty. It keeps an entry while
// the outbox to its home shard is full.
//
// It starts at the end of the list. Otherwise, the units that are set aside for the first entry would be offered to
// the entries that the next command is about to cancel.
func (s *State) clearWaitlist(cmd *allocator.ClearWaitlist) (final bool) {
	bucketNo, ok := s.findAnchoredSKUOrReject(cmd.SKU)
	if !ok {
		return false
	}
	s.result.UnitCount = cmd.CanceledBefore
	list := s.waitlists.find(bucketNo)
	if list == nil {
		return true
	}
	var kept []waitlistEntry
	canceled := 0
	for _, entry := range slices.Backward(list.entries) {
		if canceled < maxEntriesClearedPerCommand && s.sendWaitlistOffer(bucketNo, entry.ticket, 0) {
			canceled++
		} else {
			kept = append(kept, entry)
		}
	}
	slices.Reverse(kept)
	s.stock.edit(bucketNo).hasWaitlist = s.waitlists.replaceEntries(bucketNo, nil, kept)
	s.result.UnitCount += allocator.Quantity(canceled)
	s.result.Scalar = uint64(len(kept))
	return len(kept) == 0
}
