package history

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"stockade/internal/testutil/simtime"
)

// sendCatalogCounts tells a store of a sale and a refusal of each of so many SKUs.
func sendCatalogCounts(t *testing.T, s *Store, skus int) {
	t.Helper()
	r := NewRecorder(Config{Self: "n1"})
	for i := range skus {
		r.Answered(fmt.Sprint("c-", i), codeOK, time.Unix(60, 0))
		r.Answered(fmt.Sprint("c-", i), Gone, time.Unix(60, 0))
	}
	r.Note(Note{ID: "x"})
	if _, err := s.Answer(t.Context(), encode(request{Keep: r.takeBatch()})); err != nil {
		t.Fatal(err)
	}
}

// rowsOnDisk is what a node would know of the first SKU after it was killed.
func rowsOnDisk(t *testing.T, s *Store) (rows []Row) {
	t.Helper()
	err := s.view(func(tx *bbolt.Tx) error {
		found, err := readRows(tx, &Span{SKU: "c-0", To: 3600})
		rows = found["n1"]
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// TestWriteBufferIsFlushed tells of a catalogue twice, and has each of the reasons to write it.
func TestWriteBufferIsFlushed(t *testing.T) {
	for name, write := range map[string]func(*Store) error{
		"a minute": func(*Store) error { time.Sleep(maxBufferDelay + time.Second); return nil },
		"rows":     func(s *Store) error { _, err := s.Rows(&Span{SKU: "other"}); return err },
		"totals":   func(s *Store) error { _, err := s.Totals(&Totals{}); return err },
		"too many": func(s *Store) error {
			return s.receiveBatch(&Memo{Rows: append(batchWithSKUs(largeCatalogSeries).Rows, Series{Key{"hat", "n2"}, make([]Row, maxBufferedRows)})})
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
				sendCatalogCounts(t, s, largeCatalogSeries+1)
				sendCatalogCounts(t, s, largeCatalogSeries+1)
				if notes, err := s.Notes(&Notes{Before: MarkAt(1), Most: 9}); err != nil || len(notes) != 1 || rowsOnDisk(t, s) != nil {
					t.Errorf("notes must not wait, and rows should: %v, %v, %v", notes, rowsOnDisk(t, s), err)
				}
				err := write(s)
				if want := []Row{{At: 60, Answers: Answers{codeOK: 2, Gone: 2}}}; err != nil || !reflect.DeepEqual(rowsOnDisk(t, s), want) {
					t.Errorf("%+v, %v", rowsOnDisk(t, s), err)
				}
			})
		})
	}
}

// TestSmallBatchIsNotBuffered: the answers of a great rush are on disk as soon as they are told.
func TestSmallBatchIsNotBuffered(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer s.Close()
	if sendCatalogCounts(t, s, largeCatalogSeries); len(rowsOnDisk(t, s)) != 1 {
		t.Error("they are not in the file")
	}
}
