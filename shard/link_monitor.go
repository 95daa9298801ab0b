package shard

import (
	"log/slog"
	"sync"
	"time"

	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

// linkMonitor tracks which nodes should avoid leading because their network link is poor (see placement.LinkState).
// The zero value is ready to use.
type linkMonitor struct {
	mu    sync.Mutex
	state placement.LinkState
}

// update records one poll of the peers, and logs when the node's own link becomes poor or recovers.
func (m *linkMonitor) update(peers *Peers, others []shardrpc.Status, log *slog.Logger) {
	self := string(peers.self)
	reports := map[string]placement.LinkReport{self: linkReportOf(peers.pathStats(), m.verdict())}
	for i := range others {
		reports[string(others[i].Node)] = linkReportOf(others[i].Paths, others[i].PoorLinks)
	}
	m.mu.Lock()
	wasPoor := m.state.IsPoor(self)
	m.state = m.state.Next(time.Now(), reports)
	isPoor := m.state.IsPoor(self)
	m.mu.Unlock()
	switch {
	case isPoor && !wasPoor:
		log.Warn("this node's network link loses packets or goes down repeatedly; nodes with better links lead its shards until it recovers")
	case wasPoor && !isPoor:
		log.Info("this node's network link has recovered; the node can lead shards again")
	}
}

func linkReportOf(paths map[shardrpc.NodeID]shardrpc.PathStats, verdict []shardrpc.NodeID) (report placement.LinkReport) {
	report.Paths = make(map[string]placement.Path, len(paths))
	for peer, stats := range paths {
		report.Paths[string(peer)] = placement.Path(stats)
	}
	for _, node := range verdict {
		report.Verdict = append(report.Verdict, string(node))
	}
	return report
}

// verdict returns the nodes whose link this node has found to be poor.
func (m *linkMonitor) verdict() (nodes []shardrpc.NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, node := range m.state.Verdict() {
		nodes = append(nodes, shardrpc.NodeID(node))
	}
	return nodes
}

// isPoor reports whether this node or a peer has found the link of a node to be poor.
func (m *linkMonitor) isPoor(node shardrpc.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.IsPoor(string(node))
}
