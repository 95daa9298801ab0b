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
	journal *Journal
	shard   uint16
	votes   *Votes
	replica string // its directory, for messages
	settled func() (snapshot, commit uint64)
	early   func(entries []*raft.Log) bool // nil: never

	// Journal.mu guards:
	now     bounds
	durable bounds  // the bounds on disk
	places  []place // of the entries in order
	// recent has the newest entries, including all that are not on disk yet.
	recent []*raft.Log
	last   <-chan struct{} // closed once all appended entries are on disk; nil if they are
}

// place is the position of an entry on disk; the zero value if it is not written yet.
type place struct {
	file, offset, size uint32
}

// Protect makes the log refuse deletions that would lose applied entries. settled returns the last
// entry of the newest snapshot, and the last one known to be committed; replica is its directory.
// It must be called before Raft starts.
func (l *Log) Protect(replica string, settled func() (snapshot, commit uint64)) {
	l.replica, l.settled = replica, settled
}

// Early makes StoreLogs return before entries are on disk if may returns true for them, so that a
// leader syncs concurrently with its followers. The caller must call Sync before it counts these
// entries as stored. Early must be called before Raft starts.
func (l *Log) Early(may func(entries []*raft.Log) bool) { l.early = may }

// Sync returns when everything appended before is on disk.
func (l *Log) Sync() error {
	l.journal.mu.Lock()
	last := l.last
	l.journal.mu.Unlock()
	if last == nil {
		return nil
	}
	return l.await(last)
}

// Reset durably empties the log of a replica that will be rebuilt from the others, and withholds
// its vote.
func (l *Log) Reset() error {
	l.votes.Withhold(true)
	b := l.bounds()
	written, err := l.cut(b.first, b.last)
	if err != nil || written == nil {
		return err
	}
	return l.await(written)
}

// IsMonotonic implements raft.MonotonicLogStore: after a snapshot was installed, Raft empties the
// log. Entries below the snapshot may not have been committed, and a leader would replicate them.
func (l *Log) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) { return l.bounds().first, nil }

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) { return l.bounds().last, nil }

func (l *Log) bounds() bounds {
	l.journal.mu.Lock()
	defer l.journal.mu.Unlock()
	return l.now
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
			l.journal.Fail(fmt.Errorf("an entry for shard %d was corrupted in memory or in transit: %w; check this machine's memory", l.shard, err))
		}
	}
	written, err := l.append(entries)
	if err != nil || written == nil || l.early != nil && l.early(entries) {
		return err
	}
	return l.await(written)
}

