package shard

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const (
	// peerPollInterval is how often other nodes are asked for the metrics of peers: often enough
	// for a scrape, seldom enough not to show.
	peerPollInterval = 5 * time.Second
	// unreachableWarnAfter is how long a node can't be reached before that is logged: a restart takes
	// less.
	unreachableWarnAfter = 2 * time.Second
)

// A peerMonitor measures how far away the other nodes are, what their clocks say and whether
// their memory is full, and logs which can't be reached.
type peerMonitor struct {
	peers        *Peers
	cluster      func() *clusterconfig.Cluster
	fetchConfig  func(ctx context.Context, from clusterconfig.Peer) // another node knows a newer cluster
	clock        raftfsm.Clock
	metrics      *metrics
	memory       *memoryPressure
	reachability *reachability
	onStatuses   func(others []shardrpc.Status, silent bool) // see rollbackWindow
	log          *slog.Logger
}

// run watches until ctx ends.
func (w *peerMonitor) run(ctx context.Context) {
	tick := time.NewTicker(peerPollInterval)
	defer tick.Stop()
	var loggedDown, loggedFull string
	var previous []peer
	for {
		others := w.peers.list()
		for _, p := range previous {
			if !slices.ContainsFunc(others, func(o peer) bool { return o.ID == p.ID }) {
				w.deletePeerMetrics(p.ID)
			}
		}
		var fullNodes []string
		var statuses []shardrpc.Status
		connected := map[shardrpc.NodeID][]shardrpc.NodeID{w.peers.self: w.peers.connectedIDs()}
		for _, p := range others {
			s := w.pollPeer(ctx, p)
			if s.Node != "" {
				statuses = append(statuses, s)
			}
			if s.Memory >= 1 {
				fullNodes = append(fullNodes, string(p.ID))
			}
			connected[p.ID] = s.Reaches
		}
		w.memory.setFullPeers(fullNodes)
		w.reachability.update(connected)
		w.onStatuses(statuses, len(statuses) < len(others))
		previous = others
		loggedDown, loggedFull = w.logUnreachableNodes(loggedDown), w.logFullNodes(loggedFull, fullNodes)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// pollPeer asks one node. What is not known is no series: a number from before would
// look like one of now.
func (w *peerMonitor) pollPeer(ctx context.Context, p peer) shardrpc.Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	sentAt := w.clock.Monotonic()
	s, err := p.client.Status(ctx)
	roundTrip := w.clock.Monotonic() - sentAt
	if err != nil || s.WallClock.IsZero() {
		w.deletePeerMetrics(p.ID)
		return shardrpc.Status{}
	}
	ahead := s.WallClock.Add(roundTrip / 2).Sub(w.clock.Wall())
	w.metrics.roundTrip.WithLabelValues(string(p.ID)).Set(roundTrip.Seconds())
	w.metrics.clockOffset.WithLabelValues(string(p.ID)).Set(ahead.Seconds())
	if s.Revision > w.cluster().Revision {
		w.fetchConfig(ctx, p.Peer)
	}
	return s
}

// deletePeerMetrics drops what was measured of a node.
func (w *peerMonitor) deletePeerMetrics(id shardrpc.NodeID) {
	w.metrics.roundTrip.DeleteLabelValues(string(id))
	w.metrics.clockOffset.DeleteLabelValues(string(id))
}

// logFullNodes logs which nodes have no memory for new reservations when they are not those of before, and
// returns them.
func (w *peerMonitor) logFullNodes(before string, fullNodes []string) string {
	if w.memory.localUsage() >= 1 {
		fullNodes = append(fullNodes, string(w.peers.self))
	}
	names := strings.Join(fullNodes, " and ")
	switch names {
	case before:
	case "":
		w.log.Info("all nodes are below their memory limit; accepting new reservations again")
	default:
		w.log.Warn("memory limit reached on " + names + "; rejecting new reservations until existing ones are purged. If this persists, add memory")
	}
	return names
}

// logUnreachableNodes logs which nodes can't be reached when they are not those of before, and
// returns them.
func (w *peerMonitor) logUnreachableNodes(before string) string {
	var ids, addrs []string
	var disconnected []string // those that have not dialled this node either
	var since time.Time       // since when it is all of them
	for _, p := range w.peers.list() {
		down := p.client.Down()
		if !down.IsZero() {
			disconnected = append(disconnected, string(p.ID))
		} else {
			down = p.client.Refused()
		}
		if down.IsZero() || time.Since(down) < unreachableWarnAfter {
			continue
		}
		ids, addrs = append(ids, string(p.ID)), append(addrs, p.String())
		if down.After(since) {
			since = down
		}
	}
	names := strings.Join(ids, " and ")
	if names == before {
		return names
	}
	if names == "" {
		w.log.Info("all nodes are reachable again")
		return names
	}
	message := names + " cannot be reached"
	shards := w.cluster().Shards
	if stuck := w.countShardsWithoutQuorum(disconnected); stuck == shards {
		message = "no quorum: " + message + ", so all sales are unavailable"
	} else if stuck > 0 {
		message = fmt.Sprintf("no quorum for %d of %d shards: %s", stuck, shards, message)
	}
	w.log.Warn(message+"; start the nodes that are down, or, if addresses have changed, restart every node with an updated --initial-cluster",
		"since", since, "looked_for_at", strings.Join(addrs, ","))
	return names
}

// countShardsWithoutQuorum counts the shards that have no majority without some nodes.
func (w *peerMonitor) countShardsWithoutQuorum(down []string) (shards int) {
	for _, hosts := range w.cluster().Hosts {
		missing := 0
		for _, h := range hosts {
			if slices.Contains(down, h) {
				missing++
			}
		}
		if 2*(len(hosts)-missing) <= len(hosts) {
			shards++
		}
	}
	return shards
}
