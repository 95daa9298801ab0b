package ledger

import (
	"errors"
	"fmt"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// Config is fixed when a shard is created. It is the same on all replicas, and
// part of every snapshot.
type Config struct {
	// Shard is the ID of this shard.
	Shard allocator.ShardID
	// Shards is the number of shards in the cluster, from 1 to allocator.MaxShards.
	Shards int
	// InUse is the number of shards that anchor SKUs, starting with shard 0. Zero means all shards. Only these
	// shards are active until a split activates others.
	InUse int
	// Retention is how long the record of an ended reservation is kept for retries. Zero means
	// allocator.DefaultRetention.
	Retention allocator.Millis
	// ExpiryPerStamp is the maximum number of reservations that expire at one timestamp. A large cart counts as
	// allocator.CartWeight reservations. Zero means DefaultExpiriesPerTimestamp.
	ExpiryPerStamp int
}

const (
	// DefaultExpiriesPerTimestamp limits the expiry work before a batch to about a millisecond, which still allows
	// four million expiries per second.
	DefaultExpiriesPerTimestamp = 4096
	// MaxExpiriesPerTimestamp is the highest valid Config.ExpiryPerStamp. It keeps the expiry work before a
	// batch under half a second.
	MaxExpiriesPerTimestamp = 1 << 20
	// maxPagePurgesPerTimestamp limits the pages that are purged at one timestamp. The pages hold twice as many
	// records as can expire at one timestamp by default, so that memory use does not grow.
	maxPagePurgesPerTimestamp = 32
)

// These are the errors of a State. After any of them except ErrInvalidConfig, the state is unusable, and every later
// call of BeginBatch or Apply returns the same error.
var (
	// ErrInvalidConfig is returned when a Config is invalid.
	ErrInvalidConfig = errors.New("allocator: invalid configuration")
	// ErrTimestampTooLarge is returned when a batch's timestamp is greater than allocator.MaxLogTime.
	ErrTimestampTooLarge = errors.New("allocator: invalid timestamp")
	// ErrHashMismatch is returned when the leader's state hash differs from this replica's.
	ErrHashMismatch = errors.New("allocator: replica state differs from the leader's")
	// ErrSequenceExhausted is returned when there are no more sequence numbers for records.
	ErrSequenceExhausted = errors.New("allocator: sequence numbers exhausted")
)

// Validate returns ErrInvalidConfig if a field of c is out of range.
func (c Config) Validate() error {
	switch {
	case c.Shards < 1 || c.Shards > allocator.MaxShards:
		return fmt.Errorf("%w: shard count is %d, must be 1 to %d", ErrInvalidConfig, c.Shards, allocator.MaxShards)
	case int(c.Shard) >= c.Shards:
		return fmt.Errorf("%w: shard %d is out of range for %d shards", ErrInvalidConfig, c.Shard, c.Shards)
	case c.InUse < 0 || c.InUse > c.Shards:
		return fmt.Errorf("%w: %d active shards is out of range for %d shards", ErrInvalidConfig, c.InUse, c.Shards)
	case c.Retention < 0 || c.Retention > allocator.MaxRetention:
		return fmt.Errorf("%w: retention period is %d ms, must be at most %d",
			ErrInvalidConfig, c.Retention, allocator.MaxRetention)
	case c.ExpiryPerStamp < 0 || c.ExpiryPerStamp > MaxExpiriesPerTimestamp:
		return fmt.Errorf("%w: %d expiries per timestamp, must be at most %d",
			ErrInvalidConfig, c.ExpiryPerStamp, MaxExpiriesPerTimestamp)
	}
	return nil
}

// CompatibleWith reports whether a state with one configuration can replace a state with the other. Only
// InUse may differ, because restoring a backup can change it.
func (c Config) CompatibleWith(o Config) bool {
	c.InUse = o.InUse
	return c == o
}

func (c Config) withDefaults() Config {
	if c.InUse == 0 {
		c.InUse = c.Shards
	}
	if c.Retention == 0 {
		c.Retention = allocator.DefaultRetention
	}
	if c.ExpiryPerStamp == 0 {
		c.ExpiryPerStamp = DefaultExpiriesPerTimestamp
	}
	return c
}

// isAnchorShard reports whether the shard anchors SKUs. Any other shard becomes active only through a split.
func (c Config) isAnchorShard() bool { return int(c.Shard) < c.InUse }

// initialActiveShards returns the number of shards that process reservations when this shard becomes active, unless
// an allocator.ActivateShard command gives another number.
func (c Config) initialActiveShards() int {
	if c.isAnchorShard() {
		return c.InUse
	}
	return c.Shards
}

// State is the state machine of one shard. It is not safe for concurrent use. BeginBatch, Apply, EncodedEventsOfBatch,
// Prefetch, Freeze, MarkRestoredFromBackup, SkipPossiblyIssuedIDs and SetActiveShardCount need exclusive access. The
// other methods only read, and may run concurrently with each other.
type State struct {
	persistentState
	eventBuffer
	commandScratch
	fatalErr error // The error that made this state unusable.

	waitlistEntriesAwaitingEvent []records.Handle          // Entries that got an offer or were canceled, and need an event.
	readyPreordersAwaitingEvent  []allocator.ReservationID // Pre-orders that got their last unit, and need an event.
}

// commandScratch is scratch space for the current command. Reusing it avoids memory allocations. See resize. No command
// may depend on what an earlier one left here, because Freeze resets this space at different times on each replica.
type commandScratch struct {
	decoder allocator.CommandDecoder
	// result is the result of the current command. Its texts and lines point into the command, the state and the
	// buffers below.
	result              allocator.Result
	storedResult        allocator.StoredResult // Replaces result if replaysStoredResult is true.
	replaysStoredResult bool
	encodeBuf           []byte // Holds an encoded result that is being stored or emitted.
	linePlanBuf         []linePlan
	lineBuf             []allocator.Line
	shippedLineBuf      []allocator.Line
	unshippedLineBuf    []allocator.Line
	returnedLineBuf     []allocator.Line
	backorderedLineBuf  []allocator.Line
	recordLineBuf       []records.RecordLine
	progressBuf         []records.LineProgress
	existingLineBuf     []changeLine // The lines of a reservation before a change or an exchange.
	changeLineBuf       []changeLine
	currentSale         loadedSale
	prefetchSink        uint64 // Keeps the compiler from removing the reads of Prefetch.
}

// persistentState is the part of a State that lasts from one command to the next. Its methods only read.
type persistentState struct {
	cfg             Config
	clock           logClock
	stateHash       stateHash
	stock           stock
	records         records.Table
	buyerCounters   buyerCounters
	limitBackfill   limitBackfill
	allocations     allocationList
	waitlists       waitlists
	bulkJobs        bulkJobs
	outboxes        []outbox // Indexed by destination shard.
	lastReceivedSeq []uint64 // The sequence number of the last message from each source shard.
	numActiveShards int      // The number of shards that process reservations. See split.go.

	// keysPossiblyLostUntil is the time up to which an unknown idempotency key may nevertheless have been used. See
	// MarkRestoredFromBackup and enableFormat5.
	keysPossiblyLostUntil allocator.Millis
	// format5Since is the log time at which format 5 was enabled. It is 0 before that, and 1 if the shard has used
	// format 5 from the start. See reports.go.
	format5Since allocator.Millis
	rules        allocator.RulesVersion // See rules.go.
	// hasDeferredTickets is true if there are units for backorder tickets that could not be served yet. See
	// serveBackorderTickets.
	hasDeferredTickets bool

	salesStopGeneration allocator.SalesGeneration

	shipsOrders bool // See allocator.BucketReport.ShipsOrders.
	departures  departureLog
}

// logClock contains the log time, and counts the work that was done at the current timestamp. The work is limited per
// timestamp rather than per batch, so that the state does not depend on how commands are batched.
type logClock struct {
	now                           allocator.Millis
	numExpiredAtTimestamp         int
	numPagesPurgedAtTimestamp     int
	numTicketsServedAtTimestamp   int
	numPagesBackfilledAtTimestamp int
}

// New returns the state of an empty shard. It returns ErrInvalidConfig if c is invalid.
func New(c Config) (*State, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	c = c.withDefaults()
	s := &State{persistentState: persistentState{
		cfg:             c,
		stock:           newStock(),
		records:         records.NewTable(c.Retention),
		buyerCounters:   newBuyerCounters(),
		outboxes:        make([]outbox, c.Shards),
		lastReceivedSeq: make([]uint64, c.Shards),
		numActiveShards: c.initialActiveShards(),
	}}
	s.setCopyOnWriteEpoch(1)
	return s, nil
}

// setCopyOnWriteEpoch starts a new copy-on-write epoch. Views may share the data of earlier epochs, so that data is
// copied before it is modified.
func (s *State) setCopyOnWriteEpoch(epoch uint64) {
	s.stock.copyOnWriteEpoch, s.buyerCounters.copyOnWriteEpoch = epoch, epoch
	s.waitlists.copyOnWriteEpoch = epoch
	s.records.SetEpoch(epoch)
}

// BeginBatch starts a batch of commands with the leader's timestamp. Log time never goes back, so an older timestamp
// counts as the current one.
//
// BeginBatch also does the work that is due. Overdue reservations expire in the order of expiry time and ID, at most
// Config.ExpiryPerStamp per timestamp, even if several batches have that timestamp. Pages whose retention
// period has ended are then purged. If BeginBatch returns an error, the replica must stop.
func (s *State) BeginBatch(timestamp allocator.Millis) error {
	if s.fatalErr != nil {
		return s.fatalErr
	}
	if timestamp > allocator.MaxLogTime {
		return s.fail(fmt.Errorf("%w: %d", ErrTimestampTooLarge, timestamp))
	}
	s.resetEvents()
	previous := s.clock.now
	if timestamp > previous {
		s.clock = logClock{now: timestamp}
		s.pruneNextMovementLogAndReceiptPage()
		s.bulkJobs.purgeExpired(timestamp)
		s.departures.prune(timestamp)
		s.buyerCounters.sweepOutdatedCounters()
		if s.usesRules6() {
			s.records.CloseCurrentPageIfDue(timestamp)
		}
		if err := s.serveDeferredTickets(); err != nil {
			return s.fail(err)
		}
	}
	if err := s.expireOverdueReservations(); err != nil {
		return s.fail(err)
	}
	if err := s.serveDueWaitlists(); err != nil {
		return s.fail(err)
	}
	if s.advanceLimitBackfill() {
		s.purgeExpiredPages()
		if s.usesRules13() {
			s.sweepOverduePages(previous)
		}
	}
	return nil
}

// Apply applies one encoded command and appends the encoded allocator.Result to out. It allocates memory only for
// new records. A business rejection is a result, not an error. An error means an invalid command, a violated
// invariant or a state hash mismatch, and the replica must stop.
func (s *State) Apply(cmd []byte, out []byte) ([]byte, error) {
	if s.fatalErr != nil {
		return out, s.fatalErr
	}
	command, err := s.decoder.Decode(cmd)
	if err != nil {
		return out, s.fail(err)
	}
	s.resetResult()
	s.commandEventKind = 0
	s.replaysStoredResult = false
	if err := s.dispatch(command); err != nil {
		return out, s.fail(err)
	}
	s.settleTouchedBuckets()
	if err := s.checkAndClearTouched(); err != nil {
		return out, s.fail(err)
	}
	start := len(out)
	if s.replaysStoredResult {
		out = s.storedResult.AppendReplayed(out, s.clock.now)
	} else {
		out = allocator.AppendResult(out, &s.result)
	}
	s.stateHash.addCommand(cmd, out[start:])
	s.emitCommandEvent(out[start:])
	if len(s.waitlistEntriesAwaitingEvent)+len(s.readyPreordersAwaitingEvent) > 0 {
		s.emitPreorderAndWaitlistEvents()
	}
	return out, nil
}

// resetResult sets s.result to an empty success at the current log time.
func (s *State) resetResult() {
	shortages := s.result.Shortages[:0]
	s.result = allocator.Result{}
	s.result.At, s.result.Shortages = s.clock.now, shortages
}

// setRejectionDetails sets the SKU and the quantities that explain a rejection.
func (s *State) setRejectionDetails(sku allocator.SKU, requested, available allocator.Quantity) {
	s.result.SKU = sku
	s.result.Limit = 0
	s.result.Requested = requested
	s.result.Available = available
}

// dispatch applies a decoded command and sets s.result.
func (s *State) dispatch(c allocator.Command) error {
	s.raiseRulesFor(c)
	switch c := c.(type) {
	case *allocator.Reserve:
		return s.reserve(c, 0)
	case *allocator.JoinWaitlist:
		offerTTL := c.TTL
		c.TTL = 0 // The policy's TTL limits must not reject the TTL of an offer.
		return s.reserve((*allocator.Reserve)(c), offerTTL)
	case *allocator.ReenterOrder:
		return s.reenterOrder((*allocator.Reserve)(c))
	case *allocator.ActivateWaitlistEntry:
		s.unblockWaitlistEntry(c.ID)
	case *allocator.Confirm:
		s.confirm(c)
	case *allocator.Cancel:
		s.cancel(c.ID)
	case *allocator.Extend:
		s.extend(c)
	case *allocator.Change:
		op := reservationOp(allocator.KindChange, c.ID, c.Key, c.Fingerprint, c.KeyTime)
		return s.applyIdempotently(op, func() bool { return s.change(c) })
	case *allocator.Exchange:
		op := reservationOp(allocator.KindExchange, c.ID, c.Key, c.Fingerprint, c.KeyTime)
		return s.applyIdempotently(op, func() bool { return s.exchange(c) })
	case *allocator.Return:
		op := reservationOp(allocator.KindReturn, c.ID, c.Key, c.Fingerprint, c.KeyTime)
		op.replayOnly = c.ReplayOnly
		return s.applyIdempotently(op, func() bool { return s.applyReturn(c) })
	case *allocator.Ship:
		op := reservationOp(allocator.KindShip, c.ID, c.Key, c.Fingerprint, c.KeyTime)
		return s.applyIdempotently(op, func() bool { return s.ship(c) })
	case *allocator.CancelShipment:
		op := reservationOp(allocator.KindCancelShipment, c.ID, c.Key, c.Fingerprint, c.KeyTime)
		return s.applyIdempotently(op, func() bool { return s.cancelShipment(c) })
	case *allocator.PutSKU:
		return s.putSKUIdempotently(c)
	case *allocator.Restock:
		return s.restockIdempotently(c)
	case *allocator.Adjust:
		op := idempotentOp{kind: allocator.KindAdjust, key: c.Key, fingerprint: c.Fingerprint, keyTime: c.KeyTime, sku: c.SKU}
		op.returnsStockLevels = c.AllowNegative
		return s.applyIdempotently(op, func() bool {
			s.adjust(c)
			return s.finalizeUnlessTransferMayHelp(c.ClusterAvailable)
		})
	case *allocator.InventoryCount:
		op := idempotentOp{kind: allocator.KindInventoryCount, key: c.Key, fingerprint: c.Fingerprint, keyTime: c.KeyTime, sku: c.SKU}
		op.replayOnly = c.ReplayOnly
		op.returnsStockLevels = true
		return s.applyIdempotently(op, func() bool {
			s.applyInventoryCount(c)
			return s.finalizeUnlessTransferMayHelp(c.ClusterAvailable)
		})
	case *allocator.MoveStock:
		op := idempotentOp{kind: allocator.KindMoveStock, key: c.Key, fingerprint: c.Fingerprint, keyTime: c.KeyTime, sku: c.SKU}
		op.replayOnly = c.ReplayOnly
		op.returnsStockLevels = c.At != 0
		return s.applyIdempotently(op, func() bool {
			s.moveStock(c)
			isRejectedReport := c.At != 0 && s.result.Code != allocator.CodeOK
			return s.finalizeUnlessTransferMayHelp(c.ClusterAvailable) && !isRejectedReport
		})
	case *allocator.SetPaused:
		return s.setPausedIdempotently(c)
	case *allocator.DeleteSKU:
		s.deleteSKU(c)
	case *allocator.ReportStockLevel:
		s.updateStockAlertLevel(c)
	case *allocator.ShipSoldBefore:
		op := idempotentOp{kind: allocator.KindShipSoldBefore, key: c.Key, sku: c.SKU, keyOutlivesSKU: true}
		return s.applyIdempotently(op, func() bool {
			s.shipUnitsSoldBefore(c)
			return c.Before > s.clock.now // Even a shard without a bucket needs the key, because it may sell the SKU later.
		})
	case *allocator.TransferOut:
		s.transferOut(c)
	case *allocator.TransferIn:
		s.transferIn(c)
	case *allocator.TransferAck:
		s.transferAck(c)
	case *allocator.VerifyStateHash:
		return s.stateHash.verify(*c)
	case *allocator.CountBuyerUnits:
		return s.readOrResetBuyerCountIdempotently(c)
	case *allocator.ResetBuyerCounts:
		op := idempotentOp{kind: allocator.KindResetBuyerCounts, key: c.Key, fingerprint: c.Fingerprint, keyTime: c.KeyTime, sku: c.SKU}
		op.keyOutlivesSKU = true
		return s.applyIdempotently(op, func() bool {
			s.resetAllBuyers(c)
			return true // Even a shard without a bucket needs the key, because it may sell the SKU later.
		})
	case *allocator.ClearWaitlist:
		op := idempotentOp{kind: allocator.KindClearWaitlist, key: c.Key, fingerprint: c.Fingerprint, keyTime: c.KeyTime, sku: c.SKU}
		return s.applyIdempotently(op, func() bool { return s.clearWaitlist(c) })
	case *allocator.EraseBuyer:
		s.eraseBuyer(c)
	case *allocator.SetReturnWindow:
		s.setReturnWindow(c.Window)
	case *allocator.SetSalesState:
		s.setSalesGeneration(c.Generation)
	case *allocator.ActivateShard:
		s.activateShard(c.ActiveShards)
	case *allocator.AppendBulkEntry:
		s.appendBulkEntry(c)
	case *allocator.SealKey:
		return s.reportUseOrSealKey(c)
	case *allocator.EnableFormat5:
		s.enableFormat5()
	}
	return nil
}

// fail makes the state unusable and returns err.
func (s *State) fail(err error) error {
	s.fatalErr = err
	return err
}

// MarkRestoredFromBackup records that the state was restored from a backup at the given time. The commands between the
// backup and that time are lost, so an unknown idempotency key from before that time may have been used. The IDs of the
// lost reservations are skipped, so that their owners cannot confirm or cancel another buyer's reservation.
func (s *State) MarkRestoredFromBackup(at allocator.Millis) {
	s.keysPossiblyLostUntil = max(at, s.clock.now)
	s.records.SkipPossiblyUsedSeqs(s.keysPossiblyLostUntil)
	s.evictBulkJobsAfterRestore()
	s.salesStopGeneration = 0 // The generation belongs to another cluster or to an earlier time.
}

// SkipPossiblyIssuedIDs skips all reservation IDs that a lost part of the shard's log may have issued until now. Log
// entries can be lost if a quorum of the replicas was replaced by older copies.
func (s *State) SkipPossiblyIssuedIDs() { s.records.SkipPossiblyUsedSeqs(s.clock.now) }

// LogTime returns the log time, which is the highest timestamp so far.
func (s *persistentState) LogTime() allocator.Millis { return s.clock.now }

// AppliedCommands returns the total number of commands applied.
func (s *persistentState) AppliedCommands() uint64 { return s.stateHash.numCommands }

// Hash returns the state hash after the last command. It is equal on all replicas that have applied the same
// commands with the same timestamps, however the commands were batched. Expiries since the last command enter the
// hash with the next command.
func (s *persistentState) Hash() uint64 { return s.stateHash.hash }

// Config returns the configuration with defaults filled in.
func (s *persistentState) Config() Config { return s.cfg }

// LatestHashCheckpoint returns the number of applied commands and the state hash at the most recent checkpoint.
// Replicas that are further ahead can still verify such a pair. It returns false before the first checkpoint.
func (s *persistentState) LatestHashCheckpoint() (applied, hash uint64, ok bool) {
	return s.stateHash.latestCheckpoint()
}
