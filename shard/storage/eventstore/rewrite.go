package eventstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"stockade/internal/platform"
	"stockade/raftfsm/events"
	"stockade/shard/storage/wal"
)

// Rewrite passes the entries whose index is lower than before through a filter, in the buffer and in all segments.
// When it returns nil, the result is durable, and the history has no unfiltered copy of these entries. After an error
// or a crash, each segment has either its old or its new content, and Rewrite must be repeated.
//
// Rewrite does not cover entries that are applied, replayed or backfilled after it has started. It reads the whole
// history, but writes only the segments that change. The filter runs without the locks that readers and writers need.
func (h *History) Rewrite(ctx context.Context, before uint64, filter events.Filter) error {
	if err := h.rewriting.acquire(ctx); err != nil {
		return err
	}
	defer h.rewriting.release()
	h.cfg.Buffer.Rewrite(before, filter)
	var segments []*segment
	err := h.change(ctx, func() error {
		err := errors.Join(h.writeBuffer(true), h.seal(&h.live), h.seal(&h.backfill))
		h.mu.Lock()
		defer h.mu.Unlock()
		segments = slices.DeleteFunc(slices.Clone(h.segments), func(s *segment) bool { return s.First >= before })
		return err
	})
	for _, s := range segments {
		if err == nil {
			err = errors.Join(ctx.Err(), h.stopping.Err())
		}
		if err == nil {
			err = h.rewriteSegment(ctx, s, before, filter)
		}
	}
	if err == nil {
		err = h.change(ctx, h.deleteObsoleteFiles)
	}
	if err != nil {
		return fmt.Errorf("rewrite the event history: %w", err)
	}
	return nil
}

// rewriteSegment filters a segment that is no longer appended to. The caller holds rewriting.
func (h *History) rewriteSegment(ctx context.Context, s *segment, before uint64, filter events.Filter) error {
	old := h.current(s)
	data, err := h.readFile(old.name)
	if err != nil {
		return err
	}
	filtered := filterBlocks(data, before, filter)
	if bytes.Equal(filtered, data) {
		return nil
	}
	// After a successful rename, there is nothing to remove. After a crash, load removes the file.
	defer func() { _ = h.store.cfg.Files.Remove(h.path(rewriteName)) }()
	if err := h.createFile(rewriteName); err != nil {
		return err
	}
	err = h.withFile(rewriteName, func(f wal.File) error {
		_, err := platform.NewPieceWriter(io.NewOffsetWriter(f, 0), f.Sync).Write(filtered)
		return errors.Join(err, f.Sync())
	})
	if err != nil {
		return err
	}
	rewritten := old.withContent(filtered, block.matchesChecksum)
	rewritten.size = int64(len(filtered))
	return h.change(ctx, func() error {
		if !slices.Contains(h.segments, s) {
			return nil // The segment has expired in the meantime.
		}
		h.names.Lock()
		defer h.names.Unlock()
		renamed, err := h.rename(rewriteName, old.name)
		if renamed {
			h.mu.Lock()
			*s = *rewritten
			h.mu.Unlock()
		}
		return err
	})
}

// filterBlocks returns the content of a segment with filtered entries. It drops corrupt blocks, because they cannot be
// filtered.
func filterBlocks(data []byte, before uint64, filter events.Filter) []byte {
	result := make([]byte, 0, len(data))
	for b := range parseBlocks(data) {
		entries, ok := b.decode()
		if !ok {
			continue
		}
		if filtered := filter.ApplyBefore(entries, before); bytes.Equal(filtered, entries) {
			result = append(result, b.encoded...)
		} else {
			result = appendBlock(result, b.Range, b.unixMillis, filtered)
		}
	}
	return result
}
