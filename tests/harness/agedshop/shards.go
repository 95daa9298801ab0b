package agedshop

import (
	"testing"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/cluster/clusterconfig"
)

const unitsPerTransfer = 100_000

// shardSet does the work of a cluster's leaders. It applies commands, advances the log time and delivers messages.
type shardSet struct {
	t       testing.TB
	ledgers []*ledger.State
	active  []*ledger.State // The first part of ledgers.
	history *historyWriter  // It is nil if the shop has no sales history.

	// These buffers are reused for every command.
	encodedCommand []byte
	encodedResult  []byte
	result         allocator.Result
}

func newShardSet(t testing.TB, cfg Config, start time.Time) *shardSet {
	s := &shardSet{t: t}
	cluster := clusterconfig.Cluster{Shards: Shards, ConfiguredAnchorShards: cfg.ActiveShards}
	for shard := range allocator.ShardID(Shards) {
		state, err := ledger.New(cluster.LedgerConfig(shard))
		s.check(err)
		s.check(state.BeginBatch(allocator.Millis(start.UnixMilli())))
		s.ledgers = append(s.ledgers, state)
		s.apply(shard, &allocator.RaiseRules{To: allocator.RulesOfFormat(uint8(cfg.Format))})
		s.apply(shard, &allocator.SetReturnWindow{Window: toMillis(returnWindow)})
	}
	s.active = s.ledgers[:cfg.ActiveShards]
	return s
}

func toMillis(d time.Duration) allocator.Millis { return allocator.Millis(d.Milliseconds()) }

func (s *shardSet) check(err error) {
	if err != nil {
		s.t.Fatalf("generate a shop: %v", err)
	}
}

func (s *shardSet) apply(shard allocator.ShardID, command allocator.Command) {
	s.encodedCommand = command.AppendTo(s.encodedCommand[:0])
	result, err := s.ledgers[shard].Apply(s.encodedCommand, s.encodedResult[:0])
	s.check(err)
	if code := allocator.ResultCode(result); code != allocator.CodeOK {
		s.t.Fatalf("generate a shop: shard %d rejected %#v with %v", shard, command, code)
	}
	s.encodedResult = result
}

func (s *shardSet) applyAtAnchor(sku allocator.SKU, command allocator.Command) {
	s.apply(allocator.AnchorShard(sku, len(s.active)), command)
}

func (s *shardSet) reserve(shard allocator.ShardID, command *allocator.Reserve) allocator.ReservationID {
	s.apply(shard, command)
	s.check(allocator.DecodeResult(s.encodedResult, &s.result))
	return s.result.Reservation.ID
}

// supply transfers units of a SKU from its anchor to a shard that has none.
func (s *shardSet) supply(shard allocator.ShardID, sku allocator.SKU) {
	if s.ledgers[shard].Available(sku) == 0 {
		s.applyAtAnchor(sku, &allocator.TransferOut{SKU: sku, To: shard, Quantity: unitsPerTransfer})
		s.deliverMessages()
	}
}

// beginBatch adds a shard's current batch to the sales history, and begins the next one.
func (s *shardSet) beginBatch(state *ledger.State, at allocator.Millis) {
	if s.history != nil {
		for change := range allocator.UnitChanges(state.EncodedEventsOfBatch()) {
			s.history.add(state.Config().Shard, &change)
		}
	}
	s.check(state.BeginBatch(at))
}

// advanceTo begins a new batch on all active shards.
func (s *shardSet) advanceTo(now time.Time) {
	for _, state := range s.active {
		s.beginBatch(state, allocator.Millis(now.UnixMilli()))
	}
	s.deliverMessages()
}

// settleAt is like advanceTo, but also finishes the due work that does not fit into one batch.
func (s *shardSet) settleAt(now time.Time) {
	s.advanceTo(now)
	for _, state := range s.active {
		for due, ok := state.NextDueTime(); ok && due == state.LogTime()+1; due, ok = state.NextDueTime() {
			s.beginBatch(state, due)
		}
	}
}

// deliverMessages empties all outboxes. A delivery can cause further messages.
func (s *shardSet) deliverMessages() {
	for delivered := true; delivered; {
		delivered = false
		for _, source := range s.active {
			from := source.Config().Shard
			for _, to := range source.ShardsWithPendingMessages() {
				messages, first := source.OutboxMessages(to, 0, allocator.MaxMessagesPerTransfer)
				s.apply(to, &allocator.TransferIn{From: from, FirstSeq: first, Messages: messages})
				s.apply(from, &allocator.TransferAck{To: to, ThroughSeq: first + uint64(len(messages)) - 1})
				delivered = true
			}
		}
	}
}
