package wal

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Log is one replica's part of the WAL, and implements raft.LogStore. If a write fails or a read finds damage, the
// node stops and the calling goroutine ends. See WAL.FailAndExitGoroutine.
type Log struct {
	wal                      *WAL
	shard                    uint16
	votes                    *Votes
	replicaDir               string                           // used in error messages
	snapshotAndCommitIndexes func() (snapshot, commit uint64) // see ProtectCommitted
	mayAppendAsync           func(entries []*raft.Log) bool   // see AllowAsyncAppend; may be nil

	// WAL.mu guards the following fields.
	currentBounds  bounds          // includes changes that are not durable yet
	durableBounds  bounds          // the bounds on disk
	entryLocations []entryLocation // one per entry, in index order
	// cachedEntries holds the newest entries, including all that are not durable yet.
	cachedEntries  []*raft.Log
	lastAppendDone <-chan struct{} // closed once the last append is durable; nil before the first
}

// entryLocation is the location of an entry on disk. It is zero until the entry has been written.
type entryLocation struct {
	fileNumber, offset, size uint32
}

// ProtectCommitted makes the log reject deletions that would lose committed entries. The function progress returns
// the last index of the newest snapshot, and the last index that is known to be committed. ProtectCommitted must be
// called before Raft starts.
func (l *Log) ProtectCommitted(replicaDir string, progress func() (snapshot, commit uint64)) {
	l.replicaDir, l.snapshotAndCommitIndexes = replicaDir, progress
}

// AllowAsyncAppend makes StoreLogs return before the entries are durable whenever allow returns true for them. This
// lets a leader fsync concurrently with its followers. The caller must call Sync before it counts such entries as
// stored. AllowAsyncAppend must be called before Raft starts.
func (l *Log) AllowAsyncAppend(allow func(entries []*raft.Log) bool) { l.mayAppendAsync = allow }

// Sync blocks until all entries appended so far are durable.
func (l *Log) Sync() error {
	l.wal.mu.Lock()
	last := l.lastAppendDone
	l.wal.mu.Unlock()
	if last == nil {
		return nil
	}
	return l.waitDurable(last)
}

// ResetForRebuild durably empties the log and withholds the replica's vote, so that the replica can be rebuilt from the
// others.
func (l *Log) ResetForRebuild() error {
	l.votes.SetWithheld(true)
	b := l.bounds()
	written, err := l.deleteEntries(b.first, b.last)
	if err != nil || written == nil {
		return err
	}
	return l.waitDurable(written)
}

// IsMonotonic implements raft.MonotonicLogStore. It returns true, so that Raft empties the log after it has
// installed a snapshot. The entries before the snapshot may never have been committed, and the replica would
// replicate them if it became the leader.
func (l *Log) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) { return l.bounds().first, nil }

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) { return l.bounds().last, nil }

func (l *Log) bounds() bounds {
	l.wal.mu.Lock()
	defer l.wal.mu.Unlock()
	return l.currentBounds
}

// BytesAfter returns the size of the durable entries that follow index.
func (l *Log) BytesAfter(index uint64) (bytes int64) {
	l.wal.mu.Lock()
	defer l.wal.mu.Unlock()
	for _, at := range l.entryLocations[l.countThrough(index):] {
		bytes += int64(at.size)
	}
	return bytes
}

// LastIndexBeyond returns the last entry that must be deleted so that the entries up to index take at most maxBytes. It
// returns 0 if they all fit.
func (l *Log) LastIndexBeyond(index uint64, maxBytes int64) uint64 {
	l.wal.mu.Lock()
	defer l.wal.mu.Unlock()
	for i, at := range slices.Backward(l.entryLocations[:l.countThrough(index)]) {
		maxBytes -= int64(at.size)
		if maxBytes < 0 {
			return l.currentBounds.first + uint64(i)
		}
	}
	return 0
}

// countThrough returns the number of entries up to and including index. The caller must hold WAL.mu.
func (l *Log) countThrough(index uint64) int {
	if index < l.currentBounds.first {
		return 0
	}
	return int(min(index-l.currentBounds.first+1, uint64(len(l.entryLocations))))
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. It returns when the entries are durable, or earlier if AllowAsyncAppend
// permits that. It adds a checksum to new entries, and verifies the checksum of entries that come from a leader.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	for _, e := range entries {
		if len(e.Extensions) == 0 {
			e.Extensions = binary.LittleEndian.AppendUint32(nil, entryChecksum(e))
		} else if err := verifyEntry(e); err != nil {
			l.wal.FailAndExitGoroutine(fmt.Errorf("an entry for shard %d was corrupted in memory or in transit: %w; check this machine's memory", l.shard, err))
		}
	}
	written, err := l.append(entries)
	if err != nil || written == nil || l.mayAppendAsync != nil && l.mayAppendAsync(entries) {
		return err
	}
	return l.waitDurable(written)
}

