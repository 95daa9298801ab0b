package eventstore

import (
	"context"
	"errors"
	"io/fs"
)

// DiscardThrough deletes the segments that contain any entry up to an index. Unlike ExpireBefore, it leaves a hole, so
// that the events are copied from another replica. When it returns nil, a power failure cannot bring the segments back.
func (h *History) DiscardThrough(ctx context.Context, index uint64) error {
	err := h.change(ctx, func() error {
		return h.discardSegments(func(s *segment) bool { return s.First <= index })
	})
	if err != nil && ctx.Err() == nil && !errors.Is(err, ErrNotWriting) {
		h.reportWrite(err)
	}
	return err
}

// discardSegments durably deletes the segments that match. A segment that came back after a power failure could contain
// buyer IDs that were erased in the meantime. The caller holds writing.
func (h *History) discardSegments(matches func(*segment) bool) error {
	if err := h.deleteSegments(matches); err != nil {
		return err
	}
	if err := h.store.cfg.Files.SyncDir(h.cfg.Dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil // A new replica has no directory yet.
}
