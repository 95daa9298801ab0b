package shard

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/internal/platform"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/wal"
)

// diskPollTimeout limits the wait for the statuses of other nodes, so that a dead node delays no sample.
const diskPollTimeout = placement.DiskSampleInterval / 2

// diskMonitor compares the node's disk with those of its peers. It decides whether the node should avoid leading
// (see placement.DiskState), and adapts the election timeouts of the replicas to the disks.
type diskMonitor struct {
	self     shardrpc.NodeID
	cluster  func() *clusterconfig.Cluster // Set before run is called.
	replicas *replicaSet
	cpuLoad  func() platform.CPULoad
	log      *slog.Logger
	wal      atomic.Pointer[wal.WAL] // nil until the WAL is open, and after data files were lost.

	mu     sync.Mutex // Guards the following fields.
	state  placement.DiskState
	others map[shardrpc.NodeID]peerDisk // The nodes that responded to the last poll.
}

// peerDisk is what another node has reported about its disk.
type peerDisk struct {
	latency time.Duration // 0 if it is unknown.
	slow    bool
}

func diskOf(s *shardrpc.Status) peerDisk {
	return peerDisk{latency: s.FsyncLatency.Duration(), slow: s.SlowDisk}
}

// run takes a sample at every interval until ctx ends.
func (m *diskMonitor) run(ctx context.Context, peers *Peers) {
	tick := time.NewTicker(placement.DiskSampleInterval)
	defer tick.Stop()
	for {
		if m.needsCurrentStatuses() {
			pollCtx, cancel := context.WithTimeout(ctx, diskPollTimeout)
			m.recordPeers(peers.fetchStatuses(pollCtx, peers.connectedIDs()))
			cancel()
		}
		m.updateState()
		m.adaptElectionTimeouts()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if log := m.wal.Load(); log != nil {
			log.ProbeIfIdle()
		}
	}
}

// needsCurrentStatuses reports whether the node must poll its peers now. While all is well, the less frequent polls of
// the peerMonitor suffice.
func (m *diskMonitor) needsCurrentStatuses() bool {
	isLeaderless := func(r *replica) bool { return !m.replicas.leaderlessSince(r.shard).IsZero() }
	return m.latency() > placement.SlowFsync || slices.ContainsFunc(m.replicas.all(), isLeaderless)
}

// recordPeers stores the result of a poll of all other nodes.
func (m *diskMonitor) recordPeers(statuses []shardrpc.Status) {
	others := make(map[shardrpc.NodeID]peerDisk, len(statuses))
	for i := range statuses {
		others[statuses[i].Node] = diskOf(&statuses[i])
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.others = others
}

// latency returns the node's own fsync latency, or 0 if it is unknown.
func (m *diskMonitor) latency() time.Duration {
	if log := m.wal.Load(); log != nil {
		return log.FsyncLatency()
	}
	return 0
}

// isSlow reports whether this node or a peer avoids leading because of its disk.
func (m *diskMonitor) isSlow(node shardrpc.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if node == m.self {
		return m.state.Slow
	}
	return m.others[node].slow
}

// peerLatencies returns the known fsync latencies of the other nodes among hosts.
func (m *diskMonitor) peerLatencies(hosts []string) (latencies []time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, host := range hosts {
		if latency := m.others[shardrpc.NodeID(host)].latency; latency > 0 {
			latencies = append(latencies, latency)
		}
	}
	return latencies
}

// baseline returns the lowest fsync latency that any of the node's shards would have without the node. It returns 0
// if none of them would have a quorum.
func (m *diskMonitor) baseline() (lowest time.Duration) {
	for _, hosts := range m.cluster().Hosts {
		if !slices.Contains(hosts, string(m.self)) {
			continue
		}
		latency := placement.QuorumLatency(m.peerLatencies(hosts), len(hosts))
		if latency > 0 && (lowest == 0 || latency < lowest) {
			lowest = latency
		}
	}
	return lowest
}

// updateState takes a sample, and logs when the disk becomes slow or recovers.
func (m *diskMonitor) updateState() {
	sample := placement.DiskSample{Latency: m.latency(), Baseline: m.baseline(), SchedulingDelay: m.cpuLoad().SchedulingDelay}
	m.mu.Lock()
	wasSlow := m.state.Slow
	m.state = m.state.Next(sample)
	isSlow := m.state.Slow
	m.mu.Unlock()
	switch {
	case isSlow && !wasSlow:
		m.log.Warn("this node's disk is much slower than those of the other nodes; they lead its shards until it recovers",
			"fsync", sample.Latency, "fsync_of_others", sample.Baseline)
	case wasSlow && !isSlow:
		m.log.Info("this node's disk has recovered; the node can lead shards again", "fsync", sample.Latency)
	}
}

// adaptElectionTimeouts gives each replica enough time to write its own vote, and to collect the votes of the
// fastest quorum.
func (m *diskMonitor) adaptElectionTimeouts() {
	own, table := m.latency(), m.cluster().Hosts
	for _, r := range m.replicas.all() {
		hosts := table[r.shard]
		quorum := placement.QuorumLatency(append(m.peerLatencies(hosts), own), len(hosts))
		r.group.AdaptElectionTimeout(max(own, quorum))
	}
}
