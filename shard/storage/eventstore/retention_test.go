package eventstore

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
	"stockade/shard/storage/simdisk"
)

func TestAgeLimit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, dir := startNode(t, newDisk(1), DefaultLimits()), t.TempDir()
		r := n.open(dir, 1, 0)
		skipDays := func(days int64) {
			n.skip.Add(days * int64(24*time.Hour))
			passTime(2 * retentionInterval)
		}
		r.apply(101)
		skipDays(6)
		r.apply(301)
		r.expectEntries(1, 301)
		skipDays(1)
		r.expectMissing(100, true, 101)
		r.expectEntries(101, 301)
		skipDays(6)
		if got := bytesIn(t, dir); got != 0 {
			t.Errorf("the files of an idle replica have %d bytes after the age limit, want none", got)
		}
		r.Close()
		r = n.open(dir, 301, 0)
		r.expectHoles()
		r.expectMissing(300, true, 301)
		if got := filesIn(t, dir, "*"); len(got) != 1 {
			t.Errorf("the directory has %d files, want only the one that records the expiry", len(got))
		}
	})
}

// TestExpiredEventsAreNotOfferedForBackfill checks that a new replica cannot keep an idle replica's buffered events
// for another retention period.
func TestExpiredEventsAreNotOfferedForBackfill(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := startNode(t, newDisk(1), testLimits)
		r := n.open(t.TempDir(), 1, 0)
		r.apply(12)
		n.skip.Add(int64(testLimits.MaxAge))
		passTime(2 * retentionInterval)
		r.expectEntries(1, 12)
		_, err := r.ReadForBackfill(events.Position{Index: 1})
		want := MissingError{Expired: true, Next: events.Position{Index: 12}}
		if got, ok := errors.AsType[*MissingError](err); !ok || *got != want {
			t.Errorf("ReadForBackfill returned the error %v, want %v", err, &want)
		}
	})
}

// TestSizeLimitCoversAllReplicas checks that the oldest segments of the node are deleted, whichever replica has them.
func TestSizeLimitCoversAllReplicas(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const limit = 600 << 10
		n := startNode(t, newDisk(1), Limits{MaxAge: time.Hour, MaxBytes: limit})
		dirs := []string{t.TempDir(), t.TempDir()}
		earlier, later := n.open(dirs[0], 1, 0), n.open(dirs[1], 1, 0)
		earlier.apply(501)
		later.apply(501)
		passTime(retentionInterval)
		if got := bytesIn(t, dirs...); got > limit || got < limit*9/10 {
			t.Errorf("the files have %d bytes, want slightly less than %d", got, limit)
		}
		later.expectEntries(1, 501)
		oldest := earlier.Oldest().Index
		earlier.expectMissing(1, true, oldest)
		earlier.expectEntries(oldest, 501)
		earlier.expectHoles()
		if testutil.ToFloat64(n.metrics.deletedForSize) == 0 {
			t.Error("no early deletion was counted, want some")
		}
	})
}

func TestTurningOffDeletesHistory(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		r := startNode(t, newDisk(1), testLimits).open(dir, 1, 0)
		r.apply(101)
		r.Close()
		r = startNode(t, newDisk(1), Limits{MaxAge: time.Hour}).open(dir, 101, 0)
		r.apply(401)
		r.expectMissing(150, true, r.buffer.Retained().First)
		if got := bytesIn(t, dir); got != 0 {
			t.Errorf("the files have %d bytes, want none", got)
		}
	})
}

// smallDisk is a disk of 100 GiB on which the history can grow to room bytes before it takes from the reserve.
type smallDisk struct {
	*simdisk.Disk
	used func() int64
	room atomic.Int64
}

func (d *smallDisk) Space(string) (free, total uint64, err error) {
	const size = 100 << 30
	return uint64(minReserveBytes + d.room.Load() - d.used()), size, nil
}

