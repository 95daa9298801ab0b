package history

import (
	"math"
	"time"
)

// This file decides what the store gives up when the disk is low on space. A deletion is permanent, so the store deletes
// only if it can return the space to the file system. With holes, it deletes only as much as sales lack.

const (
	// briefShortage is how long the file keeps growing on a disk that has no room for a copy of it.
	briefShortage = time.Hour
	// yieldRetryInterval is the pause after a failed attempt to return disk space.
	yieldRetryInterval = 10 * time.Second
)

// diskThresholds contains the sizes that decide how a store responds to low disk space. Tests reduce them.
type diskThresholds struct {
	// keptBytes is the lowest size limit that low disk space can cause.
	keptBytes int64
	// salesReserveBytes is the space below which sales are at risk, because they stop if the write-ahead log cannot grow.
	salesReserveBytes int64
	// workingBytes is the space of free pages that the store retains. A deletion is a write, so on a completely full disk
	// the store must release that space before it can delete anything.
	workingBytes int64
}

var defaultDiskThresholds = diskThresholds{keptBytes: MinMaxBytes, salesReserveBytes: 128 << 20, workingBytes: maxTransactionBytes}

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
	if !s.canPunchHoles() {
		return s.limitWithoutHoles(now, size, spareDiskBytes)
	}
	if s.shortage == nil {
		s.log.Warn("the disk is low on space, so the sales history will stop growing and delete its oldest data; free up disk space",
			"in", briefShortage)
		s.shortage = &diskShortage{since: now, fileBytes: math.MaxInt64}
	}
	if now.Sub(s.shortage.since) >= briefShortage && s.shortage.fileBytes == math.MaxInt64 {
		s.shortage.fileBytes = size
	}
	return s.shortage.fileBytes
}

// limitWithoutHoles returns the limit of a file that can shrink only through a copy, and therefore cannot wait until sales
// need the space. Unless a copy can follow at once, the file keeps its size, and new data replaces the oldest.
func (s *Store) limitWithoutHoles(now time.Time, size, spareDiskBytes int64) int64 {
	limit := max(spareDiskBytes, s.thresholds.keptBytes)
	if s.isRewriteDue(now, size, limit) && s.hasRoomFor(limit+rewriteMarginBytes) {
		s.shortage = nil
		return limit
	}
	if s.shortage == nil {
		s.log.Warn("the disk is low on space, so new sales history replaces the oldest; free up disk space")
		s.shortage = &diskShortage{since: now, fileBytes: math.MaxInt64}
	}
	s.shortage.fileBytes = min(s.shortage.fileBytes, size)
	return s.shortage.fileBytes
}

// holdFileAtGrowthLimit releases the free pages of a file that has outgrown its limit. That happens although the data fits,
// because bbolt fills a hole as readily as a free page that still takes space.
func (s *Store) holdFileAtGrowthLimit() error {
	marginBytes := s.thresholds.workingBytes + s.maxBytes/transactionSizeDivisor
	if size, _ := s.fileUsage(); size <= s.maxBytes+marginBytes {
		return nil
	}
	return s.releaseFreePages(s.thresholds.workingBytes)
}

// yieldDiskSpace shrinks the file if sales are about to run out of disk space.
func (s *Store) yieldDiskSpace(now time.Time, bytesForSales func() int64) error {
	missingBytes := func() int64 { return s.thresholds.salesReserveBytes - bytesForSales() }
	if missingBytes() <= 0 || now.Sub(s.yieldFailedAt) < yieldRetryInterval {
		return nil
	}
	if size, _ := s.fileUsage(); size <= s.thresholds.keptBytes+s.thresholds.workingBytes || !s.canPunchHoles() {
		return nil
	}
	err := s.releaseMissingBytes(now, missingBytes)
	if err != nil {
		s.yieldFailedAt = now
	}
	return err
}

// releaseMissingBytes releases the pages that are already free, which also proves that a deletion will return space. It then
// deletes the oldest data until no bytes are missing. It releases the pages of each deletion at once, because the next
// transaction needs disk space too.
func (s *Store) releaseMissingBytes(now time.Time, missingBytes func() int64) error {
	if err := s.releaseFreePages(s.thresholds.workingBytes); err != nil {
		return err
	}
	_, inUse := s.fileUsage()
	limit := max(inUse-max(missingBytes(), 0)-s.thresholds.workingBytes, s.thresholds.keptBytes)
	for missingBytes() > 0 {
		isDone, err := s.cleanUpOnce(now, limit, s.metrics.deletedForSpace)
		if err != nil && s.releaseFreePages(0) == nil { // The transaction may have lacked space.
			isDone, err = s.cleanUpOnce(now, limit, s.metrics.deletedForSpace)
		}
		if err != nil || isDone {
			return err
		}
		if err := s.releaseFreePages(s.thresholds.workingBytes); err != nil {
			return err
		}
	}
	return nil
}
