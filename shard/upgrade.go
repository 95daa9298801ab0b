package shard

import (
	"context"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// Nodes of two versions work together, because all write the format that the cluster uses (package
// format). It changes to a newer one when somebody asks for it (clusterconfig.Upgrade), or else by itself when
// all nodes have known that for a day. Until then each of them can go back to its old version.

// autoUpgradeDelay is how long there is a way back if nobody gives it up.
const autoUpgradeDelay = 24 * time.Hour

// rollbackWindow knows when the cluster uses the newest format by itself. Each node keeps that in memory and takes over
// from the others what it has missed: only when all are down at once the day begins anew.
type rollbackWindow struct {
	newestFormat format.Version // that this node knows

	mu     sync.Mutex
	endsAt time.Time // zero: not all nodes are known to know the same
}

// update takes what the other nodes say. silent: one did not answer. That may be a restart, so what is known stays.
func (w *rollbackWindow) update(others []shardrpc.Status, someMissing bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.ContainsFunc(others, func(s shardrpc.Status) bool { return s.Newest != w.newestFormat }) {
		w.endsAt = time.Time{}
		return
	}
	if w.endsAt.IsZero() && !someMissing {
		w.endsAt = time.Now().Add(autoUpgradeDelay)
	}
	for _, s := range others {
		ends := time.Now().Add(time.Duration(s.WayBack) * time.Millisecond)
		if s.WayBack > 0 && (w.endsAt.IsZero() || ends.Before(w.endsAt)) {
			w.endsAt = ends
		}
	}
}

// deadline is when the way back ends; zero: not all nodes are known to know the same.
func (w *rollbackWindow) deadline() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.endsAt
}

// rollbackWindowExpired is what is left of a way back that is over. Zero says that it has not begun.
const rollbackWindowExpired allocator.Millis = 1

// rollbackTimeLeft is how much longer there is a way back, as shardrpc.Status tells it.
func (m *clusterManager) rollbackTimeLeft() allocator.Millis {
	c, ends := m.Cluster(), m.rollbackWindow.deadline()
	if c == nil || c.Format >= m.newestFormat || ends.IsZero() {
		return 0
	}
	return max(allocator.Millis(time.Until(ends).Milliseconds()), rollbackWindowExpired)
}

// upgradeIfDue changes the cluster to the newest format when there has been a way back for long enough.
func (m *clusterManager) upgradeIfDue(ctx context.Context) {
	r := m.replicas.get(0)
	if m.rollbackTimeLeft() != rollbackWindowExpired || r == nil || !r.isReadyLeader() || m.commonFormat(ctx, m.Cluster()) < m.newestFormat {
		return
	}
	if _, err := m.changeAsLeader(ctx, clusterconfig.Change{Op: clusterconfig.Upgrade, Format: m.newestFormat}); err != nil {
		m.log.Info("cannot upgrade the cluster format yet", "format", m.newestFormat, "error", err)
	}
}

// commonFormat is the newest format that all nodes of the cluster know; 0 if one does not answer.
func (m *clusterManager) commonFormat(ctx context.Context, c *clusterconfig.Cluster) format.Version {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	newestByNode := make(map[shardrpc.NodeID]format.Version)
	for _, s := range m.collectStatuses(ctx) {
		newestByNode[s.Node] = s.Newest
	}
	common := m.newestFormat
	for i := range c.Members {
		common = min(common, newestByNode[c.Members[i].ID])
	}
	return common
}
