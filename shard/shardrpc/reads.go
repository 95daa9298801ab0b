package shardrpc

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
)

// UnavailableError reports that a shard did not respond in time.
type UnavailableError struct {
	Shard  allocator.ShardID
	Reason Reason
	Since  time.Time // start of the outage; zero if unknown
}

// Error implements error.
func (e *UnavailableError) Error() string {
	s := fmt.Sprintf("shard %d is unavailable: %s", e.Shard, e.Reason.Explanation())
	if !e.Since.IsZero() {
		s += ", since " + e.Since.UTC().Format(time.RFC3339Nano)
	}
	return s
}

// unavailableError returns an error that describes the shard's outage as the directory knows it.
func (d *Dispatcher) unavailableError(shard allocator.ShardID) *UnavailableError {
	reason, since := d.dir.Outage(shard)
	if reason == ReasonNone {
		reason = ReasonDeadline
	}
	return &UnavailableError{Shard: shard, Reason: reason, Since: since}
}

// SKUReadResult is the result of reading one SKU from all active shards. ReadLevels guarantees WaitQueueLengths
// only for its first SKU.
type SKUReadResult struct {
	allocator.Cut                        // one report per shard that responded, in shard order
	WaitQueueLengths []int               // number of requests in the wait queue, for each report
	MissingShards    []allocator.ShardID // the shards that did not respond
	IsOverloaded     bool                // A leader has rejected the read, so the missing shards were not retried.
}

// ReadBuckets reads sku from every active shard, with one concurrent request per leader node. It retries until ctx
// ends, and then lists the shards that have not responded in MissingShards. If no shard is missing, the cut has one
// report per shard, in order. If strong is true, the read is linearizable.
func (d *Dispatcher) ReadBuckets(ctx context.Context, sku allocator.SKU, strong bool) SKUReadResult {
	g := &bucketRead{
		d:         d,
		request:   BucketsRequest{SKU: sku, Strong: strong},
		responses: make([]BucketResponse, d.dir.ActiveShards()),
	}
	return g.run(ctx)
}

// ReadLevels is like ReadBuckets for up to MaxSKUsPerBucketsRequest SKUs, and returns one result per SKU. The reports
// have the available, reserved, committed and in-transit units, and optionally the metadata. They may omit the fields
// that only a stock reconciliation needs. Frequent reads use ReadCuts instead, which is several times cheaper.
func (d *Dispatcher) ReadLevels(ctx context.Context, skus []allocator.SKU, withMetadata, strong bool) []SKUReadResult {
	g := &bucketRead{
		d:         d,
		request:   BucketsRequest{SKU: skus[0], ExtraSKUs: skus[1:], WithMetadata: withMetadata, Strong: strong},
		responses: make([]BucketResponse, d.dir.ActiveShards()),
	}
	all := make([]SKUReadResult, len(skus))
	all[0] = g.run(ctx)
	for i := range skus[1:] {
		all[i+1] = g.extraSKUResult(i, all[0].MissingShards)
	}
	return all
}

// bucketRead is the state of one read of buckets from all active shards.
type bucketRead struct {
	d       *Dispatcher
	request BucketsRequest // template for each node's request, without Shards

	mu        sync.Mutex
	responses []BucketResponse // indexed by shard; a shard without a report is missing

	isOverloaded atomic.Bool // A node has rejected a request.
}

// run repeats rounds of requests until all shards have responded, a node is overloaded, or ctx ends.
func (b *bucketRead) run(ctx context.Context) SKUReadResult {
	for {
		b.runRound(ctx)
		all := b.result()
		if len(all.MissingShards) == 0 || all.IsOverloaded || !b.d.waitForAnyLeader(ctx, all.MissingShards...) {
			return all
		}
	}
}

// extraSKUResult returns the result that run received for element i of the request's ExtraSKUs.
func (b *bucketRead) extraSKUResult(i int, missing []allocator.ShardID) (all SKUReadResult) {
	all.MissingShards = missing
	for _, a := range b.responses {
		if a.Report != nil {
			report := a.ExtraSKUReports[i]
			report.TransferVector = a.ExtraSKUReports[0].TransferVector
			all.Cut = append(all.Cut, report)
		}
	}
	return all
}

// nodeBatch lists the shards that one request to one node asks for.
type nodeBatch struct {
	id     NodeID
	node   Node
	shards []allocator.ShardID
}

// runRound sends one request for each missing shard that has a known leader, and waits for the responses.
func (b *bucketRead) runRound(ctx context.Context) {
	b.d.metrics.readRounds.Inc()
	var wait sync.WaitGroup
	for _, q := range b.groupMissingByLeader() {
		wait.Go(func() { b.readFromNode(ctx, q) })
	}
	wait.Wait()
}

