package shard

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/walltime"
	"stockade/shard/shardrpc"
)

// This file measures how far log time lags behind the wall clocks, and removes the lag on request. An operator's
// request stores the agreed wall time in the cluster configuration, as a lower bound of every shard's log time. That one
// write covers all shards, survives failovers, and has no effect when it is applied again.

// maxPeerClockAge is how long the reading of a peer's wall clock is used after the peer has stopped responding.
const maxPeerClockAge = 6 * peerPollInterval

// peerClocks holds the latest reading of each peer's wall clock. The zero value is ready to use, and the methods are safe
// for concurrent use.
type peerClocks struct {
	mu     sync.Mutex
	byNode map[shardrpc.NodeID]wallReading
}

// wallReading is a reading of another node's wall clock.
type wallReading struct {
	wall       time.Time
	receivedAt time.Duration // On this node's monotonic clock.
}

func (p *peerClocks) record(node shardrpc.NodeID, reading wallReading) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byNode == nil {
		p.byNode = make(map[shardrpc.NodeID]wallReading)
	}
	p.byNode[node] = reading
}

// estimate returns what a peer's wall clock shows at the monotonic time now. It returns false without a recent reading.
func (p *peerClocks) estimate(node shardrpc.NodeID, now time.Duration) (wall time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	reading, ok := p.byNode[node]
	age := now - reading.receivedAt
	return reading.wall.Add(age), ok && age <= maxPeerClockAge
}

// observePeerClocks takes the wall clock and the log times from a peer's status, which must have just arrived.
func (n *Node) observePeerClocks(s *shardrpc.Status) {
	n.peerClocks.record(s.Node, wallReading{wall: s.WallClock, receivedAt: n.cfg.Clock.Monotonic()})
	for i := range s.Shards {
		if r := n.replicas.get(s.Shards[i].Shard); r != nil {
			r.logTime.followLeader(s.Node, &s.Shards[i])
		}
	}
}

// agreedWallTime returns the time on which the wall clocks of a majority of the members agree, if there is one.
func (n *Node) agreedWallTime() (agreed time.Time, ok bool) {
	members, now := n.Cluster().Members, n.cfg.Clock.Monotonic()
	walls := []time.Time{n.cfg.Clock.Wall()}
	for i := range members {
		if wall, isKnown := n.peerClocks.estimate(members[i].ID, now); isKnown {
			walls = append(walls, wall)
		}
	}
	return walltime.Agreed(walls, len(members))
}

// applyMinLogTime passes the lower bound in the cluster configuration to each replica.
func (m *clusterManager) applyMinLogTime() {
	minLogTime := m.Cluster().MinLogTime
	for _, r := range m.replicas.all() {
		r.proposer.AdvanceClock(minLogTime)
	}
}

// HasAdoptedLogTime reports whether the node has received a lower bound of at least logTime, and its router follows it.
func (n *Node) HasAdoptedLogTime(logTime allocator.Millis) bool {
	estimate := n.dispatcher.Directory().EstimatedLogTime()
	return n.Cluster().MinLogTime >= logTime && allocator.Millis(estimate.UnixMilli()) >= logTime
}

// LedShardsCaughtUpTo returns the shards that the node leads, that have applied an entry of at least logTime, and that
// have no overdue work, such as reservations to expire.
func (n *Node) LedShardsCaughtUpTo(logTime allocator.Millis) (shards []allocator.ShardID) {
	for _, r := range n.replicas.all() {
		progress := r.fsm.Progress()
		// The ledger limits its work per timestamp, and schedules the remainder for the next one.
		hasOverdueWork := progress.HasScheduledWork && progress.NextScheduledWorkAt <= progress.LogTime+1
		if r.isReadyLeader() && progress.LogTime >= logTime && !hasOverdueWork {
			shards = append(shards, r.shard)
		}
	}
	return shards
}

// PreviewTimeAdvance implements shardrpc.Node. It reads a frozen view of the state, so that it does not block the state
// machine.
func (srv rpcServer) PreviewTimeAdvance(
	ctx context.Context, req shardrpc.TimeAdvanceRequest,
) (shardrpc.TimeAdvanceResponse, error) {
	r, reason, leader := srv.node.replicas.servingReplica(ctx, req.Shard, false)
	if r == nil {
		return shardrpc.TimeAdvanceResponse{Reason: reason, Leader: leader}, nil
	}
	now := r.Now()
	_, view, err := r.fsm.Freeze(ctx)
	if err != nil {
		return shardrpc.TimeAdvanceResponse{}, err
	}
	return shardrpc.TimeAdvanceResponse{Skipped: max(0, req.To-now), Effects: view.PreviewTimeAdvance(now, req.To)}, nil
}

// timeLagCollector exports the lag of each shard that the node leads. It reads the leader's clock, because the timestamp
// of an idle shard's last entry may be months old.
type timeLagCollector struct {
	node *Node
	lag  *prometheus.Desc
}

func newTimeLagCollector(n *Node) *timeLagCollector {
	const help = "Time by which shard time is behind the clocks of a majority of the nodes. Negative if shard time is ahead. " +
		"NaN if no majority of the clocks agree. Only the leader reports it."
	return &timeLagCollector{node: n, lag: prometheus.NewDesc("stockade_shard_time_lag_seconds", help, []string{"shard"}, nil)}
}

// Describe implements prometheus.Collector.
func (c *timeLagCollector) Describe(ch chan<- *prometheus.Desc) { ch <- c.lag }

// Collect implements prometheus.Collector.
func (c *timeLagCollector) Collect(ch chan<- prometheus.Metric) {
	for _, r := range c.node.replicas.all() {
		if !r.isReadyLeader() {
			continue
		}
		seconds := math.NaN()
		if agreed, ok := c.node.agreedWallTime(); ok {
			seconds = float64(allocator.Millis(agreed.UnixMilli())-r.Now()) / 1000
		}
		ch <- prometheus.MustNewConstMetric(c.lag, prometheus.GaugeValue, seconds, shardLabel(r.shard))
	}
}
