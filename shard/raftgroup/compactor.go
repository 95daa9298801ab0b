package raftgroup

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"stockade/internal/sleep"
	"stockade/raftfsm"
	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// compactor starts the snapshots of a replica and trims its log. Raft's own rules for both are turned off, because they
// only count entries, and delete those that a follower is about to need.
type compactor struct {
	policy    SnapshotPolicy
	fsm       *raftfsm.FSM
	log       *wal.Log
	snapshots *snapshots.Store
	followers *followerTracker

	isWriting         atomic.Bool  // A local snapshot is in progress.
	nextSnapshotBytes atomic.Int64 // See Group.NextSnapshotBytes.

	mu sync.Mutex
	// coveredThrough is the last entry of the last snapshot that this process has taken. obsoleteThrough is the last
	// entry that the policy no longer keeps.
	coveredThrough, obsoleteThrough uint64
}

// run calls startSnapshot whenever a snapshot is due, until ctx ends.
func (c *compactor) run(ctx context.Context, startSnapshot func()) {
	newest, newestSince := c.snapshots.LastEntry(), time.Now()
	c.nextSnapshotBytes.Store(c.growth(newestSince).nextSnapshotBytes())
	for sleep.For(ctx, c.policy.CheckInterval+rand.N(c.policy.CheckInterval)) {
		c.trim()                        // A follower may have caught up or left since the last snapshot.
		isWriting := c.isWriting.Load() // This comes first, so that a snapshot that ends now is not repeated.
		if last := c.snapshots.LastEntry(); last != newest {
			newest, newestSince = last, time.Now()
		}
		growth := c.growth(newestSince)
		c.nextSnapshotBytes.Store(growth.nextSnapshotBytes())
		if !isWriting && !c.fsm.IsRestoring() && c.policy.isDue(growth) {
			startSnapshot()
		}
	}
}

// growth measures the change since the newest snapshot, which was first seen at the given time.
func (c *compactor) growth(since time.Time) logGrowth {
	covered := c.snapshots.LastEntry().Index
	last, _ := c.log.LastIndex() // LastIndex cannot fail.
	return logGrowth{
		entries:       last - min(last, covered),
		bytes:         c.log.BytesAfter(covered),
		elapsed:       time.Since(since),
		hasRestore:    c.fsm.Progress().LastRestoreIndex > covered,
		snapshotBytes: c.snapshots.NewestSize(),
	}
}

// recordSnapshot trims the log after a local snapshot of the entries up to index. The argument baseIndex is the last
// entry of the previous snapshot, or of a later restore.
func (c *compactor) recordSnapshot(index, baseIndex uint64) {
	var obsolete uint64
	if c.policy.Adaptive {
		obsolete = max(baseIndex, c.lastIndexBeyondLimit(index))
	} else {
		last, _ := c.log.LastIndex()
		obsolete = last - min(last, c.policy.Trailing)
	}
	c.mu.Lock()
	c.coveredThrough = index
	c.obsoleteThrough = min(obsolete, index)
	c.mu.Unlock()
	c.trim()
}

// trim deletes the obsolete entries, except for those that a follower is catching up with.
func (c *compactor) trim() {
	c.mu.Lock()
	covered, through := c.coveredThrough, c.obsoleteThrough
	c.mu.Unlock()
	first, _ := c.log.FirstIndex()
	if first == 0 || first > through {
		return
	}
	// A request names the term of the follower's last entry, so that entry must stay too. Raft knows the term of a
	// snapshot's last entry without the log.
	if slowest, ok := c.followers.slowestPosition(time.Now()); ok && slowest < covered {
		through = min(through, max(slowest-1, c.lastIndexBeyondLimit(covered)))
	}
	_ = c.log.DeleteRange(first, through) // Deleting a prefix cannot fail.
}

// lastIndexBeyondLimit returns the last entry that exceeds catchUpBytes, for a snapshot that ends at index.
func (c *compactor) lastIndexBeyondLimit(index uint64) uint64 {
	return c.log.LastIndexBeyond(index, catchUpBytes(c.snapshots.NewestSize()))
}

// NextSnapshotBytes returns an estimate of the disk space that the replica's next snapshot still needs.
func (g *Group) NextSnapshotBytes() int64 {
	return max(0, g.compactor.nextSnapshotBytes.Load()-g.snapshots.IncompleteBytes())
}
