package ledger

import (
	"errors"
	"fmt"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// ErrInvariant is returned when the state contradicts itself, by a bug or
// damaged memory. The replica must stop.
var ErrInvariant = errors.New("allocator: invariant violated")

// account is one of the counts among which a bucket's units are divided.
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
// Invariant: nothing in it but adjusted is negative, and
// deposited + adjusted + received == the sum of all accounts + sent + gone.
type bucket struct {
	policy    allocator.Policy
	accounts  [accountCount]allocator.Quantity
	deposited allocator.Quantity
	adjusted  allocator.Quantity // may be negative; counts too
	received  allocator.Quantity // total from other shards
	sent      allocator.Quantity // total to other shards
	inTransit allocator.Quantity // the part of sent that is still in outboxes
	forgotten allocator.Quantity // the part of committed whose reservations' records were dropped

	// What has left the house, less what has come back. See ship.go.
	gone          allocator.Quantity // from here
	told          allocator.Quantity // the part of gone that the anchor was told of
	elsewhere     allocator.Quantity // at the anchor: from all other shards, as far as they have told
	forgottenAway allocator.Quantity // the part of gone that was forgotten before
	shippedBefore allocator.Millis   // everything that was sold before has left
	shipping      bool               // somebody has told that units were shipped
	counted       allocator.Quantity // at the anchor: what counts have added to what was booked; may be negative
	countedAt     allocator.Millis   // at the anchor: the time of the last count that told it
	short         allocator.Quantity // units for sale, held or sold that are not there; see backorder.go
	promised      allocator.Quantity // at the anchor: units that it has handed out as not there
	quiet         allocator.Millis   // until then no event tells that there is more; see supply.go
	supply        supply             // at the anchor: what was told last
	telling       bool               // a message to the anchor about it is in the outbox

	listed  bool               // at the anchor: there is a waiting list
	waiting uint32             // reservations that were made here and wait
	kept    uint32             // at the anchor: reserved units that gather for the first on the list
	pulled  allocator.Quantity // elsewhere: available units that stay although the SKU keeps its stock at the anchor, because this shard requested them

	// The anchor keeps these fields since format 6, so that the undo of a bulk job can detect later changes.
	lastPause     allocator.PauseChange
	bookedCountAt allocator.Millis // The arrival of the last count that had no time of its own.

	created  allocator.Millis
	updated  allocator.Millis
	flows    uint32 // first of its flows in stock.flows, plus one; 0: none
	metadata uint32 // its metadata in stock.metadata, plus one; 0: none
	journal  uint32 // its journal in stock.journals, plus one; 0: none
	backlog  uint32 // its backlog in stock.backlogs, plus one; 0: none
	anchor   bool
	nameLen  uint8
	name     [allocator.MaxSKULen]byte
}

// flow is the total of one SKU's units exchanged with one peer. The flows of a
// bucket form a list sorted by peer, with only the shards that traded this SKU,
// so a walk is short.
type flow struct {
	sent     allocator.Quantity
	acked    allocator.Quantity // the part of sent that the peer has acknowledged
	received allocator.Quantity
	bucket   uint32
	next     uint32 // plus one; 0: the last
	peer     allocator.ShardID
}

// sku is in the memory of the bucket, and so of others: who keeps it should copy it.
func (b *bucket) sku() allocator.SKU { return allocator.SKU(container.Shared(b.name[:b.nameLen])) }

// onHand is what is in the house, in all shards, as far as the anchor knows: a unit that came back at another
// shard may be here before the word of it.
func (b *bucket) onHand() allocator.Quantity {
	if b.policy.Deleted {
		return 0
	}
	return max(0, b.booked()+b.counted)
}

func (s *data) stockOf(b *bucket) allocator.SKUStock {
	return allocator.SKUStock{OnHand: b.onHand(), Booked: b.booked(), Short: s.missing(b)}
}

// booked is what came in, less what has left, without the corrections of counts.
func (b *bucket) booked() allocator.Quantity {
	return b.deposited + b.adjusted - b.counted - b.short - b.gone - b.elsewhere
}

// check verifies the bucket's invariant.
func (b *bucket) check() error {
	sum, signs := b.sent+b.gone, b.deposited|b.received|b.sent|b.inTransit|(b.sent-b.inTransit)|b.gone|b.forgottenAway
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

// stock is all buckets of a shard. Every movement of units goes through its
// methods, which update the totals and record which buckets to check.
type stock struct {
	buckets  container.Paged[bucket]
	flows    container.Paged[flow]
	metadata container.Paged[[]byte]
	journals container.Paged[journal]
	backlogs container.Paged[backlog]
	byName   container.Index
	epoch    uint64
	accounts [accountCount]allocator.Quantity // totals over all buckets
	transit  allocator.Quantity
	waiting  int    // reservations that wait and hold nothing yet
	sends    uint64 // how often units were sent to other shards, and how many in all
	sent     allocator.Quantity
	meta     int64                        // bytes of all metadata
	recent   uint32                       // the bucket that findAgain found last
	touched  []uint32                     // buckets that changed since the last check
	watched  []uint32                     // see noteWatch
	groups   map[allocator.Group][]uint32 // see regroup
	deleted  made                         // of the SKUs that are anchored here
	changes  unitChanges                  // of the current log entry

	// anchoredFlows counts the flows of the buckets that this shard anchors. It is not part of a snapshot.
	anchoredFlows int
}

func newStock() stock {
	return stock{byName: container.NewIndex(), groups: make(map[allocator.Group][]uint32)}
}

// freeze is for a view, as those of records, receipts and purchases: it leaves out what views don't need.
func (s *stock) freeze() stock {
	return stock{
		buckets: s.buckets.Freeze(), flows: s.flows.Freeze(), metadata: s.metadata.Freeze(), journals: s.journals.Freeze(), backlogs: s.backlogs.Freeze(),
		sends: s.sends, sent: s.sent,
	}
}

// hash is where byName has the bucket. Deleted ones of the same name are apart, however many there are.
func (b *bucket) hash() uint64 {
	if !b.policy.Deleted {
		return hashSKU(b.sku())
	}
	return hashDeleted(b.sku(), b.policy.Born)
}

// find returns the number of a SKU's bucket.
func (s *stock) find(sku allocator.SKU) (uint32, bool) {
	p := s.byName.Probe(hashSKU(sku))
	for no, ok := p.Next(); ok; no, ok = p.Next() {
		if b := s.buckets.At(no); !b.policy.Deleted && b.sku() == sku {
			return no, true
		}
	}
	return 0, false
}

// findBorn returns the number of the bucket of a SKU that was made at some time, also if it was deleted.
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

// findAgain is find with a cache of one, because in a sale most commands are for
// one SKU. It writes, so concurrent readers must use find.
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

// open adds an empty bucket.
func (s *stock) open(sku allocator.SKU, anchor bool, now allocator.Millis) uint32 {
	no := s.buckets.Grow(s.epoch)
	b := s.edit(no)
	b.nameLen = uint8(copy(b.name[:], sku))
	b.anchor, b.created, b.updated = anchor, now, now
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

// leave has units of an account leave the house; with a negative q they come back.
func (s *stock) leave(no uint32, from account, q allocator.Quantity) {
	b := s.edit(no)
	b.accounts[from] -= q
	s.accounts[from] -= q
	b.gone += q
	if from == accountCommitted {
		s.changeOf(no).Settled += q
	}
}

// takeBack puts sold units on sale again, those in the house and those that were shipped, or writes them off.
func (s *stock) takeBack(no uint32, house, away allocator.Quantity, writeOff bool) {
	s.changeOf(no).Returned += house + away
	if writeOff {
		s.leave(no, accountCommitted, house)
		return
	}
	s.move(no, accountCommitted, accountAvailable, house)
	s.leave(no, accountAvailable, -away)
}

// forget counts sold units as forgotten. Nothing moves, so it needs no check.
func (s *stock) forget(no uint32, q allocator.Quantity) {
	s.buckets.Edit(no, s.epoch).forgotten += q
}

func (s *stock) deposit(no uint32, q allocator.Quantity) {
	b := s.edit(no)
	b.deposited, b.quiet = b.deposited+q, 0
	s.add(no, q)
}

func (s *stock) adjust(no uint32, delta allocator.Quantity) {
	s.edit(no).adjusted += delta
	s.add(no, delta)
}

// add changes the available units; the caller records where they come from.
func (s *stock) add(no uint32, q allocator.Quantity) {
	s.edit(no).accounts[accountAvailable] += q
	s.accounts[accountAvailable] += q
}

// send moves available units into transit to a peer.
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

// wait counts reservations that were made here and wait for a SKU.
func (s *stock) wait(no uint32, change int) {
	b := s.edit(no)
	b.waiting = uint32(int(b.waiting) + change)
	s.waiting += change
}

// arrived ends the transit of units to a peer.
func (s *stock) arrived(no uint32, peer allocator.ShardID, q allocator.Quantity) {
	s.edit(no).inTransit -= q
	s.transit -= q
	s.flow(no, peer).acked += q
}

// flow returns the flow between a bucket and a peer for writing, and creates it
// if needed.
func (s *stock) flow(no uint32, peer allocator.ShardID) *flow {
	before := uint32(0) // the flow to link a new one behind, plus one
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

// describe replaces a bucket's metadata.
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

// bytes estimates the memory of buckets, flows and metadata.
func (s *stock) bytes() int64 {
	const bucketSize, flowSize, sliceSize, journalSize, backlogSize, ticketSize = 560, 40, 24, 32, 80, 16
	backlogs := int64(s.backlogs.Cap()) * backlogSize
	for i := range uint32(s.backlogs.Len()) {
		l := s.backlogs.At(i)
		backlogs += int64(len(l.sold.tickets)+len(l.held.tickets)) * ticketSize
	}
	return backlogs + int64(s.buckets.Cap())*bucketSize + int64(s.flows.Cap())*flowSize +
		int64(s.metadata.Cap())*sliceSize + int64(s.journals.Cap())*journalSize + s.meta + s.byName.Bytes()
}

func hashSKU(name allocator.SKU) uint64 { return container.HashBytes(container.HashSeed, []byte(name)) }

func hashDeleted(name allocator.SKU, born allocator.Millis) uint64 {
	return container.HashPair(container.HashSeed, hashSKU(name), uint64(born))
}
