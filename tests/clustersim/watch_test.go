package clustersim

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/shard"
	"stockade/shard/shardrpc"
)

const (
	stockSampleInterval = 250 * time.Millisecond
	maxStockSamples     = 2000 // the last ones are kept
)

// stockLog periodically records the stock of all shards' leaders, and the levels
// known to each host, to explain a failed run.
type stockLog struct {
	mu      sync.Mutex
	samples []stockSample
}

type stockSample struct {
	at   time.Duration
	text string
}

func (w *stockLog) sampleUntilStopped(sim *simulation) {
	tick := time.NewTicker(stockSampleInterval)
	defer tick.Stop()
	for !sim.stopping.Load() {
		<-tick.C
		var text strings.Builder
		for _, h := range sim.hosts {
			h.mu.Lock()
			node, paused := h.node, h.paused
			h.mu.Unlock()
			if node == nil || paused {
				continue
			}
			sim.compareStateHashes(h)
			for _, sku := range sim.skus {
				describeStock(&text, h.name, node, allocator.SKU(sku))
			}
		}
		w.mu.Lock()
		w.samples = append(w.samples[max(0, len(w.samples)-maxStockSamples+1):], stockSample{time.Since(sim.startedAt), text.String()})
		w.mu.Unlock()
	}
}

// compareStateHashes compares the replicas of a host with earlier states.
func (sim *simulation) compareStateHashes(h *host) {
	if sim.t.Failed() {
		return // the first difference is enough
	}
	status, err := h.status()
	if err == nil {
		err = sim.stateHashes.compare(h.name, &status, time.Since(sim.startedAt))
	}
	if err != nil && !errors.Is(err, errConnectionRefused) {
		sim.t.Error(err)
	}
}

// describeStock adds a host's stock and levels of one SKU.
func describeStock(text *strings.Builder, name string, node *shard.Node, sku allocator.SKU) {
	q := shardrpc.BucketsRequest{SKU: sku}
	for i := range defaultShards {
		q.Shards = append(q.Shards, allocator.ShardID(i))
	}
	fmt.Fprintf(text, "\n    %s, %s:", name, sku)
	responses, _ := node.Local().Buckets(context.Background(), q) // the node may be stopping
	for _, a := range responses {
		if a.Report != nil {
			fmt.Fprintf(text, " [%s, %d in line]", bucketText(a.Report), a.Waiting)
		}
	}
	if cut, asOf, ok := node.LevelTable().Cut(sku); ok {
		fmt.Fprintf(text, "; believes, as of %v ago:", time.Since(asOf))
		for i := range cut {
			fmt.Fprintf(text, " [%s]", bucketText(&cut[i]))
		}
	}
}

func bucketText(b *allocator.BucketReport) string {
	text := fmt.Sprintf("shard %d, %d applied: %d for sale, %d held, %d sold", b.Shard, b.Applied, b.Available, b.Reserved, b.Committed)
	for _, f := range b.Flows {
		text += fmt.Sprintf("; with %d: sent %d, acked %d, received %d", f.Peer, f.Sent, f.Acked, f.Received)
	}
	return text
}

// between returns the records of a period.
func (w *stockLog) between(from, to time.Duration) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var text strings.Builder
	for _, l := range w.samples {
		if l.at >= from && l.at <= to {
			fmt.Fprintf(&text, "%9.3f s%s\n", l.at.Seconds(), l.text)
		}
	}
	return text.String()
}
