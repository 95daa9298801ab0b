package exporter

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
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
	limit.recordSuccess(1, cursorIn('a', 0))
	expect("a full batch of a snapshot", 1)
	limit.recordSuccess(1, cursorIn('a', 9))
	expect("a full batch", 2)
	limit.recordSuccess(1, cursorIn('a', 9))
	expect("a smaller batch", 2)
	for range 100 {
		limit.recordSuccess(limit.current(), cursorIn('a', 9))
	}
	expect("many full batches", maxBatchEvents)
}
