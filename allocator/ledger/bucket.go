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
	numAccounts
)

// bucket is the part of one SKU's stock that this shard owns. It has no
// pointers, so the garbage collector never scans it.
//
// Invariant: the accounts and the transfer and shipment totals are not negative, and initialAndRestocked +
// netAdjustments + receivedFromPeers == the sum of all accounts + sentToPeers + shipped.
type bucket struct {
	policy              allocator.Policy
	accounts            [numAccounts]allocator.Quantity
	initialAndRestocked allocator.Quantity // The initial stock plus all restocks.
	// netAdjustments is the net change from adjustments, moves, inventory counts and the backorder limit. It can be
	// negative.
	netAdjustments    allocator.Quantity
	receivedFromPeers allocator.Quantity // The total received from other shards.
	sentToPeers       allocator.Quantity // The total sent to other shards.
	inTransit         allocator.Quantity // The part of sentToPeers that is still in outboxes.
	purgedCommitted   allocator.Quantity // The committed units whose sales have neither a record nor a receipt.

	// Shipped units are net of returns. See ship.go.
	shipped                 allocator.Quantity // The units that this shard has shipped or written off.
	shippedReportedToAnchor allocator.Quantity // The part of shipped that was reported to the anchor.
	// Anchor only: the shipped units that other shards have reported, minus the units that they have moved into
	// this SKU.
	shippedElsewhereLessMovedIn allocator.Quantity
	purgedShipped               allocator.Quantity // The units that were shipped after their sale's receipt was purged.
	shippedIfSoldBefore         allocator.Millis   // All units that were sold before this time count as shipped.
	clientReportsShipments      bool               // A client has reported a shipment of this SKU.

	countCorrection        allocator.Quantity // Anchor only: on-hand stock minus book inventory. It can be negative.
	lastTimedCountAt       allocator.Millis   // Anchor only: the time of the last inventory count that stated its time.
	unitsNotInStock        allocator.Quantity // Available, reserved or sold units not in stock. See backorder.go.
	issuedBackorders       allocator.Quantity // Anchor only: the not-in-stock units issued to reservations and shards.
	alertQuietUntil        allocator.Millis   // No alert reports an improvement before this time.
	reportedAlertLevel     stockAlertLevel    // Anchor only: the level that the last stock alert reported.
	shipmentReportInFlight bool               // The outbox contains a shipment message for the anchor.

	hasWaitlist            bool   // Anchor only: the SKU has a waitlist.
	numHomeWaitlistEntries uint32 // The number of waitlist entries whose home is this shard.
	// Anchor only: the units in the reserved account that are set aside for the first waitlist entry.
	setAsideUnits uint32

	// unitsPulledFromAnchor is the number of available units that a non-anchor shard has requested. They stay here even
	// if the SKU keeps its stock at the anchor.
	unitsPulledFromAnchor allocator.Quantity

	// The anchor keeps these fields since format 6, so that the undo of a bulk job can detect later changes.
	lastPauseOrResume    allocator.PauseChange
	lastUntimedCountAt   allocator.Millis // The log time of the last inventory count that did not state its time.
	countChain           uint64           // See allocator.CountState.Chain.
	previousTimedCountAt allocator.Millis // The value of lastTimedCountAt before the last count.

	lastFutureCount futureCount // Anchor only, since format 7.

	emptiedByRemovalAt allocator.Millis // See allocator.BucketReport.EmptiedByRemovalAt.

	created allocator.Millis
	updated allocator.Millis

	// Each of these references is an index into a table of stock, plus one. Zero means that there is no entry.
	firstFlowRef       uint32
	metadataRef        uint32
	movementLogRef     uint32
	backorderQueuesRef uint32

	// createdEmptyOrCounted means that the creation has brought no units of an unknown time. Only the anchor knows it, since format 13.
	createdEmptyOrCounted bool

	isAnchor bool
	nameLen  uint8
	name     [allocator.MaxSKULen]byte
}

