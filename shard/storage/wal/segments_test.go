package wal_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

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
	expectFullSegments(t, cfg, 10)
}

func expectFullSegments(t *testing.T, cfg wal.Config, minCount int) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(cfg.Dir, "*.log"))
	check(t, err)
	if len(paths) < minCount {
		t.Fatalf("the log has %d segments, want at least %d", len(paths), minCount)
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
	beforeCreate func(hasTime func() bool) error
	beforeWrite  func(size int)
	syncedDirs   []string
}

func (h *hookedFiles) SyncDir(dir string) error {
	h.syncedDirs = append(h.syncedDirs, dir)
	return h.OS.SyncDir(dir)
}

func (h *hookedFiles) Create(path string, size int64, hasTime func() bool) error {
	if h.beforeCreate != nil {
		if err := h.beforeCreate(hasTime); err != nil {
			return errors.Join(err, h.OS.Create(path, size/2, nil)) // A full disk takes a part of the file.
		}
	}
	return h.OS.Create(path, size, hasTime)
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

// TestAppendsDoNotWaitForNewSegments fills a segment in two seconds, as a sale at full speed does. Waiting for all pieces
// of a new segment would take longer.
func TestAppendsDoNotWaitForNewSegments(t *testing.T) {
	const diskDelay, appendsPerSegment = 50 * time.Millisecond, 40
	simtime.Test(t, func(t *testing.T) {
		var created, pieces atomic.Int32
		w, err := wal.Open(testConfig(t.TempDir(), &hookedFiles{beforeCreate: func(hasTime func() bool) error {
			for i := 0; i < 64 && hasTime != nil && hasTime(); i++ {
				pieces.Add(1)
				<-time.After(diskDelay)
			}
			created.Add(1)
			<-time.After(2 * diskDelay) // the fsyncs of the file and the directory
			return nil
		}}))
		check(t, err)
		defer func() { check(t, w.Close()) }()
		for i := range 3 * appendsPerSegment {
			began := time.Now()
			if !appendData(t, w.Log(0), testSegment/appendsPerSegment) || time.Since(began) > 0 {
				t.Fatalf("append %d took %v, and the log's failure is %v", i, time.Since(began), w.Failure())
			}
			<-time.After(diskDelay)
		}
		if created.Load() < 4 || pieces.Load() < 30 {
			t.Errorf("the log created %d segments and waited for %d pieces, want at least 4 and 30", created.Load(), pieces.Load())
		}
	})
}

func TestCloseHurriesNewSegment(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		pieces := 0
		w, err := wal.Open(testConfig(t.TempDir(), &hookedFiles{beforeCreate: func(hasTime func() bool) error {
			for ; pieces < 64 && hasTime != nil && hasTime(); pieces++ {
				<-time.After(time.Second)
			}
			return nil
		}}))
		check(t, err)
		appendData(t, w.Log(0), testSegment/4)
		synctest.Wait()
		check(t, w.Close())
		if pieces != 1 {
			t.Errorf("Close waited for %d pieces, want only the one in progress", pieces)
		}
	})
}

func TestInterruptedSegmentIsNotUsed(t *testing.T) {
	cfg := testConfig(t.TempDir(), wal.OS{})
	w, err := wal.Open(cfg)
	check(t, err)
	check(t, w.Close())
	check(t, os.WriteFile(filepath.Join(cfg.Dir, "000002.log"), make([]byte, 1000), 0o600))
	w, err = wal.Open(cfg)
	check(t, err)
	for range 5 {
		appendData(t, w.Log(0), testSegment/4)
	}
	check(t, w.Close())
	expectFullSegments(t, cfg, 2)
}

