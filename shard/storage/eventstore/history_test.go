package eventstore

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
	"stockade/shard/storage/simdisk"
)

func TestReadFromEveryPosition(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, dir := startNode(t, newDisk(1), DefaultLimits()), t.TempDir()
		r := n.open(dir, 1, 0)
		r.apply(301)
		r.expectEntries(1, 301)
		r.Close()
		r = n.open(dir, 301, 0)
		r.expectHoles()
		for first := uint64(1); first <= 301; first++ {
			r.expectEntries(first, 301)
		}
	})
}

// TestReplay checks that a replay stores each entry once, although it is faster than the disk.
func TestReplay(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, dir := startNode(t, simdisk.New(1, func() time.Duration { return time.Second / 2 }), testLimits), t.TempDir()
		r := n.open(dir, 1, 0)
		r.apply(300)
		r.Close()
		r = n.open(dir, 1, 999)
		r.applyAtOnce(1000)
		r.expectEntries(1, 1000)
		r.Close()
		if got, want := bytesIn(t, dir), int64(len(entriesOf(1, 1000))); got > want*105/100 {
			t.Errorf("the files have %d bytes, want about %d", got, want)
		}
	})
}

func TestStartupDoesNotReadSealedSegments(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		disk := &watchedDisk{Disk: newDisk(1), beforeChange: func() {}}
		n, dir := startNode(t, disk, testLimits), t.TempDir()
		r := n.open(dir, 1, 0)
		r.apply(500)
		r.Close()
		n.open(dir, 500, 0).expectHoles()
		if got := disk.bytesRead.Load(); got != 0 {
			t.Errorf("the start read %d bytes, want none", got)
		}
	})
}

// TestConcurrentReadersShareVerification checks that consumers who reconnect after a restart do not each load a whole
// segment into memory.
func TestConcurrentReadersShareVerification(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		disk := &watchedDisk{Disk: newDisk(1), beforeChange: func() {}, readTime: time.Millisecond}
		n, dir := startNode(t, disk, DefaultLimits()), t.TempDir()
		r := n.open(dir, 2001, 0)
		r.fillHoles(time.Now())
		r.Close()
		r = n.open(dir, 2001, 0)
		var readers sync.WaitGroup
		for i := range uint64(10) {
			readers.Go(func() {
				if _, err := r.Read(events.Position{Index: 1 + 100*i}); err != nil {
					t.Error(err)
				}
			})
		}
		readers.Wait()
		if got, size := disk.bytesRead.Load(), bytesIn(t, dir); got > 2*size {
			t.Errorf("the readers read %d bytes, want the segment's %d bytes once and a page each", got, size)
		}
	})
}

// TestEntriesAfterEndOfLogAreDiscarded restarts a replica whose disk has lost the end of the Raft log, but not of the
// history. The lost indexes are then used for other entries.
func TestEntriesAfterEndOfLogAreDiscarded(t *testing.T) {
	for _, sealed := range []bool{false, true} {
		simtime.Test(t, func(t *testing.T) {
			n, dir := startNode(t, newDisk(1), testLimits), t.TempDir()
			r := n.open(dir, 1, 0)
			r.apply(71)
			if sealed {
				r.Close()
			}
			r = n.open(copyOf(t, dir), 21, 25)
			r.applyAtOnce(26)
			want := entriesOf(1, 26)
			for index := uint64(26); index < 71; index++ {
				r.buffer.Add(index, eventsOf(1))
				want = events.AppendEntry(want, events.Position{Index: index}, eventsOf(1))
			}
			must(t, r.Sync())
			r.buffer.Reset(71) // All reads must come from the files.
			if got, next, err := r.readFrom(1); !bytes.Equal(got, want) {
				t.Errorf("sealed=%t: the events before %d (%v) differ from those of the new entries", sealed, next, err)
			}
		})
	}
}

func TestNothingIsWrittenUnderOldRules(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, dir := startNode(t, newDisk(1), testLimits), filepath.Join(t.TempDir(), "events")
		n.hasOldRules.Store(true)
		r := n.open(dir, 1, 0)
		r.apply(300)
		must(t, r.Sync())
		must(t, r.Rewrite(t.Context(), 1, hideSecret))
		if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("looking for the directory returned %v, want that it does not exist", err)
		}
		first := r.buffer.Retained().First
		r.expectHoles()
		r.expectMissing(1, true, first)
		n.hasOldRules.Store(false)
		r.apply(600)
		r.expectEntries(first, 600)
	})
}

func TestCatchUpBySnapshotLeavesHole(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, dir := startNode(t, newDisk(1), testLimits), t.TempDir()
		r := n.open(dir, 50, 0)
		r.apply(100)
		r.buffer.Reset(200)
		r.apply(400)
		r.expectHoles(events.Range{First: 1, Next: 50}, events.Range{First: 100, Next: 200})
		r.expectEntries(50, 100)
		r.expectMissing(150, false, 200)

		must(t, r.ExpireBefore(t.Context(), 20))
		yesterday := time.Now().Add(-24 * time.Hour).Truncate(time.Millisecond)
		r.fillHoles(yesterday)
		r.Close()
		r = n.open(dir, 400, 0)
		r.expectHoles()
		r.expectMissing(19, true, 20)
		r.expectEntries(20, 400)
		if page, err := r.ReadForBackfill(events.Position{Index: 195}); err != nil || page.Next.Index != 200 || !page.Time.Equal(yesterday) {
			t.Errorf("ReadForBackfill returned a page before %v from %v (%v), want one before 200 from %v", page.Next, page.Time, err, yesterday)
		}
	})
}

