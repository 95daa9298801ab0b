package ledger

import "stockade/allocator"

// A split activates more shards in a cluster in which only shard 0 was active. Shard 0 keeps its data. After the
// log entry that announces the split, shard 0 processes a new request only if it is the request's new home shard,
// or if it has per-buyer counters for the buyer.
//
// Shard 0 therefore never learns a key or a buyer of another home shard after that entry. The new home shard can
// consult any state of shard 0 from after the entry, however stale that state is (see tests/model/split.pml). It does
// so through a SplitFilter.

// SetActiveShardCount sets the number of shards that process reservations, according to the latest cluster
// configuration in the log. The number is not part of a snapshot. Only shard 0 gets the call, because only its log
// contains the configuration. See activateShard for the other shards.
func (s *State) SetActiveShardCount(shards int) {
	if shards = max(shards, s.cfg.InUse); shards != s.numActiveShards {
		s.numActiveShards = shards
		s.rebuildUnsettledBuckets()
	}
	if s.SpareShardsActivated() {
		s.buyerCounters.keepsBuyersAfterSplit = true
	}
}

// activateShard applies an allocator.ActivateShard. It ignores a number with which a split cannot have activated this
// shard.
func (s *State) activateShard(activeShards int) {
	if !s.cfg.isAnchorShard() && int(s.cfg.Shard) < activeShards && activeShards <= s.cfg.Shards {
		s.numActiveShards = activeShards
	}
}

// shardsLeftInactiveBySplit returns the number of shards that are inactive according to allocator.ActivateShard. It
// returns zero for an anchor shard.
func (s *persistentState) shardsLeftInactiveBySplit() int {
	if s.cfg.isAnchorShard() {
		return 0
	}
	return s.cfg.Shards - s.numActiveShards
}

// reassignedToOtherHome reports whether a split has assigned the new requests of a buyer, or of a key without a buyer,
// to another shard.
func (s *persistentState) reassignedToOtherHome(key *allocator.Key, buyer *allocator.BuyerHash) bool {
	if !s.SpareShardsActivated() || allocator.HomeShard(*key, *buyer, s.numActiveShards) == s.cfg.Shard {
		return false
	}
	return !s.buyerCounters.keepsBuyersAfterSplit || !s.buyerCounters.hasCounters(buyer)
}

// IsHomeFor reports whether this shard processes an encoded command, and returns the command's home shard. After a
// split, a command that reserves, joins a waitlist or reads a buyer's count can belong to another shard. This shard
// processes all other commands.
func (s *persistentState) IsHomeFor(cmd []byte) (isHome bool, home allocator.ShardID) {
	key, buyer, ok := allocator.KeyAndBuyerOf(cmd)
	if !ok || !s.SpareShardsActivated() {
		return true, s.cfg.Shard
	}
	_, _, seen := s.records.FindByKey(&key)
	return seen || !s.reassignedToOtherHome(&key, &buyer), allocator.HomeShard(key, buyer, s.numActiveShards)
}

// SpareShardsActivated reports whether this shard knows that the cluster was split.
func (s *persistentState) SpareShardsActivated() bool { return s.numActiveShards > s.cfg.InUse }

// HasSeenKeyOfReserve reports whether this shard has seen the idempotency key of an encoded reserve command.
func (s *persistentState) HasSeenKeyOfReserve(cmd []byte) bool {
	key, ok := allocator.ReserveOrWaitlistKey(cmd)
	if ok {
		_, _, ok = s.records.FindByKey(&key)
	}
	return ok
}
