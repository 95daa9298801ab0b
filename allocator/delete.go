package allocator

import (
	"encoding/binary"
	"slices"
)

// The bucket of a deleted SKU stays, because reservations, receipts and flows refer to it by its number. Its name
// leads to it no longer, and whatever comes free or comes back there leaves the house. A SKU that is made anew
// gets another bucket and inherits nothing. Messages between shards may be older than that, so they say of which
// SKU they are by the name and by Policy.Born.

// made is what keeps SKUs of the same name apart.
type made struct {
	version uint64 // the highest of a policy that was deleted here
	born    Millis // the latest of them
}

// deleteSKU ends a SKU that is on sale nowhere.
func (s *State) deleteSKU(v *DeleteSKU) {
	no, ok := s.anchored(v.SKU)
	if !ok {
		return
	}
	policy := s.stock.at(no).policy
	first, end := s.loans.of(no)
	switch {
	case v.IfMatch != 0 && v.IfMatch != policy.Version:
		s.refuseSKU(CodePreconditionFailed, v.SKU)
		return
	case !policy.Paused && !policy.ended(s.clock.now):
		s.refuseSKU(CodeSKUOnSale, v.SKU)
		return
	case first < end && s.stock.at(no).there() > 0: // they are to go back
		s.refuseSKU(CodePreconditionFailed, v.SKU)
		return
	case s.outboxesFull():
		s.refuseSKU(CodeOutboxFull, v.SKU)
		return
	}
	s.startReceipts()
	policy.Version++
	s.stock.deleted.note(policy)
	s.closeList(no)
	s.closeBacklog(no)
	s.publish(no, policy.deleted())
	s.loans = slices.Delete(s.loans, first, end)
	s.tellSKU(EventSKUDeleted, no, 0, "")
}

func (m *made) note(p Policy) { m.version, m.born = max(m.version, p.Version), max(m.born, p.Born) }

// next gives a new SKU its first version and the time by which it is told from earlier ones. Until something was
// deleted all SKUs have version 1 and no such time.
func (m made) next(now Millis) (version uint64, born Millis) {
	if m.version == 0 {
		return 1, 0
	}
	return m.version + 1, max(now, m.born+1)
}

// deleted is the policy of a SKU that was deleted.
func (p Policy) deleted() Policy {
	p.Paused, p.Deleted, p.Watch, p.Short = true, true, false, false
	return p
}

// bucketFor finds the bucket that a message is for, or opens it, and takes over a newer policy.
func (s *State) bucketFor(sku SKU, policy Policy) uint32 {
	no, known := s.stock.findBorn(sku, policy.Born)
	if !known {
		no = s.openFor(sku, policy)
	}
	s.follow(no, policy)
	return no
}

// openFor opens the bucket that a message is for. Of two SKUs of the same name the older one was deleted.
func (s *State) openFor(sku SKU, policy Policy) uint32 {
	live, twice := s.stock.find(sku)
	no := s.stock.open(sku, Anchor(sku, s.cfg.InUse) == s.cfg.Shard, s.clock.now)
	s.stock.setPolicy(no, policy)
	if twice {
		older := live
		if policy.Born < s.stock.at(live).policy.Born {
			older = no
		}
		s.stock.setPolicy(older, s.stock.at(older).policy.deleted())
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

// disown takes the key from the record of a change of a SKU that was deleted since, so that it can be used for
// the next one of that name.
func (t *records) disown(h handle) {
	p := t.edit(h.slot)
	r := &p.records[h.at]
	place := h.slot*pageRecords + uint32(h.at)
	t.byKey.remove(hashKey(&r.key), place)
	r.key = Key{}
	binary.LittleEndian.PutUint64(r.key[:], p.seq(h.at))
	binary.LittleEndian.PutUint64(r.key[8:], ^uint64(0)) // no hash of a key looks like this
	t.byKey.insert(hashKey(&r.key), place)
}
