package shardrpc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
)

// UnavailableError means that a shard did not answer in time.
type UnavailableError struct {
	Shard  allocator.ShardID
	Reason Reason
	Since  time.Time // zero if unknown
}

// Error says it in a sentence.
func (e *UnavailableError) Error() string {
	s := fmt.Sprintf("shard %d is unavailable: %s", e.Shard, e.Reason.Phrase())
	if !e.Since.IsZero() {
		s += ", since " + e.Since.UTC().Format(time.RFC3339Nano)
	}
	return s
}

// unavailableError describes the known outage of a shard.
func (d *Dispatcher) unavailableError(shard allocator.ShardID) *UnavailableError {
	reason, since := d.dir.Trouble(shard)
	if reason == ReasonNone {
		reason = ReasonDeadline
	}
	return &UnavailableError{Shard: shard, Reason: reason, Since: since}
}

// Gathered is the result of asking all shards for one SKU.
type Gathered struct {
	allocator.Cut                     // a report of each shard that answered, in order
	Waiting       []int               // for each report: how many requests are waiting there
	Missing       []allocator.ShardID // the shards that did not answer
}

// Buckets reads sku from every shard in use, with one concurrent request per leader's
// node. It retries missing shards until ctx ends, and then lists them in
// Missing. If none is missing, the cut has one report per shard, in order.
func (d *Dispatcher) Buckets(ctx context.Context, sku allocator.SKU, strong bool) Gathered {
	g := &bucketRead{d: d, request: BucketsRequest{SKU: sku, Strong: strong}, responses: make([]BucketAnswer, d.dir.Selling())}
	return g.run(ctx)
}

// Look reads some SKUs, at most MaxLook, from every shard, as Buckets does one: with what is for sale, held, sold
// and under way of each, their metadata if they shall be described, and without what only an audit needs.
func (d *Dispatcher) Look(ctx context.Context, skus []allocator.SKU, withMetadata bool) []Gathered {
	g := &bucketRead{d: d, request: BucketsRequest{SKU: skus[0], More: skus[1:], Described: withMetadata}, responses: make([]BucketAnswer, d.dir.Selling())}
	all := make([]Gathered, len(skus))
	all[0] = g.run(ctx)
	for i, sku := range skus[1:] {
		var ok bool
		if all[i+1], ok = g.extraSKUResult(i, all[0].Missing); !ok {
			all[i+1] = d.Buckets(ctx, sku, false)
		}
	}
	return all
}

// bucketRead is the state of one call of Buckets.
type bucketRead struct {
	d       *Dispatcher
	request BucketsRequest // of each node, for its shards

	mu        sync.Mutex
	responses []BucketAnswer // by shard; those without a report are missing
}

// run asks until all shards have answered, or ctx ends.
func (g *bucketRead) run(ctx context.Context) Gathered {
	for pause := minBackoff; ; pause = min(2*pause, maxBackoff) {
		g.runRound(ctx)
		all := g.result()
		if len(all.Missing) == 0 || ctx.Err() != nil {
			return all
		}
		sleep.For(ctx, pause/2+rand.N(pause/2))
		if ctx.Err() != nil {
			return all
		}
	}
}

// extraSKUResult is what run found of a further SKU; false: a node of an older version has skipped it.
func (g *bucketRead) extraSKUResult(i int, missing []allocator.ShardID) (all Gathered, ok bool) {
	all.Missing = missing
	for _, a := range g.responses {
		switch {
		case a.Report == nil:
		case i >= len(a.Levels):
			return all, false
		default:
			report := a.Levels[i]
			report.Vector = a.Levels[0].Vector
			all.Cut = append(all.Cut, report)
		}
	}
	return all, true
}

// nodeBatch is the request to one node in one round.
type nodeBatch struct {
	id     NodeID
	node   Node
	shards []allocator.ShardID
}

// runRound asks once for all missing shards.
func (g *bucketRead) runRound(ctx context.Context) {
	g.d.metrics.readRounds.Inc()
	var wait sync.WaitGroup
	for _, q := range g.groupMissingByLeader() {
		wait.Go(func() { g.readFromNode(ctx, q) })
	}
	wait.Wait()
}

