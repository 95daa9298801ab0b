package history

import (
	"encoding/json"
	"errors"
	"time"

	"go.etcd.io/bbolt"

	"stockade/raftfsm/events"
)

const (
	// maxReplicaLag is how long a replica may know its leader without learning that it is behind.
	// Only a longer silence shows that nothing was sold.
	maxReplicaLag = 5 * time.Minute
	// currentFor is how long a node covers the present after it has counted the newest event. It spans the longest
	// interval between flushes, and an election.
	currentFor = 2 * time.Minute
	// maxCoveredPeriods limits the periods that a node remembers for a shard. It forgets the oldest ones.
	maxCoveredPeriods = 100
)

// shardProgress describes how far a node has counted the events of a shard, and which periods it covers. A node covers
// a period if it has counted all unit changes in it.
type shardProgress struct {
	Next events.Position `json:"next"` // The next event to count.
	// Covered is sorted. A period that starts at 0 reaches back to the creation of the cluster.
	Covered []Period `json:"covered"`
	// Interrupted means that events were missed after the last period, so that the period cannot grow.
	Interrupted bool `json:"interrupted,omitempty"`
	// JoinedAt is the start of the first period, if the node has also counted all earlier events.
	JoinedAt int64 `json:"joined,omitempty"`

	createdAt  int64     // When the node started without saved progress. It is 0 after the first unit change.
	caughtUpAt time.Time // When the replica last had no further events.
	quietSince time.Time // Since when the replica has been readable and has had no unit changes.
}

// cover extends the last period to a time. After an interruption, it starts a new period there.
func (p *shardProgress) cover(at int64) {
	if p.Interrupted {
		p.Interrupted = false
		p.Covered = append(p.Covered, Period{From: at + 1}) // A missed event may be from the same second.
		p.Covered = p.Covered[max(0, len(p.Covered)-maxCoveredPeriods):]
	}
	last := &p.Covered[len(p.Covered)-1]
	last.To = max(last.To, at)
}

// noteUnitChange records that a change with the given time was counted.
func (p *shardProgress) noteUnitChange(at int64) {
	if at < p.createdAt-secondsPerMinute {
		// The node has joined a running cluster. The log has the earlier unit counts, but not the response counts.
		p.Covered[0].From = p.createdAt
		p.JoinedAt = p.createdAt
	}
	p.createdAt = 0
	p.quietSince = time.Time{}
	p.cover(at)
}

// noteCaughtUp records that the replica has no further events.
func (p *shardProgress) noteCaughtUp(now time.Time) {
	p.caughtUpAt = now
	if p.quietSince.IsZero() {
		p.quietSince = now
	}
	if p.Interrupted {
		p.cover(now.Unix())
	} else if settled := now.Add(-maxReplicaLag); settled.After(p.quietSince) {
		p.cover(settled.Unix())
	}
}

// noteUnreadable records that the replica did not provide events, or that the node has no replica.
func (p *shardProgress) noteUnreadable(hasReplica bool) {
	p.quietSince = time.Time{}
	if !hasReplica {
		p.caughtUpAt = time.Time{}
	}
}

// noteBehind records that the shard has events which the replica has yet to receive.
func (p *shardProgress) noteBehind() {
	p.quietSince = time.Time{}
	p.caughtUpAt = time.Time{}
}

// skipTo records that the events before a position will never be counted.
func (p *shardProgress) skipTo(next events.Position) {
	*p = shardProgress{Next: next, Covered: p.Covered, Interrupted: true, JoinedAt: p.JoinedAt}
}

// isCurrent reports whether the node is keeping up with the shard, and therefore covers the present. now is the
// machine's time, so that an advance of Config.Now does not make a replica seem behind.
func (p *shardProgress) isCurrent(now time.Time) bool { return now.Sub(p.caughtUpAt) < currentFor }

// progressKey returns the key of a shard's progress in stateBucket. The log index is also stored alone, under
// the shard's number. A file from before format 8 has only that index, and release ab3582da takes a file without it for an
// empty one.
func progressKey(shard string) []byte { return []byte("progress " + shard) }

func putProgress(tx *bbolt.Tx, byShard map[string]*shardProgress) (err error) {
	for shard, p := range byShard {
		text, _ := json.Marshal(p) // It contains only numbers.
		err = errors.Join(err, putStateNumber(tx, []byte(shard), p.Next.Index), putState(tx, progressKey(shard), text))
	}
	return err
}

// readProgress returns the saved progress of a shard. If there is none, counting starts at the shard's first log entry.
func (s *Store) readProgress(shard string) *shardProgress {
	p := initialProgress()
	_ = s.view(func(tx *bbolt.Tx) error { // After an error, the file is empty.
		p = readProgress(tx, shard)
		return nil
	})
	return p
}

func initialProgress() *shardProgress {
	return &shardProgress{Next: events.Position{Index: 1}, Covered: []Period{{}}}
}

// readProgress implements Store.readProgress in a transaction.
func readProgress(tx *bbolt.Tx, shard string) *shardProgress {
	p := initialProgress()
	var saved shardProgress
	isValid := json.Unmarshal(getState(tx, progressKey(shard)), &saved) == nil && len(saved.Covered) > 0
	if isValid {
		p = &saved
	}
	switch index := getStateNumber(tx, []byte(shard)); {
	case index == 0 && !isValid:
		p.createdAt = time.Now().Unix()
	case index != 0 && (!isValid || saved.Next.Index != index):
		p.adoptLegacyRows(tx, index)
	}
	return p
}
