package ledger

import (
	"encoding/binary"
	"io"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// A snapshot is a sequence of little-endian fields. It starts with a header and the fixed-size fields, continues with
// the lists in the order of View.WriteTo, and closes with an end marker. Each list is preceded by its length. Indexes
// and expiry queues are rebuilt when the snapshot is read. Equal states have equal snapshots on every replica.
//
// The snapshot versions are:
//
//   - 1: the first version, which this release reads but does not write
//   - 2: adds the time of the last restore (format 3)
//   - 3: adds receipts, shipments, waitlists and allocations (format 4)
//   - 4: adds movement logs and backorder queues (format 5)
//   - 5: adds the rules version, bulk jobs and the text hashes of receipts (format 6)
//
// From format 7 on, the resets of per-buyer counts precede the end marker, if there are any. They have their own marker.
// From format 13 on, the shard's facts about shipments follow in the same way.
const (
	snapshotMagic           = 0x314b4f5453 // "STOK1"
	snapshotVersion         = 5
	snapshotEndMarker       = 0x444e45     // "END"
	snapshotResetsMarker    = 0x5445534552 // "RESET"
	snapshotShipmentsMarker = 0x5350494853 // "SHIPS"
)

// These are the encoded sizes of the fixed-size parts of a snapshot.
const (
	bucketBaseFieldBytes   = allocator.FixedPolicyLen + 8*(int(numAccounts)+5+2) + 4 + 4 + 1 + 1 // Without the name.
	flowBytes              = 8 + 8 + 8 + 4 + 4 + 2
	buyerCounterBytes      = 16 + 8 + 4 + 4
	bucketV3FieldBytes     = 12*8 + 2      // The bucket fields that version 3 added.
	legacyOutboxEntryBytes = 8 + 4         // An outbox entry up to version 3.
	bucketV4FieldBytes     = 2*8 + 3*4 + 1 // The bucket fields that version 4 added.
)

// WriteTo writes a snapshot that Restore can read. It returns the number of bytes written and any error from out.
func (v *View) WriteTo(out io.Writer) (int64, error) {
	w := container.NewSnapshotWriter(out)
	// Each version implies its rules, so a state with older rules needs an older version. Such a state is written by a
	// recovery, during the replay of an old log, after a restore, and for an empty shard in a backup.
	w.Version = snapshotVersion
	switch {
	case v.records.Receipts.ReturnWindow == 0:
		w.Version = 2
	case v.format5Since == 0:
		w.Version = 3
	case !(*persistentState)(v).usesRules6():
		w.Version = 4
	}
	v.writeHeaderAndScalars(w)
	v.writeStock(w)
	v.writeBuyerCounters(w)
	v.writeOutboxes(w)
	v.records.WriteSnapshot(w)
	if w.Version > 2 {
		v.limitBackfill.writeTo(w, v.clock.numPagesBackfilledAtTimestamp)
		v.waitlists.writeTo(w)
		v.allocations.writeTo(w)
	}
	if w.Version > 3 {
		v.writeBackorderQueues(w)
	}
	if w.Version > 4 {
		v.bulkJobs.writeTo(w)
	}
	if !v.buyerCounters.resets.isEmpty() {
		w.Uint64s(snapshotResetsMarker)
		v.writeBuyerResets(w)
	}
	if v.shipsOrders || len(v.departures) > 0 {
		w.Uint64s(snapshotShipmentsMarker)
		v.writeShipments(w)
	}
	w.Uint64s(snapshotEndMarker)
	w.Flush()
	return w.BytesWritten, w.Err
}

func (v *View) writeHeaderAndScalars(w *container.SnapshotWriter) {
	w.Uint64s(snapshotMagic, w.Version)
	inactiveShards := v.cfg.Shards - v.cfg.InUse // This is 0 before format 4.
	shardCounts := uint64(v.cfg.Shards) | uint64(inactiveShards)<<32
	shardCounts |= uint64((*persistentState)(v).shardsLeftInactiveBySplit()) << 48 // This is 0 before format 10.
	w.Uint64s(uint64(v.cfg.Shard), shardCounts, uint64(v.cfg.Retention), uint64(v.cfg.ExpiryPerStamp))
	w.Uint64s(uint64(v.clock.now), uint64(v.clock.numExpiredAtTimestamp), uint64(v.clock.numPagesPurgedAtTimestamp))
	w.Uint64s(v.stateHash.hash, v.stateHash.numCommands, v.stateHash.hashWithPendingExpiries)
	for _, c := range v.stateHash.checkpoints {
		w.Uint64s(c.numCommands, c.hash)
	}
	w.Uint64s(v.records.EndedByStatus[:]...)
	w.Uint64s(v.records.LateConfirms, v.stock.transfersSent, uint64(v.stock.unitsSent), uint64(v.keysPossiblyLostUntil))
	if w.Version > 3 {
		w.Uint64s(uint64(v.format5Since))
	}
	if w.Version > 4 {
		w.Uint64s(uint64(v.rules))
	}
}

func (v *View) writeStock(w *container.SnapshotWriter) {
	w.Uint64s(uint64(v.stock.buckets.Len()))
	for bucketNo := range uint32(v.stock.buckets.Len()) {
		b := v.stock.buckets.At(bucketNo)
		b.writeTo(w)
		if w.Version > 2 {
			w.EnsureRoom(bucketV3FieldBytes)
			w.Uint64s(
				uint64(b.shipped), uint64(b.shippedReportedToAnchor), uint64(b.shippedElsewhereLessMovedIn), uint64(b.purgedShipped),
				uint64(b.shippedIfSoldBefore), uint64(b.countCorrection), uint64(b.unitsNotInStock), uint64(b.policy.Incarnation),
				uint64(b.policy.BackorderLimit), uint64(b.unitsPulledFromAnchor), uint64(b.policy.LowAt),
				uint64(b.alertQuietUntil),
			)
			w.Buf = append(w.Buf, byte(b.reportedAlertLevel))
			hasFutureCount := b.lastFutureCount != futureCount{}
			hasPauseTimes := b.lastPauseOrResume.PausedAt != 0
			w.Bits(b.clientReportsShipments, hasFutureCount, b.emptiedByRemovalAt != 0, hasPauseTimes, b.createdEmptyOrCounted)
			if hasFutureCount {
				w.Uint64s(uint64(b.lastFutureCount.statedAt), uint64(b.lastFutureCount.recordedAt))
			}
			if b.emptiedByRemovalAt != 0 {
				w.Uint64s(uint64(b.emptiedByRemovalAt))
			}
			if hasPauseTimes {
				w.Uint64s(uint64(b.lastPauseOrResume.PausedAt), uint64(b.lastPauseOrResume.ClosedSince))
			}
		}
		if w.Version > 3 {
			w.EnsureRoom(bucketV4FieldBytes + 3*binary.MaxVarintLen64 + 1 + allocator.MaxLimitGroupLen)
			w.Uint64s(uint64(b.lastTimedCountAt), uint64(b.issuedBackorders))
			for _, n := range [...]uint32{b.movementLogRef, b.backorderQueuesRef, b.setAsideUnits} {
				w.Buf = binary.LittleEndian.AppendUint32(w.Buf, n)
			}
			length := len(w.Buf)
			w.Buf = b.policy.AppendFormat5Fields(append(w.Buf, 0))
			w.Buf[length] = byte(len(w.Buf) - length - 1)
		}
		if w.Version > 4 {
			w.Uint64s(b.policy.InternalChanges)
			w.Uint64s(b.lastPauseOrResume.Version, b.lastPauseOrResume.Job, uint64(b.lastUntimedCountAt))
			w.Uint64s(b.countChain, uint64(b.previousTimedCountAt))
		}
	}
	w.Uint64s(uint64(v.stock.flows.Len()))
	for index := range uint32(v.stock.flows.Len()) {
		w.EnsureRoom(flowBytes)
		w.Buf = v.stock.flows.At(index).appendTo(w.Buf)
	}
	w.Uint64s(uint64(v.stock.metadata.Len()))
	for index := range uint32(v.stock.metadata.Len()) {
		text := *v.stock.metadata.At(index)
		w.Uint64s(uint64(len(text)))
		w.Bytes(text)
	}
	if w.Version > 3 {
		v.writeMovementLogs(w)
	}
}

func (v *View) writeMovementLogs(w *container.SnapshotWriter) {
	w.Uint64s(uint64(v.stock.movementLogs.Len()))
	for index := range uint32(v.stock.movementLogs.Len()) {
		all := v.stock.movementLogs.At(index).entries
		w.Uint64s(uint64(len(all)))
		for _, b := range all {
			w.Uint64s(uint64(b.units), uint64(b.at))
		}
	}
}

func (v *View) writeBuyerCounters(w *container.SnapshotWriter) {
	w.Uint64s(uint64(v.buyerCounters.entries.Len()), uint64(v.buyerCounters.firstFreeRef))
	for index := range uint32(v.buyerCounters.entries.Len()) {
		e := v.buyerCounters.entries.At(index)
		w.EnsureRoom(buyerCounterBytes)
		w.Buf = append(w.Buf, e.buyer[:]...)
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(e.units))
		w.Buf = binary.LittleEndian.AppendUint32(w.Buf, e.bucket)
		w.Buf = binary.LittleEndian.AppendUint32(w.Buf, e.generationOrNextFreeRef)
	}
}