// groupMissingByLeader groups the missing shards by leader node, in batches of at most MaxShardsPerBucketsRequest.
func (b *bucketRead) groupMissingByLeader() []nodeBatch {
	batchIndex := make(map[NodeID]int) // index of each node's latest batch
	var all []nodeBatch
	for _, shard := range b.result().MissingShards {
		id, node, ok := b.d.dir.Leader(shard)
		if !ok {
			b.d.dir.recordNoLeader(shard)
			continue
		}
		i, ok := batchIndex[id]
		if !ok || len(all[i].shards) == MaxShardsPerBucketsRequest {
			i = len(all)
			batchIndex[id] = i
			all = append(all, nodeBatch{id: id, node: node})
		}
		all[i].shards = append(all[i].shards, shard)
	}
	return all
}

// readFromNode sends the request for one batch, and stores the responses.
func (b *bucketRead) readFromNode(ctx context.Context, q nodeBatch) {
	request := b.request
	request.Shards = q.shards
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stops := make([]func() bool, len(q.shards))
	for i, shard := range q.shards {
		stops[i] = b.d.dir.cancelOnSuccessor(shard, q.id, cancel)
	}
	responses, err := q.node.ReadBuckets(ctx, request)
	for _, stop := range stops {
		stop()
	}
	if errors.Is(err, errOverloaded) {
		b.isOverloaded.Store(true)
		return
	}
	if err != nil {
		for _, shard := range q.shards {
			b.d.recordReadError(ctx, shard, q.id, ReasonUnreachable)
		}
		return
	}
	for _, a := range responses {
		if a.Report == nil || int(a.Shard) >= len(b.responses) {
			b.d.recordReadRejection(a.Shard, q.id, a.Reason, a.Leader)
			continue
		}
		b.d.dir.RecordSuccess(a.Shard)
		b.mu.Lock()
		b.responses[a.Shard] = a
		b.mu.Unlock()
	}
}

// result assembles the responses received so far for the request's main SKU.
func (b *bucketRead) result() (all SKUReadResult) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all.IsOverloaded = b.isOverloaded.Load()
	all.Cut = make(allocator.Cut, 0, len(b.responses))
	all.WaitQueueLengths = make([]int, 0, len(b.responses))
	for i, a := range b.responses {
		if a.Report == nil {
			all.MissingShards = append(all.MissingShards, allocator.ShardID(i))
			continue
		}
		all.Cut = append(all.Cut, *a.Report)
		all.WaitQueueLengths = append(all.WaitQueueLengths, a.WaitQueueLength)
	}
	return all
}

// recordReadError updates the directory after a read returned an error. If ctx has ended, the error is not the
// node's fault, so the node remains the presumed leader. A canceled read says nothing about the shard either.
func (d *Dispatcher) recordReadError(ctx context.Context, shard allocator.ShardID, from NodeID, reason Reason) {
	if errors.Is(ctx.Err(), context.Canceled) { // The caller has left, or the leader was replaced.
		return
	}
	if ctx.Err() != nil {
		d.dir.RecordFailure(shard, ReasonDeadline, time.Time{})
		return
	}
	d.recordReadRejection(shard, from, reason, "")
}

// recordReadRejection updates the directory after node from could not serve a read. The argument leader is the
// node's hint, if any.
func (d *Dispatcher) recordReadRejection(shard allocator.ShardID, from NodeID, reason Reason, leader NodeID) {
	d.updateDirectory(shard, from, Response{Outcome: NotApplied, Reason: reason, Leader: leader})
	d.dir.RecordFailure(shard, reason, time.Time{})
}

// ReadReservation reads a reservation from its shard's leader, and reports whether it was found. It retries until
// ctx ends. The error is an *UnavailableError.
func (d *Dispatcher) ReadReservation(ctx context.Context, r ReservationRequest) (allocator.Reservation, bool, error) {
	var a ReservationResponse
	err := d.readFromLeader(ctx, r.ID.Shard, func(ctx context.Context, n Node) (Reason, NodeID, error) {
		var err error
		a, err = n.ReadReservation(ctx, r)
		return a.Reason, a.Leader, err
	})
	return a.Reservation, a.Found && err == nil, err
}

// ReadBucket reads sku from one shard, and retries until ctx ends. If strong is true, the read is linearizable. The
// error is an *UnavailableError.
func (d *Dispatcher) ReadBucket(
	ctx context.Context, shard allocator.ShardID, sku allocator.SKU, strong bool,
) (allocator.BucketReport, error) {
	reports, err := d.readShardReports(ctx, BucketsRequest{SKU: sku, Shards: []allocator.ShardID{shard}, Strong: strong})
	if err != nil {
		return allocator.BucketReport{}, err
	}
	return reports[0], nil
}

// ReadBucketsOfShard is like a linearizable ReadBucket for up to MaxSKUsPerBucketsRequest SKUs, which share one Raft
// barrier. The reports include the metadata, and may omit the same fields as those of ReadLevels.
func (d *Dispatcher) ReadBucketsOfShard(
	ctx context.Context, shard allocator.ShardID, skus []allocator.SKU,
) ([]allocator.BucketReport, error) {
	return d.readShardReports(ctx, BucketsRequest{
		SKU: skus[0], ExtraSKUs: skus[1:], Shards: []allocator.ShardID{shard}, Strong: true, WithMetadata: true,
	})
}

