package recovery

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// lostData marks an entry whose frame nodeWithLog damages.
var lostData = []byte("this frame is lost")

// nodeWithLog returns a node whose log has an entry for each term. It loses the entry at lostIndex, unless that is zero.
func nodeWithLog(t *testing.T, lostIndex uint64, terms ...uint64) *node {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	n := &node{dir: t.TempDir()}
	dir := filepath.Join(n.dir, "journal")
	log, err := wal.Open(wal.Config{Dir: dir, Shards: 1, SegmentSize: 64 << 10, CachedEntries: 4, WriteTimeout: time.Hour})
	check(err)
	for i, term := range terms {
		entry := &raft.Log{Index: uint64(i + 1), Term: term}
		if entry.Index == lostIndex {
			entry.Data = lostData
		}
		err = errors.Join(err, log.Log(0).StoreLog(entry))
	}
	check(errors.Join(err, log.Close()))
	path := filepath.Join(dir, "000001.log")
	content, err := os.ReadFile(path)
	check(err)
	check(os.WriteFile(path, bytes.ReplaceAll(content, lostData, bytes.ToUpper(lostData)), 0o600))
	n.log, err = wal.Salvage(dir, 1)
	check(err)
	t.Cleanup(func() { closeLogs([]*node{n}) })
	return n
}

// The newest log cannot be replayed, because no disk has its entry 3. It still proves that the former leader's entries 4
// and 5 were replaced.
func TestReplacedEntriesAreNoFallback(t *testing.T) {
	formerLeader := nodeWithLog(t, 0, 1, 1, 1, 1, 1)
	damaged := nodeWithLog(t, 3, 1, 1, 1, 2, 2, 2)
	var r Recovery
	found, err := r.findReplicas([]*node{formerLeader, damaged}, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, candidate := range found {
		if candidate.canStartAt(base{}) {
			if want := (snapshots.LastEntry{Index: 3, Term: 1}); candidate.last != want {
				t.Errorf("the newest complete log ends with %+v, want %+v", candidate.last, want)
			}
			return
		}
	}
	t.Error("no log is complete, want the former leader's")
}
