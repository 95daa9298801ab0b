package wal_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/platform"
	"stockade/internal/testutil/simtime"
	"stockade/shard/storage/wal"
)

// TestSegmentsKeepTheirSize fills segments with entries of many sizes. A segment that grows would fail on a full disk.
func TestSegmentsKeepTheirSize(t *testing.T) {
	cfg := testConfig(t.TempDir(), wal.OS{})
	// The first frame of a segment lists all live segments. As in production, that list must leave room for the next frame,
	// which may also carry the copies from a sparse segment.
	cfg.SegmentSize = 4 << 10
	w, err := wal.Open(cfg)
	check(t, err)
	for i := range 800 {
		check(t, w.Log(0).StoreLog(&raft.Log{Index: uint64(i + 1), Term: 1, Data: make([]byte, i%50)}))
	}
	check(t, w.Close())
	paths, err := filepath.Glob(filepath.Join(cfg.Dir, "*.log"))
	check(t, err)
	if len(paths) < 10 {
		t.Fatalf("the log has %d segments, want at least 10", len(paths))
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		check(t, err)
		if info.Size() != int64(cfg.SegmentSize) {
			t.Errorf("%s has %d bytes, want %d", path, info.Size(), cfg.SegmentSize)
		}
	}
}

// hookedFiles is the real file system with hooks, which may be nil.
type hookedFiles struct {
	wal.OS
	beforeCreate func() error
	beforeWrite  func(size int)
}

func (h *hookedFiles) Create(path string, size int64) error {
	if h.beforeCreate != nil {
		if err := h.beforeCreate(); err != nil {
			return err
		}
	}
	return h.OS.Create(path, size)
}

func (h *hookedFiles) Open(path string) (wal.File, error) {
	f, err := h.OS.Open(path)
	if err != nil || h.beforeWrite == nil {
		return f, err
	}
	return hookedFile{f, h.beforeWrite}, nil
}

type hookedFile struct {
	wal.File
	beforeWrite func(size int)
}

func (f hookedFile) WriteAt(b []byte, at int64) (int, error) {
	f.beforeWrite(len(b))
	return f.File.WriteAt(b, at)
}

// appendData appends an entry of the given size, and reports whether it became durable.
func appendData(t *testing.T, log *wal.Log, size int) (ok bool) {
	t.Helper()
	last, err := log.LastIndex()
	check(t, err)
	var done sync.WaitGroup
	done.Go(func() { // A failure ends the goroutine.
		ok = log.StoreLog(&raft.Log{Index: last + 1, Term: 1, Data: make([]byte, size)}) == nil
	})
	done.Wait()
	return ok
}

func TestAppendsDoNotWaitForNewSegments(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var created atomic.Int32
		w, err := wal.Open(testConfig(t.TempDir(), &hookedFiles{beforeCreate: func() error {
			created.Add(1)
			<-time.After(10 * time.Second)
			return nil
		}}))
		check(t, err)
		defer func() { check(t, w.Close()) }()
		for i := range 100 { // A segment lasts about 30 seconds.
			began := time.Now()
			if !appendData(t, w.Log(0), testSegment/32) || time.Since(began) > 0 {
				t.Fatalf("append %d took %v, and the log's failure is %v", i, time.Since(began), w.Failure())
			}
			<-time.After(time.Second)
		}
		if created.Load() < 4 {
			t.Errorf("the log created %d segments, want at least 4", created.Load())
		}
	})
}

func TestFullDiskStopsTheLogOnlyWhenItNeedsASegment(t *testing.T) {
	for name, staysFull := range map[string]bool{"stays full": true, "gets room": false} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				var full atomic.Bool
				var failures atomic.Int32
				w, err := wal.Open(testConfig(t.TempDir(), &hookedFiles{beforeCreate: func() error {
					if !full.Load() {
						return nil
					}
					failures.Add(1)
					return syscall.ENOSPC
				}}))
				check(t, err)
				full.Store(true)
				for range 3 {
					if !appendData(t, w.Log(0), testSegment/4) {
						t.Fatalf("an append to the first segment failed: %v", w.Failure())
					}
					synctest.Wait()
				}
				if failures.Load() != 1 {
					t.Fatalf("%d creations failed, want 1", failures.Load())
				}
				full.Store(staysFull)
				ok := appendData(t, w.Log(0), testSegment/4)
				if ok == staysFull || errors.Is(w.Failure(), syscall.ENOSPC) != staysFull {
					t.Errorf("the append that needs a segment returned %v, and the log's failure is %v", ok, w.Failure())
				}
				check(t, w.Close())
				synctest.Wait()
			})
		})
	}
}

func TestSparseSegmentIsCopiedInPieces(t *testing.T) {
	const entryBytes, liveEntries = platform.PieceBytes / 8, 24
	var writes []int
	cfg := testConfig(t.TempDir(), &hookedFiles{beforeWrite: func(size int) { writes = append(writes, size) }})
	cfg.SegmentSize = 16 * platform.PieceBytes
	w, err := wal.Open(cfg)
	check(t, err)
	for range liveEntries {
		appendData(t, w.Log(0), entryBytes)
	}
	for i := range uint64(3 * cfg.SegmentSize / entryBytes) {
		appendData(t, w.Log(1), entryBytes)
		check(t, w.Log(1).DeleteRange(i, i))
	}
	check(t, w.Close())
	if largest := slices.Max(writes); largest < platform.PieceBytes || largest > platform.PieceBytes+3*entryBytes {
		t.Errorf("the largest write has %d bytes, want one piece of copies and at most one append", largest)
	}

	w, err = wal.Open(cfg)
	check(t, err)
	for i := range uint64(liveEntries) {
		var entry raft.Log
		check(t, w.Log(0).GetLog(i+1, &entry))
		if len(entry.Data) != entryBytes {
			t.Errorf("entry %d has %d bytes, want %d", i+1, len(entry.Data), entryBytes)
		}
	}
	check(t, w.Close())
}
