package eventstore

import (
	"context"
	"errors"
	"fmt"
)

// ExpireBefore gives up the events before an index, so that Holes no longer lists them, also after a restart. It
// deletes the segments that end before the index. Call it for a replica's first hole if no other replica has those
// events.
func (h *History) ExpireBefore(ctx context.Context, index uint64) error {
	return h.change(ctx, func() error { return h.expireBefore(index) })
}

// expireBefore implements ExpireBefore. It deletes the segments first, because recording the index needs disk space.
// The caller holds writing.
func (h *History) expireBefore(index uint64) error {
	h.mu.Lock()
	index = max(index, h.expiredBefore)
	h.expiredBefore = index
	h.mu.Unlock()
	err := h.deleteSegments(func(s *segment) bool { return s.Next <= index })
	return errors.Join(err, h.saveExpiry(index))
}

// saveExpiry records the index before which the events have expired. The caller holds writing.
func (h *History) saveExpiry(index uint64) error {
	if index == h.savedExpiry || !h.cfg.Enabled() {
		return nil
	}
	if err := h.createFile(fmt.Sprintf(expiredNameFormat, index)); err != nil {
		return err
	}
	h.noteSavedExpiry(index)
	return h.deleteObsoleteFiles()
}

// noteSavedExpiry takes note of a file that records an expiry. Only the file with the highest index is needed.
func (h *History) noteSavedExpiry(index uint64) {
	if lower := min(index, h.savedExpiry); lower > 1 {
		h.obsoleteFiles = append(h.obsoleteFiles, fmt.Sprintf(expiredNameFormat, lower))
	}
	h.savedExpiry = max(index, h.savedExpiry)
}

// usage summarizes the segments of a history.
type usage struct {
	bytes        int64
	oldestMillis int64 // The time of the oldest block, if bytes is not zero.
	// These fields describe the segment that expires next, if bytes is not zero.
	firstSegmentNext   uint64
	firstSegmentMillis int64 // The time of the segment's newest block.
}

func (h *History) usage() (u usage) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, s := range h.segments {
		u.bytes += s.size
		if i == 0 || s.Next < u.firstSegmentNext {
			u.oldestMillis = s.oldestMillis
			u.firstSegmentNext = s.Next
			u.firstSegmentMillis = s.newestMillis
		}
	}
	return u
}
