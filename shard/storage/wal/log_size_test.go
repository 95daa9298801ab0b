package wal

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestLogSizes(t *testing.T) {
	store, err := Open(Config{Dir: filepath.Join(t.TempDir(), "wal"), Shards: 1, SegmentSize: 64 << 10, WriteTimeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	log := store.Log(0)
	if bytes, beyond := log.BytesAfter(0), log.LastIndexBeyond(5, 0); bytes != 0 || beyond != 0 {
		t.Errorf("an empty log has %d bytes and exceeds its limit at entry %d, want 0 and 0", bytes, beyond)
	}
	for index := uint64(11); index <= 15; index++ {
		if err := log.StoreLog(&raft.Log{Index: index, Term: 1, Data: make([]byte, 100-entryHeaderLen)}); err != nil {
			t.Fatal(err)
		}
	}
	for index, want := range map[uint64]int64{0: 500, 10: 500, 11: 400, 15: 0, 99: 0} {
		if got := log.BytesAfter(index); got != want {
			t.Errorf("BytesAfter(%d) returned %d, want %d", index, got, want)
		}
	}
	for maxBytes, want := range map[int64]uint64{0: 14, 200: 12, 399: 11, 400: 0} {
		if got := log.LastIndexBeyond(14, maxBytes); got != want {
			t.Errorf("LastIndexBeyond(14, %d) returned %d, want %d", maxBytes, got, want)
		}
	}
}
