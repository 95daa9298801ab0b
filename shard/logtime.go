package shard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/internal/walltime"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

const (
	// statusTimeout limits one round of status requests to other nodes.
	statusTimeout = time.Second
	// A replica that does not know log time asks the leader for it. The first pause is short, because the node is not
	// ready until then. Each request doubles the pause.
	minLogTimePollInterval = 50 * time.Millisecond
	maxLogTimePollInterval = time.Second
)

// logTimeSync obtains a shard's log time after a restart. The log entries give only a lower bound, because the last
// entry of an idle shard may be hours old. The replica therefore asks nodes that have not restarted.
type logTimeSync struct {
	shard     allocator.ShardID
	self      shardrpc.NodeID
	leader    func() (node shardrpc.NodeID, since time.Time)
	clock     *raftfsm.LogClock
	wallClock raftfsm.Clock
	// fetchStatuses requests the status of other nodes. It returns the responses that arrive before ctx ends.
	fetchStatuses func(ctx context.Context, nodes []shardrpc.NodeID) []shardrpc.Status
}

// logTimeOrZero returns the log time to report to other nodes, or 0 if the replica does not know it yet.
func (t *logTimeSync) logTimeOrZero() allocator.Millis {
	if now, warm := t.clock.Reading(); warm {
		return now
	}
	return 0
}

// learnFromLeader polls the leader until log time is known or ctx ends.
func (t *logTimeSync) learnFromLeader(ctx context.Context) {
	pause := minLogTimePollInterval
	for t.logTimeOrZero() == 0 {
		if leader, _ := t.leader(); leader != "" && leader != t.self {
			t.observeStatuses(t.queryNodes(ctx, []shardrpc.NodeID{leader}))
			pause = min(2*pause, maxLogTimePollInterval)
		}
		if !sleep.For(ctx, pause) {
			return
		}
	}
}

// followLeader advances the clock to the log time in a node's report, if that node leads the shard. A follower's clock
// runs slow on purpose, and an idle shard has no entries that correct it. Without these reports, a failover would lose 17
// seconds for each idle day.
func (t *logTimeSync) followLeader(from shardrpc.NodeID, report *shardrpc.ShardStatus) {
	if leader, _ := t.leader(); leader == from && report.IsReadyLeader {
		t.clock.Observe(report.LogTime, true)
	}
}

// initForLeader ensures that a new leader knows log time. If the replica does not know it yet, it takes the time
// from any other replica that does. Failing that, it uses the wall clocks of a quorum of the voters.
func (t *logTimeSync) initForLeader(ctx context.Context, voters []shardrpc.NodeID) error {
	if t.logTimeOrZero() != 0 {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(n shardrpc.NodeID) bool { return n == t.self })
	statuses := t.queryNodes(ctx, others)
	if t.observeStatuses(statuses) {
		return nil
	}
	walls := []time.Time{t.wallClock.Wall()}
	for _, s := range statuses {
		if !s.WallClock.IsZero() {
			walls = append(walls, s.WallClock)
		}
	}
	agreed, err := quorumWallTime(walls, len(voters))
	if err != nil {
		return err
	}
	t.clock.JumpForwardOnColdStart(agreed)
	return nil
}

// queryNodes returns the statuses of the nodes that respond within statusTimeout.
func (t *logTimeSync) queryNodes(ctx context.Context, nodes []shardrpc.NodeID) []shardrpc.Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return t.fetchStatuses(ctx, nodes)
}

// observeStatuses advances the clock to the log times in the statuses, and reports whether any status had one. Each
// reading is a lower bound, so the highest wins.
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

// errLogTimeUnknown means that too few nodes reported their wall clock.
var errLogTimeUnknown = errors.New("log time is unknown")

// quorumWallTime returns the latest time that the wall clocks of a quorum of the voters have reached. That is the
// median if all voters reported, and the earlier time if two of three did. A minority of fast clocks therefore
// cannot expire reservations early. If all voters reported, a minority of slow clocks cannot delay expiry either.
//
// Clocks that were never set are ignored. If fewer than a quorum remain, the earliest remaining time is used. If no
// clock was ever set, quorumWallTime returns the zero time.
//
// A clock that is behind the last log entry still counts. Log time can be a few seconds ahead of correct clocks,
// and ignoring those would let a single fast clock decide.
func quorumWallTime(walls []time.Time, voters int) (agreed time.Time, err error) {
	quorum := voters/2 + 1
	if len(walls) < quorum {
		return agreed, fmt.Errorf("%w: %d of %d nodes reported their time, but %d are required",
			errLogTimeUnknown, len(walls), voters, quorum)
	}
	var plausible []time.Time
	for _, w := range walls {
		if walltime.IsPlausible(w) {
			plausible = append(plausible, w)
		}
	}
	if len(plausible) == 0 {
		return agreed, nil
	}
	slices.SortFunc(plausible, time.Time.Compare)
	return plausible[max(0, len(plausible)-quorum)], nil
}
