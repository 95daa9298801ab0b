package levels

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"stockade/internal/sleep"
	"stockade/shard/shardrpc"
)

const (
	// pollInterval is the time between two polls of a node. Levels are then typically at most 25 ms old, which is
	// half of MaxAgeToReject. That time covers a poll, the proof of leadership and the next poll, each with its network
	// latency.
	pollInterval = 10 * time.Millisecond
	// pollTimeout is how long a poll may take before its stream is abandoned.
	pollTimeout = time.Second
	// discoveryInterval is the time between two checks of the directory for new nodes.
	discoveryInterval = time.Second

	// A failed stream is reopened after a pause that doubles from minReconnectPause to maxReconnectPause.
	minReconnectPause = 10 * time.Millisecond
	maxReconnectPause = 500 * time.Millisecond
)

// shouldPoll reports whether the nodes must be polled, either for tracked SKUs or for their terms.
func (t *Table) shouldPoll() bool {
	return t.tracked.len() > 0 || instant(t.terms.pollUntil.Load()) > t.now()
}

// run keeps one poller running per node and expires unused SKUs, until ctx ends. It sleeps while there is nothing
// to poll for.
func (t *Table) run(ctx context.Context) {
	defer close(t.stopped)
	var running sync.WaitGroup
	defer running.Wait()
	pollers := make(map[shardrpc.NodeID]*poller)
	for {
		select {
		case <-t.wake:
		case <-ctx.Done():
			return
		}
		t.supervisePollers(ctx, pollers, &running)
	}
}

// supervisePollers starts pollers and expires SKUs until there is nothing left to poll for.
func (t *Table) supervisePollers(ctx context.Context, pollers map[shardrpc.NodeID]*poller, running *sync.WaitGroup) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	var lastDiscovery time.Time
	for t.shouldPoll() && ctx.Err() == nil {
		if now := time.Now(); now.Sub(lastDiscovery) >= discoveryInterval {
			t.startPollers(ctx, pollers, running)
			lastDiscovery = now
		}
		select {
		case <-tick.C:
		case <-t.wake: // A poller may have just gone to sleep, so wake the pollers again.
			lastDiscovery = time.Time{}
		case <-ctx.Done():
			return
		}
		t.expireSKUs()
	}
}

// startPollers starts a poller for each node that has none, and wakes all pollers.
func (t *Table) startPollers(ctx context.Context, pollers map[shardrpc.NodeID]*poller, running *sync.WaitGroup) {
	for _, id := range t.cfg.Directory.Members() {
		p := pollers[id]
		if p == nil || p.hasStopped() {
			p = &poller{table: t, id: id, wake: make(chan struct{}, 1), stopped: make(chan struct{})}
			pollers[id] = p
			running.Go(func() { p.run(ctx) })
		}
		signal(p.wake)
	}
}

// expireSKUs stops tracking the SKUs that have not been used recently, and updates the metrics for the cache's size
// and age.
func (t *Table) expireSKUs() {
	now := t.now()
	n := t.tracked.expire(now)
	t.metrics.trackedSKUs.Set(float64(n))
	if n == 0 {
		t.nonEmptySince = 0
		return
	}
	if t.nonEmptySince == 0 {
		t.nonEmptySince = now
	}
	if at := instant(t.cache.asOf.Load()); at > 0 { // Time without tracked SKUs does not count as age.
		t.metrics.cacheAge.Observe(time.Duration(now - max(at, t.nonEmptySince)).Seconds())
	}
}

// poller polls one node on its own goroutine, for as long as the node is a member of the cluster.
type poller struct {
	table   *Table
	id      shardrpc.NodeID
	wake    chan struct{}
	stopped chan struct{} // closed when run has returned
}

func (p *poller) hasStopped() bool {
	select {
	case <-p.stopped:
		return true
	default:
		return false
	}
}

func (p *poller) run(ctx context.Context) {
	defer close(p.stopped)
	pause := minReconnectPause
	for p.awaitWork(ctx) {
		node, ok := p.table.cfg.Directory.Member(p.id)
		if !ok {
			return
		}
		if p.pollUntilError(ctx, node) {
			pause = minReconnectPause
		}
		sleep.For(ctx, pause/2+rand.N(pause/2))
		pause = min(2*pause, maxReconnectPause)
	}
}

// awaitWork blocks until there is something to poll for. It returns false if ctx has ended.
func (p *poller) awaitWork(ctx context.Context) bool {
	for !p.table.shouldPoll() {
		select {
		case <-p.wake:
		case <-ctx.Done():
			return false
		}
	}
	return ctx.Err() == nil
}

// pollUntilError opens a stream to a node and polls it until a poll fails or ctx ends. It reports whether any poll
// succeeded.
func (p *poller) pollUntilError(ctx context.Context, node shardrpc.Node) (responded bool) {
	polls := p.table.metrics.polls
	stream, err := node.OpenLevelStream(ctx)
	if err != nil {
		polls.WithLabelValues(pollFailed).Inc()
		return false
	}
	state := newSubscriberState()
	for p.awaitWork(ctx) {
		began := time.Now()
		if err := p.poll(ctx, stream, state); err != nil {
			if ctx.Err() == nil {
				polls.WithLabelValues(pollFailed).Inc()
				p.table.cfg.Log.Debug("stock level stream failed", "peer", string(p.id), "error", err)
			}
			return responded
		}
		responded = true
		polls.WithLabelValues(pollAnswered).Inc()
		sleep.For(ctx, pollInterval-time.Since(began))
	}
	return responded
}

// poll sends one poll and applies the reply.
func (p *poller) poll(ctx context.Context, stream shardrpc.LevelStream, state *subscriberState) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	t := p.table
	add, drop := t.tracked.syncSubscription(&state.subscription)
	t.cache.dropSKUs(state, drop)
	// The sequence number and the send time must both be taken before the poll is sent.
	sentSeq := t.terms.nextSequence()
	reply, err := stream.Poll(ctx, shardrpc.LevelsRequest{PollNumber: state.recordPoll(t.now()), Subscribe: add, Unsubscribe: drop})
	if err != nil {
		return err
	}
	t.terms.record(p.id, reportedTerms{pollSentSeq: sentSeq, terms: reply.Terms})
	t.cache.setActiveShards(t.cfg.Directory.ActiveShards())
	changed, allChanged := t.cache.applyReply(state, reply, t.tracked.find)
	if allChanged {
		changed = t.tracked.list()
	}
	if len(changed) > 0 {
		t.cfg.OnChange(changed)
	}
	return nil
}