// groupMissingByLeader groups the missing shards by their leaders' nodes.
func (g *bucketRead) groupMissingByLeader() []nodeBatch {
	batchIndex := make(map[NodeID]int) // node → index of its question with room
	var all []nodeBatch
	for _, shard := range g.result().Missing {
		id, node, ok := g.d.dir.Leader(shard)
		if !ok {
			g.d.dir.recordNoLeader(shard)
			continue
		}
		i, ok := batchIndex[id]
		if !ok || len(all[i].shards) == MaxBucketsPerRequest {
			i = len(all)
			batchIndex[id] = i
			all = append(all, nodeBatch{id: id, node: node})
		}
		all[i].shards = append(all[i].shards, shard)
	}
	return all
}

// readFromNode sends a question and stores the answers.
func (g *bucketRead) readFromNode(ctx context.Context, q nodeBatch) {
	request := g.request
	request.Shards = q.shards
	responses, err := q.node.Buckets(ctx, request)
	if err != nil {
		for _, shard := range q.shards {
			g.d.recordReadError(ctx, shard, q.id, ReasonUnreachable)
		}
		return
	}
	if request.Packed {
		readSkippedSKUs(ctx, q.node, request, responses)
	}
	for _, a := range responses {
		if a.Report == nil || int(a.Shard) >= len(g.responses) {
			g.d.recordReadRejection(a.Shard, q.id, a.Reason, a.Leader)
			continue
		}
		g.d.dir.Succeeded(a.Shard)
		g.mu.Lock()
		g.responses[a.Shard] = a
		g.mu.Unlock()
	}
}

func (g *bucketRead) result() (all Gathered) {
	g.mu.Lock()
	defer g.mu.Unlock()
	all.Cut, all.Waiting = make(allocator.Cut, 0, len(g.responses)), make([]int, 0, len(g.responses))
	for i, a := range g.responses {
		if a.Report == nil {
			all.Missing = append(all.Missing, allocator.ShardID(i))
			continue
		}
		all.Cut, all.Waiting = append(all.Cut, *a.Report), append(all.Waiting, a.Waiting)
	}
	return all
}

// recordReadError records a failed read. If the caller's context has ended, that says
// nothing about the node.
func (d *Dispatcher) recordReadError(ctx context.Context, shard allocator.ShardID, from NodeID, reason Reason) {
	if ctx.Err() != nil {
		d.dir.Failed(shard, ReasonDeadline, time.Time{})
		return
	}
	d.recordReadRejection(shard, from, reason, "")
}

// recordReadRejection tells the directory why a read failed.
func (d *Dispatcher) recordReadRejection(shard allocator.ShardID, from NodeID, reason Reason, leader NodeID) {
	d.updateDirectory(shard, from, Response{Outcome: NotApplied, Reason: reason, Leader: leader})
	d.dir.Failed(shard, reason, time.Time{})
}

// Reservation reads a reservation from its shard's leader, and retries until ctx
// ends. The error is an *UnavailableError.
func (d *Dispatcher) Reservation(ctx context.Context, r ReservationRequest) (allocator.Reservation, bool, error) {
	var a ReservationAnswer
	err := d.readFromLeader(ctx, r.ID.Shard, func(n Node) (Reason, NodeID, error) {
		var err error
		a, err = n.Reservation(ctx, r)
		return a.Reason, a.Leader, err
	})
	return a.Reservation, a.Found && err == nil, err
}

// Bucket reads sku from one shard, and retries until ctx ends. A strong answer includes everything answered
// before. The error is an *UnavailableError.
func (d *Dispatcher) Bucket(ctx context.Context, shard allocator.ShardID, sku allocator.SKU, strong bool) (report allocator.BucketReport, err error) {
	err = d.readFromLeader(ctx, shard, func(n Node) (Reason, NodeID, error) {
		responses, err := n.Buckets(ctx, BucketsRequest{SKU: sku, Shards: []allocator.ShardID{shard}, Strong: strong})
		if err != nil {
			return ReasonNone, "", err
		}
		if len(responses) != 1 || responses[0].Reason == ReasonNone && responses[0].Report == nil {
			return ReasonNone, "", fmt.Errorf("expected one report, received %d", len(responses))
		}
		if a := responses[0]; a.Reason != ReasonNone {
			return a.Reason, a.Leader, nil
		}
		report = *responses[0].Report
		return ReasonNone, "", nil
	})
	return report, err
}

