package history

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"stockade/shard/shardrpc"
)

// tell sends a memo of this process to the nodes that store it. It sets the source of the rows and sends them to the
// nodes that placeRows chooses. Audit notes and token uses go to all nodes.
func (r *Recorder) tell(m *Memo) {
	if m.empty() {
		return
	}
	nodes := r.cfg.Nodes()
	var zones map[shardrpc.NodeID]string
	if r.cfg.Zones != nil {
		zones = r.cfg.Zones()
	}
	chosen := placeRows(r.cfg.Self, nodes, zones)
	for i := range m.Rows {
		m.Rows[i].Source = chosen.source
	}
	if len(chosen.targets) == len(nodes) {
		send(m, nodes, chosen.targets, nil)
		return
	}
	var sending sync.WaitGroup
	sending.Go(func() { send(&Memo{Notes: m.Notes, Uses: m.Uses}, nodes, slices.Collect(maps.Keys(nodes)), nil) })
	send(&Memo{Rows: m.Rows}, nodes, chosen.targets, chosen.spares)
	sending.Wait()
}

// send delivers a memo to the targets, in parts if it is too long for one request. For each target that fails to
// acknowledge a part, one spare receives that part.
//
// No node receives a part twice. A request that timed out may have been stored, and a retry would add its rows again.
// An additional copy on a spare is harmless, because readers count only one copy of a source's rows.
func send(m *Memo, nodes map[shardrpc.NodeID]shardrpc.Node, targets, spares []shardrpc.NodeID) {
	if m.empty() {
		return
	}
	request := encode(question{Keep: m})
	rows := (len(m.Rows) + 1) / 2
	notes := len(m.Notes) / 2
	if len(request) > shardrpc.MaxHistory && rows+notes < len(m.Rows)+len(m.Notes) {
		send(&Memo{Rows: m.Rows[:rows], Notes: m.Notes[:notes]}, nodes, targets, spares)
		send(&Memo{Rows: m.Rows[rows:], Notes: m.Notes[notes:], Uses: m.Uses}, nodes, targets, spares)
		return
	}
	failed := deliver(request, nodes, targets)
	if failed > 0 {
		deliver(request, nodes, spares[:min(failed, len(spares))])
	}
}

// deliver sends a request to the targets in parallel. It returns how many did not acknowledge it within askTime.
func deliver(request []byte, nodes map[shardrpc.NodeID]shardrpc.Node, targets []shardrpc.NodeID) int {
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	var failed atomic.Int64
	var sending sync.WaitGroup
	for _, id := range targets {
		sending.Go(func() {
			if _, err := nodes[id].History(ctx, request); err != nil {
				failed.Add(1)
			}
		})
	}
	sending.Wait()
	return int(failed.Load())
}