// await returns when a frame is on disk.
func (l *Log) await(written <-chan struct{}) error {
	select {
	case <-written:
	case <-l.journal.failed:
		l.journal.Fail(l.journal.err)
	case <-l.journal.writer.ended:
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
	l.journal.mu.Lock()
	defer l.journal.mu.Unlock()
	b := l.journal.next
	for _, e := range entries {
		if l.now.first == 0 {
			l.now = bounds{e.Index, e.Index - 1}
		}
		if e.Index != l.now.last+1 {
			return nil, fmt.Errorf("entry %d of shard %d does not follow entry %d", e.Index, l.shard, l.now.last)
		}
		b.entries = append(b.entries, placed{log: l, index: e.Index, entry: e, offset: uint32(len(b.frame)) + entryPrefix, size: uint32(entryHeader + len(e.Data))})
		b.frame = appendEntry(b.frame, l.shard, e)
		l.now.last = e.Index
		l.places = append(l.places, place{})
		l.recent = append(l.recent, e)
	}
	l.forget()
	l.changed()
	l.last = b.done
	return b.done, nil
}

// changed records the log's new bounds in the next frame.
func (l *Log) changed() {
	b := l.journal.next
	b.frame = appendBounds(b.frame, l.shard, l.now)
	b.bounds = append(b.bounds, changed{l, l.now})
	l.journal.signal()
}

// forget drops older entries from memory, many at once.
func (l *Log) forget() {
	keep := l.journal.cfg.Recent
	if len(l.recent) < 2*keep {
		return
	}
	old := l.places[len(l.places)-len(l.recent) : len(l.places)-keep]
	if unwritten := slices.Index(old, place{}); unwritten >= 0 {
		old = old[:unwritten]
	}
	l.recent = slices.Delete(l.recent, 0, len(old))
}

// settle records the place of an entry on disk, unless the entry was deleted or replaced meanwhile.
func (l *Log) settle(e *placed, at place) bool {
	if !l.now.has(e.index) {
		return false
	}
	p := &l.places[e.index-l.now.first]
	if e.entry == nil {
		if *p != e.was {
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
	return int(index-l.now.first) - (len(l.places) - len(l.recent))
}

// GetLog implements raft.LogStore.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	at, s, ok := l.find(index, entry)
	for s != nil {
		err := read(s, at, entry)
		if err == nil && entry.Index == index {
			return nil
		}
		// The segment may have been reused meanwhile. Then the entry was copied or deleted.
		before := at
		if at, s, ok = l.find(index, entry); at == before && s != nil {
			l.journal.Fail(l.journal.damage(s.path, int64(at.offset), "cannot read entry %d of shard %d: %v", index, l.shard, err))
		}
	}
	if !ok {
		return raft.ErrLogNotFound
	}
	return nil
}

// find returns an entry from memory, or else its place on disk.
func (l *Log) find(index uint64, entry *raft.Log) (at place, s *segment, ok bool) {
	l.journal.mu.Lock()
	defer l.journal.mu.Unlock()
	if !l.now.has(index) {
		return at, nil, false
	}
	if i := l.recentIndex(index); i >= 0 {
		*entry = *l.recent[i]
		return at, nil, true
	}
	at = l.places[index-l.now.first]
	return at, l.journal.segments[at.file], true
}

func read(s *segment, at place, entry *raft.Log) error {
	b := make([]byte, at.size)
	if _, err := s.ReadAt(b, int64(at.offset)); err != nil {
		return err
	}
	return openEntry(b, entry)
}

// DeleteRange implements raft.LogStore. It does not wait for the disk: frames are written in order,
// so a crash that loses the deletion loses everything after it too.
//
// Raft deletes entries at the start of the log if a snapshot has them, and at its end if the leader
// has different ones. If a committed entry would be deleted at the end, two replicas have applied
// different entries, and this one stops.
func (l *Log) DeleteRange(low, high uint64) error {
	if err := l.verifyCut(low, high); err != nil {
		l.journal.Fail(err)
	}
	_, err := l.cut(low, high)
	return err
}

// cut removes entries from the log, and returns a channel that is closed when that is on disk.
func (l *Log) cut(low, high uint64) (written <-chan struct{}, err error) {
	j := l.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	low, high = max(low, l.now.first), min(high, l.now.last)
	if l.now.first == 0 || low > high {
		return nil, nil
	}
	gone := l.places[low-l.now.first : high-l.now.first+1]
	switch {
	case low == l.now.first && high == l.now.last:
		l.now, l.places, l.recent = bounds{}, nil, nil
	case low == l.now.first:
		l.now.first = high + 1
		l.places = l.places[len(gone):]
		l.recent = l.recent[max(0, len(l.recent)-len(l.places)):]
	case high == l.now.last:
		l.now.last = low - 1
		l.places = l.places[:len(l.places)-len(gone)]
		left := max(0, len(l.recent)-len(gone))
		clear(l.recent[left:])
		l.recent = l.recent[:left]
	default:
		return nil, fmt.Errorf("cannot delete entries %d to %d from the middle of the log of shard %d", low, high, l.shard)
	}
	for _, p := range gone {
		if p != (place{}) {
			j.next.freed[p.file] += int64(p.size)
		}
	}
	l.changed()
	return j.next.done, nil
}

// verifyCut refuses to delete committed entries that no snapshot has, or entries that contradict a
// snapshot.
func (l *Log) verifyCut(low, high uint64) error {
	snapshot, commit := l.settled()
	first := l.bounds().first
	beyond := max(low, snapshot+1)
	switch lost := beyond <= min(high, commit); {
	case lost && low <= first:
		return fmt.Errorf("cannot truncate the log of shard %d, because the snapshot does not include "+
			"the applied entries from %d onward: the node is exiting without changing any data; restart it", l.shard, beyond)
	case lost:
		return l.Differs(beyond)
	case 0 < first && first < low && low <= snapshot:
		return l.Differs(low)
	}
	return nil
}

// Differs is the error for an entry that was committed here, and that the others have replaced.
func (l *Log) Differs(index uint64) error {
	return &DamageError{Path: l.replica, Offset: -1, Differs: true, What: fmt.Sprintf("their entry %d conflicts with the entry committed on this node", index),
		Repair: "If other nodes were started from older copies of their disks, this node has the only record of later " +
			"sales: keep this data directory and see docs/operations/recovery.md#stale-disks. Otherwise, this replica is incorrect. " + RepairReplica(l.replica)}
}

// RepairReplica is the advice for a damaged replica if the journal is intact.
func RepairReplica(dir string) string {
	return fmt.Sprintf("To repair the replica, "+onlyHere+
		"move the directory %s away and restart the node. The replica is then rebuilt from the other nodes. Keep the moved directory until the rebuild is complete", dir)
}