// SKUs lists SKUs of one anchor shard, and retries until ctx ends. The error is
// an *UnavailableError.
func (d *Dispatcher) SKUs(ctx context.Context, r SKUsRequest) (SKUsAnswer, error) {
	var a SKUsAnswer
	err := d.readFromLeader(ctx, r.Shard, func(n Node) (Reason, NodeID, error) {
		var err error
		a, err = n.SKUs(ctx, r)
		return a.Reason, a.Leader, err
	})
	return a, err
}

// Exist tells which SKUs of an anchor shard exist, and retries until ctx ends.
// The error is an *UnavailableError.
func (d *Dispatcher) Exist(ctx context.Context, r ExistRequest) ([]bool, error) {
	a, err := d.Ask(ctx, r)
	return a.Exist, err
}

// Sales tells what a shard knows of the sales of SKUs, like Exist.
func (d *Dispatcher) Sales(ctx context.Context, shard allocator.ShardID, skus []allocator.SKU) ([]allocator.Sales, error) {
	a, err := d.Ask(ctx, ExistRequest{Shard: shard, SKUs: skus, Sales: true})
	return a.Sales, err
}

// Place tells where a reservation stands on the waiting list of a SKU, from 1 on; 0: nowhere. See Exist.
func (d *Dispatcher) Place(ctx context.Context, anchor allocator.ShardID, sku allocator.SKU, id allocator.ReservationID) (int, error) {
	a, err := d.Ask(ctx, ExistRequest{Shard: anchor, SKUs: []allocator.SKU{sku}, Waits: &id})
	return a.Place, err
}

// Ask has the leader of a shard answer, after a barrier.
func (d *Dispatcher) Ask(ctx context.Context, r ExistRequest) (a ExistAnswer, err error) {
	err = d.readFromLeader(ctx, r.Shard, func(n Node) (Reason, NodeID, error) {
		var err error
		a, err = n.Exist(ctx, r)
		if err == nil && a.Reason == ReasonNone && (len(a.Exist) != len(r.SKUs) || r.Sales && len(a.Sales) != len(r.SKUs) || len(a.OnHand) != len(r.Counts) || len(a.Bodies) != len(r.Keys)) {
			err = fmt.Errorf("requested %d SKUs, received %d", len(r.SKUs), len(a.Exist))
		}
		return a.Reason, a.Leader, err
	})
	return a, err
}

// Open lists open reservations of one shard, and retries until ctx ends. The error is an
// *UnavailableError.
func (d *Dispatcher) Open(ctx context.Context, r OpenRequest) (a OpenAnswer, err error) {
	err = d.readFromLeader(ctx, r.Shard, func(n Node) (Reason, NodeID, error) {
		var err error
		a, err = n.Open(ctx, r)
		return a.Reason, a.Leader, err
	})
	return a, err
}

// readFromLeader asks the leader of shard until it answers or ctx ends.
func (d *Dispatcher) readFromLeader(ctx context.Context, shard allocator.ShardID, send func(Node) (Reason, NodeID, error)) error {
	for pause := minBackoff; ; pause = min(2*pause, maxBackoff) {
		if d.readOnce(ctx, shard, send) {
			return nil
		}
		sleep.For(ctx, pause/2+rand.N(pause/2))
		if ctx.Err() != nil {
			return d.unavailableError(shard)
		}
	}
}

// readOnce asks the node that seems to lead shard, if there is one.
func (d *Dispatcher) readOnce(ctx context.Context, shard allocator.ShardID, send func(Node) (Reason, NodeID, error)) bool {
	d.metrics.readRounds.Inc()
	id, node, ok := d.dir.Leader(shard)
	if !ok {
		d.dir.recordNoLeader(shard)
		return false
	}
	reason, leader, err := send(node)
	switch {
	case err != nil:
		d.recordReadError(ctx, shard, id, ReasonUnreachable)
	case reason != ReasonNone:
		d.recordReadRejection(shard, id, reason, leader)
	default:
		d.dir.Succeeded(shard)
		return true
	}
	return false
}