// readShardReports sends a request for one shard to its leader, and returns the reports in the order of the SKUs.
func (d *Dispatcher) readShardReports(
	ctx context.Context, request BucketsRequest,
) (reports []allocator.BucketReport, err error) {
	err = d.readFromLeader(ctx, request.Shards[0], func(ctx context.Context, n Node) (Reason, NodeID, error) {
		responses, err := n.ReadBuckets(ctx, request)
		if err != nil {
			return ReasonNone, "", err
		}
		if len(responses) != 1 || responses[0].Reason == ReasonNone && responses[0].Report == nil {
			return ReasonNone, "", fmt.Errorf("expected one report, received %d", len(responses))
		}
		if a := responses[0]; a.Reason != ReasonNone {
			return a.Reason, a.Leader, nil
		}
		reports = append([]allocator.BucketReport{*responses[0].Report}, responses[0].ExtraSKUReports...)
		return ReasonNone, "", nil
	})
	return reports, err
}

// ListSKUs lists the SKUs of one anchor shard, and retries until ctx ends. The error is an *UnavailableError.
func (d *Dispatcher) ListSKUs(ctx context.Context, r ListSKUsRequest) (ListSKUsResponse, error) {
	var a ListSKUsResponse
	err := d.readFromLeader(ctx, r.Shard, func(ctx context.Context, n Node) (Reason, NodeID, error) {
		var err error
		a, err = n.ListSKUs(ctx, r)
		return a.Reason, a.Leader, err
	})
	return a, err
}

// SearchReservations lists the matching open reservations of one shard, and retries until ctx ends. The error is an
// *UnavailableError.
func (d *Dispatcher) SearchReservations(ctx context.Context, r SearchRequest) (a SearchResponse, err error) {
	err = d.readFromLeader(ctx, r.Shard, func(ctx context.Context, n Node) (Reason, NodeID, error) {
		var err error
		a, err = n.SearchReservations(ctx, r)
		return a.Reason, a.Leader, err
	})
	return a, err
}

// readSender sends one attempt of a read. It returns the Reason and the leader hint from the node's response.
type readSender func(context.Context, Node) (Reason, NodeID, error)

// readFromLeader calls send with the shard's presumed leader, until the read succeeds, the leader is overloaded, or ctx
// ends.
func (d *Dispatcher) readFromLeader(ctx context.Context, shard allocator.ShardID, send readSender) error {
	for {
		switch isServed, isOverloaded := d.readOnce(ctx, shard, send); {
		case isServed:
			return nil
		case isOverloaded:
			return &UnavailableError{Shard: shard, Reason: ReasonOverloaded}
		case !d.waitForAnyLeader(ctx, shard):
			return d.unavailableError(shard)
		}
	}
}

// waitingRead is a read in the leaderQueue of one or more shards.
type waitingRead struct {
	isResumed atomic.Bool
	resumed   chan struct{}
}

// hasEnded implements waiter.
func (w *waitingRead) hasEnded() bool { return w.isResumed.Load() }

// resume implements waiter.
func (w *waitingRead) resume() {
	if !w.isResumed.Swap(true) {
		close(w.resumed)
	}
}

// waitForAnyLeader blocks until the queue of one of the shards allows another attempt. It returns false if ctx has ended.
func (d *Dispatcher) waitForAnyLeader(ctx context.Context, shards ...allocator.ShardID) bool {
	if ctx.Err() != nil {
		return false
	}
	w := &waitingRead{resumed: make(chan struct{})}
	for _, shard := range shards {
		if int(shard) < d.dir.Shards() {
			d.dir.queues[shard].add(w, laneReads, false)
		}
	}
	select {
	case <-w.resumed:
	case <-ctx.Done():
		w.resume()
	}
	return ctx.Err() == nil
}

// readOnce makes one attempt of readFromLeader, and reports whether the leader has served or rejected the read.
func (d *Dispatcher) readOnce(ctx context.Context, shard allocator.ShardID, send readSender) (isServed, isOverloaded bool) {
	d.metrics.readRounds.Inc()
	id, node, ok := d.dir.Leader(shard)
	if !ok {
		d.dir.recordNoLeader(shard)
		return false, false
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := d.dir.cancelOnSuccessor(shard, id, cancel)
	defer stop()
	reason, leader, err := send(ctx, node)
	switch {
	case errors.Is(err, errOverloaded):
		return false, true
	case err != nil:
		d.recordReadError(ctx, shard, id, ReasonUnreachable)
	case reason != ReasonNone:
		d.recordReadRejection(shard, id, reason, leader)
	default:
		d.dir.RecordSuccess(shard)
		return true, false
	}
	return false, false
}
