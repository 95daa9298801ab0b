package eventstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/raftfsm/events"
	"stockade/shard/storage/simdisk"
	"stockade/shard/storage/wal"
)

// testLimits result in segments of 32 KiB.
var testLimits = Limits{MaxAge: 7 * 24 * time.Hour, MaxBytes: 2 << 20}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newDisk(seed uint64) *simdisk.Disk { return simdisk.New(seed, func() time.Duration { return 0 }) }

// secret occurs in the events of every entry that has events.
var secret = []byte("buyer-4711")

// eventsOf returns about 1 KiB of incompressible bytes, which stand for the events of an entry. Every fifth entry has no
// events.
func eventsOf(index uint64) []byte {
	if index%5 == 0 {
		return nil
	}
	random := rand.New(rand.NewPCG(index, 0))
	b := append([]byte{0, 0xff, 0xff, 0xff, 0xff}, secret...)
	for range 1000 {
		b = append(b, byte(random.Uint32()))
	}
	return b
}

// entriesOf returns the encoded entries from first to before next.
func entriesOf(first, next uint64) (entries []byte) {
	for index := first; index < next; index++ {
		if e := eventsOf(index); e != nil {
			entries = events.AppendEntry(entries, events.Position{Index: index}, e)
		}
	}
	return entries
}

// hideSecret is an events.Filter.
func hideSecret(entries []byte) []byte {
	return bytes.ReplaceAll(entries, secret, bytes.Repeat([]byte("-"), len(secret)))
}

// testNode is a running Store. Tests that use it run in virtual time.
type testNode struct {
	*Store
	t           testing.TB
	skip        atomic.Int64 // Added to the time.
	stop        func()
	hasOldRules atomic.Bool // The shard replays a log of format 6.

	snapshotBytes atomic.Int64
}

