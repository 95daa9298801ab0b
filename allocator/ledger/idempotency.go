package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// A command with an idempotency key (such as a change, return, shipment, restock or count) leaves a record with its
// result. A retry gets that result again, and a different request with the same key is rejected, as for
// reservations. When the record is purged, a successful command other than a change leaves a receipt (see package
// records).
//
// The stored result omits a reservation of more than maxLinesInStoredResult lines, because shipping a large order line
// by line would otherwise take memory in proportion to the square of its lines. The replay then shows the current
// state of the reservation.

// maxLinesInStoredResult is the size of the largest reservation that is stored as part of a result.
const maxLinesInStoredResult = allocator.MaxLinesFormat5

// idempotentOp identifies a command with an idempotency key, and the SKU or reservation that the command changes.
type idempotentOp struct {
	kind        allocator.Kind
	key         allocator.Key // Zero if the command has no key.
	fingerprint allocator.Fingerprint
	keyTime     allocator.Millis // The creation time in the key, or zero if the key contains none.
	sku         allocator.SKU    // Empty if the command changes a reservation.
	replayOnly  bool             // Replay a stored result, but reject the command if the key is new.

	keyOutlivesSKU     bool                    // The deletion of the SKU does not release the key.
	returnsStockLevels bool                    // The result contains the SKU's stock levels.
	reservationID      allocator.ReservationID // Zero if the command changes a SKU.
}

// reservationOp returns the idempotentOp of a command that changes a reservation.
func reservationOp(
	kind allocator.Kind, id allocator.ReservationID, key allocator.Key, fingerprint allocator.Fingerprint,
	keyTime allocator.Millis,
) idempotentOp {
	return idempotentOp{kind: kind, key: key, fingerprint: fingerprint, keyTime: keyTime, reservationID: id}
}

// applyIdempotently calls apply, unless the key was used before or is so old that it may have been purged. apply
// reports whether its result is final. A final result is stored under the key.
//
// Final rejections are stored too, because a delayed duplicate must not take effect after the client has seen a
// failure. The exception is the report of a physical event, which can become valid later and is then retried with
// the same key.
func (s *State) applyIdempotently(op idempotentOp, apply func() (final bool)) error {
	if s.replayIfKeyKnown(&op) {
		return nil
	}
	if s.keyMayHaveBeenPurged(op.kind, op.keyTime) {
		s.result.Code = allocator.CodeKeyExpired
		return nil
	}
	if op.replayOnly {
		s.rejectWithSKU(allocator.CodePreconditionFailed, op.sku)
		return nil
	}
	if !apply() || s.format5Since != 0 && reportsPhysicalEvent(op.kind) && s.result.Code != allocator.CodeOK {
		return nil
	}
	return s.storeResultUnderKey(&op)
}

// finalizeUnlessTransferMayHelp reports whether the current result is final. A rejection for missing units is not
// final, because a transfer may bring them. If the leader has attached the cluster-wide stock of a missing SKU in
// clusterAvailable, no transfer can help. finalizeUnlessTransferMayHelp then removes the shortages from the result,
// which makes it final. A rejection for a full outbox is never final.
func (s *State) finalizeUnlessTransferMayHelp(clusterAvailable allocator.ClusterAvailable) bool {
	result := &s.result
	at := slices.IndexFunc(result.Shortages, func(shortage allocator.Shortage) bool {
		return shortage.SKU == clusterAvailable.SKU
	})
	if at >= 0 {
		requested := result.Shortages[at].Requested
		backorderable := allocator.Quantity(0) // Available units that are not in stock. See rejectIfNotEnoughInStock.
		if result.Code == allocator.CodeTooFewAvailableToRemove {
			backorderable = requested - result.Requested
		}
		result.Shortages = result.Shortages[:0]
		available := max(0, clusterAvailable.Units-backorderable)
		s.setRejectionDetails(clusterAvailable.SKU, requested-backorderable, available)
	}
	return len(result.Shortages) == 0 && result.Code != allocator.CodeOutboxFull
}

// replayIfKeyKnown reports whether the key was used before. If so, it sets the result to a replay, or to a
// rejection if the request differs. A key that was released counts as new.
func (s *State) replayIfKeyKnown(op *idempotentOp) bool {
	if op.key == (allocator.Key{}) {
		return false
	}
	h, _, seen := s.records.FindByKey(&op.key)
	if !seen {
		return false
	}
	if s.records.Page(h.Slot) == nil {
		return s.replayFromOperationReceipt(op, h)
	}
	p, r := s.records.At(h)
	if r.Kind != allocator.KindReserve && s.isKeyReleased(op, r.FirstLine.Bucket) {
		s.records.FreeKeyForReuse(h)
		return false
	}
	if r.Kind != op.kind || r.Fingerprint != op.fingerprint {
		s.result.Code = allocator.CodeKeyReused
		return true
	}
	s.storedResult = p.StoredResultOf(r)
	omitsReservation := op.sku == "" && s.storedResult.Flags&allocator.ResultFlagReservation == 0
	if omitsReservation && s.usesRules6() {
		s.replayWithCurrentReservation(op)
	} else {
		s.replaysStoredResult = true
	}
	return true
}

// isKeyReleased reports whether the key of an operation may be used again, because the SKU for which it was used has
// been deleted. bucketRef is the bucket of that SKU plus one, or zero if there is none.
func (s *State) isKeyReleased(op *idempotentOp, bucketRef uint32) bool {
	return !op.keyOutlivesSKU && bucketRef != 0 && s.stock.at(bucketRef-1).policy.Deleted
}

