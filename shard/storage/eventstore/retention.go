package eventstore

import (
	"context"
	"errors"
	"math"
	"time"

	"stockade/raftfsm/events"
)

// Only whole segments are deleted, so a segment is a small fraction of each limit.
const (
	segmentsPerLimit = 64
	minSegmentBytes  = 4 << 10
	maxSegmentBytes  = 8 << 20
	maxSegmentSpan   = time.Hour
)

// isSegmentComplete reports whether a block with the given time belongs in a new segment.
func (s *Store) isSegmentComplete(seg *segment, unixMillis int64) bool {
	maxBytes := min(max(s.cfg.MaxBytes/segmentsPerLimit, minSegmentBytes), maxSegmentBytes)
	maxSpan := min(s.cfg.MaxAge/segmentsPerLimit, maxSegmentSpan)
	return seg.size >= maxBytes || unixMillis-seg.oldestMillis > maxSpan.Milliseconds()
}

// hasExpired reports whether a block with the given time is older than the limit.
func (s *Store) hasExpired(unixMillis int64) bool {
	return s.cfg.Now().Sub(time.UnixMilli(unixMillis)) >= s.cfg.MaxAge
}

// These are the bounds of the space that the history leaves free in addition to Config.SnapshotBytes.
const (
	minReserveBytes = 256 << 20
	maxReserveBytes = 16 << 30
)

// reserveBytes returns the free space that a history of the given size must leave. The history takes at most half of
// the space that is available to it. The size of the disk does not matter, because other programs may use most of it.
func reserveBytes(historyBytes int64) int64 {
	return min(max(historyBytes, minReserveBytes), maxReserveBytes)
}

// briefShortage is how long the history leaves only minReserveBytes free. That is enough for sales, and an eviction is
// permanent if the other replicas are low on space too.
const briefShortage = time.Hour

// spareRoomBytes is the free space beyond the reserve from which evicted events are stored again. It is several
// segments, so a backfill stops before it causes another eviction.
const spareRoomBytes = 8 * maxSegmentBytes

// freeBytes returns the space that the node's next snapshots leave free, which can be negative. If the file system does
// not report its space, freeBytes assumes enough.
func (s *Store) freeBytes() int64 {
	const plenty = math.MaxInt64 / 2
	free, total, err := s.cfg.Files.Space(s.cfg.DataDir)
	if err != nil || total == 0 {
		return plenty
	}
	return int64(min(free, plenty)) - s.cfg.SnapshotBytes()
}

// SpareBytes returns the disk space that other files can take before events are evicted. It can be negative.
func (s *Store) SpareBytes() int64 {
	_, _, totalBytes := findOldest(s.all())
	return s.freeBytes() - reserveBytes(totalBytes)
}

// FreeBytesWithoutHistory returns the disk space that would be free after evicting all events. It can be negative.
func (s *Store) FreeBytesWithoutHistory() int64 {
	_, _, totalBytes := findOldest(s.all())
	return s.freeBytes() + totalBytes
}

// enforceLimits deletes the oldest segments of the histories until the limits hold and the reserve is free.
func (s *Store) enforceLimits(ctx context.Context, histories []*History) {
	freeBytes := s.freeBytes()
	for {
		oldest, u, totalBytes := findOldest(histories)
		reserve := s.noteFreeSpace(freeBytes, totalBytes)
		if oldest == nil {
			break
		}
		var err error
		switch {
		case s.hasExpired(u.firstSegmentMillis):
			err = oldest.ExpireBefore(ctx, u.firstSegmentNext)
		case !s.isTurnedOn():
			err = oldest.evictBefore(ctx, u.firstSegmentNext, u.firstSegmentMillis)
		case totalBytes > s.cfg.MaxBytes:
			s.metrics.deletedForSize.Inc()
			err = oldest.ExpireBefore(ctx, u.firstSegmentNext) // A backfill would exceed the limit again.
		case freeBytes < reserve:
			s.metrics.deletedForSpace.Inc()
			err = oldest.evictBefore(ctx, u.firstSegmentNext, u.firstSegmentMillis)
		default:
			s.setLowOnSpace(false)
			return
		}
		if ctx.Err() != nil || errors.Is(err, ErrNotWriting) {
			return // The node or the replica is closing.
		}
		if err != nil {
			oldest.reportWrite(err)
		}
		freeBytes += u.bytes - oldest.usage().bytes
	}
	s.setLowOnSpace(freeBytes < minReserveBytes && s.isTurnedOn())
}

// noteFreeSpace records whether the disk has spare room, and returns the space that must be free now.
func (s *Store) noteFreeSpace(freeBytes, historyBytes int64) (reserve int64) {
	now := s.cfg.Now()
	lacksSpareRoom := freeBytes < reserveBytes(historyBytes)+spareRoomBytes
	if lacked := s.lacksSpareRoom.Swap(lacksSpareRoom); lacksSpareRoom && !lacked {
		s.shortageStart = now
	}
	if now.Sub(s.shortageStart) < briefShortage {
		return minReserveBytes
	}
	return reserveBytes(historyBytes)
}

// findOldest returns the history with the oldest segment and its usage, or nil if there are no segments. It also
// returns the size of all histories.
func findOldest(histories []*History) (oldest *History, oldestUsage usage, totalBytes int64) {
	for _, h := range histories {
		u := h.usage()
		totalBytes += u.bytes
		if u.bytes > 0 && (oldest == nil || u.firstSegmentMillis < oldestUsage.firstSegmentMillis) {
			oldest = h
			oldestUsage = u
		}
	}
	return oldest, oldestUsage, totalBytes
}

func (s *Store) setLowOnSpace(low bool) {
	if wasLow := s.lowOnSpace.Swap(low); low && !wasLow {
		s.cfg.Log.Warn("the event history is paused because the disk is low on space; sales continue. Free up space or enlarge the disk")
	} else if wasLow && !low {
		s.cfg.Log.Info("the event history has resumed")
	}
}

// FreeReserve deletes the oldest segments in the given directories if the disk is almost full. Call it at startup
// before any history is started, so that a node whose disk is full can open its write-ahead log.
func (s *Store) FreeReserve(ctx context.Context, dirs []string) {
	if s.freeBytes() >= minReserveBytes {
		return
	}
	var histories []*History
	for _, dir := range dirs {
		h := s.NewHistory(HistoryConfig{
			Dir:         dir,
			Buffer:      events.NewLog(0),
			Enabled:     func() bool { return true },
			ReplayUntil: math.MaxUint64, // The end of the log is not known yet.
			Log:         s.cfg.Log,
		})
		h.reportWrite(h.ExpireBefore(ctx, 0)) // This loads the files.
		histories = append(histories, h)
	}
	s.enforceLimits(ctx, histories)
	for _, h := range histories {
		h.Close()
	}
}
