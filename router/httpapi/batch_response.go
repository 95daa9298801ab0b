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
// order of the request.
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

func (c *call) newBatchResponse(items, successStatus int) *batchResponse {
	return &batchResponse{call: c, successStatus: successStatus, entries: make([]batchEntry, items)}
}

// receive records the outcome of an item. It is a router.OutcomeReceiver.
func (r *batchResponse) receive(index int, outcome router.BatchOutcome) {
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
func (r *batchResponse) write() {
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
