package wal

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Log is a replica's part of the journal, a raft.LogStore. If a write fails or damage is read, the
// node ends, and the calling goroutine with it; see Journal.Fail.
type Log struct {
	wal            *Journal
	shard          uint16
	votes          *Votes
	replicaDir     string // its directory, for messages
	progress       func() (snapshot, commit uint64)
	mayAppendAsync func(entries []*raft.Log) bool // nil: never

	// Journal.mu guards:
	current bounds
	durable bounds       // the bounds on disk
	extents []diskExtent // of the entries in order
	// recent has the newest entries, including all that are not on disk yet.
	recent         []*raft.Log
	lastAppendDone <-chan struct{} // closed once all appended entries are on disk; nil if they are
}

// diskExtent is the position of an entry on disk; the zero value if it is not written yet.
type diskExtent struct {
	file, offset, size uint32
}

// Protect makes the log refuse deletions that would lose applied entries. settled returns the last
// entry of the newest snapshot, and the last one known to be committed; replica is its directory.
// It must be called before Raft starts.
func (l *Log) Protect(replicaDir string, progress func() (snapshot, commit uint64)) {
	l.replicaDir, l.progress = replicaDir, progress
}

// Early makes StoreLogs return before entries are on disk if may returns true for them, so that a
// leader syncs concurrently with its followers. The caller must call Sync before it counts these
// entries as stored. Early must be called before Raft starts.
func (l *Log) Early(allow func(entries []*raft.Log) bool) { l.mayAppendAsync = allow }

// Sync returns when everything appended before is on disk.
func (l *Log) Sync() error {
	l.wal.mu.Lock()
	last := l.lastAppendDone
	l.wal.mu.Unlock()
	if last == nil {
		return nil
	}
	return l.waitDurable(last)
}

// Reset durably empties the log of a replica that will be rebuilt from the others, and withholds
// its vote.
func (l *Log) Reset() error {
	l.votes.Withhold(true)
	b := l.bounds()
	written, err := l.deleteEntries(b.first, b.last)
	if err != nil || written == nil {
		return err
	}
	return l.waitDurable(written)
}

// IsMonotonic implements raft.MonotonicLogStore: after a snapshot was installed, Raft empties the
// log. Entries below the snapshot may not have been committed, and a leader would replicate them.
func (l *Log) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) { return l.bounds().first, nil }

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) { return l.bounds().last, nil }

func (l *Log) bounds() bounds {
	l.wal.mu.Lock()
	defer l.wal.mu.Unlock()
	return l.current
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. It returns when the entries are on disk, or earlier if Early
// allows it. New entries get a checksum; those from a leader must have a valid one.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	for _, e := range entries {
		if len(e.Extensions) == 0 {
			e.Extensions = binary.LittleEndian.AppendUint32(nil, entryChecksum(e))
		} else if err := verifyEntry(e); err != nil {
			l.wal.Fail(fmt.Errorf("an entry for shard %d was corrupted in memory or in transit: %w; check this machine's memory", l.shard, err))
		}
	}
	written, err := l.append(entries)
	if err != nil || written == nil || l.mayAppendAsync != nil && l.mayAppendAsync(entries) {
		return err
	}
	return l.waitDurable(written)
}

// waitDurable returns when a frame is on disk.
func (l *Log) waitDurable(written <-chan struct{}) error {
	select {
	case <-written:
	case <-l.wal.failed:
		l.wal.Fail(l.wal.err)
	case <-l.wal.writer.ended:
		select {
		case <-written:
		default:
			return errClosed
		}
	}
	return nil
}

// append adds entries to the next frame, and returns a channel that is closed when it is on disk.
func (l *Log) append(entries []*raft.Log) (written <-chan struct{}, err error) {
	if len(entries) == 0 {
		return nil, nil
	}
	l.wal.mu.Lock()
	defer l.wal.mu.Unlock()
	b := l.wal.nextBatch
	for _, e := range entries {
		if l.current.first == 0 {
			l.current = bounds{e.Index, e.Index - 1}
		}
		if e.Index != l.current.last+1 {
			return nil, fmt.Errorf("entry %d of shard %d does not follow entry %d", e.Index, l.shard, l.current.last)
		}
		b.entries = append(b.entries, batchEntry{log: l, index: e.Index, entry: e, offset: uint32(len(b.frame)) + entryPrefixLen, size: uint32(entryHeaderLen + len(e.Data))})
		b.frame = appendEntry(b.frame, l.shard, e)
		l.current.last = e.Index
		l.extents = append(l.extents, diskExtent{})
		l.recent = append(l.recent, e)
	}
	l.trimRecent()
	l.appendBoundsRecord()
	l.lastAppendDone = b.done
	return b.done, nil
}

// appendBoundsRecord records the log's new bounds in the next frame.
func (l *Log) appendBoundsRecord() {
	b := l.wal.nextBatch
	b.frame = appendBounds(b.frame, l.shard, l.current)
	b.bounds = append(b.bounds, boundsChange{l, l.current})
	l.wal.wakeWriter()
}

// trimRecent drops older entries from memory, many at once.
func (l *Log) trimRecent() {
	keep := l.wal.cfg.Recent
	if len(l.recent) < 2*keep {
		return
	}
	old := l.extents[len(l.extents)-len(l.recent) : len(l.extents)-keep]
	if unwritten := slices.Index(old, diskExtent{}); unwritten >= 0 {
		old = old[:unwritten]
	}
	l.recent = slices.Delete(l.recent, 0, len(old))
}

