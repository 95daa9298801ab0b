package eventstore

import (
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/platform"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
	"stockade/shard/storage/simdisk"
	"stockade/shard/storage/wal"
)

// largeLimits result in segments of the maximum size.
var largeLimits = Limits{MaxAge: testLimits.MaxAge, MaxBytes: 1 << 30}

// meteredFiles records how much each fsync hands to the disk.
type meteredFiles struct {
	wal.Files
	largestSync atomic.Int64
}

func (m *meteredFiles) Open(path string) (wal.File, error) {
	f, err := m.Files.Open(path)
	if err != nil {
		return nil, err
	}
	return &meteredFile{File: f, meter: m}, nil
}

type meteredFile struct {
	wal.File
	meter    *meteredFiles
	unsynced int64
}

func (f *meteredFile) WriteAt(b []byte, at int64) (int, error) {
	f.unsynced += int64(len(b))
	return f.File.WriteAt(b, at)
}

func (f *meteredFile) Sync() error {
	f.meter.largestSync.Store(max(f.meter.largestSync.Load(), f.unsynced))
	f.unsynced = 0
	return f.File.Sync()
}

func TestEventsReachTheDiskInPieces(t *testing.T) {
	const first, next = 1200, 2400 // The entries before and after first have about 1 MB of events each.
	simtime.Test(t, func(t *testing.T) {
		disk := &meteredFiles{Files: newDisk(1)}
		r := startNode(t, disk, largeLimits).open(t.TempDir(), first, 0)
		expectPieces := func(writer string) {
			t.Helper()
			must(t, r.Sync())
			if got := disk.largestSync.Swap(0); got < platform.PieceBytes || got > platform.PieceBytes*5/4 {
				t.Errorf("the largest fsync of %s has %d bytes, want about %d", writer, got, platform.PieceBytes)
			}
		}
		r.apply(next)
		expectPieces("new events")
		r.fillHoles(time.Now())
		expectPieces("copied events")
		r.expectEntries(1, next)
		must(t, r.Rewrite(t.Context(), next, hideSecret))
		expectPieces("rewritten events")
	})
}

// TestSlowDiskDoesNotLimitEvents writes more than a piece per fsync. Events that the buffer drops before they are written
// would be lost on every replica.
func TestSlowDiskDoesNotLimitEvents(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := startNode(t, simdisk.New(1, func() time.Duration { return 500 * time.Millisecond }), largeLimits)
		r := n.openWithBuffer(t.TempDir(), 1, 0, events.NewLog(8*platform.PieceBytes))
		const entriesPerStep, steps = 150, 60 // 1.2 MB per second
		for step := range uint64(steps) {
			r.applyAtOnce(1 + (step+1)*entriesPerStep)
			passTime(100 * time.Millisecond)
		}
		must(t, r.Sync())
		r.expectHoles()
		r.expectEntries(1, 1+steps*entriesPerStep)
	})
}
