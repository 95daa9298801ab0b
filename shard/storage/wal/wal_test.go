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

func config(dir string, files wal.Files) wal.Config {
	return wal.Config{
		Dir: filepath.Join(dir, "journal"), Shards: testShards, SegmentSize: testSegment, Recent: 4,
		Deadline: time.Minute, Files: files, Fatal: func(error) {},
	}
}

// life is a journal with the expected contents of each log. TestLives does random work, and
// ends it in all ways that a process or a machine can end.
type life struct {
	t      *testing.T
	random *rand.Rand
	disk   *simdisk.Disk
	dir    string
	j      *wal.Journal
	// known are the possible states of a log after a crash: that of the last acknowledged
	// write, and all requested since, in order.
	known [testShards][]state
	terms uint64
}

// state is a log: the terms of its entries, all different, and the index of the first.
type state struct {
	first uint64
	terms []uint64
}

func (s state) last() uint64 { return s.first + uint64(len(s.terms)) - 1 }

func (l *life) open() {
	l.t.Helper()
	j, err := wal.Open(config(l.dir, l.disk))
	check(l.t, err)
	l.j = j
	for shard := range testShards {
		got := readEntry(l.t, j.Log(shard))
		at := slices.IndexFunc(l.known[shard], func(s state) bool { return s.first == got.first && slices.Equal(s.terms, got.terms) })
		if at < 0 {
			l.t.Fatalf("shard %d has %v; what may be left is %v", shard, got, l.known[shard])
		}
		l.known[shard] = []state{got}
	}
}

func readEntry(t *testing.T, log *wal.Log) (s state) {
	t.Helper()
	first, err := log.FirstIndex()
	check(t, err)
	last, err := log.LastIndex()
	check(t, err)
	if first == 0 {
		return state{}
	}
	s.first = first
	for i := first; i <= last; i++ {
		var e raft.Log
		check(t, log.GetLog(i, &e))
		if e.Index != i || len(e.Data) != dataLen(e.Term) {
			t.Fatalf("entry %d is %d with %d bytes", i, e.Index, len(e.Data))
		}
		s.terms = append(s.terms, e.Term)
	}
	return s
}

func dataLen(term uint64) int { return int(term*term) % 1900 }

// work changes one log in a random way.
func (l *life) work(shard int, random *rand.Rand, term uint64) error {
	log, now := l.j.Log(shard), l.known[shard][len(l.known[shard])-1]
	if n := uint64(len(now.terms)); n > 0 {
		cut := 1 + random.Uint64N(n)
		switch random.IntN(8) {
		case 0:
			check(l.t, log.DeleteRange(now.last()-cut+1, now.last()))
			now.terms = now.terms[:n-cut]
		case 1, 2:
			check(l.t, log.DeleteRange(now.first, now.first+cut-1))
			now = state{now.first + cut, now.terms[cut:]}
		}
		if len(now.terms) == 0 {
			now = state{}
		}
		l.known[shard] = append(l.known[shard], now)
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
	l.known[shard] = append(l.known[shard], now)
	err := errors.New("it did not return")
	var done sync.WaitGroup
	done.Go(func() { err = log.StoreLogs(entries) }) // a failure ends the goroutine
	done.Wait()
	if err == nil {
		l.known[shard] = []state{now}
	}
	return err
}

// round changes all logs concurrently, and returns whether everything is on disk.
func (l *life) round() (ok bool) {
	var all sync.WaitGroup
	var errs [testShards]error
	for shard := range testShards {
		random := rand.New(rand.NewPCG(l.random.Uint64(), 0))
		l.terms += 5
		term := l.terms
		all.Go(func() { errs[shard] = l.work(shard, random, term) })
	}
	all.Wait()
	return errors.Join(errs[:]...) == nil
}

// end ends the process in a random way, and updates the possible states.
func (l *life) end() {
	to := l.t.TempDir()
	if l.random.IntN(4) == 0 {
		check(l.t, l.j.Close())
		return
	}
	var cut sync.WaitGroup
	cut.Go(l.disk.PowerOff)
	for l.round() {
	}
	cut.Wait()
	check(l.t, os.CopyFS(to, os.DirFS(l.dir)))
	if l.random.IntN(3) == 0 { // only the process was killed
		disk, err := l.disk.Killed(l.dir, to)
		check(l.t, err)
		l.disk = disk
	} else {
		_, err := l.disk.Lose(l.dir, to, l.disk.Draw())
		check(l.t, err)
		l.disk = newDisk(l.random.Uint64())
	}
	l.dir = to
}

func newDisk(seed uint64) *simdisk.Disk {
	return simdisk.New(seed, func() time.Duration { return 0 })
}

func TestLives(t *testing.T) {
	for i := range 12 {
		seed := rand.Uint64()
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			t.Logf("seed %d", seed)
			l := &life{t: t, random: rand.New(rand.NewPCG(seed, 0)), disk: newDisk(seed), dir: t.TempDir()}
			for shard := range l.known {
				l.known[shard] = []state{{}}
			}
			for range 12 {
				l.open()
				for range l.random.IntN(60) {
					if !l.round() {
						t.Fatal("a write failed")
					}
				}
				l.end()
			}
		})
	}
}
