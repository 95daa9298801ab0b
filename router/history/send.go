package history

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"stockade/shard/shardrpc"
)

// sendBatch sends a memo of this process to the nodes that store it. It sets the source of the rows and sends them to the
// nodes that placeRows chooses. Audit notes and token uses go to all nodes.
func (r *Recorder) sendBatch(m *Memo) {
	if m.isEmpty() {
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
		sendInParts(m, nodes, chosen.targets, nil)
		return
	}
	var sending sync.WaitGroup
	sending.Go(func() { sendInParts(&Memo{Notes: m.Notes, Uses: m.Uses}, nodes, slices.Collect(maps.Keys(nodes)), nil) })
	sendInParts(&Memo{Rows: m.Rows}, nodes, chosen.targets, chosen.spares)
	sending.Wait()
}

// sendInParts delivers a memo to the targets, in parts if it is too long for one request. For each target that fails to
// acknowledge a part, one spare receives that part.
//
// No node receives a part twice. A request that timed out may have been stored, and a retry would add its rows again.
// An additional copy on a spare is harmless, because readers count only one copy of a source's rows.
func sendInParts(m *Memo, nodes map[shardrpc.NodeID]shardrpc.Node, targets, spares []shardrpc.NodeID) {
	if m.isEmpty() {
		return
	}
	request := encode(request{Keep: m})
	rows := (len(m.Rows) + 1) / 2
	notes := len(m.Notes) / 2
	if len(request) > shardrpc.MaxHistory && rows+notes < len(m.Rows)+len(m.Notes) {
		sendInParts(&Memo{Rows: m.Rows[:rows], Notes: m.Notes[:notes]}, nodes, targets, spares)
		sendInParts(&Memo{Rows: m.Rows[rows:], Notes: m.Notes[notes:], Uses: m.Uses}, nodes, targets, spares)
		return
	}
	failed := sendToNodes(request, nodes, targets)
	if failed > 0 {
		sendToNodes(request, nodes, spares[:min(failed, len(spares))])
	}
}

// sendToNodes sends a request to the targets in parallel. It returns how many did not acknowledge it within requestTimeout.
func sendToNodes(request []byte, nodes map[shardrpc.NodeID]shardrpc.Node, targets []shardrpc.NodeID) int {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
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
