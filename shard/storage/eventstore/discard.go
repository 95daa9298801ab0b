package eventstore

import "context"

// DiscardThrough deletes the segments that contain any entry up to an index. Unlike ExpireBefore, it leaves a hole, so
// that the events are copied from another replica.
func (h *History) DiscardThrough(ctx context.Context, index uint64) error {
	return h.change(ctx, func() error {
		return h.deleteSegments(func(s *segment) bool { return s.First <= index })
	})
}
