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
	Shard          allocator.ShardID // this shard
	Shards         int               // shards of the cluster, 1..MaxShards
	InUse          int               // so many of them anchor SKUs, the first ones; 0: all. After a split all sell
	Retention      allocator.Millis  // how long finished records are kept for retries; 0: DefaultRetention
	ExpiryPerStamp int               // reservations that may expire at one stamp; 0: DefaultExpiryPerStamp
}

const (
	// DefaultExpiryPerStamp limits the work before a batch to about a
	// millisecond, which still allows four million expiries a second.
	DefaultExpiryPerStamp = 4096
	// MaxExpiryPerStamp keeps that work under half a second.
	MaxExpiryPerStamp = 1 << 20
	// releasesPerStamp limits the pages dropped at one stamp. It allows twice as
	// many records as can expire there, so that memory does not grow.
	releasesPerStamp = 32
)

// Errors of a State. After any of them except ErrConfig the state is unusable:
// every later Begin and Apply returns the same error.
var (
	// ErrConfig is returned when a Config is out of its limits.
	ErrConfig = errors.New("allocator: invalid configuration")
	// ErrStamp is returned when a stamp is beyond the maximum of log time.
	ErrStamp = errors.New("allocator: invalid timestamp")
	// ErrAudit is returned when the leader's rolling hash differs from ours.
	ErrAudit = errors.New("allocator: replica state differs from the leader's")
	// ErrFull is returned when there are no more numbers for records.
	ErrFull = errors.New("allocator: sequence numbers exhausted")
)

// Validate checks c against its limits; it fails with ErrConfig.
func (c Config) Validate() error {
	switch {
	case c.Shards < 1 || c.Shards > allocator.MaxShards:
		return fmt.Errorf("%w: shard count is %d, must be 1 to %d", ErrConfig, c.Shards, allocator.MaxShards)
	case int(c.Shard) >= c.Shards:
		return fmt.Errorf("%w: shard %d is out of range for %d shards", ErrConfig, c.Shard, c.Shards)
	case c.InUse < 0 || c.InUse > c.Shards:
		return fmt.Errorf("%w: %d active shards is out of range for %d shards", ErrConfig, c.InUse, c.Shards)
	case c.Retention < 0 || c.Retention > allocator.MaxRetention:
		return fmt.Errorf("%w: retention period is %d ms, must be at most %d", ErrConfig, c.Retention, allocator.MaxRetention)
	case c.ExpiryPerStamp < 0 || c.ExpiryPerStamp > MaxExpiryPerStamp:
		return fmt.Errorf("%w: %d expiries per timestamp, must be at most %d", ErrConfig, c.ExpiryPerStamp, MaxExpiryPerStamp)
	}
	return nil
}

// Fits reports whether a state of the one configuration can replace that of the other: only which shards are in use
// may differ, because a restore changes it.
func (c Config) Fits(o Config) bool {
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
		c.ExpiryPerStamp = DefaultExpiryPerStamp
	}
	return c
}

// homes is how many shards decide reservations when this one begins to: those in use, or else all, since a split.
func (c Config) homes() int {
	if int(c.Shard) < c.InUse {
		return c.InUse
	}
	return c.Shards
}

// State is everything one shard knows. It is not safe for concurrent use: Begin,
// Apply, Events, Warm and Freeze need exclusive access. The other methods only read, and
// may run concurrently with each other.
type State struct {
	data
	eventBuffer
	broken error // what stopped this state

	// Scratch of the command at hand, kept so that nothing is allocated.
	request      allocator.Decoder
	answer       allocator.Result // its texts and lines point into the command, the state and what follows here
	repeats      allocator.Kept   // stands for the answer, if repeating
	repeating    bool
	encoded      []byte // of an answer that is kept, or told in an event
	plan         [allocator.MaxLines]planned
	lines        [allocator.MaxLines]allocator.Line
	movedLines   [3][allocator.MaxLines]allocator.Line // see showMoves
	sale         sale
	changed      [2 * allocator.MaxLines]changeLine
	offered      []records.Handle          // reservations that have waited and got an answer
	ready        []allocator.ReservationID // pre-orders that lack nothing any more
	prefetchSink uint64                    // keeps the compiler from removing the reads of Warm
}

// data is what a state keeps from one command to the next. Its methods only read.
type data struct {
	cfg       Config
	clock     clock
	history   history
	stock     stock
	records   records.Table
	purchases purchases
	recount   recount
	loans     loans
	waits     waitlists
	bulkJobs  bulkJobs
	outboxes  []outbox         // by destination
	received  []uint64         // last message taken in, by source
	homes     int              // how many shards decide reservations, see Split
	restored  allocator.Millis // keys from before may have been used; see Restored and beginFacts
	facts     allocator.Millis // since when it goes by facts.go; 0: it does not, 1: from the start
	rules     allocator.Rules  // see rules.go
	behind    bool             // there are units for tickets that were not served yet; see allot

	turnOfSales allocator.SalesTurn
}

