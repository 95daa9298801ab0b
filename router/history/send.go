package history

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"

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
	source := chosen.source + r.sourceGeneration.suffix()
	for i := range batch.Series {
		batch.Series[i].Source = source
	}
	rows := batch
	var sending sync.WaitGroup
	if len(chosen.targets) < len(nodes) {
		rows = &Batch{Series: batch.Series}
		sending.Go(func() { sendInParts(batch.withoutSeries(), nodes, slices.Collect(maps.Keys(nodes)), nil) })
	}
	missed := sendInParts(rows, nodes, chosen.targets, chosen.spares)
	if len(rows.Series) > 0 {
		r.sourceGeneration.noteMissedTargets(missed, len(chosen.targets))
	}
	sending.Wait()
}

// sourceGeneration is a part of the source of a process's response counts. Readers choose one copy of each source, so
// some node must have all its rows. The generation therefore advances before further targets can miss rows of the source.
type sourceGeneration struct {
	mu     sync.Mutex
	number uint64
	missed []shardrpc.NodeID // The targets that missed the last batch, sorted.
}

// suffix returns the text to append to the source.
func (g *sourceGeneration) suffix() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.number == 0 {
		return ""
	}
	return "." + strconv.FormatUint(g.number, 36)
}

// noteMissedTargets advances the generation if other targets than before have missed a batch. It also does so if all
// targets have missed it, because then only spares can have the rows, and the next batch may go to other spares.
func (g *sourceGeneration) noteMissedTargets(missed []shardrpc.NodeID, targetCount int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Equal(missed, g.missed) || len(missed) == targetCount {
		g.number++
	}
	g.missed = missed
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
// fails to acknowledge a part, one spare receives that part. It returns the targets that missed any part, sorted.
//
// No node receives a part twice. A request that timed out may have been stored, and a retry would add its rows
// again. An additional copy on a spare is harmless, because readers count only one copy of a source's rows.
func sendInParts(batch *Batch, nodes map[shardrpc.NodeID]shardrpc.Node, targets, spares []shardrpc.NodeID) (missed []shardrpc.NodeID) {
	for _, request := range batch.encodeRequests() {
		failed := sendToNodes(request, nodes, targets)
		sendToNodes(request, nodes, spares[:min(len(failed), len(spares))])
		missed = append(missed, failed...)
	}
	slices.Sort(missed)
	return slices.Compact(missed)
}

// encodeRequests returns the requests that write the batch, in their order. An empty batch needs none.
func (b *Batch) encodeRequests() [][]byte {
	if b.isEmpty() {
		return nil
	}
	whole := encodeMessage(request{Write: b})
	if len(whole) <= shardrpc.MaxSalesHistoryRequestSize || b.itemCount() <= 1 {
		return [][]byte{whole}
	}
	first, second := b.halves()
	return append(first.encodeRequests(), second.encodeRequests()...)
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

// sendToNodes sends a request to the targets in parallel. It returns those that did not acknowledge it within
// requestTimeout.
func sendToNodes(request []byte, nodes map[shardrpc.NodeID]shardrpc.Node, targets []shardrpc.NodeID) (failed []shardrpc.NodeID) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	errs := make([]error, len(targets))
	var sending sync.WaitGroup
	for i, id := range targets {
		sending.Go(func() { _, errs[i] = nodes[id].CallSalesHistory(ctx, request) })
	}
	sending.Wait()
	for i, id := range targets {
		if errs[i] != nil {
			failed = append(failed, id)
		}
	}
	return failed
}
