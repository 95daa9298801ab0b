package ledger

import (
	"slices"

	"stockade/allocator"
)

// The bucket of a deleted SKU stays, because reservations, receipts and flows refer to it by its number. Its name
// leads to it no longer, and whatever comes free or comes back there leaves the house. A SKU that is made anew
// gets another bucket and inherits nothing. Messages between shards may be older than that, so they say of which
// SKU they are by the name and by Policy.Born.

// made is what keeps SKUs of the same name apart.
type made struct {
	version uint64           // the highest of a policy that was deleted here
	public  uint64           // the highest public version of them
	born    allocator.Millis // the latest of them
}

// deleteSKU ends a SKU that is on sale nowhere.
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
	case first < end && s.stock.at(no).there() > 0: // they are to go back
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

func (m *made) note(p allocator.Policy) {
	m.version, m.born = max(m.version, p.Version), max(m.born, p.Born)
	m.public = max(m.public, p.PublicVersion())
}

// next gives a new SKU its first version and the time by which it is told from earlier ones. Until something was
// deleted all SKUs have version 1 and no such time.
func (m made) next(now allocator.Millis) (version uint64, born allocator.Millis) {
	if m.version == 0 {
		return 1, 0
	}
	return m.version + 1, max(now, m.born+1)
}

// deleted is the policy of a SKU that was deleted.
func deleted(p allocator.Policy) allocator.Policy {
	p.Paused, p.Deleted, p.Watch, p.Short = true, true, false, false
	return p
}

// bucketFor finds the bucket that a message is for, or opens it, and takes over a newer policy.
func (s *State) bucketFor(sku allocator.SKU, policy allocator.Policy) uint32 {
	no, known := s.stock.findBorn(sku, policy.Born)
	if !known {
		no = s.openFor(sku, policy)
	}
	s.follow(no, policy)
	return no
}

// openFor opens the bucket that a message is for. Of two SKUs of the same name the older one was deleted.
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

// bury has the units of a deleted SKU leave the house.
func (s *State) bury(no uint32) {
	for _, account := range [...]account{accountAvailable, accountSafety} {
		if q := s.stock.at(no).accounts[account]; q > 0 {
			s.stock.leave(no, account, q)
		}
	}
}
