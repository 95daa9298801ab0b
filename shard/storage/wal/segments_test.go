package wal_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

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
