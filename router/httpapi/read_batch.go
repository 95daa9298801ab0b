package httpapi

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/history"
	"stockade/router/problems"
)

// This file serves the batches of turns and of purchase tokens. Each item takes the path of its single request.

// readTurnBatch handles POST /v1/turns/batch.
func readTurnBatch(c *call, body *api.TurnBatchRequest) error {
	items := body.Turns
	for i := range items {
		c.rejectItem(i, c.authorizeSKU(items[i].SKU))
	}
	_, indexes := admitValidItems(c, items)
	if err := c.Router.CheckTimeToStart(c.ctx, len(indexes)); err != nil {
		return err
	}
	batch := newReadBatch(c, &turnBatchFormat, len(items))
	return batch.start(indexes, func(i int, done func(api.Availability, error)) {
		c.Router.AvailabilityAsync(c.ctx, router.AvailabilityQuery{SKU: items[i].SKU, BuyerID: items[i].BuyerID}, done)
	})
}

// createPurchaseTokenBatch handles POST /v1/tokens/batch.
func createPurchaseTokenBatch(c *call, body *api.PurchaseTokenBatchRequest) error {
	items := body.Tokens
	for i := range items {
		c.rejectItem(i, c.authorizePurchaseToken(&items[i]))
	}
	valid, indexes := admitValidItems(c, items)
	// A token for a limit group needs no read, so it is never shed.
	if !slices.ContainsFunc(valid, func(r api.PurchaseTokenRequest) bool { return r.LimitGroup != "" }) {
		if err := c.Router.CheckTimeToStart(c.ctx, len(indexes)); err != nil {
			return err
		}
	}
	batch := newReadBatch(c, &tokenBatchFormat, len(items))
	batch.onProblem = func(i int, code string) { c.countMissedPurchaseToken(items[i].SKU, code) }
	return batch.start(indexes, func(i int, done func(api.PurchaseToken, error)) {
		c.Router.PurchaseTokenAsync(c.ctx, &items[i], done)
	})
}

// countMissedPurchaseToken adds a request for a purchase token to the missed demand if the SKU was sold out.
func (c *call) countMissedPurchaseToken(sku, code string) {
	if sku != "" && code == history.CodeInsufficientStock {
		c.History.CountOtherMissedDemand(sku, c.record.startedAt)
	}
}

// readBatchFormat describes the JSON of a batch whose items have results of type T.
type readBatchFormat[T any] struct {
	itemOp        string // The operation that serves a single item.
	itemsPointer  string // The JSON Pointer of an item, without its index.
	successPrefix string // The JSON that precedes the value of a result.
	appendValue   func([]byte, *T) []byte
}

var (
	turnBatchFormat = readBatchFormat[api.Availability]{
		itemOp: opAvailability, itemsPointer: "/turns/",
		successPrefix: `{"status":200,"availability":`, appendValue: appendAvailability,
	}
	tokenBatchFormat = readBatchFormat[api.PurchaseToken]{
		itemOp: opCreatePurchaseToken, itemsPointer: "/tokens/",
		successPrefix: `{"status":201,"token":`, appendValue: appendPurchaseToken,
	}
)

// readBatch collects the outcomes of a batch's items, and writes one result per item in the order of the request.
type readBatch[T any] struct {
	call      *call
	format    *readBatchFormat[T]
	onProblem func(index int, code string) // It may be nil.
	outcomes  []readOutcome[T]
	running   atomic.Int64
}

type readOutcome[T any] struct {
	value T
	err   error
}

func newReadBatch[T any](c *call, format *readBatchFormat[T], size int) *readBatch[T] {
	b := &readBatch[T]{call: c, format: format, outcomes: make([]readOutcome[T], size)}
	for i, err := range c.decoder.BatchItemErrors {
		b.outcomes[i].err = err
	}
	return b
}

// start starts the items with the given indexes, and schedules the response when all of them have ended.
func (b *readBatch[T]) start(indexes []int, startItem func(index int, done func(T, error))) error {
	b.running.Store(int64(len(indexes)) + 1) // The loop counts too, because the response releases the call.
	for _, i := range indexes {
		startItem(i, func(value T, err error) {
			b.outcomes[i] = readOutcome[T]{value: value, err: err}
			b.endOne()
		})
	}
	b.endOne()
	return errResponsePending
}

func (b *readBatch[T]) endOne() {
	if b.running.Add(-1) == 0 {
		b.call.scheduleResponder(b.write)
	}
}

// write sends the response, and counts the items in the metrics.
func (b *readBatch[T]) write() error {
	c := b.call
	out := append(slices.Grow(c.out[:0], typicalResultBytes*len(b.outcomes)), `{"results":[`...)
	countByCode := make(map[string]int)
	encoded := make(map[string]*encodedRejection) // The previous rejection for each SKU.
	succeeded := 0
	for i := range b.outcomes {
		if i > 0 {
			out = append(out, ',')
		}
		if outcome := &b.outcomes[i]; outcome.err == nil {
			out = append(out, b.format.successPrefix...)
			out = b.format.appendValue(out, &outcome.value)
			out = append(out, '}')
			succeeded++
			continue
		}
		var code string
		out, code = b.appendFailure(out, i, encoded)
		if code == problems.Internal && countByCode[code] == 0 { // Log only one error, because a batch can have a thousand items.
			c.logInternalItemError(b.outcomes[i].err)
		}
		countByCode[code]++
		if b.onProblem != nil {
			b.onProblem(i, code)
		}
	}
	c.Metrics.countBatchItems(c.route.op, codeOK, succeeded)
	for code, count := range countByCode {
		c.Metrics.countBatchItems(c.route.op, c.recordedCode(code), count)
	}
	out = append(out, `]}`...)
	c.out = out
	c.write(http.StatusOK, jsonType)
	return nil
}

// appendFailure appends the result of an item that has failed, and returns its code. After a sellout, all items of a SKU
// have the same result, so it reuses or replaces the rejection in encoded.
func (b *readBatch[T]) appendFailure(out []byte, index int, encoded map[string]*encodedRejection) ([]byte, string) {
	err := b.outcomes[index].err
	rejection, isRejected := errors.AsType[*router.Rejection](err)
	if isRejected {
		if previous := encoded[string(rejection.SKU)]; previous != nil && rejection.Repeats(previous.rejection) {
			return append(out, previous.result...), previous.code
		}
	}
	pointer := b.format.itemsPointer + strconv.Itoa(index)
	p := problems.Describe(err, problems.Origin{IDSalt: b.call.idSalt, Op: b.format.itemOp, BatchItemPointer: pointer, SafeToRetry: true})
	start := len(out)
	out = appendProblemResult(out, p)
	if isRejected && len(p.Errors) == 0 { // Field errors contain the index of their item.
		encoded[string(rejection.SKU)] = &encodedRejection{rejection: rejection, code: p.Code, result: out[start:]}
	}
	return out, p.Code
}
