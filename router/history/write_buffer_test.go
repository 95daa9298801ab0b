package history

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"stockade/internal/testutil/simtime"
)

// sendCatalogCounts sends a store one reservation and one rejection for each of the given number of SKUs.
func sendCatalogCounts(t *testing.T, s *Store, skus int) {
	t.Helper()
	r := NewRecorder(Config{ProcessName: "n1"})
	for i := range skus {
		r.CountResponse(fmt.Sprint("c-", i), codeOK, time.Unix(60, 0))
		r.CountResponse(fmt.Sprint("c-", i), CodeInsufficientStock, time.Unix(60, 0))
	}
	batch := r.takeBatch()
	batch.AuditRecords = []AuditRecord{{ID: "x"}}
	if _, err := s.HandleRequest(t.Context(), encodeMessage(request{Write: batch})); err != nil {
		t.Fatal(err)
	}
}

// rowsOnDisk returns the rows of the first SKU that would survive a crash.
func rowsOnDisk(t *testing.T, s *Store) (rows []Row) {
	t.Helper()
	err := s.view(func(tx *bbolt.Tx) error {
		found, err := newScanner(tx, &RowQuery{To: 3600}).read(t.Context(), "c-0")
		rows = found["n1"]
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// TestWriteBufferIsFlushed buffers two large batches, and checks each trigger of a flush.
func TestWriteBufferIsFlushed(t *testing.T) {
	for name, write := range map[string]func(*Store) error{
		"a minute": func(*Store) error { time.Sleep(maxBufferDelay + time.Second); return nil },
		"rows":     func(s *Store) error { _, err := s.storedRows(&RowQuery{SKU: "other"}); return err },
		"totals": func(s *Store) error {
			_, err := s.HandleRequest(context.Background(), encodeMessage(request{SKUPage: &SKUPageQuery{}}))
			return err
		},
		"too many": func(s *Store) error {
			return s.receiveBatch(&Batch{Series: append(batchWithSKUs(largeCatalogSeriesThreshold).Series, Series{Key{"hat", "n2"}, make([]Row, maxBufferedRows)})})
		},
		"a restart": func(s *Store) error {
			if err := s.Close(); err != nil {
				return err
			}
			return s.open()
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				s := openStore(t, t.TempDir())
				defer s.Close()
				sendCatalogCounts(t, s, largeCatalogSeriesThreshold+1)
				sendCatalogCounts(t, s, largeCatalogSeriesThreshold+1)
				if records, err := s.ReadAuditLog(t.Context(), &AuditQuery{Before: AuditCursorAt(1), Limit: 9}); err != nil || len(records) != 1 || rowsOnDisk(t, s) != nil {
					t.Errorf("the file has the audit records %v and the rows %v (error %v), want one record and no rows", records, rowsOnDisk(t, s), err)
				}
				err := write(s)
				if want := []Row{{At: 60, Responses: ResponseCounts{codeOK: 2, CodeInsufficientStock: 2}}}; err != nil || !reflect.DeepEqual(rowsOnDisk(t, s), want) {
					t.Errorf("after the flush, the file has %+v (error %v), want %+v", rowsOnDisk(t, s), err, want)
				}
			})
		})
	}
}

// TestSmallBatchIsNotBuffered checks that the counts of a flash sale with few SKUs are written immediately.
func TestSmallBatchIsNotBuffered(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer s.Close()
	sendCatalogCounts(t, s, largeCatalogSeriesThreshold)
	if rows := rowsOnDisk(t, s); len(rows) != 1 {
		t.Errorf("the file has the rows %+v, want one row", rows)
	}
}

// TestClosedStoreRejectsBatch uses a batch that an open store would only buffer.
func TestClosedStoreRejectsBatch(t *testing.T) {
	s, err := OpenStore(t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if err := s.receiveBatch(&Batch{Series: make([]Series, largeCatalogSeriesThreshold+1)}); err == nil {
		t.Error("the closed store acknowledged a batch that it cannot save")
	}
}