// waitDurable blocks until written is closed, which means that its frame is durable. If the WAL fails first, the
// calling goroutine ends.
func (l *Log) waitDurable(written <-chan struct{}) error {
	select {
	case <-written:
	case <-l.wal.failed:
		l.wal.FailAndExitGoroutine(l.wal.err)
	case <-l.wal.writer.ended:
		select {
		case <-written:
		default:
			return errClosed
		}
	}
	return nil
}

// append adds entries to the next batch, and returns a channel that is closed when that batch is durable.
func (l *Log) append(entries []*raft.Log) (written <-chan struct{}, err error) {
	if len(entries) == 0 {
		return nil, nil
	}
	l.wal.mu.Lock()
	defer l.wal.mu.Unlock()
	b := l.wal.nextBatch
	for _, e := range entries {
		if l.currentBounds.first == 0 {
			l.currentBounds = bounds{e.Index, e.Index - 1}
		}
		if e.Index != l.currentBounds.last+1 {
			return nil, fmt.Errorf("entry %d of shard %d does not follow entry %d", e.Index, l.shard, l.currentBounds.last)
		}
		b.entries = append(b.entries, batchEntry{
			log:    l,
			index:  e.Index,
			entry:  e,
			offset: uint32(len(b.frame)) + entryPrefixLen,
			size:   uint32(entryHeaderLen + len(e.Data)),
		})
		b.frame = appendEntry(b.frame, l.shard, e)
		l.currentBounds.last = e.Index
		l.entryLocations = append(l.entryLocations, entryLocation{})
		l.cachedEntries = append(l.cachedEntries, e)
	}
	l.trimCache()
	l.appendBoundsRecord()
	l.lastAppendDone = b.done
	return b.done, nil
}

// appendBoundsRecord adds the log's current bounds to the next batch, and wakes the writer. The caller must hold
// WAL.mu.
func (l *Log) appendBoundsRecord() {
	b := l.wal.nextBatch
	b.frame = appendBounds(b.frame, l.shard, l.currentBounds)
	b.bounds = append(b.bounds, boundsChange{l, l.currentBounds})
	l.wal.wakeWriter()
}

// CachedBytes returns the size of the entries that the log keeps in memory.
func (l *Log) CachedBytes() (bytes int64) {
	l.wal.mu.Lock()
	defer l.wal.mu.Unlock()
	for _, e := range l.cachedEntries {
		bytes += int64(len(e.Data))
	}
	return bytes
}

// trimCache evicts old entries from the cache once the cache has twice its configured size. It keeps all entries
// that are not on disk yet.
func (l *Log) trimCache() {
	keep := l.wal.cfg.CachedEntries
	if len(l.cachedEntries) < 2*keep {
		return
	}
	old := l.entryLocations[len(l.entryLocations)-len(l.cachedEntries) : len(l.entryLocations)-keep]
	if unwritten := slices.Index(old, entryLocation{}); unwritten >= 0 {
		old = old[:unwritten]
	}
	l.cachedEntries = slices.Delete(l.cachedEntries, 0, len(old))
}

// recordEntryLocation stores the disk location of an entry that has been written. It returns false if the entry was
// deleted or replaced in the meantime.
func (l *Log) recordEntryLocation(e *batchEntry, at entryLocation) bool {
	if !l.currentBounds.contains(e.index) {
		return false
	}
	p := &l.entryLocations[e.index-l.currentBounds.first]
	if e.entry == nil {
		if *p != e.copiedFrom {
			return false
		}
	} else if i := l.indexInCache(e.index); i < 0 || l.cachedEntries[i] != e.entry {
		return false
	}
	*p = at
	return true
}

// indexInCache returns the position in l.cachedEntries of the entry with the given index. The result is negative if the
// entry is not cached.
func (l *Log) indexInCache(index uint64) int {
	return int(index-l.currentBounds.first) - (len(l.entryLocations) - len(l.cachedEntries))
}

// GetLog implements raft.LogStore.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	at, s, ok := l.findCachedOrLocate(index, entry)
	for s != nil {
		err := readEntry(s, at, entry)
		if err == nil && entry.Index == index {
			return nil
		}
		// The segment may have been reused meanwhile. Then the entry was copied or deleted.
		before := at
		at, s, ok = l.findCachedOrLocate(index, entry)
		if at == before && s != nil {
			l.wal.FailAndExitGoroutine(l.wal.damageError(s.path, int64(at.offset), "cannot read entry %d of shard %d: %v", index, l.shard, err))
		}
	}
	if !ok {
		return raft.ErrLogNotFound
	}
	return nil
}