func TestReserve(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, r, disk := openOnSmallDisk(t, 300<<10)
		dir := r.cfg.Dir
		r.apply(801)
		passTime(retentionInterval)
		if got := bytesIn(t, dir); got > 300<<10 || got < 250<<10 || testutil.ToFloat64(n.metrics.deletedForSpace) == 0 {
			t.Errorf("the files have %d bytes, want slightly less than 300 KiB, and counted deletions", got)
		}
		r.expectEntries(r.Oldest().Index, 801)

		disk.room.Store(-1)
		r.apply(1101)
		if got := bytesIn(t, dir); got != 0 || !n.lowOnSpace.Load() {
			t.Errorf("the files have %d bytes without any room, want none and a paused history", got)
		}
		r.expectHoles()

		disk.room.Store(1 << 20)
		first := r.buffer.Retained().First
		passTime(3 * retentionInterval)
		r.apply(1401)
		r.expectEntries(first, 1401)
	})
}

// TestMostlyFullDiskKeepsHistory checks that other programs' files on a large disk do not displace a small history.
func TestMostlyFullDiskKeepsHistory(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		disk := &smallDisk{Disk: newDisk(1), used: func() int64 { return 0 }}
		disk.room.Store(2 << 30)
		r := startNode(t, disk, testLimits).open(t.TempDir(), 1, 0)
		r.apply(301)
		r.expectEntries(1, 301)
	})
}

func TestReserveGrowsWithHistory(t *testing.T) {
	for history, want := range map[int64]int64{0: 256 << 20, 3 << 30: 3 << 30, 100 << 30: 16 << 30} {
		if got := reserveBytes(history); got != want {
			t.Errorf("reserveBytes(%d) = %d, want %d", history, got, want)
		}
	}
}

func TestLargeHistoryOutlastsBriefShortage(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		disk := &smallDisk{Disk: newDisk(1), used: func() int64 { return 0 }}
		disk.room.Store(10 << 30)
		n := startNode(t, disk, DefaultLimits())
		r := n.open(t.TempDir(), 1, 0)
		r.apply(101)
		n.skip.Add(int64(2 * maxSegmentSpan))
		r.apply(301)
		r.mu.Lock()
		r.segments[0].size = 3 << 30
		r.mu.Unlock()

		disk.room.Store(1 << 30)
		passTime(20 * time.Second)
		if got := testutil.ToFloat64(n.metrics.deletedForSpace); got != 0 {
			t.Fatalf("%v segments were evicted after 20 seconds, want none", got)
		}
		n.skip.Add(int64(time.Hour))
		passTime(2 * retentionInterval)
		if got := testutil.ToFloat64(n.metrics.deletedForSpace); got != 1 {
			t.Errorf("%v segments were evicted after an hour, want 1", got)
		}
	})
}

func TestFreeReserveAtStartup(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		r := startNode(t, newDisk(1), testLimits).open(dir, 1, 0)
		r.apply(501)
		r.Close()
		disk := &smallDisk{Disk: newDisk(1), used: func() int64 { return bytesIn(t, dir) }}
		disk.room.Store(200 << 10)
		n := startNode(t, disk, testLimits)
		n.FreeReserve(t.Context(), []string{dir, dir + "-missing"})
		if got := bytesIn(t, dir); got > 200<<10 || got < 150<<10 {
			t.Errorf("the files have %d bytes, want slightly less than 200 KiB", got)
		}
		r = n.open(dir, 501, 0)
		r.expectHoles()
		r.expectEntries(r.Oldest().Index, 501)
	})
}

func TestGauges(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, dir := startNode(t, newDisk(1), testLimits), t.TempDir()
		r := n.open(dir, 50, 0)
		r.apply(100)
		r.buffer.Reset(200)
		r.apply(250)
		n.skip.Add(int64(time.Hour))
		registry := prometheus.NewRegistry()
		registry.MustRegister(n.metrics)
		families, err := registry.Gather()
		must(t, err)
		got := make(map[string]float64)
		for _, f := range families {
			got[strings.TrimPrefix(f.GetName(), "stockade_event_history_")] = f.GetMetric()[0].GetGauge().GetValue()
		}
		if got["bytes"] != float64(bytesIn(t, dir)) || int(got["age_seconds"]/60) != 60 || got["holes"] != 1 || got["paused"] != 0 {
			t.Errorf("the gauges are %v, want %d bytes, an age of one hour and one hole", got, bytesIn(t, dir))
		}
	})
}
