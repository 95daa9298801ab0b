package history

import (
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/shirou/gopsutil/v4/disk"

	"stockade/internal/platform"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/shard/shardrpc"
)

const (
	storedHours  = 40
	testReserve  = 128 << 10
	plentyOfRoom = 1 << 40
)

// crowdedNode runs a Recorder whose store has one sale of each SKU in each of storedHours hours. Its thresholds are in
// KiB instead of MiB.
type crowdedNode struct {
	*smallStore
	recorder      *Recorder
	start         int64 // The Unix time of the first sale.
	sharedBytes   int64 // The disk space that the store and the free space share.
	snapshotBytes int64
}

func newCrowdedNode(t *testing.T) *crowdedNode {
	n := &crowdedNode{smallStore: openSmallStore(t), start: time.Now().Unix(), sharedBytes: plentyOfRoom}
	n.maxBytes = DefaultMaxBytes
	n.thresholds = diskThresholds{keptBytes: 256 << 10, salesReserveBytes: testReserve}
	n.diskUsage = func(string) (*disk.UsageStat, error) {
		return &disk.UsageStat{Total: plentyOfRoom, Free: uint64(n.free())}, nil
	}
	n.recorder = NewRecorder(Config{
		Store: n.Store, Log: slog.New(slog.DiscardHandler),
		Nodes:             func() map[shardrpc.NodeID]shardrpc.Node { return nil },
		SpareDiskBytes:    func() int64 { return n.free() - n.snapshotBytes - 2*testReserve },
		DiskBytesForSales: func() int64 { return n.free() - n.snapshotBytes },
	})
	n.sellForHours(storedHours)
	time.Sleep(2 * secondRowsRetention)
	n.recorder.saveUnitRows(time.Now())
	noError(t, n.releaseFreePages(0)) // Without free pages, the file can shrink only by deleting data.
	return n
}

// size returns the disk space that the file takes.
func (s *smallStore) size() int64 {
	info, err := os.Stat(s.path)
	noError(s.t, err)
	return platform.AllocatedBytes(info)
}

func (n *crowdedNode) free() int64 { return max(0, n.sharedBytes-n.size()) }

func (n *crowdedNode) setFree(bytes int64) { n.sharedBytes = n.size() + bytes }

func (n *crowdedNode) sellForHours(hours int) {
	for range hours {
		n.write(time.Now().Unix(), 500, 0)
		time.Sleep(time.Hour)
		n.recorder.saveUnitRows(time.Now())
	}
}

func (n *crowdedNode) runFor(duration time.Duration) {
	stop := make(chan struct{})
	time.AfterFunc(duration, func() { close(stop) })
	n.recorder.done = make(chan struct{})
	n.recorder.Run(stop)
}

func (n *crowdedNode) lostHours() int64 {
	return storedHours - n.sold(n.start, n.start+storedHours*secondsPerHour)
}

// expectLostHours checks how many of the first storedHours hours were deleted, and that the metric has counted them.
func (n *crowdedNode) expectLostHours(atLeast, atMost int64) {
	n.t.Helper()
	lost := n.lostHours()
	counted := int64(testutil.ToFloat64(n.metrics.deletedForSpace))
	if lost < atLeast || lost > atMost || counted < lost || atMost == 0 && counted > 0 {
		n.t.Errorf("%d hours were deleted and %d counted, want %d to %d deleted and counted", lost, counted, atLeast, atMost)
	}
}

func TestBriefDiskShortage(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, test := range map[string]struct {
		free, snapshotBytes int64
		minLost, maxLost    int64
	}{
		"sales have room":               {free: 500 << 10},
		"the event history has no room": {free: 200 << 10},
		"sales lack a little":           {free: testReserve - 1, minLost: 1, maxLost: 1},
		"the disk is almost full":       {free: 16 << 10, minLost: 2, maxLost: 5},
		"a snapshot needs room":         {free: 8 << 20, snapshotBytes: 8 << 20, minLost: 3, maxLost: 5},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				n := newCrowdedNode(t)
				n.setFree(test.free)
				n.snapshotBytes = test.snapshotBytes
				n.runFor(20 * time.Second)
				n.expectLostHours(test.minLost, test.maxLost)
				if forSales := n.free() - n.snapshotBytes; test.minLost > 0 && forSales < testReserve {
					t.Errorf("sales have %d bytes after the deletion, want at least %d", forSales, testReserve)
				}
			})
		})
	}
}

