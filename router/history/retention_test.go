package history

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"stockade/internal/testutil/suite"
)

// smallStore is a store with a size limit of 1 MiB, and a count of what was written to it.
type smallStore struct {
	*Store
	t       *testing.T
	records int
}

const (
	saleStart = int64(1_800_000_000) // The start of an hour.
	week      = int64(7 * 24 * 3600)
)

func openSmallStore(t *testing.T) *smallStore {
	s := openStore(t, t.TempDir())
	t.Cleanup(func() { _ = s.Close() })
	s.maxBytes = 1 << 20
	s.db.Load().NoSync = true
	return &smallStore{Store: s, t: t}
}

// write adds, at one second, one sale for each of the SKUs and audit records of 1 kB each. It then enforces the
// retention limits.
func (s *smallStore) write(at int64, skus, records int) {
	s.t.Helper()
	batch := new(Batch)
	for i := range skus {
		batch.Series = append(batch.Series, Series{Key{fmt.Sprintf("sku-%04d", i), "0"}, []Row{{At: at, Reserved: 1, Sold: 1}}})
	}
	for range records {
		s.records++
		batch.AuditRecords = append(batch.AuditRecords, AuditRecord{ID: fmt.Sprintf("%06d", s.records), At: at * 1000, Op: strings.Repeat("x", 1000)})
	}
	if err := errors.Join(s.WriteBatch(batch, nil), s.EnforceRetention(time.Unix(at+1, 0))); err != nil {
		s.t.Fatal(err)
	}
}

// sold returns the sales of the first SKU in a period.
func (s *smallStore) sold(from, to int64) (units int64) {
	s.t.Helper()
	rows, err := s.storedRows(&RowQuery{SKU: "sku-0000", From: from, To: to})
	if err != nil {
		s.t.Fatal(err)
	}
	for _, row := range rows["0"] {
		units += row.Sold
	}
	return units
}

func (s *smallStore) auditLog() []AuditRecord {
	s.t.Helper()
	records, err := s.ReadAuditLog(s.t.Context(), &AuditQuery{Before: AuditCursorAt((saleStart + week) * 1000), Limit: 1 << 20})
	if err != nil {
		s.t.Fatal(err)
	}
	return records
}

func (s *smallStore) checkSize() {
	s.t.Helper()
	var size int
	err := s.view(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
			size += b.Stats().LeafAlloc
			return nil
		})
	})
	if err != nil || int64(size) > s.maxBytes {
		s.t.Errorf("the data takes %d bytes (error %v), want at most %d", size, err, s.maxBytes)
	}
}

// TestLargeSaleIsCompactedBeforeAnythingIsDeleted writes a sale that fits only with one row per minute.
func TestLargeSaleIsCompactedBeforeAnythingIsDeleted(t *testing.T) {
	suite.Require(t, suite.Slow)
	s := openSmallStore(t)
	s.write(saleStart-week, 1, 1)
	const minutes = 55
	for minute := range int64(minutes) {
		s.write(saleStart+60*minute+7, 300, 1)
	}
	if got := len(s.auditLog()); got != s.records {
		t.Errorf("the audit log has %d entries, want all %d", got, s.records)
	}
	if got := s.sold(0, saleStart+week); got != minutes+1 {
		t.Errorf("the history has %d sales, want all %d", got, minutes+1)
	}
	s.checkSize()
}

// TestLongSaleDeletesOnlyTheOldestSales writes a sale that does not fit even with one row per minute.
func TestLongSaleDeletesOnlyTheOldestSales(t *testing.T) {
	s := openSmallStore(t)
	undo := AuditRecord{ID: "undo change piece", At: (saleStart - week) * 1000}
	if err := s.WriteBatch(&Batch{AuditRecords: []AuditRecord{undo}}, nil); err != nil {
		t.Fatal(err)
	}
	const hours = 20
	for hour := range int64(hours) {
		s.write(saleStart+3600*hour, 1000, 1)
	}
	if got := len(s.auditLog()); got != s.records {
		t.Errorf("the audit log has %d entries, want all %d", got, s.records)
	}
	if pieces, err := s.ReadAuditLog(s.t.Context(), &AuditQuery{Before: AuditCursorAt(saleStart * 1000), UndoChangeID: "change", Limit: 9}); len(pieces) != 1 {
		t.Errorf("found %d undo chunks (error %v), want 1", len(pieces), err)
	}
	oldest, newest := s.sold(0, saleStart+3600), s.sold(saleStart+3600*(hours-3), saleStart+week)
	if oldest != 0 || newest != 3 {
		t.Errorf("the first hour has %d sales and the last three have %d, want 0 and 3", oldest, newest)
	}
	s.checkSize()
}

// TestFloodOfAuditRecordsDeletesOnlyTheOldestRecords writes all records in one hour.
func TestFloodOfAuditRecordsDeletesOnlyTheOldestRecords(t *testing.T) {
	s := openSmallStore(t)
	s.write(saleStart-week, 1, 0)
	for second := range int64(30) {
		s.write(saleStart+second, 1, 50)
		if records := s.auditLog(); len(records) < min(s.records, 100) || records[0].ID != fmt.Sprintf("%06d", s.records) {
			t.Fatalf("the audit log has %d of %d entries, want at least the newest 100", len(records), s.records)
		}
	}
	if got := s.sold(0, saleStart+week); got != 31 {
		t.Errorf("the history has %d sales, want all 31", got)
	}
	s.checkSize()
}
