package history

import (
	"bytes"
	"errors"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"

	"go.etcd.io/bbolt"

	"stockade/internal/platform"
)

var fillerBucket = []byte("filler")

func (s *smallStore) putFiller(value []byte) {
	noError(s.t, s.update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucket(fillerBucket)
		if err != nil {
			return err
		}
		return b.Put(fillerBucket, value)
	}))
}

// addFreePages leaves free pages that take disk space.
func (s *smallStore) addFreePages(size int) {
	s.putFiller(make([]byte, size))
	noError(s.t, s.update(deleteHour(fillerBucket)))
}

func TestReleasedFileIsIntact(t *testing.T) {
	const hours, skus = 20, 500
	s := openSmallStore(t)
	s.maxBytes = DefaultMaxBytes
	for hour := range int64(hours) {
		s.write(saleStart+hour*secondsPerHour, skus, 1)
		s.addFreePages(100 << 10)
		noError(t, s.releaseFreePages(0)) // The next hour fills the holes.
	}
	if size, inUse := s.fileUsage(); size > inUse+16<<10 {
		t.Errorf("the file takes %d bytes, want about the %d that are in use", size, inUse)
	}
	noError(t, s.Close())
	s.Store = openStore(t, filepath.Dir(s.path))
	noError(t, s.releaseFreePages(0))
	noError(t, s.view(func(tx *bbolt.Tx) (err error) {
		for problem := range tx.Check() {
			err = errors.Join(err, problem)
		}
		return err
	}))
	var sold int64
	noError(t, s.view(func(tx *bbolt.Tx) (err error) {
		for _, hour := range listHourBuckets(tx, []byte{kindSecondRows}, 0, endOfTime) {
			err = errors.Join(err, tx.Bucket(hour).ForEach(func(_, value []byte) error {
				rows, err := decodeRows(value)
				for _, row := range rows {
					sold += row.Sold
				}
				return err
			}))
		}
		return err
	}))
	if records := len(s.auditLog()); sold != hours*skus || records != hours {
		t.Errorf("got %d sales and %d audit records, want %d and %d", sold, records, hours*skus, hours)
	}
}

// TestReleaseRetainsWorkingSpace checks that existing holes do not count as retained space.
func TestReleaseRetainsWorkingSpace(t *testing.T) {
	const retained = 256 << 10
	s := openSmallStore(t)
	s.addFreePages(4 << 20)
	s.write(saleStart, 1, 0)
	noError(t, s.releaseFreePages(0))
	s.addFreePages(8 << 20) // It does not fit into the holes, so it follows them.
	noError(t, s.releaseFreePages(retained))
	_, inUse := s.fileUsage()
	if got := s.size() - inUse; got < retained || got > 2*retained {
		t.Errorf("the free pages take %d bytes, want about %d", got, retained)
	}
}

// TestReleaseWaitsForReaders checks that a reader keeps the pages that were freed after it began.
func TestReleaseWaitsForReaders(t *testing.T) {
	s := openSmallStore(t)
	s.addFreePages(4 << 20) // A commit that grows the file would wait for the reader.
	want := bytes.Repeat([]byte("x"), 1<<20)
	s.putFiller(want)
	var release sync.WaitGroup
	noError(t, s.view(func(tx *bbolt.Tx) error {
		value := tx.Bucket(fillerBucket).Get(fillerBucket)
		noError(t, s.update(deleteHour(fillerBucket)))
		returned := make(chan struct{}, 1)
		release.Go(func() {
			defer func() { returned <- struct{}{} }()
			if err := s.releaseFreePages(0); err != nil {
				t.Error(err)
			}
		})
		for len(returned) == 0 && s.reopenMu.TryRLock() { // TryRLock fails once the release is waiting.
			s.reopenMu.RUnlock()
			runtime.Gosched()
		}
		if !bytes.Equal(value, want) {
			t.Error("the value has changed under its reader")
		}
		return nil
	}))
	release.Wait()
	if size := s.size(); size >= int64(len(want)) {
		t.Errorf("the file takes %d bytes after the reader has ended, want less than %d", size, len(want))
	}
}

// TestReadFreelistAgreesWithBbolt covers both encodings of the list's length.
func TestReadFreelistAgreesWithBbolt(t *testing.T) {
	const pageBytes = 256 // Small pages keep the file small.
	for _, freePages := range []int{10, math.MaxUint16} {
		dir := t.TempDir()
		db, err := bbolt.Open(filepath.Join(dir, FileName), 0o600, &bbolt.Options{PageSize: pageBytes})
		noError(t, err)
		s := &smallStore{Store: new(Store), t: t}
		s.db.Store(db)
		s.addFreePages(freePages * pageBytes)
		file, err := os.Open(db.Path())
		noError(t, err)
		noError(t, db.View(func(tx *bbolt.Tx) error {
			var want []uint64
			for id := range int(tx.Size() / pageBytes) {
				if page, _ := tx.Page(id); page.Type == "free" {
					want = append(want, uint64(id))
				}
			}
			got, err := readFreelist(file, tx)
			if !slices.Equal(got, want) || len(got) < freePages {
				t.Errorf("got %d free pages, want the %d that bbolt reports, and at least %d", len(got), len(want), freePages)
			}
			return err
		}))
		if err := platform.CheckHoleSupport(file, pageBytes); !errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("for pages smaller than a block, CheckHoleSupport returned %v, want %v", err, errors.ErrUnsupported)
		}
		noError(t, errors.Join(file.Close(), db.Close()))
	}
}