func (v *View) writeBuyerResets(w *container.SnapshotWriter) {
	resets := &v.buyerCounters.resets
	w.Uint64s(uint64(resets.numToSweep), uint64(resets.ofBuckets.Len()))
	for e := range resets.ofBuckets.All() {
		w.Uint64s(uint64(e.bucket), uint64(e.generation), e.lastSeq)
	}
	w.Uint64s(uint64(resets.ofBuyers.Len()))
	for index := range uint32(resets.ofBuyers.Len()) {
		e := resets.ofBuyers.At(index)
		w.Bytes(e.buyer[:])
		w.Uint64s(uint64(e.bucket), e.lastSeq)
	}
	w.Uint64s(uint64(v.buyerCounters.grownLines.Len()))
	for l := range v.buyerCounters.grownLines.All() {
		w.Uint64s(l.seq, uint64(l.bucket), uint64(l.counterRef), uint64(l.addedUnits))
	}
}

func (v *View) writeOutboxes(w *container.SnapshotWriter) {
	w.Uint64s(v.lastReceivedSeq...)
	for to := range v.outboxes {
		box := &v.outboxes[to]
		w.Uint64s(box.lastAckedSeq, box.lastQueuedSeq)
		for seq := box.lastAckedSeq + 1; seq <= box.lastQueuedSeq; seq++ {
			entry := box.at(seq)
			if w.Version > 3 {
				w.Uint64s(uint64(entry.quantity), uint64(entry.kind)<<32|uint64(entry.bucket), entry.ticketOrTime)
				if entry.kind == allocator.MessageStockMovedAt {
					w.Uint64s(uint64(entry.sourceBucket))
				}
				continue
			}
			w.EnsureRoom(legacyOutboxEntryBytes)
			w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(entry.quantity))
			w.Buf = binary.LittleEndian.AppendUint32(w.Buf, entry.bucket|v3MessageKindBits[entry.kind])
			if entry.ticketOrTime != 0 || entry.kind == allocator.MessageStockMoved {
				w.Uint64s(entry.ticketOrTime)
			}
		}
	}
}