// replayWithCurrentReservation sets the result to s.storedResult, together with the current state of the reservation
// that the stored result omits.
func (s *State) replayWithCurrentReservation(op *idempotentOp) {
	s.encodeBuf = s.storedResult.AppendReplayed(s.encodeBuf[:0], s.clock.now)
	if allocator.DecodeResult(s.encodeBuf, &s.result) != nil {
		s.replaysStoredResult = true // The client detects the damaged result, as it does for any other replay.
		return
	}
	s.setResultFromCurrentState(op)
}

// replayFromOperationReceipt is like replayIfKeyKnown for a key that has only a receipt. A receipt does not store
// the result, so the replay shows the current state.
func (s *State) replayFromOperationReceipt(op *idempotentOp, h records.Handle) bool {
	receipt := s.records.OperationReceiptAt(h)
	switch {
	case receipt == nil: // The key belongs to a sale.
	case s.isKeyReleased(op, receipt.BucketPlusOne):
		s.records.DeleteOperationReceipt(h)
		return false
	case receipt.Kind == op.kind && receipt.Fingerprint == op.fingerprint:
		s.result.Replayed = true
		s.setResultFromCurrentState(op)
		return true
	}
	s.result.Code = allocator.CodeKeyReused
	return true
}

// SKUOperationFingerprint returns the request fingerprint of the SKU operation that used a key. It returns 0 if there
// is no such operation, or if the SKU was deleted. It returns allocator.SealedKeyFingerprint for a sealed key.
func (s *persistentState) SKUOperationFingerprint(key allocator.Key) allocator.Fingerprint {
	h, _, seen := s.records.FindByKey(&key)
	var bucketRef uint32
	var fingerprint allocator.Fingerprint
	if seen && s.records.Page(h.Slot) != nil {
		_, r := s.records.At(h)
		bucketRef, fingerprint = r.FirstLine.Bucket, r.Fingerprint
	} else if seen {
		if receipt := s.records.OperationReceiptAt(h); receipt != nil {
			bucketRef, fingerprint = receipt.BucketPlusOne, receipt.Fingerprint
		}
	}
	if bucketRef == 0 || s.stock.at(bucketRef-1).policy.Deleted {
		return 0
	}
	return cmp.Or(fingerprint, allocator.SealedKeyFingerprint)
}

// FingerprintOfKey is like SKUOperationFingerprint, but also finds the restocks of format 3, which did not record their SKU.
func (s *persistentState) FingerprintOfKey(key allocator.Key) allocator.Fingerprint {
	if fingerprint := s.SKUOperationFingerprint(key); fingerprint != 0 {
		return fingerprint
	}
	h, _, seen := s.records.FindByKey(&key)
	if !seen {
		return 0
	}
	if s.records.Page(h.Slot) == nil {
		if receipt := s.records.OperationReceiptAt(h); receipt != nil && receipt.Kind == allocator.KindRestock && receipt.BucketPlusOne == 0 {
			return receipt.Fingerprint
		}
		return 0
	}
	if p, r := s.records.At(h); r.Kind == allocator.KindRestock && r.FirstLine.Bucket == 0 && p.StoredResultOf(r).OK() {
		return r.Fingerprint
	}
	return 0
}

// setResultFromCurrentState adds the current state of the operation's SKU or reservation to the result.
func (s *State) setResultFromCurrentState(op *idempotentOp) {
	if op.sku != "" {
		if bucketNo, ok := s.stock.find(op.sku); ok && op.returnsStockLevels {
			s.setStockLevelsResult(bucketNo)
		} else if ok {
			s.setPolicyVersionResult(bucketNo)
		}
		return
	}
	if sale := s.saleFromReceipt(op.reservationID); sale != nil {
		s.setSaleResult(sale)
		return
	}
	h, found := s.findReservation(op.reservationID)
	switch {
	case found:
		s.setReservationResult(h)
	case s.result.Code != allocator.CodeOK: // A rejection needs no reservation.
	case op.kind == allocator.KindChange: // The reservation has ended and was purged.
		s.result.Code = allocator.CodeReservationNotFound
	default: // The sale's receipt was purged before the receipt of this later operation.
		s.result.Reservation = allocator.Reservation{ID: op.reservationID, Status: allocator.StatusConfirmed}
	}
}

// storeResultUnderKey stores the current result in a new record under the operation's key. It does nothing if the
// operation has no key.
func (s *State) storeResultUnderKey(op *idempotentOp) error {
	if op.key == (allocator.Key{}) {
		return nil
	}
	if err := s.checkSequenceNotExhausted(); err != nil {
		return err
	}
	_, probe, _ := s.records.FindByKey(&op.key)
	h, _, r := s.records.Add(&probe, &op.key, op.fingerprint, s.clock.now)
	r.Kind = op.kind
	if s.records.Receipts.ReturnWindow != 0 && op.sku != "" {
		if bucketNo, ok := s.stock.find(op.sku); ok {
			r.FirstLine.Bucket = bucketNo + 1
		}
	}
	stored := s.result
	if len(stored.Reservation.Lines) > maxLinesInStoredResult {
		stored.Reservation = allocator.Reservation{}
	}
	s.encodeBuf = allocator.AppendResult(s.encodeBuf[:0], &stored)
	s.records.StoreResult(h, allocator.NewStoredResult(s.encodeBuf), s.clock.now)
	return nil
}
