package eventstore

import (
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
)

// openOnSmallDisk starts a replica whose history can grow to room bytes.
func openOnSmallDisk(t *testing.T, room int64) (*testNode, *testReplica, *smallDisk) {
	var n *testNode
	disk := &smallDisk{Disk: newDisk(1)}
	disk.used = func() int64 {
		_, _, used := findOldest(n.all())
		return used
	}
	disk.room.Store(room)
	n = startNode(t, disk, testLimits)
	return n, n.open(t.TempDir(), 1, 0), disk
}

func (r *testReplica) expectShortened(want bool) {
	r.t.Helper()
	if got := r.IsShortened(); got != want {
		r.t.Errorf("IsShortened returned %v, want %v", got, want)
	}
}

func TestEvictedEventsWaitForSpareRoom(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, r, disk := openOnSmallDisk(t, 300<<10)
		r.apply(801)
		disk.room.Store(spareRoomBytes / 2)
		time.Sleep(2 * retentionInterval)
		evicted := events.Range{First: 1, Next: r.Oldest().Index}
		r.Close()
		r = n.open(r.cfg.Dir, 801, 0)
		r.expectMissing(1, false, evicted.Next)
		r.expectShortened(true)
		r.expectHoles()
		if err := r.Backfill(t.Context(), events.Range{First: 1, Next: 2}, time.Now(), entriesOf(1, 2)); !errors.Is(err, ErrNotWriting) {
			t.Errorf("Backfill returned %v without spare room, want ErrNotWriting", err)
		}

		disk.room.Store(2 * spareRoomBytes)
		time.Sleep(2 * retentionInterval)
		r.expectHoles(evicted)
		r.fillHoles(time.Now())
		r.expectEntries(1, 801)
		r.expectShortened(false)
	})
}

// TestEvictedEventsInBuffer checks that events which are still in the buffer are not written and evicted in a loop, and
// that they expire although no segment is left.
func TestEvictedEventsInBuffer(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, r, _ := openOnSmallDisk(t, 1)
		r.apply(10)
		time.Sleep(3 * retentionInterval) // The events can take two writes, with an eviction after each.
		evictions := testutil.ToFloat64(n.metrics.deletedForSpace)
		time.Sleep(10 * retentionInterval)
		if got := testutil.ToFloat64(n.metrics.deletedForSpace); evictions == 0 || got != evictions {
			t.Errorf("the evictions went from %v to %v without new events, want a constant number above 0", evictions, got)
		}
		r.expectShortened(true)
		n.skip.Add(int64(testLimits.MaxAge))
		time.Sleep(2 * writeInterval)
		r.expectShortened(false)
	})
}

// TestReaderOfExpiredEventsContinuesAtHole checks that a reader who skips expired events does not also skip the evicted
// events after them, which another replica may have.
func TestReaderOfExpiredEventsContinuesAtHole(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		_, r, _ := openOnSmallDisk(t, -1)
		r.apply(401)
		must(t, r.ExpireBefore(t.Context(), 50))
		r.expectMissing(1, true, 50)
		r.expectMissing(50, false, r.buffer.Retained().First)
	})
}

func TestReserveFitsNextSnapshots(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const room = 2 * maxReserveBytes
		n, r, _ := openOnSmallDisk(t, room)
		r.apply(401)
		for _, step := range []struct {
			snapshotBytes int64
			wantShortened bool
		}{
			{room - spareRoomBytes/2, false},
			{room + 1, true},
			{room - spareRoomBytes/2, true},
			{room - 2*spareRoomBytes, false},
		} {
			n.snapshotBytes.Store(step.snapshotBytes)
			time.Sleep(2 * retentionInterval)
			if got := r.IsShortened(); got != step.wantShortened {
				t.Errorf("with snapshots of %d bytes, IsShortened returned %v, want %v", step.snapshotBytes, got, !got)
			}
		}
	})
}