func (w *waitlists) writeTo(out *container.SnapshotWriter) {
	out.Uint64s(uint64(w.nextDueAt), uint64(w.lists.Len()))
	for l := range w.lists.All() {
		out.Uint64s(uint64(l.bucket), uint64(len(l.entries)))
		for _, t := range l.entries {
			t.writeTo(out)
			if out.Version > 3 {
				out.Uint64s(uint64(t.blockedUntil))
			}
		}
		if out.Version > 3 {
			out.Uint64s(uint64(l.setAsideDeadline))
			out.Uint64Bool(l.shouldSetAside)
		}
	}
}

func (t ticket) writeTo(w *container.SnapshotWriter) {
	w.Uint64s(t.seq, uint64(t.homeShard)<<32|uint64(t.units))
}

func (v *View) writeBackorderQueues(w *container.SnapshotWriter) {
	deferredBit := uint64(0)
	if v.hasDeferredTickets {
		deferredBit = 1
	}
	w.Uint64s(uint64(v.salesStopGeneration)<<1 | deferredBit)
	w.Uint64s(uint64(v.clock.numTicketsServedAtTimestamp), uint64(v.records.Receipts.OverduePages), uint64(v.stock.backorderQueues.Len()))
	for index := range uint32(v.stock.backorderQueues.Len()) {
		l := v.stock.backorderQueues.At(index)
		w.Uint64s(uint64(l.bucket), uint64(l.unshippedInUnfilledPreorders))
		for _, q := range [...]ticketQueue{l.confirmed, l.reserved} {
			w.Uint64s(uint64(len(q.tickets)), uint64(q.unitsGivenToFirst))
			for _, t := range q.tickets {
				t.writeTo(w)
			}
		}
	}
}

func (l allocationList) writeTo(w *container.SnapshotWriter) {
	w.Uint64s(uint64(len(l)))
	for _, o := range l {
		w.Uint64s(uint64(o.bucket), uint64(o.moveBackAt), uint64(o.units), uint64(len(o.sourceSKU)))
		w.Bytes([]byte(o.sourceSKU))
	}
}

func (b *bucket) writeTo(w *container.SnapshotWriter) {
	w.EnsureRoom(bucketBaseFieldBytes + allocator.MaxSKULen)
	le := binary.LittleEndian
	to := b.policy.AppendFixedFields(w.Buf)
	for _, q := range b.accounts {
		to = le.AppendUint64(to, uint64(q))
	}
	for _, q := range [...]allocator.Quantity{b.initialAndRestocked, b.netAdjustments, b.receivedFromPeers, b.sentToPeers, b.inTransit} {
		to = le.AppendUint64(to, uint64(q))
	}
	to = le.AppendUint64(to, uint64(b.created))
	to = le.AppendUint64(to, uint64(b.updated))
	to = le.AppendUint32(to, b.firstFlowRef)
	to = le.AppendUint32(to, b.metadataRef)
	w.Buf = to
	w.Bits(b.isAnchor)
	w.Buf = append(append(w.Buf, b.nameLen), b.sku()...)
}

func (f *transferFlow) appendTo(to []byte) []byte {
	le := binary.LittleEndian
	to = le.AppendUint64(to, uint64(f.sent))
	to = le.AppendUint64(to, uint64(f.acked))
	to = le.AppendUint64(to, uint64(f.received))
	to = le.AppendUint32(to, f.bucket)
	to = le.AppendUint32(to, f.nextRef)
	return le.AppendUint16(to, uint16(f.peer))
}
