package client

import (
	"errors"

	"stockade/router/api"
)

// A response omits an empty list and the first revision, whereas a request without them means "all" or "unchecked". This
// file keeps a caller who passes on such a value from getting the second meaning.

var (
	errEmptyLines = errors.New("the list of lines is empty, and a request without lines would apply to the whole reservation: " +
		"skip the call if len(lines) is 0, or pass nil to select all units")
	errEmptyCart = errors.New("the list of lines is empty, and a cart needs at least one line: " +
		"call Cancel to release all units, or set Lines to nil to keep them")
)

// firstRevision is the revision of a reservation that was never changed.
const firstRevision = 1

// checkLines returns an error if an action has a list of lines that is empty but not nil. Such a list usually comes from a
// filter that matched nothing, but the request would omit it.
func checkLines(a *api.Action) error {
	switch {
	case a.Lines == nil || len(a.Lines) > 0:
		return nil
	case a.Op == api.ActionExchange: // An exchange without lines only removes units, as its caller meant.
		return nil
	case a.Op == api.ActionChange:
		return errEmptyCart
	}
	return errEmptyLines
}

// completeReservation sets the omitted lists of a response, and the omitted revision of a reservation that can still be
// changed. It accepts nil.
func completeReservation(r *api.Reservation) {
	if r == nil {
		return
	}
	replaceNilLists(&r.Lines, &r.Shipped, &r.Returned, &r.Backordered)
	if r.Status == api.StatusReserved && r.Revision == 0 {
		r.Revision = firstRevision
	}
}

// completeEvent sets the omitted lists of an event. It sets no revision, because an event must encode as it was received.
func completeEvent(e *api.Event) {
	if r := e.Data.Reservation; r != nil {
		replaceNilLists(&r.Lines, &r.Shipped, &r.Returned, &r.Backordered)
	}
	if r := e.Data.Receipt; r != nil {
		replaceNilLists(&r.Lines, &r.Shipped, &r.Returned, &r.Backordered)
	}
}

// replaceNilLists makes nil lists empty, without an allocation. Do not pass Unshipped, whose nil means "unknown".
func replaceNilLists(lists ...*[]api.Line) {
	for _, list := range lists {
		if *list == nil {
			*list = []api.Line{}
		}
	}
}