// transferFlow contains the totals of one SKU's units that were transferred to and from one peer shard. The flows
// of a bucket form a linked list that is sorted by peer. The list contains only shards that have transferred this
// SKU, so it is short.
type transferFlow struct {
	sent     allocator.Quantity
	acked    allocator.Quantity // The part of sent that the peer has acknowledged.
	received allocator.Quantity
	bucket   uint32
	nextRef  uint32 // The index of the next flow plus one, or zero for the last flow.
	peer     allocator.ShardID
}

// sku returns the SKU's name without copying it. The name shares the bucket's memory, so a caller that retains it
// must clone it.
func (b *bucket) sku() allocator.SKU {
	return allocator.SKU(container.UnsafeString(b.name[:b.nameLen]))
}

// onHand returns the on-hand stock of all shards, as far as the anchor knows it. The result is never negative,
// although a unit that was returned at another shard can arrive before the message that reports the return.
func (b *bucket) onHand() allocator.Quantity {
	if b.policy.Deleted {
		return 0
	}
	return max(0, b.bookInventory()+b.countCorrection)
}

func (s *persistentState) stockLevelsOf(b *bucket) allocator.SKUStock {
	return allocator.SKUStock{OnHand: b.onHand(), Booked: b.bookInventory(), Shortfall: s.shortfall(b)}
}

// bookInventory returns the units that came in minus the units that went out, without the corrections of inventory
// counts. It is zero for an untracked SKU.
func (b *bucket) bookInventory() allocator.Quantity {
	if b.policy.Untracked {
		return 0
	}
	return b.initialAndRestocked + b.netAdjustments - b.countCorrection - b.unitsNotInStock - b.shipped - b.shippedElsewhereLessMovedIn
}

// checkInvariant returns ErrInvariant if the bucket's accounts do not match its totals.
func (b *bucket) checkInvariant() error {
	sum := b.sentToPeers + b.shipped
	signs := b.initialAndRestocked | b.receivedFromPeers | b.sentToPeers | b.inTransit | (b.sentToPeers - b.inTransit) | b.shipped | b.purgedShipped
	for _, q := range b.accounts {
		sum += q
		signs |= q
	}
	if signs < 0 || sum != b.initialAndRestocked+b.netAdjustments+b.receivedFromPeers {
		return fmt.Errorf("%w: bucket for SKU %s: available %d, reserved %d, committed %d, safety "+
			"%d, deposited %d, adjusted %d, received %d, sent %d, in transit %d, shipped %d", ErrInvariant, b.sku(),
			b.accounts[accountAvailable], b.accounts[accountReserved],
			b.accounts[accountCommitted], b.accounts[accountSafety],
			b.initialAndRestocked, b.netAdjustments, b.receivedFromPeers, b.sentToPeers, b.inTransit, b.shipped)
	}
	return nil
}

// stock contains all buckets of a shard. Every change of an account goes through its methods, which update the
// totals and record which buckets to check. A bucket is identified by its bucket number, which is its index in
// buckets and never changes.
type stock struct {
	buckets                  container.PagedArray[bucket]
	flows                    container.PagedArray[transferFlow]
	metadata                 container.PagedArray[[]byte]
	movementLogs             container.PagedArray[movementLog]
	backorderQueues          container.PagedArray[backorderQueues]
	byName                   container.Index
	copyOnWriteEpoch         uint64                          // The copy-on-write epoch. See State.setCopyOnWriteEpoch.
	accountTotals            [numAccounts]allocator.Quantity // The totals over all buckets.
	inTransit                allocator.Quantity
	numHomeWaitlistEntries   int                // Waitlist entries whose home is this shard.
	transfersSent            uint64             // The number of transfers to other shards.
	unitsSent                allocator.Quantity // The total units in those transfers.
	metadataBytes            int64              // The size of all metadata.
	lastFoundBucket          uint32             // The cache of findCached.
	touchedBuckets           []uint32           // The buckets changed since checkAndClearTouched.
	bucketsWatchedForMetrics bucketSet
	limitGroups              map[allocator.LimitGroup]bucketSet // The buckets of each limit group.
	deletedSKUMaxima         deletedSKUMaxima                   // Covers only the SKUs anchored here.
	unitChanges              unitChanges                        // The changes of the current log entry.

	// numAnchoredFlows counts the flows of the buckets that this shard anchors. It is not part of a snapshot.
	numAnchoredFlows    int
	numBackorderTickets int
	unsettledBuckets    bucketSet // See unsettled.go.
	groupSpellings      groupSpellings
	bundles             bundleIndex
}

