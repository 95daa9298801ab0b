package shardrpc

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/events"
)

const (
	// eventsTimeout limits a read of retained events. It does not apply to a read that starts with a snapshot.
	eventsTimeout = time.Second
	// MaxEventWait is how long a replica may hold a request that has AwaitsEvents. It adds to eventsTimeout.
	MaxEventWait = time.Second
	// MaxHoleWait is how long a reader waits for an unavailable replica that may have events which all other replicas
	// lack. It is longer than the reboot of a machine.
	MaxHoleWait = 10 * time.Minute
	// maxAwaitedHoles bounds the memory of awaitedHoles.
	maxAwaitedHoles = 4096
)

// ReadEvents reads a shard's events from r.From onward, from any replica, and returns the position after them.
// Node.ReadEvents describes consume. ReadEvents tries each node once.
//
// It fails with the error that consume returned, with an *UnavailableError, or with events.ErrNotRetained if no
// replica retains the events. While an unavailable replica may have the events, the error is an
// *UnavailableError for up to MaxHoleWait. If replicas responded that they lack the events, the returned position is the
// earliest one from which any of them can continue. After any other failure, it is r.From.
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
	resp, err := d.readFromAnyReplica(ctx, r, consume)
	return resp.Next, err
}

// ReadEventsForBackfill is like ReadEvents, but returns one page with the time at which its events were stored. With
// events.ErrNotRetained, resp.Expired is false if a replica that is no longer awaited may still have the events.
func (d *Dispatcher) ReadEventsForBackfill(ctx context.Context, r EventsRequest) (entries []byte, resp EventsResponse, err error) {
	r.ForBackfill = true
	resp, err = d.readFromAnyReplica(ctx, r, func(page []byte) error {
		entries = append(entries, page...)
		return nil
	})
	return entries, resp, err
}

// readFromAnyReplica implements ReadEvents. After a failure, the response has only two fields. Next is the position
// that ReadEvents returns, and Expired reports that every assigned replica has responded that it lacks the events.
func (d *Dispatcher) readFromAnyReplica(ctx context.Context, r EventsRequest, consume func([]byte) error) (EventsResponse, error) {
	if r.From != (events.Position{}) {
		timeout := eventsTimeout
		if r.AwaitsEvents {
			timeout += MaxEventWait
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	var consumeErr error
	earliest := events.EndOfLog
	// Each node applies its own limits, so an absent replica may have events that the others have given up. Only a
	// consumer that asks for the oldest events does not wait for those, because it has no position to lose.
	mustWait := r.ForBackfill || r.From.Index > 1
	mayArrive := false
	allResponded := true
	for _, source := range d.dir.eventSources(r.Shard) {
		delivered := false
		a, err := source.node.ReadEvents(ctx, r, func(entries []byte) error {
			delivered = true
			consumeErr = consume(entries)
			return consumeErr
		})
		switch {
		case consumeErr != nil:
			return EventsResponse{Next: r.From}, consumeErr
		case err == nil && a.Reason == ReasonNone && !a.NotRetained:
			d.awaitedHoles.forget(r.Shard, r.From)
			return a, nil
		case delivered: // The next replica would send the same events again.
			return EventsResponse{Next: r.From}, d.unavailableError(r.Shard)
		case err == nil && a.NotRetained:
			mustWait = mustWait || !a.Expired
			if a.Next.Before(earliest) {
				earliest = a.Next
			}
		case err != nil || a.Reason != ReasonNoReplica || source.isAssigned:
			mayArrive = mayArrive || source.isWorthAwaiting
			allResponded = allResponded && !source.isAssigned
		}
	}
	switch {
	case earliest == events.EndOfLog:
		return EventsResponse{Next: r.From}, d.unavailableError(r.Shard)
	case !mustWait || !mayArrive:
		d.awaitedHoles.forget(r.Shard, r.From)
	case d.awaitedHoles.waitedFor(r.Shard, r.From) < MaxHoleWait:
		return EventsResponse{Next: earliest}, d.unavailableError(r.Shard)
	}
	return EventsResponse{Next: earliest, Expired: allResponded}, fmt.Errorf("shard %d: %w", r.Shard, events.ErrNotRetained)
}

// eventSource is a node that may have a shard's events.
type eventSource struct {
	node Node
	// isAssigned means that the node is assigned a replica of the shard. Such a node reports no replica while it is
	// starting, although its disk may have the events.
	isAssigned bool
	// isWorthAwaiting is false for a disconnected node that is not assigned a replica of the shard, and for a node that
	// has been disconnected for MaxHoleWait.
	isWorthAwaiting bool
}

// eventSources lists the nodes to ask for events, in order of preference: the local node, which is the cheapest,
// then the leader, then the others.
func (d *Directory) eventSources(shard allocator.ShardID) []eventSource {
	d.mu.RLock()
	defer d.mu.RUnlock()
	var route shardRoute
	if int(shard) < len(d.routes) {
		route = d.routes[shard]
	}
	var local, leader, others []eventSource
	for id, m := range d.members {
		source := eventSource{node: m.node, isAssigned: slices.Contains(route.hosts, string(id)), isWorthAwaiting: true}
		client, remote := m.node.(*Client)
		if !remote {
			local = append(local, source)
			continue
		}
		if since := client.DisconnectedSince(); !since.IsZero() {
			source.isWorthAwaiting = source.isAssigned && time.Since(since) < MaxHoleWait
		}
		if route.leader == id {
			leader = append(leader, source)
		} else {
			others = append(others, source)
		}
	}
	return slices.Concat(local, leader, others)
}

// awaitedHoles records since when readers have waited at each position. That limits the wait for a replica that is
// connected, but never becomes ready.
type awaitedHoles struct {
	mu    sync.Mutex
	since map[shardPosition]time.Time
}

type shardPosition struct {
	shard    allocator.ShardID
	position events.Position
}

// waitedFor returns the time since its first call with the same arguments, or since the first one after forget.
func (h *awaitedHoles) waitedFor(shard allocator.ShardID, position events.Position) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	key := shardPosition{shard, position}
	if since, ok := h.since[key]; ok {
		return time.Since(since)
	}
	if h.since == nil || len(h.since) == maxAwaitedHoles {
		h.since = make(map[shardPosition]time.Time)
	}
	h.since[key] = time.Now()
	return 0
}

// forget ends the wait at a position, so that the next outage gets the full wait.
func (h *awaitedHoles) forget(shard allocator.ShardID, position events.Position) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.since, shardPosition{shard, position})
}
