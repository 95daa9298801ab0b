package shard

import (
	"context"
	"errors"
	"time"

	"stockade/internal/sleep"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

const (
	// catchUpTimeout is how long a replica waits to reach EventsRequest.NotBefore. A healthy follower is only
	// milliseconds behind, and the wait saves the leader from sending a whole snapshot.
	catchUpTimeout = 30 * time.Millisecond
	// catchUpPoll is how often the replica checks its position during that wait.
	catchUpPoll = 2 * time.Millisecond
)

// Events implements shardrpc.Node. Any replica may answer: what it has applied is committed. One that
// hears no leader may be cut off, and then others know more.
func (a answers) Events(ctx context.Context, req shardrpc.EventsRequest, take func(entries []byte) error) (answer shardrpc.EventsAnswer, err error) {
	r := a.node.replicas.of(req.Shard)
	if r == nil {
		answer.Reason = shardrpc.ReasonNoReplica
		return answer, nil
	}
	if leader, _ := r.group.Leader(); leader == "" || r.fsm.Restoring() || r.group.Rebuilding() || !r.events.Reached(req.From) {
		answer.Reason = shardrpc.ReasonNotReady
		return answer, nil
	}
	if req.LeaderOnly {
		answer.Reason, _ = r.serves(ctx, true) // A deposed leader would start before acknowledged writes.
	}
	if answer.Reason == shardrpc.ReasonNone && !r.awaitPosition(ctx, req.NotBefore) {
		answer.Reason = shardrpc.ReasonNotReady
	}
	if answer.Reason != shardrpc.ReasonNone {
		return answer, nil
	}
	if req.From == (events.Position{}) {
		answer.Next, err = r.present(ctx, take)
		return answer, err
	}
	entries, next, err := r.events.From(req.From)
	if errors.Is(err, events.ErrGone) {
		answer.Gone = true
		answer.Next = next
		return answer, nil
	}
	answer.Next = next
	if len(entries) > 0 {
		err = take(entries)
	}
	return answer, err
}

// awaitPosition reports whether the replica applies all entries before a position within catchUpTimeout.
func (r *replica) awaitPosition(ctx context.Context, position events.Position) bool {
	for waited := time.Duration(0); !r.events.Reached(position); waited += catchUpPoll {
		if waited >= catchUpTimeout || !sleep.For(ctx, catchUpPoll) {
			return false
		}
	}
	return true
}

// present tells of everything that there is, and returns the position behind it.
func (r *replica) present(ctx context.Context, take func(entries []byte) error) (events.Position, error) {
	header, view := r.fsm.Freeze()
	at := events.Position{Index: header.Index}
	var entries []byte
	for some, n := range view.Events() {
		entries = events.AppendEntry(entries[:0], at, some)
		if err := errors.Join(ctx.Err(), take(entries)); err != nil {
			return at, err
		}
		at.Number += uint32(n)
	}
	return events.Position{Index: header.Index + 1}, nil
}
