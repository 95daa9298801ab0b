package ledger

import (
	"errors"
	"fmt"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// ErrInvariant is returned when the state is inconsistent because of a bug or corrupted memory. The replica must
// stop.
var ErrInvariant = errors.New("allocator: invariant violated")

// account identifies one of the stock levels among which a bucket's units are divided.
type account uint8

const (
	accountAvailable account = iota
	accountReserved
	accountCommitted
	accountSafety
	accountCount
)

// bucket is the part of one SKU's stock that this shard owns. It has no
// pointers, so the garbage collector never scans it.
//
// Invariant: the accounts and the transfer and shipment totals are not negative, and deposited + adjusted +
// received == the sum of all accounts + sent + shipped.
type bucket struct {
	policy    allocator.Policy
	accounts  [accountCount]allocator.Quantity
	deposited allocator.Quantity // The initial stock plus all restocks.
	// The sum of adjustments, moves, counts and notInStock. It can be negative.
	adjusted  allocator.Quantity
	received  allocator.Quantity // The total received from other shards.
	sent      allocator.Quantity // The total sent to other shards.
	inTransit allocator.Quantity // The part of sent that is still in outboxes.
	forgotten allocator.Quantity // The committed units whose sales have neither a record nor a receipt.

	// The following fields track shipments. Shipped units are net of returns. See ship.go.
	gone          allocator.Quantity // The units that this shard has shipped or written off.
	told          allocator.Quantity // The part of shipped that was reported to the anchor.
	elsewhere     allocator.Quantity // Anchor only: the shipped units that other shards have reported.
	forgottenAway allocator.Quantity // The units that were shipped after their sale's receipt was purged.
	shippedBefore allocator.Millis   // All units that were sold before this time count as shipped.
	shipping      bool               // A client has reported a shipment of this SKU.
	counted       allocator.Quantity // Anchor only: on-hand stock minus book inventory. It can be negative.
	countedAt     allocator.Millis   // Anchor only: the time of the last inventory count that stated its time.
	short         allocator.Quantity // Available, reserved or sold units that are not in stock. See backorder.go.
	promised      allocator.Quantity // Anchor only: the not-in-stock units issued to reservations and shards.
	quiet         allocator.Millis   // No alert reports a higher level before this time. See stock_alerts.go.
	supply        supply             // Anchor only: the level that the last stock alert reported.
	telling       bool               // The outbox contains a shipment message for the anchor.

	listed  bool   // Anchor only: the SKU has a waitlist.
	waiting uint32 // The number of waitlist entries whose home is this shard.
	kept    uint32 // Anchor only: the units in the reserved account that are set aside for the first waitlist entry.

	// pulledUnits is the number of available units that a non-anchor shard has requested. They stay here even if the
	// SKU keeps its stock at the anchor.
	pulled allocator.Quantity

	// The anchor keeps these fields since format 6, so that the undo of a bulk job can detect later changes.
	lastPause     allocator.PauseChange
	bookedCountAt allocator.Millis // The log time of the last inventory count that did not state its time.

	created allocator.Millis
	updated allocator.Millis

	// Each of these references is an index into a table of stock, plus one. Zero means that there is no entry.
	flows    uint32
	metadata uint32
	journal  uint32
	backlog  uint32

	anchor  bool
	nameLen uint8
	name    [allocator.MaxSKULen]byte
}

// transferFlow contains the totals of one SKU's units that were transferred to and from one peer shard. The flows
// of a bucket form a linked list that is sorted by peer. The list contains only shards that have transferred this
// SKU, so it is short.
type flow struct {
	sent     allocator.Quantity
	acked    allocator.Quantity // The part of sent that the peer has acknowledged.
	received allocator.Quantity
	bucket   uint32
	next     uint32 // The index of the next flow plus one, or zero for the last flow.
	peer     allocator.ShardID
}

// sku returns the SKU's name without copying it. The name shares the bucket's memory, so a caller that retains it
// must clone it.
func (b *bucket) sku() allocator.SKU { return allocator.SKU(container.Shared(b.name[:b.nameLen])) }

// onHand returns the on-hand stock of all shards, as far as the anchor knows it. The result is never negative,
// although a unit that was returned at another shard can arrive before the message that reports the return.
func (b *bucket) onHand() allocator.Quantity {
	if b.policy.Deleted {
		return 0
	}
	return max(0, b.booked()+b.counted)
}

func (s *data) stockOf(b *bucket) allocator.SKUStock {
	return allocator.SKUStock{OnHand: b.onHand(), Booked: b.booked(), Short: s.missing(b)}
}

// bookInventory returns the units that came in minus the units that went out, without the corrections of inventory
// counts.
func (b *bucket) booked() allocator.Quantity {
	return b.deposited + b.adjusted - b.counted - b.short - b.gone - b.elsewhere
}

// checkInvariant returns ErrInvariant if the bucket's accounts do not match its totals.
func (b *bucket) check() error {
	sum := b.sent + b.gone
	signs := b.deposited | b.received | b.sent | b.inTransit | (b.sent - b.inTransit) | b.gone | b.forgottenAway
	for _, q := range b.accounts {
		sum += q
		signs |= q
	}
	if signs < 0 || sum != b.deposited+b.adjusted+b.received {
		return fmt.Errorf("%w: bucket for SKU %s: available %d, reserved %d, committed %d, safety "+
			"%d, deposited %d, adjusted %d, received %d, sent %d, in transit %d, shipped %d", ErrInvariant, b.sku(),
			b.accounts[accountAvailable], b.accounts[accountReserved], b.accounts[accountCommitted], b.accounts[accountSafety],
			b.deposited, b.adjusted, b.received, b.sent, b.inTransit, b.gone)
	}
	return nil
}

// stock contains all buckets of a shard. Every change of an account goes through its methods, which update the
// totals and record which buckets to check. A bucket is identified by its bucket number, which is its index in
// buckets and never changes.
type stock struct {
	buckets  container.Paged[bucket]
	flows    container.Paged[flow]
	metadata container.Paged[[]byte]
	journals container.Paged[journal]
	backlogs container.Paged[backlog]
	byName   container.Index
	epoch    uint64                           // The copy-on-write epoch. See State.setEpoch.
	accounts [accountCount]allocator.Quantity // The totals over all buckets.
	transit  allocator.Quantity
	waiting  int                          // Waitlist entries whose home is this shard.
	sends    uint64                       // The number of transfers to other shards.
	sent     allocator.Quantity           // The total units in those transfers.
	meta     int64                        // The size of all metadata.
	recent   uint32                       // The cache of findCached.
	touched  []uint32                     // The buckets changed since checkTouched.
	watched  []uint32                     // The buckets of watched SKUs, sorted.
	groups   map[allocator.Group][]uint32 // The buckets of each limit group, sorted.
	deleted  made                         // Covers only the SKUs anchored here.
	changes  unitChanges                  // The changes of the current log entry.

	// anchoredFlows counts the flows of the buckets that this shard anchors. It is not part of a snapshot.
	anchoredFlows int
}

func newStock() stock {
	return stock{byName: container.NewIndex(), groups: make(map[allocator.Group][]uint32)}
}

// freeze returns a read-only copy for a View. The copy omits the indexes and totals that views do not need.
func (s *stock) freeze() stock {
	return stock{
		buckets:  s.buckets.Freeze(),
		flows:    s.flows.Freeze(),
		metadata: s.metadata.Freeze(),
		journals: s.journals.Freeze(),
		backlogs: s.backlogs.Freeze(),
		sends:    s.sends,
		sent:     s.sent,
	}
}

// indexHash returns the bucket's hash in stock.byName. The hash of a deleted SKU includes its incarnation, so that
// any number of deleted SKUs of one name do not collide.
func (b *bucket) hash() uint64 {
	if !b.policy.Deleted {
		return hashSKU(b.sku())
	}
	return hashDeleted(b.sku(), b.policy.Born)
}

// find returns the bucket number of a SKU that is not deleted.
func (s *stock) find(sku allocator.SKU) (uint32, bool) {
	p := s.byName.Probe(hashSKU(sku))
	for no, ok := p.Next(); ok; no, ok = p.Next() {
		if b := s.buckets.At(no); !b.policy.Deleted && b.sku() == sku {
			return no, true
		}
	}
	return 0, false
}

// findIncarnation returns the bucket number of one incarnation of a SKU, even if that incarnation was deleted.
func (s *stock) findBorn(sku allocator.SKU, born allocator.Millis) (uint32, bool) {
	if no, ok := s.find(sku); ok && s.buckets.At(no).policy.Born == born {
		return no, true
	}
	p := s.byName.Probe(hashDeleted(sku, born))
	for no, ok := p.Next(); ok; no, ok = p.Next() {
		if b := s.buckets.At(no); b.policy.Deleted && b.policy.Born == born && b.sku() == sku {
			return no, true
		}
	}
	return 0, false
}

// findCached is like find, but caches the last result, because most commands of a flash sale are for one SKU. It
// writes to the cache, so concurrent readers must use find.
func (s *stock) findAgain(sku allocator.SKU) (uint32, bool) {
	if int(s.recent) < s.buckets.Len() {
		if b := s.at(s.recent); !b.policy.Deleted && b.sku() == sku {
			return s.recent, true
		}
	}
	no, ok := s.find(sku)
	if ok {
		s.recent = no
	}
	return no, ok
}

// at returns a bucket for reading.
func (s *stock) at(no uint32) *bucket { return s.buckets.At(no) }

// edit returns a bucket for writing, and records it for checkTouched.
func (s *stock) edit(no uint32) *bucket {
	if n := len(s.touched); n == 0 || s.touched[n-1] != no {
		s.touched = append(s.touched, no)
	}
	return s.buckets.Edit(no, s.epoch)
}

// createBucket adds an empty bucket and returns its number.
func (s *stock) open(sku allocator.SKU, anchor bool, now allocator.Millis) uint32 {
	no := s.buckets.Grow(s.epoch)
	b := s.edit(no)
	b.nameLen = uint8(copy(b.name[:], sku))
	b.anchor = anchor
	b.created = now
	b.updated = now
	s.byName.Insert(b.hash(), no)
	return no
}

// move moves q units from one account to another; a negative q moves them back.
func (s *stock) move(no uint32, from, to account, q allocator.Quantity) {
	s.moveUnrecorded(no, from, to, q)
	s.recordMove(no, from, to, q)
}

// moveUnrecorded is like move, but leaves it to the caller to record the change for sales reports.
func (s *stock) moveUnrecorded(no uint32, from, to account, q allocator.Quantity) {
	b := s.edit(no)
	b.accounts[from] -= q
	b.accounts[to] += q
	s.accounts[from] -= q
	s.accounts[to] += q
}

// markShipped removes q units from an account and counts them as shipped. A negative q reverses a shipment.
func (s *stock) leave(no uint32, from account, q allocator.Quantity) {
	b := s.edit(no)
	b.accounts[from] -= q
	s.accounts[from] -= q
	b.gone += q
	if from == accountCommitted {
		s.changeOf(no).Settled += q
	}
}

// returnSoldUnits makes returned units available again, both unshipped and shipped ones. With writeOff, the
// unshipped units count as shipped instead, and nothing becomes available.
func (s *stock) takeBack(no uint32, house, away allocator.Quantity, writeOff bool) {
	s.changeOf(no).Returned += house + away
	if writeOff {
		s.leave(no, accountCommitted, house)
		return
	}
	s.move(no, accountCommitted, accountAvailable, house)
	s.leave(no, accountAvailable, -away)
}

// markCommittedAsPurged records that q committed units no longer have a record or a receipt. No account changes, so
// the bucket needs no check.
func (s *stock) forget(no uint32, q allocator.Quantity) {
	s.buckets.Edit(no, s.epoch).forgotten += q
}

// deposit adds incoming stock to the available units. It also ends the quiet period of stock alerts.
func (s *stock) deposit(no uint32, q allocator.Quantity) {
	b := s.edit(no)
	b.deposited += q
	b.quiet = 0
	s.add(no, q)
}

func (s *stock) adjust(no uint32, delta allocator.Quantity) {
	s.edit(no).adjusted += delta
	s.add(no, delta)
}

// addAvailable changes the available units. The caller must update the total that explains the change.
func (s *stock) add(no uint32, q allocator.Quantity) {
	s.edit(no).accounts[accountAvailable] += q
	s.accounts[accountAvailable] += q
}

// sendToPeer moves available units into transit to a peer shard.
func (s *stock) send(no uint32, peer allocator.ShardID, q allocator.Quantity) {
	s.add(no, -q)
	b := s.edit(no)
	b.sent += q
	b.inTransit += q
	s.transit += q
	s.sends++
	s.sent += q
	s.flow(no, peer).sent += q
}

func (s *stock) receive(no uint32, peer allocator.ShardID, q allocator.Quantity) {
	s.add(no, q)
	s.edit(no).received += q
	s.flow(no, peer).received += q
}

// adjustWaitlistCount changes the number of a SKU's waitlist entries whose home is this shard.
func (s *stock) wait(no uint32, change int) {
	b := s.edit(no)
	b.waiting = uint32(int(b.waiting) + change)
	s.waiting += change
}

// acknowledgeTransfer records that a peer has acknowledged q units, which are then no longer in transit.
func (s *stock) arrived(no uint32, peer allocator.ShardID, q allocator.Quantity) {
	s.edit(no).inTransit -= q
	s.transit -= q
	s.flow(no, peer).acked += q
}

// editFlow returns the flow between a bucket and a peer for writing, and creates the flow if needed.
func (s *stock) flow(no uint32, peer allocator.ShardID) *flow {
	before := uint32(0) // The reference of the flow that will precede a new flow.
	next := s.at(no).flows
	for next != 0 {
		f := s.flows.At(next - 1)
		if f.peer == peer {
			return s.flows.Edit(next-1, s.epoch)
		}
		if f.peer > peer {
			break
		}
		before, next = next, f.next
	}
	fresh := s.flows.Grow(s.epoch)
	if s.at(no).anchor {
		s.anchoredFlows++
	}
	if before == 0 {
		s.edit(no).flows = fresh + 1
	} else {
		s.flows.Edit(before-1, s.epoch).next = fresh + 1
	}
	f := s.flows.Edit(fresh, s.epoch)
	*f = flow{bucket: no, peer: peer, next: next}
	return f
}

// setMetadata replaces a bucket's metadata with a copy of text.
func (s *stock) describe(no uint32, text []byte) {
	b := s.edit(no)
	if b.metadata == 0 {
		if len(text) == 0 {
			return
		}
		b.metadata = s.metadata.Grow(s.epoch) + 1
	}
	m := s.metadata.Edit(b.metadata-1, s.epoch)
	s.meta += int64(len(text) - len(*m))
	*m = append([]byte(nil), text...)
}

// checkTouched checks the invariant of every bucket that has changed.
func (s *stock) checkTouched() error {
	for _, no := range s.touched {
		if err := s.at(no).check(); err != nil {
			return err
		}
	}
	s.touched = s.touched[:0]
	return nil
}

// estimateMemory returns the approximate number of bytes that the buckets and their tables use.
func (s *stock) bytes() int64 {
	const (
		bucketSize      = 560
		flowSize        = 40
		sliceSize       = 24
		movementLogSize = 32
		queuesSize      = 80
		ticketSize      = 16
	)
	backlogs := int64(s.backlogs.Cap()) * queuesSize
	for i := range uint32(s.backlogs.Len()) {
		l := s.backlogs.At(i)
		backlogs += int64(len(l.sold.tickets)+len(l.held.tickets)) * ticketSize
	}
	return backlogs + int64(s.buckets.Cap())*bucketSize + int64(s.flows.Cap())*flowSize +
		int64(s.metadata.Cap())*sliceSize + int64(s.journals.Cap())*movementLogSize + s.meta + s.byName.Bytes()
}

func hashSKU(name allocator.SKU) uint64 { return container.HashBytes(container.HashSeed, []byte(name)) }

func hashDeleted(name allocator.SKU, born allocator.Millis) uint64 {
	return container.HashPair(container.HashSeed, hashSKU(name), uint64(born))
}
