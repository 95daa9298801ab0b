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
	// peerPollInterval is how often a node requests the status of its peers. It is short enough for a metrics
	// scrape, and long enough to add no noticeable load.
	peerPollInterval = 5 * time.Second
	// unreachableWarnAfter is how long a node must be unreachable before a warning is logged. A restart takes less
	// time.
	unreachableWarnAfter = 2 * time.Second
)

// peerMonitor polls the other nodes for their round-trip time, clock offset and memory usage, and logs which nodes
// are unreachable.
type peerMonitor struct {
	peers   *Peers
	cluster func() *clusterconfig.Cluster
	// syncConfig is called with each status, so that the node with the older cluster configuration gets the newer one.
	syncConfig   func(ctx context.Context, with clusterconfig.Peer, status *shardrpc.Status)
	clock        raftfsm.Clock
	metrics      *metrics
	memory       *memoryPressure
	reachability *reachability
	roundTrips   *roundTrips
	// onStatus receives each response as soon as it arrives, while its clock readings are current.
	onStatus func(*shardrpc.Status)
	// onStatuses receives the responses of each poll. someMissing is true if a peer did not respond.
	onStatuses func(others []shardrpc.Status, someMissing bool)
	log        *slog.Logger
}

// run polls the peers until ctx ends.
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
				w.metrics.undialable.DeleteLabelValues(string(p.ID))
			}
		}
		var fullNodes []string
		var statuses []shardrpc.Status
		connected := map[shardrpc.NodeID][]shardrpc.NodeID{w.peers.self: w.peers.connectedIDs()}
		for _, p := range others {
			s := w.pollPeer(ctx, p)
			w.metrics.undialable.WithLabelValues(string(p.ID)).Set(float64(oneIf(p.client.IsUndialable())))
			if s.Node != "" {
				statuses = append(statuses, s)
			}
			if s.MemoryBudgetFraction >= memoryFullRatio {
				fullNodes = append(fullNodes, string(p.ID))
			}
			connected[p.ID] = s.ConnectedPeers
		}
		w.memory.recordPeers(statuses)
		w.reachability.update(connected)
		w.onStatuses(statuses, len(statuses) < len(others))
		previous = others
		loggedDown = w.logUnreachableNodes(loggedDown)
		loggedFull = w.logNodesAtMemoryLimit(loggedFull, fullNodes)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// pollPeer requests the status of one peer and updates its metrics. If the peer does not respond, pollPeer returns
// an empty status and deletes the metrics, because stale values would look current.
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
	w.onStatus(&s)
	w.roundTrips.record(p.ID, roundTrip)
	w.metrics.roundTrip.WithLabelValues(string(p.ID)).Set(roundTrip.Seconds())
	w.metrics.clockOffset.WithLabelValues(string(p.ID)).Set(ahead.Seconds())
	w.syncConfig(ctx, p.Peer, &s)
	return s
}

// deletePeerMetrics deletes the round-trip time and clock offset of a node.
func (w *peerMonitor) deletePeerMetrics(id shardrpc.NodeID) {
	w.roundTrips.delete(id)
	w.metrics.roundTrip.DeleteLabelValues(string(id))
	w.metrics.clockOffset.DeleteLabelValues(string(id))
}

// logNodesAtMemoryLimit logs which nodes have reached their memory limit, and returns their names. It logs nothing if
// the names equal lastLogged, the result of the previous call.
func (w *peerMonitor) logNodesAtMemoryLimit(lastLogged string, fullNodes []string) string {
	if w.memory.localUsedRatio() >= 1 {
		fullNodes = append(fullNodes, string(w.peers.self))
	}
	names := strings.Join(fullNodes, " and ")
	switch names {
	case lastLogged:
	case "":
		w.log.Info("all nodes are below their memory limit; accepting new reservations again")
	default:
		w.log.Warn("memory limit reached on " + names + "; rejecting new reservations until existing ones are purged. If this persists, add memory")
	}
	return names
}

// logUnreachableNodes logs which nodes cannot be reached, and returns their names. It logs nothing if the names
// equal lastLogged, the result of the previous call.
func (w *peerMonitor) logUnreachableNodes(lastLogged string) string {
	var ids, addrs []string
	var disconnected []string // The nodes without a connection in either direction.
	var since time.Time       // When the last of the nodes became unreachable.
	for _, p := range w.peers.list() {
		down := p.client.DisconnectedSince()
		if !down.IsZero() {
			disconnected = append(disconnected, string(p.ID))
		} else {
			down = p.client.DialFailingSince()
		}
		if down.IsZero() || time.Since(down) < unreachableWarnAfter {
			continue
		}
		ids = append(ids, string(p.ID))
		addrs = append(addrs, p.String())
		if down.After(since) {
			since = down
		}
	}
	names := strings.Join(ids, " and ")
	if names == lastLogged {
		return names
	}
	if names == "" {
		w.log.Info("all nodes are reachable again")
		return names
	}
	message := names + " cannot be reached"
	shards := w.cluster().ActiveShards()
	if stuck := w.countShardsWithoutQuorum(disconnected); stuck == shards {
		message = "no quorum: " + message + ", so all sales are unavailable"
	} else if stuck > 0 {
		message = fmt.Sprintf("no quorum for %d of %d active shards: %s", stuck, shards, message)
	}
	w.log.Warn(message+"; start the nodes that are down, or, if addresses have changed, restart every node with an updated --initial-cluster",
		"since", since, "looked_for_at", strings.Join(addrs, ","))
	return names
}

// countShardsWithoutQuorum returns how many active shards have no quorum while the given nodes are down.
func (w *peerMonitor) countShardsWithoutQuorum(down []string) (shards int) {
	cluster := w.cluster()
	for _, hosts := range cluster.Hosts[:cluster.ActiveShards()] {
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
