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
	maxStockSamples     = 2000 // Older samples are dropped.
)

// stockLog periodically records the buckets of all leaders. It helps to explain a failed run.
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

// compareStateHashes checks the state hashes of a host's replicas against the hashes that were seen earlier.
func (sim *simulation) compareStateHashes(h *host) {
	if sim.t.Failed() {
		return // Only the first difference is reported.
	}
	status, err := h.status()
	if err == nil {
		err = sim.stateHashes.compare(h.name, &status, time.Since(sim.startedAt))
	}
	if err != nil && !errors.Is(err, errConnectionRefused) {
		sim.t.Error(err)
	}
}

// describeStock appends a host's buckets of one SKU to text.
func describeStock(text *strings.Builder, name string, node *shard.Node, sku allocator.SKU) {
	q := shardrpc.BucketsRequest{SKU: sku}
	for i := range defaultShards {
		q.Shards = append(q.Shards, allocator.ShardID(i))
	}
	fmt.Fprintf(text, "\n    %s, %s:", name, sku)
	// A read on a node whose disk has failed waits until the node closes, which can be after the last sample.
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	responses, _ := node.LocalRPC().ReadBuckets(ctx, q) // The node may be stopping.
	for _, a := range responses {
		if a.Report != nil {
			fmt.Fprintf(text, " [%s, %d waiting]", bucketText(a.Report), a.WaitQueueLength)
		}
	}
}

func bucketText(b *allocator.BucketReport) string {
	text := fmt.Sprintf("shard %d, %d applied: %d available, %d reserved, %d committed", b.Shard, b.AppliedCommands, b.Available, b.Reserved, b.Committed)
	for _, f := range b.Flows {
		text += fmt.Sprintf("; with %d: sent %d, acked %d, received %d", f.Peer, f.Sent, f.Acked, f.Received)
	}
	return text
}

// between returns the samples of a period as text.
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