// recordExtent records the place of an entry on disk, unless the entry was deleted or replaced meanwhile.
func (l *Log) recordExtent(e *batchEntry, at diskExtent) bool {
	if !l.current.contains(e.index) {
		return false
	}
	p := &l.extents[e.index-l.current.first]
	if e.entry == nil {
		if *p != e.copiedFrom {
			return false
		}
	} else if i := l.recentIndex(e.index); i < 0 || l.recent[i] != e.entry {
		return false
	}
	*p = at
	return true
}

// recentIndex is the position of an entry in recent; negative if it is not there.
func (l *Log) recentIndex(index uint64) int {
	return int(index-l.current.first) - (len(l.extents) - len(l.recent))
}

// GetLog implements raft.LogStore.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	at, s, ok := l.find(index, entry)
	for s != nil {
		err := readEntry(s, at, entry)
		if err == nil && entry.Index == index {
			return nil
		}
		// The segment may have been reused meanwhile. Then the entry was copied or deleted.
		before := at
		if at, s, ok = l.find(index, entry); at == before && s != nil {
			l.wal.Fail(l.wal.damageError(s.path, int64(at.offset), "cannot read entry %d of shard %d: %v", index, l.shard, err))
		}
	}
	if !ok {
		return raft.ErrLogNotFound
	}
	return nil
}

// find returns an entry from memory, or else its place on disk.
func (l *Log) find(index uint64, entry *raft.Log) (at diskExtent, s *segment, ok bool) {
	l.wal.mu.Lock()
	defer l.wal.mu.Unlock()
	if !l.current.contains(index) {
		return at, nil, false
	}
	if i := l.recentIndex(index); i >= 0 {
		*entry = *l.recent[i]
		return at, nil, true
	}
	at = l.extents[index-l.current.first]
	return at, l.wal.segments[at.file], true
}

func readEntry(s *segment, at diskExtent, entry *raft.Log) error {
	b := make([]byte, at.size)
	if _, err := s.ReadAt(b, int64(at.offset)); err != nil {
		return err
	}
	return decodeEntry(b, entry)
}

// DeleteRange implements raft.LogStore. It does not wait for the disk: frames are written in order,
// so a crash that loses the deletion loses everything after it too.
//
// Raft deletes entries at the start of the log if a snapshot has them, and at its end if the leader
// has different ones. If a committed entry would be deleted at the end, two replicas have applied
// different entries, and this one stops.
func (l *Log) DeleteRange(low, high uint64) error {
	if err := l.checkDeletion(low, high); err != nil {
		l.wal.Fail(err)
	}
	_, err := l.deleteEntries(low, high)
	return err
}

// deleteEntries removes entries from the log, and returns a channel that is closed when that is on disk.
func (l *Log) deleteEntries(low, high uint64) (written <-chan struct{}, err error) {
	j := l.wal
	j.mu.Lock()
	defer j.mu.Unlock()
	low, high = max(low, l.current.first), min(high, l.current.last)
	if l.current.first == 0 || low > high {
		return nil, nil
	}
	deleted := l.extents[low-l.current.first : high-l.current.first+1]
	switch {
	case low == l.current.first && high == l.current.last:
		l.current, l.extents, l.recent = bounds{}, nil, nil
	case low == l.current.first:
		l.current.first = high + 1
		l.extents = l.extents[len(deleted):]
		l.recent = l.recent[max(0, len(l.recent)-len(l.extents)):]
	case high == l.current.last:
		l.current.last = low - 1
		l.extents = l.extents[:len(l.extents)-len(deleted)]
		left := max(0, len(l.recent)-len(deleted))
		clear(l.recent[left:])
		l.recent = l.recent[:left]
	default:
		return nil, fmt.Errorf("cannot delete entries %d to %d from the middle of the log of shard %d", low, high, l.shard)
	}
	for _, p := range deleted {
		if p != (diskExtent{}) {
			j.nextBatch.freedBytes[p.file] += int64(p.size)
		}
	}
	l.appendBoundsRecord()
	return j.nextBatch.done, nil
}

// checkDeletion refuses to delete committed entries that no snapshot has, or entries that contradict a
// snapshot.
func (l *Log) checkDeletion(low, high uint64) error {
	snapshot, commit := l.progress()
	first := l.bounds().first
	firstUncovered := max(low, snapshot+1)
	switch losesCommitted := firstUncovered <= min(high, commit); {
	case losesCommitted && low <= first:
		return fmt.Errorf("cannot truncate the log of shard %d, because the snapshot does not include "+
			"the applied entries from %d onward: the node is exiting without changing any data; restart it", l.shard, firstUncovered)
	case losesCommitted:
		return l.Differs(firstUncovered)
	case 0 < first && first < low && low <= snapshot:
		return l.Differs(low)
	}
	return nil
}

// Differs is the error for an entry that was committed here, and that the others have replaced.
func (l *Log) Differs(index uint64) error {
	return &DamageError{Path: l.replicaDir, Offset: -1, Differs: true, What: fmt.Sprintf("their entry %d conflicts with the entry committed on this node", index),
		Repair: "If other nodes were started from older copies of their disks, this node has the only record of later " +
			"sales: keep this data directory and see docs/operations/recovery.md#stale-disks. Otherwise, this replica is incorrect. " + RepairReplica(l.replicaDir)}
}

// RepairReplica is the advice for a damaged replica if the journal is intact.
func RepairReplica(dir string) string {
	return fmt.Sprintf("To repair the replica, "+repairPrecondition+
		"move the directory %s away and restart the node. The replica is then rebuilt from the other nodes. Keep the moved directory until the rebuild is complete", dir)
}