func newStock() stock {
	return stock{
		byName:         container.NewIndex(),
		limitGroups:    make(map[allocator.LimitGroup]bucketSet),
		groupSpellings: make(groupSpellings),
		bundles:        make(bundleIndex),
	}
}

// freeze returns a read-only copy for a View. The copy omits the indexes and totals that views do not need.
func (s *stock) freeze() stock {
	return stock{
		buckets:         s.buckets.Freeze(),
		flows:           s.flows.Freeze(),
		metadata:        s.metadata.Freeze(),
		movementLogs:    s.movementLogs.Freeze(),
		backorderQueues: s.backorderQueues.Freeze(),
		transfersSent:   s.transfersSent,
		unitsSent:       s.unitsSent,
	}
}

// nameIndexHash returns the bucket's hash in stock.byName. The hash of a deleted SKU includes its incarnation, so that
// any number of deleted SKUs of one name do not collide.
func (b *bucket) nameIndexHash() uint64 {
	if !b.policy.Deleted {
		return hashSKU(b.sku())
	}
	return hashDeletedSKU(b.sku(), b.policy.Incarnation)
}

// find returns the bucket number of a SKU that is not deleted.
func (s *stock) find(sku allocator.SKU) (uint32, bool) {
	p := s.byName.Probe(hashSKU(sku))
	for bucketNo, ok := p.Next(); ok; bucketNo, ok = p.Next() {
		if b := s.buckets.At(bucketNo); !b.policy.Deleted && b.sku() == sku {
			return bucketNo, true
		}
	}
	return 0, false
}

// findIncarnation returns the bucket number of one incarnation of a SKU, even if that incarnation was deleted.
func (s *stock) findIncarnation(sku allocator.SKU, incarnation allocator.Millis) (uint32, bool) {
	if bucketNo, ok := s.find(sku); ok && s.buckets.At(bucketNo).policy.Incarnation == incarnation {
		return bucketNo, true
	}
	p := s.byName.Probe(hashDeletedSKU(sku, incarnation))
	for bucketNo, ok := p.Next(); ok; bucketNo, ok = p.Next() {
		if b := s.buckets.At(bucketNo); b.policy.Deleted && b.policy.Incarnation == incarnation && b.sku() == sku {
			return bucketNo, true
		}
	}
	return 0, false
}

// findCached is like find, but caches the last result, because most commands of a flash sale are for one SKU. It
// writes to the cache, so concurrent readers must use find.
func (s *stock) findCached(sku allocator.SKU) (uint32, bool) {
	if int(s.lastFoundBucket) < s.buckets.Len() {
		if b := s.at(s.lastFoundBucket); !b.policy.Deleted && b.sku() == sku {
			return s.lastFoundBucket, true
		}
	}
	bucketNo, ok := s.find(sku)
	if ok {
		s.lastFoundBucket = bucketNo
	}
	return bucketNo, ok
}

// at returns a bucket for reading.
func (s *stock) at(bucketNo uint32) *bucket { return s.buckets.At(bucketNo) }

// edit returns a bucket for writing, and records it for checkAndClearTouched.
func (s *stock) edit(bucketNo uint32) *bucket {
	if n := len(s.touchedBuckets); n == 0 || s.touchedBuckets[n-1] != bucketNo {
		s.touchedBuckets = append(s.touchedBuckets, bucketNo)
	}
	return s.buckets.Edit(bucketNo, s.copyOnWriteEpoch)
}

// createBucket adds an empty bucket and returns its number.
func (s *stock) createBucket(sku allocator.SKU, anchor bool, now allocator.Millis) uint32 {
	bucketNo := s.buckets.AppendZero(s.copyOnWriteEpoch)
	b := s.edit(bucketNo)
	b.nameLen = uint8(copy(b.name[:], sku))
	b.isAnchor = anchor
	b.created = now
	b.updated = now
	s.byName.Insert(b.nameIndexHash(), bucketNo)
	return bucketNo
}

