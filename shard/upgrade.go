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

// upgradeAfter is how long there is a way back if nobody gives it up.
const upgradeAfter = 24 * time.Hour

// wayBack knows when the cluster uses the newest format by itself. Each node keeps that in memory and takes over
// from the others what it has missed: only when all are down at once the day begins anew.
type wayBack struct {
	newest format.Version // that this node knows

	mu   sync.Mutex
	ends time.Time // zero: not all nodes are known to know the same
}

// heard takes what the other nodes say. silent: one did not answer. That may be a restart, so what is known stays.
func (w *wayBack) heard(others []shardrpc.Status, silent bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.ContainsFunc(others, func(s shardrpc.Status) bool { return s.Newest != w.newest }) {
		w.ends = time.Time{}
		return
	}
	if w.ends.IsZero() && !silent {
		w.ends = time.Now().Add(upgradeAfter)
	}
	for _, s := range others {
		ends := time.Now().Add(time.Duration(s.WayBack) * time.Millisecond)
		if s.WayBack > 0 && (w.ends.IsZero() || ends.Before(w.ends)) {
			w.ends = ends
		}
	}
}

// until is when the way back ends; zero: not all nodes are known to know the same.
func (w *wayBack) until() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ends
}

// overdue is what is left of a way back that is over. Zero says that it has not begun.
const overdue allocator.Millis = 1

// left is how much longer there is a way back, as shardrpc.Status tells it.
func (m *members) left() allocator.Millis {
	c, ends := m.Cluster(), m.wayBack.until()
	if c == nil || c.Format >= m.newest || ends.IsZero() {
		return 0
	}
	return max(allocator.Millis(time.Until(ends).Milliseconds()), overdue)
}

// upgrade changes the cluster to the newest format when there has been a way back for long enough.
func (m *members) upgrade(ctx context.Context) {
	r := m.replicas.of(0)
	if m.left() != overdue || r == nil || !r.ready() || m.commonFormat(ctx, m.Cluster()) < m.newest {
		return
	}
	if _, err := m.change(ctx, clusterconfig.Change{Op: clusterconfig.Upgrade, Format: m.newest}); err != nil {
		m.log.Info("cannot upgrade the cluster format yet", "format", m.newest, "error", err)
	}
}

// commonFormat is the newest format that all nodes of the cluster know; 0 if one does not answer.
func (m *members) commonFormat(ctx context.Context, c *clusterconfig.Cluster) format.Version {
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	knows := make(map[shardrpc.NodeID]format.Version)
	for _, s := range m.everybody(ctx) {
		knows[s.Node] = s.Newest
	}
	common := m.newest
	for i := range c.Members {
		common = min(common, knows[c.Members[i].ID])
	}
	return common
}
