package raftgroup

import "time"

// These values define when an adaptive SnapshotPolicy takes a snapshot.
const (
	// snapshotBytesPerLogByte is how many bytes of snapshots a replica writes for each byte of its log. A restart
	// applies a byte of the log about ten times as slowly as it loads a byte of a snapshot.
	snapshotBytesPerLogByte = 6
	// maxEntriesBetweenSnapshots limits the entries that a restart must apply again.
	maxEntriesBetweenSnapshots = 1_000_000
	// maxSnapshotAge limits how long a busy shard keeps erased buyers on disk. It is shorter than the hour after which
	// the alert StockadeSnapshotOld fires.
	maxSnapshotAge = 45 * time.Minute
)

// minCatchUpBytes is the lowest value of catchUpBytes.
const minCatchUpBytes = 128 << 20

// SnapshotPolicy decides when a replica takes a snapshot, and how much of its log it keeps afterward.
type SnapshotPolicy struct {
	// CheckInterval is the shortest time between two checks whether a snapshot is due. The time is random, up to twice
	// this value.
	CheckInterval time.Duration
	// Entries is the number of new log entries that a snapshot requires.
	Entries uint64
	// Trailing is the number of entries that stay in the log after a snapshot. Unless it is 0, the snapshot's last entry
	// also stays. An adaptive policy ignores Trailing.
	Trailing uint64
	// Adaptive makes snapshots rarer as the state grows, and keeps the log back to the previous snapshot.
	Adaptive bool
}

// logGrowth describes the change since the newest snapshot.
type logGrowth struct {
	entries       uint64
	bytes         int64
	elapsed       time.Duration
	hasRestore    bool  // The entries include the restore of a backup.
	snapshotBytes int64 // The size of the newest snapshot.
}

// isDue reports whether a snapshot is due.
func (p SnapshotPolicy) isDue(g logGrowth) bool {
	switch {
	case !p.Adaptive:
		return g.entries >= p.Entries
	case g.hasRestore:
		return true // A restore has few entries, but they contain the whole state.
	case g.entries < p.Entries:
		return false
	}
	return g.bytes*snapshotBytesPerLogByte >= g.snapshotBytes || g.entries >= maxEntriesBetweenSnapshots || g.elapsed >= maxSnapshotAge
}

// nextSnapshotBytes estimates the size of the next snapshot. The state can grow faster than the log, because the
// entries of a restore are compressed.
func (g logGrowth) nextSnapshotBytes() int64 { return g.snapshotBytes + 2*g.bytes }

// catchUpBytes returns how much log a replica may keep before a snapshot of the given size, for replicas that lag. A
// log that is larger than the snapshot is no cheaper to send.
func catchUpBytes(snapshotBytes int64) int64 { return max(snapshotBytes, minCatchUpBytes) }