// moveBetweenAccounts moves q units from one account of a bucket to another. A negative q moves them back.
func (s *stock) moveBetweenAccounts(bucketNo uint32, from, to account, q allocator.Quantity) {
	s.moveWithoutUnitChange(bucketNo, from, to, q)
	s.recordMoveAsUnitChange(bucketNo, from, to, q)
}

// moveWithoutUnitChange is like moveBetweenAccounts, but the caller must record the change for sales reports.
func (s *stock) moveWithoutUnitChange(bucketNo uint32, from, to account, q allocator.Quantity) {
	b := s.edit(bucketNo)
	b.accounts[from] -= q
	b.accounts[to] += q
	s.accountTotals[from] -= q
	s.accountTotals[to] += q
}

// markShipped removes q units from an account and counts them as shipped. A negative q reverses a shipment.
func (s *stock) markShipped(bucketNo uint32, from account, q allocator.Quantity) {
	b := s.edit(bucketNo)
	b.accounts[from] -= q
	s.accountTotals[from] -= q
	b.shipped += q
	if from == accountCommitted {
		s.editUnitChange(bucketNo).RemovedFromCommitted += q
	}
}

// returnSoldUnits makes returned units available again, both unshipped and shipped ones. With writeOff, the
// unshipped units count as shipped instead, and nothing becomes available.
func (s *stock) returnSoldUnits(bucketNo uint32, unshipped, shipped allocator.Quantity, writeOff bool) {
	s.editUnitChange(bucketNo).Returned += unshipped + shipped
	if writeOff {
		s.markShipped(bucketNo, accountCommitted, unshipped)
		return
	}
	s.moveBetweenAccounts(bucketNo, accountCommitted, accountAvailable, unshipped)
	s.markShipped(bucketNo, accountAvailable, -shipped)
}

// markCommittedAsPurged records that q committed units no longer have a record or a receipt. No account changes, so
// the bucket needs no check.
func (s *stock) markCommittedAsPurged(bucketNo uint32, q allocator.Quantity) {
	s.buckets.Edit(bucketNo, s.copyOnWriteEpoch).purgedCommitted += q
}

// deposit adds incoming stock to the available units. It also ends the quiet period of stock alerts.
func (s *stock) deposit(bucketNo uint32, q allocator.Quantity) {
	b := s.edit(bucketNo)
	b.initialAndRestocked += q
	b.alertQuietUntil = 0
	s.addAvailable(bucketNo, q)
}

// adjust changes the available units by delta, and counts the change as an adjustment.
func (s *stock) adjust(bucketNo uint32, delta allocator.Quantity) {
	s.edit(bucketNo).netAdjustments += delta
	s.addAvailable(bucketNo, delta)
}

// addAvailable changes the available units. The caller must update the total that explains the change.
func (s *stock) addAvailable(bucketNo uint32, q allocator.Quantity) {
	s.edit(bucketNo).accounts[accountAvailable] += q
	s.accountTotals[accountAvailable] += q
}

// sendToPeer moves available units into transit to a peer shard.
func (s *stock) sendToPeer(bucketNo uint32, peer allocator.ShardID, q allocator.Quantity) {
	s.addAvailable(bucketNo, -q)
	b := s.edit(bucketNo)
	b.sentToPeers += q
	b.inTransit += q
	s.inTransit += q
	s.transfersSent++
	s.unitsSent += q
	s.editFlow(bucketNo, peer).sent += q
}

func (s *stock) receiveFromPeer(bucketNo uint32, peer allocator.ShardID, q allocator.Quantity) {
	s.addAvailable(bucketNo, q)
	s.edit(bucketNo).receivedFromPeers += q
	s.editFlow(bucketNo, peer).received += q
}

// adjustWaitlistCount changes the number of a SKU's waitlist entries whose home is this shard.
func (s *stock) adjustWaitlistCount(bucketNo uint32, change int) {
	b := s.edit(bucketNo)
	b.numHomeWaitlistEntries = uint32(int(b.numHomeWaitlistEntries) + change)
	s.numHomeWaitlistEntries += change
}

// acknowledgeTransfer records that a peer has acknowledged q units, which are then no longer in transit.
func (s *stock) acknowledgeTransfer(bucketNo uint32, peer allocator.ShardID, q allocator.Quantity) {
	s.edit(bucketNo).inTransit -= q
	s.inTransit -= q
	s.editFlow(bucketNo, peer).acked += q
}

