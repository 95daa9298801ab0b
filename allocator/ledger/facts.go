package ledger

import "stockade/allocator"

// What a shop tells is a wish or a fact. A wish, such as a reservation, is judged when it comes. A fact is true whenever it is
// told: a parcel has left, goods came back, a delivery came in, a shelf was counted. From BeginFacts on:
//
//   - What was done is known by its key for as long as units can be returned, so that it never counts twice (records/receipts.go).
//   - No fact is refused for its age, and a refusal of one is not kept: what was missing may be told later.
//   - A fact may say when it happened (journal.go).
//   - What has not come can't have left (preorder.go), and who waits goes first (backlog.go, waitlist.go).
//
// Before that replicas of older versions may apply the same log, so that all of it depends on facts.

// beginFacts has the shard go by this. Of keys from before the retention nobody knows any more whether they were used, here or at
// another shard, unless the shard is new.
func (s *State) beginFacts() {
	if s.facts != 0 {
		return
	}
	s.startReceipts()
	if s.facts = 1; s.Applied() > 0 {
		s.facts = max(1, s.clock.now)
		s.restored = max(s.restored, s.clock.now-s.cfg.Retention)
	}
	for no := range uint32(s.stock.buckets.Len()) {
		s.reportGone(no, 0) // what has gathered while a message without a time is on its way
	}
	s.beginBacklogs()
	for no := range uint32(s.stock.buckets.Len()) {
		if b := s.stock.at(no); b.anchor && (b.listed || b.short != 0 || b.backlog != 0) {
			s.settle(no) // who waits may get more from now on
		}
	}
}

// needsFacts reports whether a command says something that is newer than BeginFacts, such as when something has happened. It may come
// before that.
func needsFacts(c allocator.Command) bool {
	switch c := c.(type) {
	case *allocator.Ship:
		return c.At != 0
	case *allocator.ShipSold:
		return c.At != 0
	case *allocator.Return:
		return c.At != 0
	case *allocator.Restock:
		return c.At != 0
	case *allocator.Adjust:
		return c.At != 0
	case *allocator.Count:
		return c.At != 0
	case *allocator.Wait:
		return c.Behind != 0
	case *allocator.Exchange, *allocator.SetSales:
		return true
	case *allocator.PutSKU:
		return c.Policy.NeedsFacts()
	case *allocator.MoveStock:
		return c.Policy.NeedsFacts()
	}
	return false
}

// Facts reports whether the shard goes by facts.go.
func (s *data) Facts() bool { return s.facts != 0 }

// tellsFact reports whether a keyed command tells a fact.
func tellsFact(k allocator.Kind) bool {
	return k == allocator.KindReturn || k == allocator.KindShip || k == allocator.KindRestock || k == allocator.KindAdjust || k == allocator.KindCount
}

// forgotten reports whether an unknown key may have been used before, by the time when it was made; 0: it
// does not tell. A change of a cart has no receipt, and a late duplicate would undo a newer one.
func (s *data) forgotten(kind allocator.Kind, keyTime allocator.Millis) bool {
	if kind == allocator.KindRestock || kind == allocator.KindAdjust || kind == allocator.KindMoveStock {
		// Only the keys that were purged before format 5 are in doubt. If a restored backup lacks one of these
		// operations, its stock levels lack the effect too, so applying it again is correct.
		return keyTime != 0 && keyTime <= s.facts-s.cfg.Retention
	}
	old := (s.facts == 0 || kind == allocator.KindChange) && keyTime+s.cfg.Retention < s.clock.now
	return keyTime != 0 && (old || keyTime <= s.restored)
}
