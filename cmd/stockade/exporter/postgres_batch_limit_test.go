package exporter

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"stockade/router/api"
)

func TestBatchLimit(t *testing.T) {
	var limit batchLimit
	expect := func(situation string, want int) {
		t.Helper()
		if got := limit.current(); got != want {
			t.Errorf("after %s, the limit is %d, want %d", situation, got, want)
		}
	}
	limit.recordFailure(1000, errors.New("connection refused"))
	expect("another error", maxBatchEvents)
	limit.recordFailure(0, context.DeadlineExceeded)
	expect("a timeout without events", maxBatchEvents)
	limit.recordFailure(1000, &pgconn.PgError{Code: codeQueryCanceled})
	expect("a statement timeout", 500)
	limit.recordFailure(500, &pgconn.PgError{Code: codeTransactionTimeout})
	expect("a transaction timeout", 250)
	limit.recordFailure(1, context.DeadlineExceeded)
	expect("the timeout of one event", 1)
	batchOf := func(count int, eventType api.EventType) []api.Event {
		return slices.Repeat([]api.Event{{Type: eventType, Cursor: recoveryCursorIn('a', 9)}}, count)
	}
	limit.recordSuccess(batchOf(1, api.EventSKU))
	limit.recordSuccess(batchOf(1, api.EventReservation))
	expect("full batches of a snapshot", 1)
	limit.recordSuccess(batchOf(1, api.EventConfirmed))
	expect("a full batch of the retained events before a snapshot", 2)
	limit.recordSuccess(batchOf(1, api.EventConfirmed))
	expect("a smaller batch", 2)
	for range 100 {
		limit.recordSuccess(batchOf(limit.current(), api.EventConfirmed))
	}
	expect("many full batches", maxBatchEvents)
}