// editFlow returns the flow between a bucket and a peer for writing, and creates the flow if needed.
func (s *stock) editFlow(bucketNo uint32, peer allocator.ShardID) *transferFlow {
	before := uint32(0) // The reference of the flow that will precede a new flow.
	next := s.at(bucketNo).firstFlowRef
	for next != 0 {
		f := s.flows.At(next - 1)
		if f.peer == peer {
			return s.flows.Edit(next-1, s.copyOnWriteEpoch)
		}
		if f.peer > peer {
			break
		}
		before, next = next, f.nextRef
	}
	fresh := s.flows.AppendZero(s.copyOnWriteEpoch)
	if s.at(bucketNo).isAnchor {
		s.numAnchoredFlows++
	}
	if before == 0 {
		s.edit(bucketNo).firstFlowRef = fresh + 1
	} else {
		s.flows.Edit(before-1, s.copyOnWriteEpoch).nextRef = fresh + 1
	}
	f := s.flows.Edit(fresh, s.copyOnWriteEpoch)
	*f = transferFlow{bucket: bucketNo, peer: peer, nextRef: next}
	return f
}

// setMetadata replaces a bucket's metadata with a copy of text.
func (s *stock) setMetadata(bucketNo uint32, text []byte) {
	b := s.edit(bucketNo)
	if b.metadataRef == 0 {
		if len(text) == 0 {
			return
		}
		b.metadataRef = s.metadata.AppendZero(s.copyOnWriteEpoch) + 1
	}
	s.indexBundle(bucketNo, false)
	m := s.metadata.Edit(b.metadataRef-1, s.copyOnWriteEpoch)
	s.metadataBytes += int64(len(text) - len(*m))
	*m = append([]byte(nil), text...)
	s.indexBundle(bucketNo, true)
}

// checkAndClearTouched checks the invariant of every bucket that has changed, and notes the unsettled ones.
func (s *State) checkAndClearTouched() error {
	for _, bucketNo := range s.stock.touchedBuckets {
		b := s.stock.at(bucketNo)
		if err := b.checkInvariant(); err != nil {
			return err
		}
		if b.hasWaitlist || b.backorderQueuesRef != 0 { // An ordinary checkout skips the call.
			s.noteIfUnsettled(bucketNo)
		}
	}
	s.stock.touchedBuckets = s.stock.touchedBuckets[:0]
	return nil
}

// estimateMemory returns the approximate number of bytes that the buckets and their tables use.
func (s *stock) estimateMemory() int64 {
	const (
		bucketSize      = 624
		flowSize        = 40
		sliceSize       = 24
		movementLogSize = 32
		queuesSize      = 80
		ticketSize      = 16
	)
	queueBytes := int64(s.backorderQueues.Cap())*queuesSize + int64(s.numBackorderTickets)*ticketSize
	return queueBytes + int64(s.buckets.Cap())*bucketSize + int64(s.flows.Cap())*flowSize +
		int64(s.metadata.Cap())*sliceSize + int64(s.movementLogs.Cap())*movementLogSize +
		s.metadataBytes + s.byName.MemoryBytes()
}

func hashSKU(name allocator.SKU) uint64 { return container.HashBytes(container.HashSeed, []byte(name)) }

func hashDeletedSKU(name allocator.SKU, incarnation allocator.Millis) uint64 {
	return container.HashPair(container.HashSeed, hashSKU(name), uint64(incarnation))
}

// setPolicy replaces a bucket's policy and returns the bucket. It also updates the name index, the limit groups, the
// list of watched SKUs and the guest limits.
func (s *stock) setPolicy(bucketNo uint32, p allocator.Policy) *bucket {
	b := s.edit(bucketNo)
	before := b.nameIndexHash()
	s.updateLimitGroups(bucketNo, &b.policy, &p)
	b.policy = p
	if after := b.nameIndexHash(); after != before {
		s.byName.Remove(before, bucketNo)
		s.byName.Insert(after, bucketNo)
	}
	s.updateWatchedList(bucketNo, p.HasOwnMetrics)
	return b
}
