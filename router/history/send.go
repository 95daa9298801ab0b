package history

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"stockade/shard/shardrpc"
)

// sendBatch sends a batch of this process to the nodes that store it. It sets the source of the rows and sends them
// to the nodes that placeResponseCounts chooses. Everything else goes to all nodes.
func (r *Recorder) sendBatch(batch *Batch) {
	if batch.isEmpty() {
		return
	}
	nodes := r.cfg.Nodes()
	chosen := r.placeOnRemainingNodes(nodes)
	source := chosen.source
	if generation := r.sourceGeneration.Load(); generation > 0 {
		source += "." + strconv.FormatUint(generation, 36)
	}
	for i := range batch.Series {
		batch.Series[i].Source = source
	}
	if len(chosen.targets) == len(nodes) {
		sendInParts(batch, nodes, chosen.targets, nil)
		return
	}
	var sending sync.WaitGroup
	sending.Go(func() {
		sendInParts(batch.withoutSeries(), nodes, slices.Collect(maps.Keys(nodes)), nil)
	})
	if missedAllTargets := sendInParts(&Batch{Series: batch.Series}, nodes, chosen.targets, chosen.spares); missedAllTargets {
		// Only the spares may have these rows. If the targets stored further rows of the source, no copy would be complete.
		r.sourceGeneration.Add(1)
	}
	sending.Wait()
}

// placeOnRemainingNodes calls placeResponseCounts without the nodes that are being removed.
func (r *Recorder) placeOnRemainingNodes(nodes map[shardrpc.NodeID]shardrpc.Node) placement {
	remaining := maps.Clone(nodes)
	cluster := r.cfg.Cluster()
	for _, id := range cluster.LeavingNodes {
		delete(remaining, id)
	}
	var zones map[shardrpc.NodeID]string
	if r.cfg.Zones != nil {
		zones = r.cfg.Zones()
	}
	return placeResponseCounts(r.cfg.ProcessName, remaining, zones, cluster.Incarnations)
}

// sendInParts sends a batch to the targets, and splits it if it is too long for one request. For each target that
// fails to acknowledge a part, one spare receives that part. It returns true if no target acknowledged some part.
//
// No node receives a part twice. A request that timed out may have been stored, and a retry would add its rows
// again. An additional copy on a spare is harmless, because readers count only one copy of a source's rows.
func sendInParts(batch *Batch, nodes map[shardrpc.NodeID]shardrpc.Node, targets, spares []shardrpc.NodeID) (missedAllTargets bool) {
	if batch.isEmpty() {
		return false
	}
	request := encodeMessage(request{Write: batch})
	if len(request) > shardrpc.MaxSalesHistoryRequestSize && batch.itemCount() > 1 {
		first, second := batch.halves()
		firstMissed := sendInParts(first, nodes, targets, spares)
		secondMissed := sendInParts(second, nodes, targets, spares)
		return firstMissed || secondMissed
	}
	failed := sendToNodes(request, nodes, targets)
	if failed > 0 {
		sendToNodes(request, nodes, spares[:min(failed, len(spares))])
	}
	return failed == len(targets)
}

// halves splits a batch of at least two items. SKU lists come before audit records, so that a reader does not see a
// record before its list.
func (b *Batch) halves() (first, second *Batch) {
	half := b.itemCount() / 2
	series := min(half, len(b.Series))
	parts := min(half-series, len(b.SKUListParts))
	records := half - series - parts
	first = &Batch{Series: b.Series[:series], SKUListParts: b.SKUListParts[:parts], AuditRecords: b.AuditRecords[:records]}
	second = &Batch{Series: b.Series[series:], SKUListParts: b.SKUListParts[parts:], AuditRecords: b.AuditRecords[records:]}
	second.TokenUses = b.TokenUses
	return first, second
}

// sendToNodes sends a request to the targets in parallel. It returns how many did not acknowledge it within
// requestTimeout.
func sendToNodes(request []byte, nodes map[shardrpc.NodeID]shardrpc.Node, targets []shardrpc.NodeID) int {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	var failed atomic.Int64
	var sending sync.WaitGroup
	for _, id := range targets {
		sending.Go(func() {
			if _, err := nodes[id].CallSalesHistory(ctx, request); err != nil {
				failed.Add(1)
			}
		})
	}
	sending.Wait()
	return int(failed.Load())
}