func TestBackfillRejectsExpiredAndMalformedEvents(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		r := startNode(t, newDisk(1), testLimits).open(dir, 100, 0)
		page := events.Range{First: 1, Next: 10}
		for _, entries := range [][]byte{entriesOf(1, 12), entriesOf(1, 10)[:100], append(entriesOf(2, 3), entriesOf(1, 2)...)} {
			if err := r.Backfill(t.Context(), page, time.Now(), entries); err == nil {
				t.Errorf("Backfill accepted %d malformed bytes, want an error", len(entries))
			}
		}
		must(t, r.Backfill(t.Context(), page, time.Now().Add(-testLimits.MaxAge), entriesOf(1, 10)))
		must(t, r.Backfill(t.Context(), page, time.Now(), entriesOf(1, 10)))
		r.expectHoles(events.Range{First: 10, Next: 100})
		if got := bytesIn(t, dir); got != 0 {
			t.Errorf("the files have %d bytes, want none", got)
		}
	})
}

// TestCorruptBlockIsHole corrupts the second block of a segment, before and after the segment was verified.
func TestCorruptBlockIsHole(t *testing.T) {
	for _, verified := range []bool{false, true} {
		for _, offsetInBlock := range []int{0, 5, 9, blockHeaderLen + 100} {
			simtime.Test(t, func(t *testing.T) {
				n, dir := startNode(t, newDisk(1), DefaultLimits()), t.TempDir()
				r := n.open(dir, 51, 0)
				for first := uint64(1); first < 51; first += 10 {
					must(t, r.Backfill(t.Context(), events.Range{First: first, Next: first + 10}, time.Now(), entriesOf(first, first+10)))
				}
				r.Close()
				r = n.open(dir, 51, 0)
				if verified {
					r.expectEntries(1, 51)
				}
				for path, content := range filesIn(t, dir, "*.seg") {
					first, _ := parseBlock(content, 0)
					content[len(first.encoded)+offsetInBlock] ^= 1
					must(t, os.WriteFile(path, content, 0o600))
				}
				r.expectEntries(1, 11)
				r.expectMissing(11, false, 21)
				r.expectEntries(21, 51)
				r.expectHoles(events.Range{First: 11, Next: 21})
				r.fillHoles(time.Now())
				r.Close()
				n.open(dir, 51, 0).expectEntries(1, 51)
			})
		}
	}
}

func TestDeletedFileIsHole(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, dir := startNode(t, newDisk(1), testLimits), t.TempDir()
		r := n.open(dir, 1, 0)
		r.apply(51)
		r.Close()
		r = n.open(dir, 51, 0)
		r.expectEntries(1, 51)
		must(t, os.RemoveAll(dir))
		for range 2 { // Each read finds one missing segment.
			_, _ = r.Read(r.Oldest())
		}
		r.expectHoles(events.Range{First: 1, Next: 51})
	})
}

func TestRestoreDiscardsEarlierEvents(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, dir := startNode(t, newDisk(1), testLimits), t.TempDir()
		r := n.open(dir, 1, 0)
		r.apply(100)
		r.buffer.StartOver(101)
		r.expectMissing(1, true, 101)
		r.apply(200)
		r.Close()
		r = n.open(dir, 200, 0)
		r.expectHoles()
		r.expectMissing(99, true, 101)
		r.expectEntries(101, 200)
	})
}

// TestRewrite rewrites the buffer, sealed segments and the open segment, while a reader and the writer are running.
func TestRewrite(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, dir := startNode(t, simdisk.New(1, func() time.Duration { return time.Second / 4 }), testLimits), t.TempDir()
		r := n.open(dir, 1, 0)
		r.apply(400)
		var others sync.WaitGroup
		others.Go(func() { r.apply(450) })
		others.Go(func() {
			for range 20 {
				if _, next, err := r.readFrom(1); err != nil {
					t.Errorf("a read during the rewrite failed at %d: %v", next, err)
				}
				passTime(time.Second / 4)
			}
		})
		must(t, r.Rewrite(t.Context(), 397, hideSecret))
		others.Wait()
		want := append(hideSecret(entriesOf(1, 397)), entriesOf(397, 450)...)
		for _, when := range []string{"before", "after"} {
			if got, _, err := r.readFrom(1); !bytes.Equal(got, want) {
				t.Errorf("%s a restart, %d entries have the buyer (%v), want only those from 397", when, bytes.Count(got, secret), err)
			}
			r.Close()
			r = n.open(dir, 450, 0)
		}
	})
}