func TestDeletionEndsWithDiskShortage(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)
		noError(t, n.yieldDiskSpace(time.Now(), func() int64 {
			if testutil.ToFloat64(n.metrics.deletedForSpace) == 3 {
				return plentyOfRoom
			}
			return -plentyOfRoom
		}))
		n.expectLostHours(3, 3)
	})
}

func TestFreePagesYieldBeforeData(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)
		n.addFreePages(2 * testReserve)
		n.setFree(0)
		n.runFor(20 * time.Second)
		n.expectLostHours(0, 0)
		if free := n.free(); free < testReserve {
			t.Errorf("sales have %d bytes, want at least %d", free, testReserve)
		}
	})
}

func TestDiskShortageKeepsMinimum(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)
		hourBytes := n.size() / storedHours
		n.setFree(0)
		n.snapshotBytes = plentyOfRoom
		n.runFor(20 * time.Second)
		kept := n.thresholds.keptBytes
		if _, inUse := n.fileUsage(); inUse > kept || inUse < kept-hourBytes {
			t.Errorf("the store has kept %d bytes, want within an hour of %d bytes below %d", inUse, hourBytes, kept)
		}
	})
}

func TestFileWithoutHolesShrinksThroughCopy(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)
		n.checkHoleSupport = func(*os.File, int64) error { return errors.ErrUnsupported }
		before := n.size()
		n.snapshotBytes = plentyOfRoom // The copy still fits.
		n.recorder.saveUnitRows(time.Now())
		n.expectLostHours(1, storedHours-1)
		if after := n.size(); after > before/2 {
			t.Errorf("the file has shrunk from %d to %d bytes, want at most half", before, after)
		}
	})
}

func TestNoDeletionIfNoCopyFollows(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)
		n.checkHoleSupport = func(*os.File, int64) error { return errors.ErrUnsupported }
		n.snapshotBytes = n.recorder.cfg.SpareDiskBytes() - n.size()*3/4
		n.recorder.saveUnitRows(time.Now())
		n.expectLostHours(0, 0)
	})
}

func TestNoDeletionIfNoCopyFits(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)
		n.checkHoleSupport = func(*os.File, int64) error { return errors.ErrUnsupported }
		n.setFree(0)
		n.recorder.saveUnitRows(time.Now())
		n.expectLostHours(0, 0)
	})
}

func TestFileStopsGrowingIfNoCopyFits(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)
		n.checkHoleSupport = func(*os.File, int64) error { return errors.ErrUnsupported }
		_, before := n.fileUsage() // The setup has left holes, so the size of the file would grow in any case.
		n.setFree(0)
		n.sellForHours(storedHours / 2)
		if _, after := n.fileUsage(); after > before*5/4 {
			t.Errorf("the data has grown from %d to %d bytes, want at most a quarter more", before, after)
		}
	})
}

func TestLossOfSecondsIsCounted(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)
		n.sellForHours(3)
		noError(t, n.yieldDiskSpace(time.Now(), func() int64 {
			if testutil.ToFloat64(n.metrics.deletedForSpace) > 0 {
				return plentyOfRoom
			}
			return -plentyOfRoom
		}))
		if lost := n.lostHours(); lost != 0 {
			t.Errorf("%d hours were gone at the first counted deletion, want only the loss of seconds", lost)
		}
	})
}

func TestLastingDiskShortageStopsGrowth(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const hours = 20
		n := newCrowdedNode(t)
		before := n.size()
		n.setFree(before)
		n.sellForHours(hours)
		n.expectLostHours(hours/2, hours)
		if after := n.size(); after > before*5/4 {
			t.Errorf("the file has grown from %d to %d bytes, want at most a quarter more", before, after)
		}

		lost := n.lostHours()
		n.setFree(plentyOfRoom)
		n.recorder.saveUnitRows(time.Now())
		n.sellForHours(hours)
		n.expectLostHours(lost, lost)
	})
}
