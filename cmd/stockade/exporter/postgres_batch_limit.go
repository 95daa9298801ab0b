package exporter

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"stockade/router/api"
)

// A trigger or a statement_timeout can make a large transaction fail every time. The sink therefore halves its batches
// after a timeout. They grow again much more slowly, because each timeout wastes a transaction and restarts the stream.

// batchGrowthDivisor sets the part by which the limit grows after a full batch.
const batchGrowthDivisor = 8

// batchLimit is the number of events or orders that one transaction may write. Its zero value allows maxBatchEvents.
type batchLimit struct{ reduced int }

func (l *batchLimit) current() int { return cmp.Or(l.reduced, maxBatchEvents) }

// recordFailure halves the limit if the transaction of a batch has timed out.
func (l *batchLimit) recordFailure(batchSize int, err error) {
	isTimeout := errors.Is(err, context.DeadlineExceeded) || hasErrorCode(err, codeQueryCanceled) || hasErrorCode(err, codeTransactionTimeout)
	if isTimeout && batchSize > 0 {
		l.reduced = max(1, min(batchSize, l.current())/2)
	}
}

// recordSuccess raises the limit after a full batch. The limit stays during a snapshot, which would start over after each
// timeout. The old orders that follow a snapshot resume instead.
func (l *batchLimit) recordSuccess(batch []api.Event) {
	isOfSnapshot := func(e api.Event) bool {
		return e.Type == api.EventSKU || e.Type == api.EventReservation && !e.Data.FromReceipt
	}
	if l.reduced > 0 && len(batch) >= l.reduced && !slices.ContainsFunc(batch, isOfSnapshot) {
		l.reduced = min(l.reduced+l.reduced/batchGrowthDivisor+1, maxBatchEvents)
	}
}

// maxEventsPerWrite implements limitedSink.
func (p *Postgres) maxEventsPerWrite() int { return p.batchLimit.current() }

// ordersPerCorrection returns the number of orders that one transaction corrects.
func (p *Postgres) ordersPerCorrection() int {
	return min(correctionBatchOrders, p.batchLimit.current())
}
