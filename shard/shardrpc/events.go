package shardrpc

import (
	"context"
	"fmt"
	"time"

	"stockade/raftfsm/events"
)

const (
	// eventsTimeout limits a read of retained events. It does not apply to a read that starts with a snapshot.
	eventsTimeout = time.Second
	// eventSourceLostAfter is how long an unreachable node is still expected to return with events that no other node
	// has. It is longer than a restart takes.
	eventSourceLostAfter = 30 * time.Second
)

// ReadEvents reads a shard's events from r.From onward, from any replica, and returns the position after them.
// Node.ReadEvents describes consume. ReadEvents tries each node once, and does not wait for new events. It fails
// with events.ErrNotRetained if no replica retains the events, with the error that consume returned, or with an
// *UnavailableError.
//
// A stream that starts at events.EndOfLog or with a snapshot starts after every write that was acknowledged before the
// call. A follower may not have applied those writes yet, so the leader determines the earliest start.
func (d *Dispatcher) ReadEvents(ctx context.Context, r EventsRequest, consume func(entries []byte) error) (events.Position, error) {
	switch r.From {
	case events.EndOfLog:
		r.LeaderOnly = true
	case events.Position{}:
		now, err := d.ReadEvents(ctx, EventsRequest{Shard: r.Shard, From: events.EndOfLog}, consume)
		if err != nil {
			return r.From, err
		}
		r.MinReplicaPosition = now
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
		a, err := node.ReadEvents(ctx, r, func(entries []byte) error {
			delivered = true
			consumeErr = consume(entries)
			return consumeErr
		})
		switch {
		case consumeErr != nil:
			return r.From, consumeErr
		case err == nil && a.Reason == ReasonNone && !a.NotRetained:
			return a.Next, nil
		case delivered: // The next replica would send the same events again.
			return r.From, d.unavailableError(r.Shard)
		case err == nil && a.NotRetained:
			truncated = true
		case err != nil || a.Reason != ReasonNoReplica:
			unreachable = true
		}
	}
	if truncated && !unreachable {
		return r.From, fmt.Errorf("shard %d: %w", r.Shard, events.ErrNotRetained)
	}
	return r.From, d.unavailableError(r.Shard)
}

// eventSources lists the nodes to ask for events, in order of preference: the local node, which is the cheapest,
// then the leader, then the others. It omits other nodes that have been unreachable for eventSourceLostAfter.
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
		case client.DisconnectedSince().IsZero() || time.Since(client.DisconnectedSince()) < eventSourceLostAfter:
			others = append(others, m.node)
		}
	}
	return append(append(local, leader...), others...)
}
