package shardrpc

import (
	"context"
	"fmt"
	"time"

	"stockade/raftfsm/events"
)

const (
	// eventsTimeout limits the time for an answer with events that a replica keeps.
	eventsTimeout = time.Second
	// nodeLostAfter is how long a node may be unreachable and still be expected to have events that no
	// other has: longer than a restart takes.
	nodeLostAfter = 30 * time.Second
)

// Events reads what has changed in a shard from a position on, from any replica, and returns the
// position behind it; see Node.Events. It does not wait for events, and does not retry. It fails with
// events.ErrGone if no replica has them any more, else with an *UnavailableError, or the error of take.
//
// A stream that starts at events.Now or with a snapshot starts after every write that was acknowledged before the
// call. A follower may not have applied those writes yet, so the leader determines the earliest start.
func (d *Dispatcher) Events(ctx context.Context, r EventsRequest, consume func(entries []byte) error) (events.Position, error) {
	switch r.From {
	case events.Now:
		r.LeaderOnly = true
	case events.Position{}:
		now, err := d.Events(ctx, EventsRequest{Shard: r.Shard, From: events.Now}, consume)
		if err != nil {
			return r.From, err
		}
		r.NotBefore = now
	}
	if r.From != (events.Position{}) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, eventsTimeout)
		defer cancel()
	}
	var consumeErr error
	truncated, unreachable := false, false
	for _, node := range d.dir.eventSources(r) {
		delivered := false
		a, err := node.Events(ctx, r, func(entries []byte) error {
			delivered = true
			consumeErr = consume(entries)
			return consumeErr
		})
		switch {
		case consumeErr != nil:
			return r.From, consumeErr
		case err == nil && a.Reason == ReasonNone && !a.Gone:
			return a.Next, nil
		case delivered: // The next replica would send the same events again.
			return r.From, d.unavailableError(r.Shard)
		case err == nil && a.Gone:
			truncated = true
		case err != nil || a.Reason != ReasonNoReplica:
			unreachable = true
		}
	}
	if truncated && !unreachable {
		return r.From, fmt.Errorf("shard %d: %w", r.Shard, events.ErrGone)
	}
	return r.From, d.unavailableError(r.Shard)
}

// eventSources lists the nodes to ask for events: the one in this process, which costs least, then the
// leader, then the others, but for those that seem to be lost.
func (d *Directory) eventSources(r EventsRequest) []Node {
	d.mu.RLock()
	defer d.mu.RUnlock()
	var local, leader, others []Node
	for id, m := range d.members {
		client, remote := m.node.(*Client)
		switch {
		case !remote:
			local = append(local, m.node)
		case int(r.Shard) < len(d.routes) && d.routes[r.Shard].leader == id:
			leader = append(leader, m.node)
		case client.Down().IsZero() || time.Since(client.Down()) < nodeLostAfter:
			others = append(others, m.node)
		}
	}
	return append(append(local, leader...), others...)
}
