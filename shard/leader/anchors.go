package leader

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

const (
	// maxAbsent bounds the SKUs that are remembered not to exist: 10 MB with the longest names.
	// Beyond it the memory starts anew.
	maxAbsent = 65_536
	// absentFor is for how long they are: a SKU that was just created is at worst unknown here for
	// that long, unless a transfer opens its bucket before.
	absentFor = time.Second
	// maxAsking bounds the requests that wait for an anchor's answer.
	maxAsking = 16_384
	// askEvery is the least time between two questions to an anchor. Who asks for one SKU now and
	// then does not notice. In a flood of made-up SKUs a question is for many, and who sends one
	// request after the other is slowed down.
	askEvery = 50 * time.Millisecond
	// absentRate is how many SKUs that do not exist a shard asks about in a second, after a first
	// absentBurst. Beyond it requests wait, so that a flood of made-up SKUs takes a bounded part of
	// the machine. SKUs that exist don't count.
	absentRate  = 1000
	absentBurst = shardrpc.MaxSKUsPerRequest
	// anchorTimeout bounds one question to an anchor.
	anchorTimeout = 250 * time.Millisecond
)

// existence is what was found out about a SKU.
type existence uint8

const (
	exists     existence = iota + 1 // or its anchor can't be asked: the pull that follows tells what is wrong
	absent                          // there is no such SKU
	unanswered                      // the anchor has not answered in time
	overloaded                      // too many requests wait for answers
)

// anchors finds out, without a log entry, whether SKUs that have no bucket here exist at all:
// a SKU's anchor knows, and is asked about many at a time.
//
// One goroutine per anchor asks while somebody waits for its word; it ends soon after ctx. All
// methods are safe for concurrent use and do not block.
type anchors struct {
	ctx     context.Context
	shards  int
	cluster Cluster
	flood   *rate.Limiter // of SKUs that do not exist

	mu      sync.Mutex                  // guards what follows
	absent  map[allocator.SKU]time.Time // until when it is believed
	asking  map[allocator.ShardID]map[allocator.SKU][]*waiter
	next    map[allocator.ShardID]time.Time // no question before that
	waiting int
}

// waiter waits for an anchor's answer.
type waiter struct {
	once sync.Once
	late *time.Timer
	done func(existence)
}

func newAnchors(ctx context.Context, shards int, c Cluster) *anchors {
	return &anchors{
		ctx: ctx, shards: shards, cluster: c, flood: rate.NewLimiter(absentRate, absentBurst),
		absent: make(map[allocator.SKU]time.Time),
		asking: make(map[allocator.ShardID]map[allocator.SKU][]*waiter),
		next:   make(map[allocator.ShardID]time.Time),
	}
}

// flooded reports whether to ask a SKU's anchor before anything else is done about the SKU: it is known to be absent,
// or so many absent ones were asked for lately that any new one may be.
func (a *anchors) flooded(sku allocator.SKU) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Now().Before(a.absent[sku]) || a.flood.Tokens() < absentBurst/2
}

// ask finds out whether a SKU exists, and calls done once, at the deadline at the latest.
func (a *anchors) ask(sku allocator.SKU, deadline time.Time, done func(existence)) {
	if known := a.enter(sku, deadline, done); known != 0 {
		done(known)
	}
}

// enter has somebody wait, or gives the answer.
func (a *anchors) enter(sku allocator.SKU, deadline time.Time, done func(existence)) existence {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Now().Before(a.absent[sku]) {
		return absent
	}
	if a.waiting >= maxAsking {
		return overloaded
	}
	a.waiting++
	anchor := allocator.Anchor(sku, a.shards)
	if a.asking[anchor] == nil {
		a.asking[anchor] = make(map[allocator.SKU][]*waiter)
		go a.serve(anchor)
	}
	w := &waiter{done: done}
	w.late = time.AfterFunc(time.Until(deadline), func() { w.once.Do(func() { done(unanswered) }) })
	a.asking[anchor][sku] = append(a.asking[anchor][sku], w)
	return 0
}

// serve asks one anchor until nobody waits for it any more.
func (a *anchors) serve(anchor allocator.ShardID) {
	for {
		a.pause(anchor)
		batch := a.take(anchor)
		if len(batch) == 0 {
			return
		}
		skus := slices.Collect(maps.Keys(batch))
		ctx, cancel := context.WithTimeout(a.ctx, anchorTimeout)
		exist, err := a.cluster.Exist(ctx, shardrpc.ExistRequest{Shard: anchor, SKUs: skus})
		cancel()
		if err == nil {
			a.learn(anchor, skus, exist)
		}
		for i, sku := range skus {
			if err == nil && !exist[i] {
				a.answer(batch[sku], absent)
			} else {
				a.answer(batch[sku], exists)
			}
		}
	}
}

func (a *anchors) answer(waiters []*waiter, e existence) {
	for _, w := range waiters {
		w.late.Stop()
		w.once.Do(func() { w.done(e) })
	}
}

// learn remembers SKUs that do not exist, and puts the next question to their anchor off for them.
func (a *anchors) learn(anchor allocator.ShardID, skus []allocator.SKU, exist []bool) {
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	gone := 0
	for i, sku := range skus {
		if exist[i] {
			continue
		}
		if gone++; len(a.absent) >= maxAbsent {
			clear(a.absent)
		}
		a.absent[sku] = now.Add(absentFor)
	}
	if wait := a.flood.ReserveN(now, gone).DelayFrom(now); now.Add(wait).After(a.next[anchor]) {
		a.next[anchor] = now.Add(wait)
	}
}

// pause waits until the next question to an anchor may be asked, which by then is about more SKUs.
func (a *anchors) pause(anchor allocator.ShardID) {
	a.mu.Lock()
	wait := time.Until(a.next[anchor])
	a.mu.Unlock()
	if wait <= 0 {
		return
	}
	t := time.NewTimer(wait)
	defer t.Stop()
	select {
	case <-t.C:
	case <-a.ctx.Done():
	}
}

// take gives those who wait for an anchor's answer, as many as fit into one question. When nobody waits it notes
// that the anchor is not asked any more.
func (a *anchors) take(anchor allocator.ShardID) map[allocator.SKU][]*waiter {
	a.mu.Lock()
	defer a.mu.Unlock()
	waiting := a.asking[anchor]
	if len(waiting) == 0 {
		delete(a.asking, anchor)
		return nil
	}
	a.next[anchor] = time.Now().Add(askEvery)
	batch := make(map[allocator.SKU][]*waiter, min(len(waiting), shardrpc.MaxSKUsPerRequest))
	for sku, all := range waiting {
		if len(batch) == shardrpc.MaxSKUsPerRequest {
			break
		}
		batch[sku] = all
		a.waiting -= len(all)
		delete(waiting, sku)
	}
	return batch
}
