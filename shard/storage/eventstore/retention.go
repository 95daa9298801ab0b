package eventstore

import (
	"context"
	"errors"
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

// reserveBytes returns the free space that the history leaves to the write-ahead log and snapshots. A fifth of the
// disk is twice the share at which a disk counts as almost full. The maximum keeps the history on a large disk that
// other programs share.
func reserveBytes(diskBytes uint64) int64 {
	const minReserve, maxReserve = 256 << 20, 16 << 30
	return int64(min(max(diskBytes/5, minReserve), maxReserve))
}

// bytesBelowReserve returns how much space must be freed to restore the reserve. It returns zero if the file system
// does not report its space.
func (s *Store) bytesBelowReserve() int64 {
	free, total, err := s.cfg.Files.Space(s.cfg.DataDir)
	if err != nil || total == 0 {
		return 0
	}
	return reserveBytes(total) - int64(free)
}

// enforceLimits deletes the oldest segments of the histories until the limits hold and the reserve is free.
func (s *Store) enforceLimits(ctx context.Context, histories []*History) {
	neededBytes := s.bytesBelowReserve()
	for {
		oldest, u, totalBytes := findOldest(histories)
		if oldest == nil {
			break
		}
		switch {
		case !s.isTurnedOn() || s.hasExpired(u.firstSegmentMillis):
		case totalBytes > s.cfg.MaxBytes:
			s.metrics.deletedForSize.Inc()
		case neededBytes > 0:
			s.metrics.deletedForSpace.Inc()
		default:
			s.setLowOnSpace(false)
			return
		}
		err := oldest.ExpireBefore(ctx, u.firstSegmentNext)
		if ctx.Err() != nil || errors.Is(err, ErrNotWriting) {
			return // The node or the replica is closing.
		}
		if err != nil {
			oldest.reportWrite(err)
		}
		neededBytes -= u.bytes - oldest.usage().bytes
	}
	s.setLowOnSpace(neededBytes > 0 && s.isTurnedOn())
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

// FreeReserve deletes the oldest segments in the given directories if the reserve is not free. Call it at startup
// before any history is started, so that a node whose disk is full can open its write-ahead log.
func (s *Store) FreeReserve(ctx context.Context, dirs []string) {
	if s.bytesBelowReserve() <= 0 {
		return
	}
	var histories []*History
	for _, dir := range dirs {
		h := s.NewHistory(HistoryConfig{Dir: dir, Buffer: events.NewLog(0), Enabled: func() bool { return true }, Log: s.cfg.Log})
		h.reportWrite(h.ExpireBefore(ctx, 0)) // This loads the files.
		histories = append(histories, h)
	}
	s.enforceLimits(ctx, histories)
	for _, h := range histories {
		h.Close()
	}
}
