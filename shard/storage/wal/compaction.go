package wal

import (
	"github.com/hashicorp/raft"

	"stockade/internal/platform"
)

const (
	// sparseDivisor defines when a segment is sparse. If at most 1/sparseDivisor of a segment is live, its entries
	// are copied so that the segment can be reused. This limits both the wasted space (to about four times the live data)
	// and the amount of copying.
	sparseDivisor = 4

	// minPiecesPerSegment makes the pieces of a compaction shrink with the small segments of tests.
	minPiecesPerSegment = 64
)

// compaction is the work that remains to empty a sparse segment. Each rotation replaces it, because only a rotation
// can reuse the segment.
type compaction struct {
	from   *segment
	copies []batchEntry // one for each live entry that is not copied yet
}

// planCompaction returns the compaction of the sealed segment with the least live data. The compaction is empty if no
// segment is sparse.
func (w *writer) planCompaction() compaction {
	wal := w.wal
	wal.mu.Lock()
	defer wal.mu.Unlock()
	var from *segment
	for _, s := range w.sealed {
		if s.liveBytes > 0 && (from == nil || s.liveBytes < from.liveBytes) {
			from = s
		}
	}
	if from == nil || from.liveBytes > int64(wal.cfg.SegmentSize)/sparseDivisor {
		return compaction{}
	}
	var copies []batchEntry
	for _, l := range wal.logs {
		for i, p := range l.entryLocations {
			if p.fileNumber == from.fileNumber {
				copies = append(copies, batchEntry{
					log:        l,
					index:      l.currentBounds.first + uint64(i),
					copiedFrom: p,
					size:       p.size,
				})
			}
		}
	}
	return compaction{from: from, copies: copies}
}

// takePiece removes and returns the next copies, which have about pieceBytes in total.
func (c *compaction) takePiece(pieceBytes int) []batchEntry {
	count := 0
	for size := 0; count < len(c.copies) && size < pieceBytes; count++ {
		size += int(c.copies[count].size)
	}
	piece := c.copies[:count]
	c.copies = c.copies[count:]
	return piece
}

// continueCompaction adds one piece of the compaction to the next batch. The appends in that batch wait for the copies,
// so a batch never gets more. The sparse segment has no live entries once the last piece is durable.
func (w *writer) continueCompaction() error {
	wal := w.wal
	if len(w.compaction.copies) == 0 {
		return nil
	}
	from := w.compaction.from
	piece := w.compaction.takePiece(min(platform.PieceBytes, wal.cfg.SegmentSize/minPiecesPerSegment))
	entries := make([]raft.Log, len(piece))
	for i, c := range piece {
		if err := readEntry(from, c.copiedFrom, &entries[i]); err != nil {
			return wal.damageError(from.path, int64(c.copiedFrom.offset), "cannot read entry %d of shard %d: %v", c.index, c.log.shard, err)
		}
	}
	wal.mu.Lock()
	defer wal.mu.Unlock()
	b := wal.nextBatch
	for i, c := range piece {
		if !c.log.currentBounds.contains(c.index) || c.log.entryLocations[c.index-c.log.currentBounds.first] != c.copiedFrom {
			continue // The entry was deleted in the meantime.
		}
		c.offset = uint32(len(b.frame)) + entryPrefixLen
		b.frame = appendEntry(b.frame, c.log.shard, &entries[i])
		b.entries = append(b.entries, c)
	}
	return nil
}
