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
	// peersEvery is how often other nodes are asked for the metrics of peers: often enough
	// for a scrape, seldom enough not to show.
	peersEvery = 5 * time.Second
	// downAfter is how long a node can't be reached before that is logged: a restart takes
	// less.
	downAfter = 2 * time.Second
)

// A peerWatch measures how far away the other nodes are, what their clocks say and whether
// their memory is full, and logs which can't be reached.
type peerWatch struct {
	peers   *Peers
	cluster func() *clusterconfig.Cluster
	newer   func(ctx context.Context, from clusterconfig.Peer) // another node knows a newer cluster
	clock   raftfsm.Clock
	metrics *metrics
	room    *room
	links   *links
	heard   func(others []shardrpc.Status, silent bool) // see wayBack
	log     *slog.Logger
}

// run watches until ctx ends.
func (w *peerWatch) run(ctx context.Context) {
	tick := time.NewTicker(peersEvery)
	defer tick.Stop()
	var down, full string
	var before []peer
	for {
		others := w.peers.others()
		for _, p := range before {
			if !slices.ContainsFunc(others, func(o peer) bool { return o.ID == p.ID }) {
				w.unknown(p.ID)
			}
		}
		var crowded []string
		var answers []shardrpc.Status
		reach := map[shardrpc.NodeID][]shardrpc.NodeID{w.peers.self: w.peers.reached()}
		for _, p := range others {
			s := w.measure(ctx, p)
			if s.Node != "" {
				answers = append(answers, s)
			}
			if s.Memory >= 1 {
				crowded = append(crowded, string(p.ID))
			}
			reach[p.ID] = s.Reaches
		}
		w.room.heard(crowded)
		w.links.heard(reach)
		w.heard(answers, len(answers) < len(others))
		before = others
		down, full = w.reportDown(down), w.reportFull(full, crowded)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// measure asks one node. What is not known is no series: a number from before would
// look like one of now.
func (w *peerWatch) measure(ctx context.Context, p peer) shardrpc.Status {
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	asked := w.clock.Monotonic()
	s, err := p.client.Status(ctx)
	trip := w.clock.Monotonic() - asked
	if err != nil || s.WallClock.IsZero() {
		w.unknown(p.ID)
		return shardrpc.Status{}
	}
	ahead := s.WallClock.Add(trip / 2).Sub(w.clock.Wall())
	w.metrics.roundTrip.WithLabelValues(string(p.ID)).Set(trip.Seconds())
	w.metrics.offset.WithLabelValues(string(p.ID)).Set(ahead.Seconds())
	if s.Revision > w.cluster().Revision {
		w.newer(ctx, p.Peer)
	}
	return s
}

// unknown drops what was measured of a node.
func (w *peerWatch) unknown(id shardrpc.NodeID) {
	w.metrics.roundTrip.DeleteLabelValues(string(id))
	w.metrics.offset.DeleteLabelValues(string(id))
}

// reportFull logs which nodes have no memory for new reservations when they are not those of before, and
// returns them.
func (w *peerWatch) reportFull(before string, others []string) string {
	if w.room.here() >= 1 {
		others = append(others, string(w.peers.self))
	}
	who := strings.Join(others, " and ")
	switch who {
	case before:
	case "":
		w.log.Info("all nodes are below their memory limit; accepting new reservations again")
	default:
		w.log.Warn("memory limit reached on " + who + "; rejecting new reservations until existing ones are purged. If this persists, add memory")
	}
	return who
}

// reportDown logs which nodes can't be reached when they are not those of before, and
// returns them.
func (w *peerWatch) reportDown(before string) string {
	var ids, addrs []string
	var cut []string    // those that have not dialled this node either
	var since time.Time // since when it is all of them
	for _, p := range w.peers.others() {
		down := p.client.Down()
		if !down.IsZero() {
			cut = append(cut, string(p.ID))
		} else {
			down = p.client.Refused()
		}
		if down.IsZero() || time.Since(down) < downAfter {
			continue
		}
		ids, addrs = append(ids, string(p.ID)), append(addrs, p.String())
		if down.After(since) {
			since = down
		}
	}
	who := strings.Join(ids, " and ")
	if who == before {
		return who
	}
	if who == "" {
		w.log.Info("all nodes are reachable again")
		return who
	}
	message := who + " cannot be reached"
	shards := w.cluster().Shards
	if stuck := w.withoutMajority(cut); stuck == shards {
		message = "no quorum: " + message + ", so all sales are unavailable"
	} else if stuck > 0 {
		message = fmt.Sprintf("no quorum for %d of %d shards: %s", stuck, shards, message)
	}
	w.log.Warn(message+"; start the nodes that are down, or, if addresses have changed, restart every node with an updated --initial-cluster",
		"since", since, "looked_for_at", strings.Join(addrs, ","))
	return who
}

// withoutMajority counts the shards that have no majority without some nodes.
func (w *peerWatch) withoutMajority(down []string) (shards int) {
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
