package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// After a restore, an administrator re-enters the orders that the backup lacks. Their sale is usually over or sold out,
// so an ordinary reservation would be rejected, and resuming sales would offer their units to the waitlist first.
//
// A re-entered order therefore skips the policy, and requires that all sales are stopped. No buyer competes for the
// units in that state, and no waitlist is served. The order takes only available units, including those of a backorder
// limit. Safety stock is not available, because taking it would change the policy.

// reenterOrder applies an allocator.ReenterOrder. The result and the events are those of a reservation that is confirmed
// at once. A rejection is not stored under the key, so the caller can retry after units have arrived.
func (s *State) reenterOrder(cmd *allocator.Reserve) error {
	h, probe, seen := s.records.FindByKey(&cmd.Key)
	if seen {
		s.replayReenteredOrder(cmd, h)
		return nil
	}
	if s.reassignedToOtherHome(&cmd.Key, &cmd.Buyer) {
		s.result.Code = allocator.CodeHomeShardChanged
		return nil
	}
	lines := resize(&s.linePlanBuf, len(cmd.Lines))
	switch code, lineIndex := s.planReenteredOrder(cmd, lines); code {
	case allocator.CodeOK:
	case allocator.CodeSalesNotStopped:
		s.result.Code = code
		return nil
	default:
		s.rejectReserve(code, cmd, &lines[lineIndex])
		s.addShortagesIfTransferMayHelp(code, lines, nil)
		return nil
	}
	if err := s.createReservation(cmd, &probe, lines); err != nil {
		return err
	}
	s.emitResultAsEvent(allocator.EventReserved)
	confirmation := allocator.Confirm{ID: s.result.Reservation.ID}
	s.resetResult()
	s.confirm(&confirmation)
	s.result.SetFirstID(cmd.FirstID)
	return nil
}

// planReenteredOrder fills in the plan of each line. It returns the rejection with the highest precedence, and the index
// of the first line that has it. It returns allocator.CodeOK if the order can be entered.
func (s *persistentState) planReenteredOrder(cmd *allocator.Reserve, lines []linePlan) (firstCode allocator.Code, lineIndex int) {
	if !s.salesStopGeneration.Stopped() {
		return allocator.CodeSalesNotStopped, 0
	}
	for i := range lines {
		line := &lines[i]
		*line = linePlan{Line: cmd.Lines[i]}
		line.bucket, line.hasBucket = s.stock.find(line.SKU)
		if line.hasBucket && cmd.Buyer != (allocator.BuyerHash{}) {
			line.buyerCounterRef = s.buyerCounters.find(&cmd.Buyer, line.bucket)
		}
		if code := s.validateReenteredLine(line); outranks(code, firstCode) {
			firstCode, lineIndex = code, i
		}
	}
	return firstCode, lineIndex
}

// validateReenteredLine is like validateLine, without the checks of the policy.
func (s *persistentState) validateReenteredLine(line *linePlan) allocator.Code {
	if !line.hasBucket {
		return s.codeForUnknownSKU(line.SKU)
	}
	switch b := s.stock.at(line.bucket); {
	case s.isExhausted(b):
		return allocator.CodeQuantityLimitExceeded
	case b.policy.IsBundle:
		return allocator.CodeSKUHasComponents
	case line.Quantity > b.reservableUnits():
		return allocator.CodeInsufficientStock
	}
	return allocator.CodeOK
}

// replayReenteredOrder returns the order that was entered with the same key, with its current lines. It rejects the
// command if the key belongs to another request.
func (s *State) replayReenteredOrder(cmd *allocator.Reserve, h records.Handle) {
	if p := s.records.Page(h.Slot); p != nil && p.Records[h.RecordIndex].Status != allocator.StatusConfirmed {
		s.result.Code = allocator.CodeKeyReused
		return
	}
	s.replayReserve(cmd, h, false)
	if order := &s.result.Reservation; s.result.Replayed {
		order.Status, order.Ended = allocator.StatusConfirmed, order.Created
	}
}