// clock is log time, and the work done at the current stamp.
type clock struct {
	now      allocator.Millis
	expired  int
	released int
	allotted int
	// recounted are the pages that a recount has looked through.
	recounted int
}

// New returns an empty shard. It fails with ErrConfig.
func New(c Config) (*State, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	c = c.withDefaults()
	s := &State{data: data{
		cfg: c, stock: newStock(), records: records.NewTable(c.Retention), purchases: newPurchases(),
		outboxes: make([]outbox, c.Shards), received: make([]uint64, c.Shards), homes: c.homes(),
	}}
	s.setEpoch(1)
	return s, nil
}

// setEpoch starts a new epoch: older data is copied before it is written.
func (s *State) setEpoch(epoch uint64) {
	s.stock.epoch, s.purchases.epoch = epoch, epoch
	s.records.SetEpoch(epoch)
}

// Begin starts a batch with the leader's stamp in milliseconds. Log time never
// goes back: an older stamp counts as the current one. Overdue reservations
// expire in the order of (time, id), at most Config.ExpiryPerStamp per stamp
// even if several batches have it; then pages past their retention are dropped.
// An error means that the replica must stop.
func (s *State) Begin(stamp allocator.Millis) error {
	if s.broken != nil {
		return s.broken
	}
	if stamp > allocator.MaxMoment {
		return s.fail(fmt.Errorf("%w: %d", ErrStamp, stamp))
	}
	s.resetEvents()
	if stamp > s.clock.now {
		s.clock = clock{now: stamp}
		s.dropRested()
		s.bulkJobs.purgeExpired(stamp)
		if s.usesRules6() {
			s.records.CloseOldPage(stamp)
		}
		if err := s.allotRest(); err != nil {
			return s.fail(err)
		}
	}
	if err := s.expireDue(); err != nil {
		return s.fail(err)
	}
	if err := s.serveDue(); err != nil {
		return s.fail(err)
	}
	if s.countBuyers() {
		s.releaseDue()
	}
	return nil
}

// Apply applies one encoded command and appends the encoded Result to out. It
// allocates only memory for new records. A business refusal is a Result. An
// error (an invalid command, a broken invariant, a failed audit) means that the
// replica must stop.
func (s *State) Apply(cmd []byte, out []byte) ([]byte, error) {
	if s.broken != nil {
		return out, s.broken
	}
	command, err := s.request.Read(cmd)
	if err != nil {
		return out, s.fail(err)
	}
	s.newAnswer()
	s.event, s.repeating = 0, false
	if err := s.dispatch(command); err != nil {
		return out, s.fail(err)
	}
	s.settleTouched()
	if err := s.stock.checkTouched(); err != nil {
		return out, s.fail(err)
	}
	start := len(out)
	if s.repeating {
		out = s.repeats.AppendReplayed(out, s.clock.now)
	} else {
		out = allocator.AppendResult(out, &s.answer)
	}
	s.history.applied(cmd, out[start:])
	s.emitCommandEvent(out[start:])
	if len(s.offered)+len(s.ready) > 0 {
		s.tellServed()
	}
	return out, nil
}

// newAnswer makes the answer an OK without parts.
func (s *State) newAnswer() {
	shortages := s.answer.Shortages[:0]
	s.answer = allocator.Result{}
	s.answer.At, s.answer.Shortages = s.clock.now, shortages
}

// explain says in the answer what a refusal is about.
func (s *State) explain(sku allocator.SKU, requested, available allocator.Quantity) {
	s.answer.SKU, s.answer.Limit, s.answer.Requested, s.answer.Available = sku, 0, requested, available
}

