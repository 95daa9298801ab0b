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
	turn      SnapshotTurn

	isWriting         atomic.Bool  // A local snapshot is in progress.
	nextSnapshotBytes atomic.Int64 // See Group.NextSnapshotBytes.

	mu sync.Mutex
	// coveredThrough is the last entry of a snapshot that Raft has recorded. obsoleteThrough is the last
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
		isDue := c.policy.isDue(growth) || c.snapshots.HasCorruptSnapshot()
		if isDue && !isWriting && !c.shouldPostpone(growth) {
			startSnapshot()
		}
	}
}

// shouldPostpone reports whether a snapshot that is due should wait for the next check.
func (c *compactor) shouldPostpone(growth logGrowth) bool {
	if c.fsm.IsRestoring() || c.turn.isTaken() { // A view that waits for its turn would collect copies of changed data.
		return true
	}
	// If the log starts right after the newest snapshot, Raft knows the term of the entry before the log only until
	// the next snapshot. A follower at that entry needs the term to continue.
	first, _ := c.log.FirstIndex() // FirstIndex cannot fail.
	slowest, ok := c.followers.slowestPosition(time.Now())
	needsNewest := ok && slowest+1 == first && slowest == c.snapshots.LastEntry().Index
	return needsNewest && growth.bytes < catchUpBytes(growth.snapshotBytes)
}

// resume derives the obsolete entries from the stored snapshots, because the last process may have stopped before it
// could delete them. It must be called before Raft starts.
func (c *compactor) resume() error {
	stored, err := c.snapshots.List()
	if len(stored) >= 2 && c.policy.Adaptive {
		c.coveredThrough = stored[0].Index
		c.obsoleteThrough = min(stored[1].Index, stored[0].Index)
	}
	return err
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
		if c.policy.Trailing > 0 {
			// A follower may install this snapshot. Once a newer snapshot exists, the leader needs this snapshot's last
			// entry to replicate to that follower.
			obsolete = min(obsolete, index-1)
		}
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
	// A request names the term of the follower's last entry, so that entry must stay too. Raft knows the term of the
	// newest snapshot's last entry without the log.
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
	size := g.compactor.nextSnapshotBytes.Load()
	if g.IsCatchingUp() {
		size = max(size, g.transport.filter.incomingSnapshotBytes.Load())
	}
	return max(0, size-g.snapshots.IncompleteBytes())
}
