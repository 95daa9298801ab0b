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
	// clockTimeout bounds one question for the clocks of other nodes.
	clockTimeout = time.Second
	// learnTimeEvery is how often a replica that does not know log time asks.
	learnTimeEvery = time.Second
)

// logTime is how a replica gets to know log time after a restart. The entries of the log give
// a lower bound only: on an idle shard the last one may be hours old. Nodes that did not
// restart know better, and tell.
type logTime struct {
	shard  allocator.ShardID
	self   shardrpc.NodeID
	leader func() (node shardrpc.NodeID, since time.Time)
	clock  *raftfsm.LogClock
	wall   raftfsm.Clock
	// statuses asks other nodes about themselves, and gives what was answered before ctx ended.
	statuses func(ctx context.Context, nodes []shardrpc.NodeID) []shardrpc.Status
}

// now is what this replica tells others: 0 while it does not know itself.
func (t *logTime) now() allocator.Millis {
	if now, warm := t.clock.Reading(); warm {
		return now
	}
	return 0
}

// learn asks the leader until log time is known or ctx ends.
func (t *logTime) learn(ctx context.Context) {
	ticker := time.NewTicker(learnTimeEvery)
	defer ticker.Stop()
	for t.now() == 0 {
		if leader, _ := t.leader(); leader != "" && leader != t.self {
			t.take(t.ask(ctx, []shardrpc.NodeID{leader}))
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// set sees to it that a new leader knows log time: from itself, from any
// other replica that knows, else from the wall clocks of a majority of the voters.
func (t *logTime) set(ctx context.Context, voters []shardrpc.NodeID) error {
	if t.now() != 0 {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(n shardrpc.NodeID) bool { return n == t.self })
	statuses := t.ask(ctx, others)
	if t.take(statuses) {
		return nil
	}
	walls := []time.Time{t.wall.Wall()}
	for _, s := range statuses {
		if !s.WallClock.IsZero() {
			walls = append(walls, s.WallClock)
		}
	}
	agreed, err := agreedOf(walls, len(voters))
	if err != nil {
		return err
	}
	t.clock.ColdStart(agreed)
	return nil
}

// ask asks other nodes about themselves.
func (t *logTime) ask(ctx context.Context, nodes []shardrpc.NodeID) []shardrpc.Status {
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	return t.statuses(ctx, nodes)
}

// take takes log time from those who know it, and reports whether anybody did.
// Each reading is a lower bound, so the highest counts.
func (t *logTime) take(statuses []shardrpc.Status) (known bool) {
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

// errNoTime: too few nodes could be asked for their time.
var errNoTime = errors.New("log time is unknown")

// agreedOf is the latest time that the wall clocks of a majority of the voters have reached: the median if all
// told theirs, the lower of two out of three. So a minority that is ahead ends no hold early, and one that is behind
// makes none late if all told. Clocks that were never set say nothing: without them the lowest of a smaller number
// counts; zero: there is none.
//
// A clock behind the log's last entry does count. Log time may be some seconds ahead of clocks that are right, and
// without those a single one that is far ahead would decide.
func agreedOf(walls []time.Time, voters int) (agreed time.Time, err error) {
	majority := voters/2 + 1
	if len(walls) < majority {
		return agreed, fmt.Errorf("%w: %d of %d nodes reported their time, but %d are required", errNoTime, len(walls), voters, majority)
	}
	var set []time.Time
	for _, w := range walls {
		if raftfsm.Plausible(w) {
			set = append(set, w)
		}
	}
	if len(set) == 0 {
		return agreed, nil
	}
	slices.SortFunc(set, time.Time.Compare)
	return set[max(0, len(set)-majority)], nil
}
