package wal_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/storage/simdisk"
	"stockade/shard/storage/wal"
)

const slowFsync = 100 * time.Millisecond

func openSlowWAL(t *testing.T, dir string) (*wal.WAL, *simdisk.Disk) {
	disk := simdisk.New(1, func() time.Duration { return slowFsync })
	j, err := wal.Open(testConfig(dir, disk))
	check(t, err)
	return j, disk
}

// countFsyncs returns how many consecutive fsyncs f waits for.
func countFsyncs(f func()) int {
	began := time.Now()
	f()
	return int(time.Since(began) / slowFsync)
}

func TestVotesShareFsyncs(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		j, _ := openSlowWAL(t, dir)
		// The previous process may have been killed before its fsync, so even an unchanged vote is written once.
		if n := countFsyncs(j.Log(0).Votes().Sync); n == 0 {
			t.Error("the first Sync took no fsync, want it to write the votes again")
		}
		if n := countFsyncs(j.Log(1).Votes().Sync); n != 0 {
			t.Errorf("another Sync without changes took %d fsyncs, want 0", n)
		}
		n := countFsyncs(func() {
			var voting sync.WaitGroup
			for shard := range testShards {
				voting.Go(func() { j.Log(shard).Votes().SetTermAndVote(7, []byte("a")) })
			}
			voting.Wait()
		})
		if n > 4 {
			t.Errorf("the votes of all shards took %d fsyncs, want at most two transactions with two each", n)
		}
		check(t, j.Close())

		j, _ = openSlowWAL(t, dir)
		for shard := range testShards {
			votes := j.Log(shard).Votes()
			term, _ := votes.GetUint64([]byte(wal.KeyCurrentTerm))
			votedTerm, _ := votes.GetUint64([]byte("LastVoteTerm"))
			candidate, _ := votes.Get([]byte("LastVoteCand"))
			if term != 7 || votedTerm != 7 || string(candidate) != "a" {
				t.Errorf("shard %d is in term %d and voted for %q in term %d, want a vote for a in term 7", shard, term, candidate, votedTerm)
			}
		}
		check(t, j.Close())
	})
}

func TestFsyncLatency(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		j, disk := openSlowWAL(t, dir)
		expect := func(what string, want time.Duration) {
			t.Helper()
			if got := j.FsyncLatency(); got != want {
				t.Errorf("%s, the latency is %v, want %v", what, got, want)
			}
		}
		j.Log(0).Votes().SetTermAndVote(1, []byte("a"))
		expect("after a vote", slowFsync)
		<-time.After(time.Minute)
		disk.StallSyncs(true)
		j.ProbeIfIdle()
		<-time.After(3 * time.Second)
		expect("during a stalled probe", 3*time.Second)
		disk.StallSyncs(false)
		<-time.After(time.Minute)
		j.ProbeIfIdle()
		<-time.After(time.Second)
		expect("after the next probe", slowFsync)
		check(t, j.Close())

		j, _ = openSlowWAL(t, dir) // The empty frames must be readable.
		check(t, j.Close())
	})
}

// TestDamagedSizeOfID enlarges the WAL's ID in the votes file. Bolt has no checksum that would reveal the change.
func TestDamagedSizeOfID(t *testing.T) {
	dir, _ := createTestWAL(t)
	path := filepath.Join(dir, "journal", "votes.db")
	content, err := os.ReadFile(path)
	check(t, err)
	sizes := func(value uint32) []byte { // A leaf element ends with the sizes of its key and its value.
		return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, uint32(len("journal"))), value)
	}
	check(t, os.WriteFile(path, bytes.ReplaceAll(content, sizes(16), sizes(16|1<<7)), 0o600))
	_, err = wal.Open(testConfig(dir, nil))
	if damage, ok := errors.AsType[*wal.DamageError](err); !ok || damage.Path != path {
		t.Errorf("Open returned %v, want damage in %s", err, path)
	}
}