// dispatch runs a command and sets s.answer.
func (s *State) dispatch(c allocator.Command) error {
	s.raiseRulesFor(c)
	switch c := c.(type) {
	case *allocator.Reserve:
		return s.reserve(c, 0)
	case *allocator.Wait:
		holds := c.TTL
		c.TTL = 0 // which no policy limits
		return s.reserve((*allocator.Reserve)(c), holds)
	case *allocator.Turn:
		s.turn(c.ID)
	case *allocator.Confirm:
		s.confirm(c)
	case *allocator.Cancel:
		s.cancel(c.ID)
	case *allocator.Extend:
		s.extend(c)
	case *allocator.Change:
		return s.once(keyed{kind: allocator.KindChange, key: c.Key, body: c.Body, keyTime: c.KeyTime, id: c.ID}, func() bool { return s.change(c) })
	case *allocator.Exchange:
		return s.once(keyed{kind: allocator.KindExchange, key: c.Key, body: c.Body, keyTime: c.KeyTime, id: c.ID}, func() bool { return s.exchange(c) })
	case *allocator.Return:
		return s.once(keyed{kind: allocator.KindReturn, key: c.Key, body: c.Body, keyTime: c.KeyTime, id: c.ID}, func() bool { return s.giveBack(c) })
	case *allocator.Ship:
		return s.once(keyed{kind: allocator.KindShip, key: c.Key, body: c.Body, keyTime: c.KeyTime, id: c.ID}, func() bool { return s.ship(c) })
	case *allocator.PutSKU:
		k := keyed{kind: allocator.KindPutSKU, key: c.Key, body: c.Body, sku: c.SKU}
		return s.once(k, func() bool { s.putSKU(c); return s.finalize(c.Left) })
	case *allocator.Restock:
		k := keyed{kind: allocator.KindRestock, key: c.Key, body: c.Body, keyTime: c.KeyTime, sku: c.SKU}
		return s.once(k, func() bool { s.restock(c); return s.finalize(allocator.Left{}) })
	case *allocator.Adjust:
		k := keyed{kind: allocator.KindAdjust, key: c.Key, body: c.Body, keyTime: c.KeyTime, sku: c.SKU}
		return s.once(k, func() bool { s.adjust(c); return s.finalize(c.Left) })
	case *allocator.Count:
		k := keyed{kind: allocator.KindCount, key: c.Key, body: c.Body, keyTime: c.KeyTime, sku: c.SKU, repeat: c.Repeat}
		return s.once(k, func() bool { s.count(c); return s.finalize(c.Left) })
	case *allocator.MoveStock:
		k := keyed{kind: allocator.KindMoveStock, key: c.Key, body: c.Body, keyTime: c.KeyTime, sku: c.SKU, repeat: c.Repeat}
		return s.once(k, func() bool { s.moveStock(c); return s.finalize(c.Left) })
	case *allocator.SetPaused:
		s.setPaused(c)
	case *allocator.DeleteSKU:
		s.deleteSKU(c)
	case *allocator.NoteSupply:
		s.noteSupply(c)
	case *allocator.ShipSold:
		s.shipSold(c)
	case *allocator.TransferOut:
		s.transferOut(c)
	case *allocator.TransferIn:
		s.transferIn(c)
	case *allocator.TransferAck:
		s.transferAck(c)
	case *allocator.Audit:
		return s.history.audit(*c)
	case *allocator.CountBuyer:
		s.countBuyer(c)
	case *allocator.EraseBuyer:
		s.eraseBuyer(c)
	case *allocator.KeepReceipts:
		s.keepReceipts(c.For)
	case *allocator.SetSales:
		s.setSales(c.Turn)
	case *allocator.AppendBulkEntry:
		s.appendBulkEntry(c)
	case *allocator.SealKey:
		return s.sealKey(c)
	case *allocator.BeginFacts:
		s.beginFacts()
	}
	return nil
}

// fail makes the state unusable.
func (s *State) fail(err error) error {
	s.broken = err
	return err
}

// Restored marks the state as that of a backup: what happened between the backup and at is missing.
// A request with a key from before at that is not known here may have been done. The ids of the
// reservations that are missing are not used again: their owners must not end somebody else's.
func (s *State) Restored(at allocator.Millis) {
	s.restored = max(at, s.clock.now)
	s.records.SkipUsed(s.restored)
	s.restoreBulkJobs()
	s.turnOfSales = 0 // it was that of another cluster, or of another time
}

// SkipUsedIDs leaves out the ids that another history of the shard may have given until now: one that ended
// because most of its replicas were replaced by older copies.
func (s *State) SkipUsedIDs() { s.records.SkipUsed(s.clock.now) }

// Now is the highest stamp so far.
func (s *data) Now() allocator.Millis { return s.clock.now }

// Applied is the total number of commands applied.
func (s *data) Applied() uint64 { return s.history.count }

// Hash is the rolling hash after those commands. It is equal on replicas that
// applied the same commands with the same stamps, however batched. Expiries
// since the last command are included after the next one.
func (s *data) Hash() uint64 { return s.history.hash }

// Config returns the configuration with defaults filled in.
func (s *data) Config() Config { return s.cfg }

// Checkpoint returns the newest stored pair of Applied and Hash, for an Audit
// that replicas further ahead can still check; false before the first.
func (s *data) Checkpoint() (applied, hash uint64, ok bool) { return s.history.newest() }
