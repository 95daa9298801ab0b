package ledger

import "stockade/allocator"

// A split has more shards decide reservations than the one that did until then,
// shard 0. That keeps what it has. From the entry on that tells it of the split,
// a new request stays with it only if it counts units for the buyer; else
// another home decides. What shard 0 does not know then it will never know, so
// whoever asks may ask any of its replicas that has this entry, however old
// (tests/model/split.pml).

// Split says how many shards decide reservations, by the newest record that was
// applied. It is not part of snapshots. Only shard 0 is told; those that sell since
// a split know it from the start.
func (s *State) Split(shards int) {
	if s.homes = max(shards, s.cfg.InUse); s.IsSplit() && s.purchases.buyers == nil {
		s.purchases.buyers = s.purchases.countBuyers()
	}
}

// moved reports whether another shard decides what a buyer asks for from now on.
func (s *data) moved(key *allocator.Key, buyer *allocator.Buyer) bool {
	return s.IsSplit() && allocator.Home(*key, *buyer, s.homes) != s.cfg.Shard && s.purchases.buyers[*buyer] == 0
}

// Decides reports whether a command is for this shard, as far as it was split, and
// which shard is its home. Only a Reserve, a Wait or a CountBuyer can be for another one.
func (s *data) Decides(cmd []byte) (here bool, home allocator.ShardID) {
	key, buyer, ok := allocator.Origin(cmd)
	if !ok || !s.IsSplit() {
		return true, s.cfg.Shard
	}
	_, _, seen := s.records.Find(&key)
	return seen || !s.moved(&key, &buyer), allocator.Home(key, buyer, s.homes)
}

// IsSplit reports whether this shard knows that the cluster was split.
func (s *data) IsSplit() bool { return s.homes > s.cfg.InUse }

// KnowsKey reports whether a Reserve has a key that was used here.
func (s *data) KnowsKey(cmd []byte) bool {
	key, ok := allocator.ReserveKey(cmd)
	if ok {
		_, _, ok = s.records.Find(&key)
	}
	return ok
}

// countBuyers counts for how many SKUs each buyer has units.
func (p *purchases) countBuyers() map[allocator.Buyer]uint32 {
	buyers := make(map[allocator.Buyer]uint32)
	for no := range uint32(p.entries.Len()) {
		if e := p.entries.At(no); e.buyer != (allocator.Buyer{}) && e.units != 0 {
			buyers[e.buyer]++
		}
	}
	return buyers
}

// has notes that a buyer has units of one more SKU, or of one less.
func (p *purchases) has(buyer *allocator.Buyer, one uint32) {
	if p.buyers == nil {
		return
	}
	if p.buyers[*buyer] += one; p.buyers[*buyer] == 0 {
		delete(p.buyers, *buyer)
	}
}
