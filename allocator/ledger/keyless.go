package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// A shipment or a return of a whole order needs no idempotency key, because its retry finds no units left. That stops being
// true when the order gets such units again. The ledger then cannot distinguish a retry from a new request, so it requires a key.

// rejectIfMayRepeatShipment rejects the shipment of the selected units if an earlier shipment of the order was canceled. It
// reports whether it did.
func (s *State) rejectIfMayRepeatShipment(sale *loadedSale) bool {
	return s.requireKeyIf(sale.hasCanceledShipment() && sale.hasLine(selectsUnshipped))
}

// rejectIfMayRepeatReturn rejects the return of the selected units if the order has had a return of the same kind, which
// may have come before a shipment or its cancellation. It reports whether it did.
func (s *State) rejectIfMayRepeatReturn(sale *loadedSale) bool {
	selectsShipped := func(l saleLine) bool { return l.selectedShipped > 0 }
	returnedShipped := func(l saleLine) bool { return l.progress.ReturnedAfterShipment > 0 }
	returnedUnshipped := func(l saleLine) bool { return l.progress.Returned > l.progress.ReturnedAfterShipment }
	repeatsShipped := sale.hasLine(selectsShipped) && sale.hasLine(returnedShipped)
	repeatsUnshipped := sale.hasLine(selectsUnshipped) && sale.hasLine(returnedUnshipped) && sale.hasCanceledShipment()
	return s.requireKeyIf(repeatsShipped || repeatsUnshipped)
}

func (s *State) requireKeyIf(mayBeRetry bool) (isRejected bool) {
	isRejected = mayBeRetry && s.usesRules13()
	if isRejected {
		s.result.Code = allocator.CodeKeyRequired
	}
	return isRejected
}

func selectsUnshipped(l saleLine) bool { return l.selectedUnshipped > 0 }

func (sale *loadedSale) hasLine(matches func(saleLine) bool) bool {
	return slices.ContainsFunc(sale.lines, matches)
}

func (sale *loadedSale) hasCanceledShipment() bool {
	return sale.orderFlags()&records.OrderFlagShipmentCanceled != 0
}
