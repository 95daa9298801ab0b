package raftgroup

import (
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// minAppendBytes is the size below which a failure does not shrink the requests to a follower.
	minAppendBytes = 32 << 10
	// maxAppendBytes is the size of MaxAppendEntries of the largest entries. From this size on, requests have no limit.
	maxAppendBytes = MaxAppendEntries << 20
)

// appendSizeLimits shrinks the requests to a follower after a failure. A request starts over if its connection breaks, so
// a large one might never cross a lossy link. The zero value is ready to use, and is safe for concurrent use.
type appendSizeLimits struct {
	mu        sync.Mutex
	bytesByID map[raft.ServerID]int // It lacks the followers that have no limit.
}

// trim returns the leading entries that fit into a request to a follower. It keeps at least one.
func (l *appendSizeLimits) trim(id raft.ServerID, entries []*raft.Log) []*raft.Log {
	l.mu.Lock()
	defer l.mu.Unlock()
	remaining, isLimited := l.bytesByID[id]
	if !isLimited {
		return entries
	}
	for i, e := range entries {
		remaining -= len(e.Data)
		if remaining < 0 {
			return entries[:max(i, 1)]
		}
	}
	return entries
}

// recordFailure limits the requests to a follower to a quarter of the one that failed.
func (l *appendSizeLimits) recordFailure(id raft.ServerID, entries []*raft.Log) {
	size := dataSize(entries)
	if size <= minAppendBytes {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytesByID == nil {
		l.bytesByID = make(map[raft.ServerID]int)
	}
	l.bytesByID[id] = max(size/4, minAppendBytes)
}

// recordSuccess doubles the limit of a follower.
func (l *appendSizeLimits) recordSuccess(id raft.ServerID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch limit, isLimited := l.bytesByID[id]; {
	case !isLimited:
	case 2*limit >= maxAppendBytes:
		delete(l.bytesByID, id)
	default:
		l.bytesByID[id] = 2 * limit
	}
}

// dataSize returns the total size of the entries' data.
func dataSize(entries []*raft.Log) (size int) {
	for _, e := range entries {
		size += len(e.Data)
	}
	return size
}
