package eventstore

import (
	"bytes"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/events"
	"stockade/shard/storage/simdisk"
)

// progress records the steps of runUntilPowerFails that have succeeded.
type progress struct {
	snapshotNext uint64 // The entries before this index are not replayed.
	backfilled   bool
	rewritten    bool
}

const powerTestEnd = 181

// runUntilPowerFails appends, backfills, expires and rewrites events. The replica starts with a hole before entry 21.
func runUntilPowerFails(t *testing.T, r *testReplica) progress {
	p := progress{snapshotNext: 21}
	snapshotAt := func(next uint64) bool {
		r.apply(next)
		err := r.Sync()
		if err == nil {
			p.snapshotNext = next
		}
		return err == nil
	}
	if !snapshotAt(66) || r.ExpireBefore(t.Context(), 3) != nil || r.ExpireBefore(t.Context(), 6) != nil {
		return p
	}
	p.backfilled = r.Backfill(t.Context(), events.Range{First: 6, Next: 21}, time.Now(), entriesOf(6, 21)) == nil && snapshotAt(101)
	r.apply(121)
	p.rewritten = p.backfilled && r.Rewrite(t.Context(), 121, hideSecret) == nil
	r.apply(powerTestEnd)
	return p
}

// TestPowerFailureAtEveryWrite checks that a reader receives each event once and in order after a power failure and a
// replay. It also kills the process first, so that the power fails after a recovery.
func TestPowerFailureAtEveryWrite(t *testing.T) {
	suite.Require(t, suite.Slow)
	modes := []simdisk.CrashMode{simdisk.KeepNothing, simdisk.KeepEverything, simdisk.KeepRandomSectors}
	for failAt, finished := int64(1), false; !finished && !t.Failed(); failAt++ {
		simtime.Test(t, func(t *testing.T) {
			defer func() {
				if t.Failed() {
					t.Logf("the power failed before change %d", failAt)
				}
			}()
			var changes atomic.Int64
			disk := &watchedDisk{Disk: newDisk(uint64(failAt))}
			disk.beforeChange = func() {
				if changes.Add(1) == failAt {
					disk.PowerOff()
				}
			}
			n, dir := startNode(t, disk, testLimits), t.TempDir()
			p := runUntilPowerFails(t, n.open(dir, 21, 0))
			n.stop()
			disk.PowerOff()
			finished = changes.Load() < failAt
			for _, mode := range modes {
				if suite.Includes(suite.Full) || mode == modes[failAt%3] {
					checkRecovery(t, afterPowerFailure(t, disk.Disk, dir, mode), p)
				}
			}

			killedDir := copyOf(t, dir)
			successor, err := disk.SuccessorAfterKill(dir, killedDir)
			must(t, err)
			startNode(t, successor, testLimits).open(killedDir, p.snapshotNext, powerTestEnd-1)
			successor.PowerOff()
			checkRecovery(t, afterPowerFailure(t, successor, killedDir, simdisk.KeepNothing), p)
		})
	}
}

func copyOf(t *testing.T, dir string) string {
	copied := t.TempDir()
	must(t, os.CopyFS(copied, os.DirFS(dir)))
	return copied
}

func afterPowerFailure(t *testing.T, disk *simdisk.Disk, dir string, mode simdisk.CrashMode) string {
	copied := copyOf(t, dir)
	_, err := disk.ApplyPowerFailure(dir, copied, mode)
	must(t, err)
	return copied
}

func checkRecovery(t *testing.T, dir string, p progress) {
	t.Helper()
	n := startNode(t, newDisk(1), testLimits)
	defer n.stop()
	r := n.open(dir, p.snapshotNext, powerTestEnd-1)
	r.applyAtOnce(powerTestEnd)
	must(t, r.Sync())
	r.buffer.Reset(powerTestEnd) // All reads must come from the files.
	first := uint64(21)
	if p.backfilled {
		first = 6
		r.expectHoles()
	}
	got, next, err := r.readFrom(first)
	if !bytes.Equal(hideSecret(got), hideSecret(entriesOf(first, powerTestEnd))) {
		t.Fatalf("after %+v, the events from %d end at %d (%v), want all before %d", p, first, next, err, powerTestEnd)
	}
	if p.rewritten && bytes.Contains(events.Range{Next: 121}.Select(got), secret) {
		t.Fatal("an event has the buyer after a completed rewrite, want none")
	}
	if len(filesIn(t, dir, rewriteName)) > 0 {
		t.Fatalf("%s exists after the restart, want it to be deleted", rewriteName)
	}
}

// TestDiskFaults checks that a fault never delays Add, that a short fault loses nothing, and that a long fault leaves a
// hole that can be filled.
func TestDiskFaults(t *testing.T) {
	for name, setFault := range map[string]func(*simdisk.Disk, bool){
		"full":    (*simdisk.Disk).SetFull,
		"failing": (*simdisk.Disk).FailSyncs,
		"stalled": (*simdisk.Disk).StallSyncs,
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				disk, dir := newDisk(1), t.TempDir()
				n := startNode(t, disk, testLimits)
				r := n.open(dir, 1, 0)
				r.apply(21)
				must(t, r.Sync())
				applyDuringFault := func(next uint64) {
					setFault(disk, true)
					r.apply(r.buffer.Retained().Next + 10)
					if err := r.Sync(); err == nil {
						t.Error("Sync succeeded during the fault, want an error")
					}
					start := time.Now()
					r.applyAtOnce(next)
					if waited := time.Since(start); waited > 0 {
						t.Errorf("Add waited for %v of virtual time, want no wait", waited)
					}
					setFault(disk, false)
					r.apply(next + 200)
				}
				applyDuringFault(51)
				r.expectEntries(1, 251)
				setFault(disk, true)
				r.applyAtOnce(301)
				passTime(2 * writeInterval)
				applyDuringFault(801)
				if len(r.Holes()) == 0 || testutil.ToFloat64(n.metrics.writeFailures) == 0 {
					t.Errorf("the holes are %v, want a hole and counted failures", r.Holes())
				}
				r.fillHoles(time.Now())
				must(t, r.Sync())
				disk.PowerOff()
				dir = afterPowerFailure(t, disk, dir, simdisk.KeepNothing)
				startNode(t, newDisk(2), testLimits).open(dir, 1001, 0).expectEntries(1, 1001)
			})
		})
	}
}

func TestReplayStopsWaitingForStalledDisk(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		disk := newDisk(1)
		r := startNode(t, disk, testLimits).open(t.TempDir(), 1, 999)
		disk.StallSyncs(true)
		defer disk.StallSyncs(false)
		start := time.Now()
		r.applyAtOnce(1000)
		if waited := time.Since(start); waited != writeTimeout {
			t.Errorf("the replay waited for %v of virtual time, want %v", waited, writeTimeout)
		}
	})
}