func startNode(t testing.TB, files wal.Files, limits Limits) *testNode {
	n := &testNode{t: t}
	n.Store = New(Config{
		Limits: limits,
		Files:  files,
		Now:    func() time.Time { return time.Now().Add(time.Duration(n.skip.Load())) },
		Log:    slog.New(slog.DiscardHandler),

		SnapshotBytes: n.snapshotBytes.Load,
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.stop = func() {
		cancel()
		running.Wait()
		for _, h := range n.all() {
			h.Close()
		}
	}
	_ = t.TempDir() // The first call registers the removal of all directories, which must run after the node has stopped.
	t.Cleanup(n.stop)
	return n
}

// testReplica is a History whose buffer holds about 128 entries with events.
type testReplica struct {
	*History
	t      testing.TB
	buffer *events.Log
}

// open starts a replica whose snapshot includes the entries before next, and whose log ends at replayUntil.
func (n *testNode) open(dir string, next, replayUntil uint64) *testReplica {
	return n.openWithBuffer(dir, next, replayUntil, events.NewLog(0))
}

func (n *testNode) openWithBuffer(dir string, next, replayUntil uint64, buffer *events.Log) *testReplica {
	r := &testReplica{t: n.t, buffer: buffer}
	r.History = n.NewHistory(HistoryConfig{
		Dir:         dir,
		Buffer:      r.buffer,
		Enabled:     func() bool { return !n.hasOldRules.Load() },
		ReplayUntil: max(replayUntil, next-1),
		Log:         n.cfg.Log,
	})
	r.Start()
	r.buffer.Reset(next)
	return r
}

// applyAtOnce applies the entries before next.
func (r *testReplica) applyAtOnce(next uint64) {
	for index := r.buffer.Retained().Next; index < next; index++ {
		r.buffer.Add(index, eventsOf(index))
	}
}

// apply applies the entries before next, ten per writeInterval.
func (r *testReplica) apply(next uint64) {
	for r.buffer.Retained().Next < next {
		r.applyAtOnce(min(next, r.buffer.Retained().Next+10))
		passTime(writeInterval + time.Millisecond)
	}
}

func passTime(d time.Duration) { <-time.After(d) }

// readFrom reads until the newest event or an error.
func (r *testReplica) readFrom(index uint64) (entries []byte, next uint64, err error) {
	r.t.Helper()
	for short := false; ; {
		page, err := r.Read(events.Position{Index: index})
		if err != nil || page.Next.Index == index {
			return entries, index, err
		}
		if short {
			r.t.Errorf("entry %d follows a short page, which must end with the newest event or at a hole", index)
		}
		short = len(page.Entries) < events.FullPageBytes
		entries = append(entries, page.Entries...)
		index = page.Next.Index
	}
}

// expectEntries checks that a reader who starts at first receives exactly the entries before next.
func (r *testReplica) expectEntries(first, next uint64) {
	r.t.Helper()
	got, end, err := r.readFrom(first)
	if want := entriesOf(first, next); end != next || !bytes.Equal(got, want) {
		r.t.Fatalf("reading from %d returned %d bytes and ended at %d (%v), want the %d bytes before %d", first, len(got), end, err, len(want), next)
	}
}

func (r *testReplica) expectMissing(index uint64, expired bool, next uint64) {
	r.t.Helper()
	_, err := r.Read(events.Position{Index: index})
	want := MissingError{Expired: expired, Next: events.Position{Index: next}}
	if got, ok := errors.AsType[*MissingError](err); !ok || *got != want || !errors.Is(err, events.ErrNotRetained) {
		r.t.Fatalf("Read(%d) returned %v, want %v", index, err, &want)
	}
}

func (r *testReplica) expectHoles(want ...events.Range) {
	r.t.Helper()
	if got := r.Holes(); fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Fatalf("Holes returned %v, want %v", got, want)
	}
}

// fillHoles backfills all holes in small pages.
func (r *testReplica) fillHoles(at time.Time) {
	r.t.Helper()
	for _, hole := range r.Holes() {
		for first := hole.First; first < hole.Next; first += 7 {
			page := events.Range{First: first, Next: min(first+7, hole.Next)}
			must(r.t, r.Backfill(r.t.Context(), page, at, entriesOf(page.First, page.Next)))
		}
	}
}

// filesIn returns the content of the files that match a pattern, by path.
func filesIn(t testing.TB, dir, pattern string) map[string][]byte {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	must(t, err)
	files := make(map[string][]byte)
	for _, path := range paths {
		files[path], err = os.ReadFile(path)
		must(t, err)
	}
	return files
}

func bytesIn(t testing.TB, dirs ...string) (size int64) {
	for _, dir := range dirs {
		for _, content := range filesIn(t, dir, "*") {
			size += int64(len(content))
		}
	}
	return size
}

// watchedDisk is a simulated disk that reports each change before making it, and counts the bytes that are read.
type watchedDisk struct {
	*simdisk.Disk
	beforeChange func()
	bytesRead    atomic.Int64
	readTime     time.Duration
}

func (d *watchedDisk) Create(path string, size int64, hasTime func() bool) error {
	d.beforeChange()
	return d.Disk.Create(path, size, hasTime)
}

func (d *watchedDisk) Remove(path string) error {
	d.beforeChange()
	return d.Disk.Remove(path)
}

func (d *watchedDisk) Rename(from, to string) error {
	d.beforeChange()
	return d.Disk.Rename(from, to)
}

func (d *watchedDisk) Open(path string) (wal.File, error) {
	f, err := d.Disk.Open(path)
	return watchedFile{f, d}, err
}

type watchedFile struct {
	wal.File
	disk *watchedDisk
}

func (f watchedFile) ReadAt(b []byte, at int64) (int, error) {
	f.disk.bytesRead.Add(int64(len(b)))
	passTime(f.disk.readTime)
	return f.File.ReadAt(b, at)
}

func (f watchedFile) WriteAt(b []byte, at int64) (int, error) {
	f.disk.beforeChange()
	return f.File.WriteAt(b, at)
}

func (f watchedFile) Truncate(size int64) error {
	f.disk.beforeChange()
	return f.File.Truncate(size)
}

func (f watchedFile) Sync() error {
	f.disk.beforeChange()
	return f.File.Sync()
}