// findCachedOrLocate looks up an entry, and returns false if the log does not contain it. A cached entry is copied
// to entry, and the segment is nil. Otherwise the result is the location of the entry on disk.
func (l *Log) findCachedOrLocate(index uint64, entry *raft.Log) (at entryLocation, s *segment, ok bool) {
	l.wal.mu.Lock()
	defer l.wal.mu.Unlock()
	if !l.currentBounds.contains(index) {
		return at, nil, false
	}
	if i := l.indexInCache(index); i >= 0 {
		*entry = *l.cachedEntries[i]
		return at, nil, true
	}
	at = l.entryLocations[index-l.currentBounds.first]
	return at, l.wal.segments[at.fileNumber], true
}

func readEntry(s *segment, at entryLocation, entry *raft.Log) error {
	b := make([]byte, at.size)
	if _, err := s.ReadAt(b, int64(at.offset)); err != nil {
		return err
	}
	return decodeEntry(b, entry)
}

// DeleteRange implements raft.LogStore. It does not wait for the disk. Frames are written in order, so a crash that
// loses the deletion also loses everything after it.
//
// Raft deletes entries from the start of the log if a snapshot covers them, and from the end if they conflict with
// the leader's log. A conflict with a committed entry means that two replicas have applied different entries, so
// this node stops.
func (l *Log) DeleteRange(low, high uint64) error {
	if err := l.checkDeletion(low, high); err != nil {
		l.wal.FailAndExitGoroutine(err)
	}
	_, err := l.deleteEntries(low, high)
	return err
}

// deleteEntries removes the entries from low to high, which must be a prefix or a suffix of the log. It returns a
// channel that is closed when the deletion is durable, or nil if there was nothing to delete.
func (l *Log) deleteEntries(low, high uint64) (written <-chan struct{}, err error) {
	wal := l.wal
	wal.mu.Lock()
	defer wal.mu.Unlock()
	low, high = max(low, l.currentBounds.first), min(high, l.currentBounds.last)
	if l.currentBounds.first == 0 || low > high {
		return nil, nil
	}
	deleted := l.entryLocations[low-l.currentBounds.first : high-l.currentBounds.first+1]
	switch {
	case low == l.currentBounds.first && high == l.currentBounds.last:
		l.currentBounds = bounds{}
		l.entryLocations = nil
		l.cachedEntries = nil
	case low == l.currentBounds.first:
		l.currentBounds.first = high + 1
		l.entryLocations = l.entryLocations[len(deleted):]
		l.cachedEntries = l.cachedEntries[max(0, len(l.cachedEntries)-len(l.entryLocations)):]
	case high == l.currentBounds.last:
		l.currentBounds.last = low - 1
		l.entryLocations = l.entryLocations[:len(l.entryLocations)-len(deleted)]
		left := max(0, len(l.cachedEntries)-len(deleted))
		clear(l.cachedEntries[left:])
		l.cachedEntries = l.cachedEntries[:left]
	default:
		return nil, fmt.Errorf("cannot delete entries %d to %d from the middle of the log of shard %d", low, high, l.shard)
	}
	wal.nextBatch.addFreedBytes(deleted)
	l.appendBoundsRecord()
	return wal.nextBatch.done, nil
}

// checkDeletion returns an error if deleting the entries from low to high would lose committed entries that no
// snapshot covers, or would truncate the log in conflict with a snapshot.
func (l *Log) checkDeletion(low, high uint64) error {
	snapshot, commit := l.snapshotAndCommitIndexes()
	first := l.bounds().first
	firstUncovered := max(low, snapshot+1)
	switch losesCommitted := firstUncovered <= min(high, commit); {
	case losesCommitted && low <= first:
		return fmt.Errorf("cannot truncate the log of shard %d, because the snapshot does not include "+
			"the applied entries from %d onward: the node is exiting without changing any data; restart it", l.shard, firstUncovered)
	case losesCommitted:
		return l.DivergenceError(firstUncovered)
	case 0 < first && first < low && low <= snapshot:
		return l.DivergenceError(low)
	}
	return nil
}

// DivergenceError returns the error for an entry that was committed on this replica but that the other replicas
// have replaced.
func (l *Log) DivergenceError(index uint64) error {
	return &DamageError{Path: l.replicaDir, Offset: -1, Diverged: true, Problem: fmt.Sprintf("their entry %d conflicts with the entry committed on this node", index),
		Repair: "If other nodes were started from older copies of their disks, this node has the only record of later " +
			"sales: keep this data directory and see docs/operations/recovery.md#stale-disks. Otherwise, this replica is incorrect. " + ReplicaRepairAdvice(l.replicaDir)}
}

// ReplicaRepairAdvice returns the repair instructions for the damaged replica in dir, for the case that the WAL is
// intact.
func ReplicaRepairAdvice(dir string) string {
	return fmt.Sprintf("To repair the replica, "+repairPreconditionAdvice+
		"move the directory %s away and restart the node. The replica is then rebuilt from the other nodes. "+
		"Keep the moved directory until the rebuild is complete. "+recoveryAdvice, dir)
}
