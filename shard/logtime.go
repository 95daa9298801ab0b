package shard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

const (
	// statusTimeout bounds one question for the clocks of other nodes.
	statusTimeout = time.Second
	// logTimePollInterval is how often a replica that does not know log time asks.
	logTimePollInterval = time.Second
)

// logTimeSync is how a replica gets to know log time after a restart. The entries of the log give
// a lower bound only: on an idle shard the last one may be hours old. Nodes that did not
// restart know better, and tell.
type logTimeSync struct {
	shard  allocator.ShardID
	self   shardrpc.NodeID
	leader func() (node shardrpc.NodeID, since time.Time)
	clock  *raftfsm.LogClock
	wall   raftfsm.Clock
	// fetchStatuses asks other nodes about themselves, and gives what was answered before ctx ended.
	fetchStatuses func(ctx context.Context, nodes []shardrpc.NodeID) []shardrpc.Status
}

// now is what this replica tells others: 0 while it does not know itself.
func (t *logTimeSync) now() allocator.Millis {
	if now, warm := t.clock.Reading(); warm {
		return now
	}
	return 0
}

// learnFromLeader asks the leader until log time is known or ctx ends.
func (t *logTimeSync) learnFromLeader(ctx context.Context) {
	ticker := time.NewTicker(logTimePollInterval)
	defer ticker.Stop()
	for t.now() == 0 {
		if leader, _ := t.leader(); leader != "" && leader != t.self {
			t.observeStatuses(t.queryNodes(ctx, []shardrpc.NodeID{leader}))
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// initForLeader sees to it that a new leader knows log time: from itself, from any
// other replica that knows, else from the wall clocks of a majority of the voters.
func (t *logTimeSync) initForLeader(ctx context.Context, voters []shardrpc.NodeID) error {
	if t.now() != 0 {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(n shardrpc.NodeID) bool { return n == t.self })
	statuses := t.queryNodes(ctx, others)
	if t.observeStatuses(statuses) {
		return nil
	}
	walls := []time.Time{t.wall.Wall()}
	for _, s := range statuses {
		if !s.WallClock.IsZero() {
			walls = append(walls, s.WallClock)
		}
	}
	agreed, err := quorumWallTime(walls, len(voters))
	if err != nil {
		return err
	}
	t.clock.ColdStart(agreed)
	return nil
}

// queryNodes asks other nodes about themselves.
func (t *logTimeSync) queryNodes(ctx context.Context, nodes []shardrpc.NodeID) []shardrpc.Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return t.fetchStatuses(ctx, nodes)
}

// observeStatuses takes log time from those who know it, and reports whether anybody did.
// Each reading is a lower bound, so the highest counts.
func (t *logTimeSync) observeStatuses(statuses []shardrpc.Status) (known bool) {
	for _, s := range statuses {
		for _, sh := range s.Shards {
			if sh.Shard == t.shard && sh.LogTime > 0 {
				t.clock.Observe(sh.LogTime, true)
				known = true
			}
		}
	}
	return known
}

// errLogTimeUnknown: too few nodes could be asked for their time.
var errLogTimeUnknown = errors.New("log time is unknown")

// quorumWallTime is the latest time that the wall clocks of a majority of the voters have reached: the median if all
// told theirs, the lower of two out of three. So a minority that is ahead ends no hold early, and one that is behind
// makes none late if all told. Clocks that were never set say nothing: without them the lowest of a smaller number
// counts; zero: there is none.
//
// A clock behind the log's last entry does count. Log time may be some seconds ahead of clocks that are right, and
// without those a single one that is far ahead would decide.
func quorumWallTime(walls []time.Time, voters int) (agreed time.Time, err error) {
	quorum := voters/2 + 1
	if len(walls) < quorum {
		return agreed, fmt.Errorf("%w: %d of %d nodes reported their time, but %d are required", errLogTimeUnknown, len(walls), voters, quorum)
	}
	var plausible []time.Time
	for _, w := range walls {
		if raftfsm.Plausible(w) {
			plausible = append(plausible, w)
		}
	}
	if len(plausible) == 0 {
		return agreed, nil
	}
	slices.SortFunc(plausible, time.Time.Compare)
	return plausible[max(0, len(plausible)-quorum)], nil
}