// TestInheritedSegmentGetsDurableName simulates a kill just before the fsyncs of a new segment. A power loss could remove
// such a file, together with the entries that the next process has written to it.
func TestInheritedSegmentGetsDurableName(t *testing.T) {
	cfg := testConfig(t.TempDir(), wal.OS{})
	w, err := wal.Open(cfg)
	check(t, err)
	check(t, w.Close())
	check(t, os.WriteFile(filepath.Join(cfg.Dir, "000002.log"), make([]byte, testSegment), 0o600))
	files := &hookedFiles{}
	cfg.Files = files
	w, err = wal.Open(cfg)
	check(t, err)
	check(t, w.Close())
	if !slices.Contains(files.syncedDirs, cfg.Dir) {
		t.Errorf("the log synced the directories %q, want %s", files.syncedDirs, cfg.Dir)
	}
}

func TestFullDiskStopsTheLogOnlyWhenItNeedsASegment(t *testing.T) {
	for name, staysFull := range map[string]bool{"stays full": true, "gets room": false} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				var full atomic.Bool
				var failures atomic.Int32
				cfg := testConfig(t.TempDir(), &hookedFiles{beforeCreate: func(func() bool) error {
					if !full.Load() {
						return nil
					}
					failures.Add(1)
					return syscall.ENOSPC
				}})
				var log strings.Builder
				cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
				w, err := wal.Open(cfg)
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
				if !strings.Contains(log.String(), syscall.ENOSPC.Error()) {
					t.Errorf("the log has %q, want the error of the creation", &log)
				}
				expectFullSegments(t, cfg, 1)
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

// The tests of compaction use segments whose pieces have four entries. Log 0 stays idle with six pieces.
const (
	compactedSegment = 1 << 20
	compactedPiece   = compactedSegment / 64
	compactedEntry   = compactedPiece / 4
	idleEntries      = 24
)

// openWithIdleLog returns a WAL that calls beforeWrite, and a function that replaces the only entry of log 1.
func openWithIdleLog(t *testing.T, beforeWrite func(size int)) (w *wal.WAL, cfg wal.Config, churn func()) {
	t.Helper()
	cfg = testConfig(t.TempDir(), &hookedFiles{beforeWrite: beforeWrite})
	cfg.SegmentSize = compactedSegment
	w, err := wal.Open(cfg)
	check(t, err)
	for range idleEntries {
		appendData(t, w.Log(0), compactedEntry)
	}
	return w, cfg, func() {
		last, err := w.Log(1).LastIndex()
		check(t, err)
		appendData(t, w.Log(1), compactedEntry)
		check(t, w.Log(1).DeleteRange(last, last))
	}
}

func expectIdleLog(t *testing.T, cfg wal.Config) {
	t.Helper()
	cfg.Files = wal.OS{}
	w, err := wal.Open(cfg)
	check(t, err)
	for i := range uint64(idleEntries) {
		var entry raft.Log
		check(t, w.Log(0).GetLog(i+1, &entry))
		if len(entry.Data) != compactedEntry {
			t.Errorf("entry %d has %d bytes, want %d", i+1, len(entry.Data), compactedEntry)
		}
	}
	check(t, w.Close())
}

func TestSparseSegmentIsCopiedInPieces(t *testing.T) {
	var pieces, largest int
	w, cfg, churn := openWithIdleLog(t, func(size int) {
		largest = max(largest, size)
		if size >= compactedPiece {
			pieces++
		}
	})
	for range compactedSegment / compactedEntry * 3 / 2 {
		churn()
	}
	check(t, w.Close())
	if want := idleEntries / 4; pieces != want || largest > compactedPiece+2*compactedEntry {
		t.Errorf("%d writes have copies, and the largest has %d bytes, want %d with one piece and at most one append", pieces, largest, want)
	}
	expectIdleLog(t, cfg)
}

func TestCloseDoesNotFinishCompaction(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var pieces atomic.Int32
		w, cfg, churn := openWithIdleLog(t, func(size int) {
			if size >= compactedPiece {
				pieces.Add(1)
				<-time.After(time.Second)
			}
		})
		for pieces.Load() == 0 {
			churn()
			synctest.Wait()
		}
		started := pieces.Load()
		check(t, w.Close())
		if pieces.Load() != started || started == idleEntries/4 {
			t.Errorf("the log copied %d pieces before Close and %d in total, want it to stop early", started, pieces.Load())
		}
		expectIdleLog(t, cfg)
	})
}
