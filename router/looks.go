package router

import (
	"context"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// readCuts reads the stock levels of up to shardrpc.MaxLook SKUs from all active shards, in one round. The cuts may
// be inexact.
func (r *core) look(ctx context.Context, skus []allocator.SKU) []shardrpc.Gathered {
	r.metrics.rounds.Inc()
	return r.dispatch.Look(ctx, skus, false)
}

// forEachCut reads any number of SKUs with readCuts and calls visit for each. It stops with an *Unavailable if a shard
// does not respond.
func (r *core) lookAt(
	ctx context.Context, skus []allocator.SKU, found func(sku allocator.SKU, all shardrpc.Gathered, asOf time.Time),
) error {
	for part := range slices.Chunk(skus, shardrpc.MaxLook) {
		asOf := r.now()
		for i, all := range r.look(ctx, part) {
			if err := r.complete(all); err != nil {
				return err
			}
			found(part[i], all, asOf)
		}
	}
	return nil
}

// maxConcurrentBatches is the number of batched reads in progress at once. With two, shards can serve one batch
// while the other is on the network.
const maxLooks = 2

// cutBatcher combines concurrent reads of stock levels into batches, so that each read gets cheaper as the load
// grows. It is safe for concurrent use.
type looks struct {
	ask func(context.Context, []allocator.SKU) []shardrpc.Gathered

	mu      sync.Mutex
	waiting []*look // The batches that have not started.
	under   int     // The number of goroutines that are fetching batches.
}

// cutBatch is a set of SKUs whose stock levels are read together.
type look struct {
	skus  []allocator.SKU
	at    map[allocator.SKU]int // The index of each SKU in skus and cuts.
	done  chan struct{}
	found []shardrpc.Gathered // It is set before done is closed.

	readers int // The number of callers that still wait. cutBatcher.mu guards it.
}

// read returns the shards' reports on a SKU, from a read that starts after the call. It returns false if ctx ends
// first.
func (l *looks) read(ctx context.Context, sku allocator.SKU) (all shardrpc.Gathered, ok bool) {
	mine, at := l.join(sku)
	select {
	case <-mine.done:
		return mine.found[at], true
	case <-ctx.Done():
		l.mu.Lock()
		mine.readers--
		l.mu.Unlock()
		return all, false
	}
}

// enqueue adds a SKU to the last batch that has not started, and starts a goroutine for it if the limit allows. It
// returns the batch and the SKU's index in it.
func (l *looks) join(sku allocator.SKU) (mine *look, at int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.waiting); n == 0 || len(l.waiting[n-1].skus) == shardrpc.MaxLook {
		l.waiting = append(l.waiting, &look{at: make(map[allocator.SKU]int), done: make(chan struct{})})
	}
	mine = l.waiting[len(l.waiting)-1]
	mine.readers++
	at, ok := mine.at[sku]
	if !ok {
		at = len(mine.skus)
		mine.at[sku], mine.skus = at, append(mine.skus, sku)
	}
	if l.under < maxLooks {
		l.under++
		go l.run()
	}
	return mine, at
}

// run fetches batches until the queue is empty. It does not use a caller's context, because the other callers in a
// batch still need the result if one cancels.
func (l *looks) run() {
	for next := l.take(); next != nil; next = l.take() {
		ctx, cancel := context.WithTimeout(context.Background(), shardrpc.DefaultTimeout)
		next.found = l.ask(ctx, next.skus)
		cancel()
		close(next.done)
	}
}

// nextBatch dequeues the next batch for which a caller still waits. If there is none, it returns nil and counts the
// calling goroutine as ended.
func (l *looks) take() *look {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.waiting) > 0 {
		next := l.waiting[0]
		l.waiting = l.waiting[1:]
		if next.readers > 0 {
			return next
		}
	}
	l.under--
	return nil
}
