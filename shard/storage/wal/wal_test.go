package wal_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/testseed"
	"stockade/shard/storage/simdisk"
	"stockade/shard/storage/wal"
)

const (
	testShards  = 3
	testSegment = 16 << 10
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func testConfig(dir string, files wal.Files) wal.Config {
	return wal.Config{
		Dir: filepath.Join(dir, "journal"), Shards: testShards, SegmentSize: testSegment, CachedEntries: 4,
		WriteTimeout: time.Minute, Files: files, Fatal: func(error) {},
	}
}

// crashTest holds a WAL and the expected contents of each log. TestCrashRecovery applies random operations to it,
// and stops it in every way in which a process or a machine can stop.
type crashTest struct {
	t      *testing.T
	random *rand.Rand
	disk   *simdisk.Disk
	dir    string
	j      *wal.WAL
	// possible lists the states that each log may have after a crash: the state of the last acknowledged write, and
	// every state requested since, in order.
	possible [testShards][]logState
	terms    uint64
}

// logState describes a log by the index of its first entry and the terms of its entries, which are all different.
type logState struct {
	first uint64
	terms []uint64
}

func (s logState) last() uint64 { return s.first + uint64(len(s.terms)) - 1 }

func (l *crashTest) open() {
	l.t.Helper()
	j, err := wal.Open(testConfig(l.dir, l.disk))
	check(l.t, err)
	l.j = j
	for shard := range testShards {
		got := readLogState(l.t, j.Log(shard))
		at := slices.IndexFunc(l.possible[shard], func(s logState) bool { return s.first == got.first && slices.Equal(s.terms, got.terms) })
		if at < 0 {
			l.t.Fatalf("shard %d has %v, want one of %v", shard, got, l.possible[shard])
		}
		l.possible[shard] = []logState{got}
	}
}

func readLogState(t *testing.T, log *wal.Log) (s logState) {
	t.Helper()
	first, err := log.FirstIndex()
	check(t, err)
	last, err := log.LastIndex()
	check(t, err)
	if first == 0 {
		return logState{}
	}
	s.first = first
	for i := first; i <= last; i++ {
		var e raft.Log
		check(t, log.GetLog(i, &e))
		if e.Index != i || len(e.Data) != dataLen(e.Term) {
			t.Fatalf("entry %d has index %d and %d bytes, want %d bytes", i, e.Index, len(e.Data), dataLen(e.Term))
		}
		s.terms = append(s.terms, e.Term)
	}
	return s
}

func dataLen(term uint64) int { return int(term*term) % 1900 }

// mutateLog randomly truncates one log and appends to it.
func (l *crashTest) mutateLog(shard int, random *rand.Rand, term uint64) error {
	log, now := l.j.Log(shard), l.possible[shard][len(l.possible[shard])-1]
	if n := uint64(len(now.terms)); n > 0 {
		cut := 1 + random.Uint64N(n)
		switch random.IntN(8) {
		case 0:
			check(l.t, log.DeleteRange(now.last()-cut+1, now.last()))
			now.terms = now.terms[:n-cut]
		case 1, 2:
			check(l.t, log.DeleteRange(now.first, now.first+cut-1))
			now = logState{now.first + cut, now.terms[cut:]}
		}
		if len(now.terms) == 0 {
			now = logState{}
		}
		l.possible[shard] = append(l.possible[shard], now)
	}
	if shard == 0 && random.IntN(30) > 0 {
		return nil // an idle log, which is copied from segment to segment
	}
	if now.first == 0 {
		now.first = 1 + random.Uint64N(1000)
	}
	var entries []*raft.Log
	now.terms = slices.Clone(now.terms)
	for i := range 1 + random.Uint64N(5) {
		entries = append(entries, &raft.Log{Index: now.last() + 1, Term: term + i, Data: make([]byte, dataLen(term+i))})
		now.terms = append(now.terms, term+i)
	}
	l.possible[shard] = append(l.possible[shard], now)
	err := errors.New("StoreLogs did not return")
	var done sync.WaitGroup
	done.Go(func() { err = log.StoreLogs(entries) }) // a failure ends the goroutine
	done.Wait()
	if err == nil {
		l.possible[shard] = []logState{now}
	}
	return err
}

// mutateAll changes all logs concurrently, and reports whether all appends succeeded.
func (l *crashTest) mutateAll() (ok bool) {
	var all sync.WaitGroup
	var errs [testShards]error
	for shard := range testShards {
		random := rand.New(rand.NewPCG(l.random.Uint64(), 0))
		l.terms += 5
		term := l.terms
		all.Go(func() { errs[shard] = l.mutateLog(shard, random, term) })
	}
	all.Wait()
	return errors.Join(errs[:]...) == nil
}

// stop ends the simulated process with a clean close, a kill or a power failure, chosen at random.
func (l *crashTest) stop() {
	to := l.t.TempDir()
	if l.random.IntN(4) == 0 {
		check(l.t, l.j.Close())
		return
	}
	var cut sync.WaitGroup
	cut.Go(l.disk.PowerOff)
	for l.mutateAll() {
	}
	cut.Wait()
	check(l.t, os.CopyFS(to, os.DirFS(l.dir)))
	if l.random.IntN(3) == 0 { // only the process was killed
		disk, err := l.disk.SuccessorAfterKill(l.dir, to)
		check(l.t, err)
		l.disk = disk
	} else {
		_, err := l.disk.ApplyPowerFailure(l.dir, to, l.disk.RandomCrashMode())
		check(l.t, err)
		l.disk = newDisk(l.random.Uint64())
	}
	l.dir = to
}

func newDisk(seed uint64) *simdisk.Disk {
	return simdisk.New(seed, func() time.Duration { return 0 })
}

func TestCrashRecovery(t *testing.T) {
	for seed := range testseed.Seeds(t, 12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			l := &crashTest{t: t, random: rand.New(rand.NewPCG(seed, 0)), disk: newDisk(seed), dir: t.TempDir()}
			for shard := range l.possible {
				l.possible[shard] = []logState{{}}
			}
			for range 12 {
				l.open()
				for range l.random.IntN(60) {
					if !l.mutateAll() {
						t.Fatal("a write failed although the disk has power")
					}
				}
				l.stop()
			}
		})
	}
}
