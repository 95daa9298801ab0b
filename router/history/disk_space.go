package history

import (
	"math"
	"time"
)

// This file decides what the store gives up when the disk is low on space. A deletion is permanent, and returns no space
// until the file is rewritten. The store therefore shrinks only if sales need the space and the rewrite is possible.

const (
	// briefShortage is how long the file keeps growing on a disk that has no room for a copy of it.
	briefShortage = time.Hour
	// yieldRetryInterval is the pause after a failed attempt to return disk space.
	yieldRetryInterval = time.Minute
)

// diskThresholds contains the sizes that decide how a store responds to low disk space. Tests reduce them.
type diskThresholds struct {
	// keptBytes is the data that the store keeps as long as a copy of that size fits.
	keptBytes int64
	// salesReserveBytes is the space below which sales are at risk, because they stop if the write-ahead log cannot grow.
	salesReserveBytes int64
	// minFreeBytes is the free space that a rewrite needs: one half for the copy, and the other for a segment of the log.
	minFreeBytes int64
}

var defaultDiskThresholds = diskThresholds{keptBytes: MinMaxBytes, salesReserveBytes: 128 << 20, minFreeBytes: 32 << 20}

// diskShortage describes an uninterrupted period in which the disk has no room for a copy of the file.
type diskShortage struct {
	since     time.Time
	fileBytes int64 // The size at which the file stopped growing, or math.MaxInt64.
}

// growthLimit returns the size limit that keeps the file from filling the disk. Once a shortage has lasted for
// briefShortage, the limit is the size that the file had then, so new data only replaces as much old data as it needs.
func (s *Store) growthLimit(now time.Time, spareDiskBytes int64) int64 {
	size, _ := s.fileUsage()
	if size <= max(spareDiskBytes, s.thresholds.keptBytes) {
		s.shortage = nil
		return math.MaxInt64
	}
	if s.shortage == nil {
		s.log.Warn("the disk is low on space, so the sales history will stop growing and delete its oldest data; free up disk space",
			"in", briefShortage)
		s.shortage = &diskShortage{since: now, fileBytes: math.MaxInt64}
	}
	if now.Sub(s.shortage.since) >= briefShortage {
		s.shortage.fileBytes = min(s.shortage.fileBytes, size)
	}
	return s.shortage.fileBytes
}

// yieldDiskSpace shrinks the file if sales are about to run out of disk space. It measures the space again before each
// deletion, and stops as soon as the shortage is over.
func (s *Store) yieldDiskSpace(now time.Time, bytesForSales func() int64) (err error) {
	if now.Sub(s.yieldFailedAt) < yieldRetryInterval {
		return nil
	}
	for isDone := false; !isDone && err == nil; {
		limit, mustShrink := s.limitForSales(bytesForSales())
		if !mustShrink {
			return nil
		}
		isDone, err = s.cleanUpOnce(now, limit, s.metrics.deletedForSpace)
	}
	if err == nil {
		s.log.Warn("shrinking the sales history so that sales can continue; free up disk space")
		err = s.rewriteFile(s.thresholds.minFreeBytes / 2)
	}
	if err != nil {
		s.yieldFailedAt = now
	}
	return err
}

// limitForSales returns the size to which the file must shrink. It returns false if sales have enough space, if the file
// is too small to matter, or if the disk is too full for any copy.
func (s *Store) limitForSales(bytesForSales int64) (limit int64, mustShrink bool) {
	t := s.thresholds
	if bytesForSales >= t.salesReserveBytes {
		return 0, false
	}
	size, _ := s.fileUsage()
	free := s.freeDiskBytes()
	if !isOversized(size, t.keptBytes) || free < t.minFreeBytes {
		return 0, false
	}
	missing := 2*t.salesReserveBytes - bytesForSales // With only the reserve, the next rewrite would follow at once.
	roomForCopy := free - min(free/2, t.salesReserveBytes)
	return min(max(size-missing, t.keptBytes), roomForCopy), true
}
