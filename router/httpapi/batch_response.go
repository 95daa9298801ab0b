package httpapi

import (
	"errors"
	"net/http"
	"strconv"
	"sync"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// batchResponse collects the outcomes of a batch of reservations or actions, and writes one result per item in the
// order of the request. It implements router.BatchReceiver.
//
// A large outcome is encoded when it arrives, and truncated if the response is already large, so that a batch never
// holds many large reservations. The other outcomes are encoded at the end, because they arrive on goroutines that
// all requests share.
type batchResponse struct {
	call          *call
	successStatus int
	originOf      func(index int) problems.Origin
	reserveItems  []api.ReserveBatchItem // It is nil for a batch of actions.
	entries       []batchEntry
	indexes       []int         // The index in entries of each item that was submitted to the router.
	finished      chan struct{} // If it is not nil, it is closed when all items have ended.

	mu          sync.Mutex // It guards the following fields while outcomes arrive.
	largeBytes  int        // The total size of the encoded large outcomes.
	succeeded   int
	internalErr error
}

// batchEntry holds the outcome of one item, or its encoded result if the outcome is large.
type batchEntry struct {
	outcome router.BatchOutcome
	encoded []byte
}

// newBatchResponse returns the response to a batch of the given size, in which the items with the given indexes are
// valid.
func (c *call) newBatchResponse(size int, indexes []int, successStatus int) *batchResponse {
	r := &batchResponse{call: c, successStatus: successStatus, entries: make([]batchEntry, size), indexes: indexes}
	for i, err := range c.decoder.BatchItemErrors {
		r.entries[i].outcome.Err = err
	}
	return r
}

// Finish implements router.BatchReceiver.
func (r *batchResponse) Finish(err error) {
	if r.finished != nil {
		close(r.finished)
	}
	r.call.scheduleResponder(func() error {
		if err != nil {
			return r.call.rejectBatch(err, len(r.indexes))
		}
		return r.write()
	})
}

// Receive implements router.BatchReceiver.
func (r *batchResponse) Receive(submittedIndex int, outcome router.BatchOutcome) {
	index := r.indexes[submittedIndex]
	entry := &r.entries[index]
	entry.outcome = outcome
	if !canBeTruncated(&entry.outcome) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	encoded := r.appendResult(nil, index, r.largeBytes > maxUntruncatedBatchBytes)
	*entry = batchEntry{encoded: encoded}
	r.largeBytes += len(encoded)
}

// canBeTruncated reports whether an outcome has more lines or shortages than a truncated result keeps.
func canBeTruncated(outcome *router.BatchOutcome) bool {
	lines := len(outcome.Reservation.Lines)
	if outcome.Err == nil {
		return lines > maxTruncatedLines
	}
	if rejection, ok := errors.AsType[*router.Rejection](outcome.Err); ok {
		lines = max(lines, len(rejection.Reservation.Lines), len(rejection.Shortages))
	}
	return lines > maxTruncatedLines
}

// write sends the response. All items must have their outcomes.
func (r *batchResponse) write() error {
	c := r.call
	c.out = append(c.out[:0], `{"results":[`...)
	for i := range r.entries {
		if i > 0 {
			c.out = append(c.out, ',')
		}
		if encoded := r.entries[i].encoded; encoded != nil {
			c.out = append(c.out, encoded...)
		} else {
			c.out = r.appendResult(c.out, i, false)
		}
	}
	c.out = append(c.out, `]}`...)
	c.Metrics.countBatchItems(c.route.op, codeOK, r.succeeded)
	if r.internalErr != nil { // Log only one error, because a batch can have a thousand items.
		c.Log.Error("internal error in batch item", "operation", c.operationName(), "request_id", c.requestID(), "error", r.internalErr)
	}
	c.write(http.StatusOK, jsonType)
	return nil
}

// appendResult appends the result of an item, which is either a reservation or a problem. It also counts the item in
// the metrics and the sales history.
func (r *batchResponse) appendResult(b []byte, index int, truncate bool) []byte {
	c, outcome := r.call, &r.entries[index].outcome
	var request *api.ReserveRequest
	if r.reserveItems != nil {
		request = &r.reserveItems[index].ReserveRequest
	}
	if outcome.Err == nil {
		r.succeeded++
		if !outcome.Replayed {
			c.recordInSalesHistory(request, codeOK, outcome)
		}
		return r.appendSuccess(b, outcome, truncate)
	}
	p := problems.Describe(outcome.Err, r.originOf(index))
	c.recordInSalesHistory(request, p.Code, &router.BatchOutcome{Err: outcome.Err})
	c.Metrics.countBatchItems(c.route.op, p.Code, 1)
	if p.Code == problems.Internal {
		r.internalErr = outcome.Err
	}
	if truncate {
		truncateProblem(p)
	}
	b = strconv.AppendInt(append(b, `{"status":`...), int64(p.Status), 10)
	b = appendProblem(append(b, `,"problem":`...), p)
	return append(b, '}')
}

// appendSuccess appends the result of an item that succeeded.
func (r *batchResponse) appendSuccess(b []byte, outcome *router.BatchOutcome, truncate bool) []byte {
	b = strconv.AppendInt(append(b, `{"status":`...), int64(r.successStatus), 10)
	if outcome.Replayed {
		b = append(b, `,"replayed":true`...)
	}
	b = append(b, `,"reservation":`...)
	if truncate {
		truncated := truncateReservation(outcome.Reservation)
		b = appendTruncatedMarker(appendReservation(b, r.call.idSalt, &truncated))
	} else {
		b = appendReservation(b, r.call.idSalt, &outcome.Reservation)
	}
	return append(b, '}')
}
