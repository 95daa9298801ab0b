package history

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"stockade/internal/testutil/simtime"
)

// tellCatalogue tells a store of a sale and a refusal of each of so many SKUs.
func tellCatalogue(t *testing.T, s *Store, skus int) {
	t.Helper()
	r := NewRecorder(Config{Self: "n1"})
	for i := range skus {
		r.Answered(fmt.Sprint("c-", i), sold, time.Unix(60, 0))
		r.Answered(fmt.Sprint("c-", i), Gone, time.Unix(60, 0))
	}
	r.Note(Note{ID: "x"})
	if _, err := s.Answer(t.Context(), encode(question{Keep: r.take()})); err != nil {
		t.Fatal(err)
	}
}

// inFile is what a node would know of the first SKU after it was killed.
func inFile(t *testing.T, s *Store) (rows []Row) {
	t.Helper()
	err := s.view(func(tx *bbolt.Tx) error {
		found, err := rowsIn(tx, &Span{SKU: "c-0", To: 3600})
		rows = found["n1"]
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// TestHeard tells of a catalogue twice, and has each of the reasons to write it.
func TestHeard(t *testing.T) {
	for name, write := range map[string]func(*Store) error{
		"a minute": func(*Store) error { time.Sleep(heardFor + time.Second); return nil },
		"rows":     func(s *Store) error { _, err := s.Rows(&Span{SKU: "other"}); return err },
		"totals":   func(s *Store) error { _, err := s.Totals(&Totals{}); return err },
		"too many": func(s *Store) error {
			return s.hear(&Memo{Rows: append(manySKUs(manySeries).Rows, Series{Key{"hat", "n2"}, make([]Row, maxRows)})})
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
				tellCatalogue(t, s, manySeries+1)
				tellCatalogue(t, s, manySeries+1)
				if notes, err := s.Notes(&Notes{Before: MarkAt(1), Most: 9}); err != nil || len(notes) != 1 || inFile(t, s) != nil {
					t.Errorf("notes must not wait, and rows should: %v, %v, %v", notes, inFile(t, s), err)
				}
				err := write(s)
				if want := []Row{{At: 60, Answers: Answers{sold: 2, Gone: 2}}}; err != nil || !reflect.DeepEqual(inFile(t, s), want) {
					t.Errorf("%+v, %v", inFile(t, s), err)
				}
			})
		})
	}
}

// TestFewDoNotWait: the answers of a great rush are on disk as soon as they are told.
func TestFewDoNotWait(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer s.Close()
	if tellCatalogue(t, s, manySeries); len(inFile(t, s)) != 1 {
		t.Error("they are not in the file")
	}
}
