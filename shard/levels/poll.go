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
	// pollInterval is the time between two polls of a node. Levels are then some 25 ms old at the
	// most: a poll, the proof that its node led, and the next poll, each with its way; half of
	// MaxAge.
	pollInterval = 10 * time.Millisecond
	// pollTimeout is how long an answer may take before the stream is given up.
	pollTimeout = time.Second
	// discoveryInterval is how often the directory is searched for new nodes.
	discoveryInterval = time.Second

	// A node that can't be polled is tried again after a pause that grows between these bounds.
	minReconnectPause = 10 * time.Millisecond
	maxReconnectPause = 500 * time.Millisecond
)

// shouldPoll reports whether nodes are to be polled.
func (t *Table) shouldPoll() bool {
	return t.tracked.len() > 0 || instant(t.terms.pollUntil.Load()) > t.now()
}

// run keeps a poller for each node, and drops what is no longer wanted.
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
		t.runWhilePolling(ctx, pollers, &running)
	}
}

// runWhilePolling does run's work until nothing is wanted.
func (t *Table) runWhilePolling(ctx context.Context, pollers map[shardrpc.NodeID]*poller, running *sync.WaitGroup) {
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
		case <-t.wake: // a poller may have gone to sleep just before
			lastDiscovery = time.Time{}
		case <-ctx.Done():
			return
		}
		t.expireSKUs()
	}
}

// startPollers starts pollers for nodes that have none, and wakes the others.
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

// expireSKUs drops SKUs that are no longer wanted, and observes how old the levels of the rest are.
func (t *Table) expireSKUs() {
	now := t.now()
	n := t.tracked.expire(now)
	t.metrics.trackedSKUs.Set(float64(n))
	if n == 0 {
		t.trackingSince = 0
		return
	}
	if t.trackingSince == 0 {
		t.trackingSince = now
	}
	if at := instant(t.cache.asOf.Load()); at > 0 { // a time without wants does not count as age
		t.metrics.age.Observe(time.Duration(now - max(at, t.trackingSince)).Seconds())
	}
}

// poller polls one node, on a goroutine of its own, for as long as the node is a member.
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

// awaitWork waits until there is something to poll for; false: ctx has ended.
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

// pollUntilError opens a stream and polls until it breaks. It reports whether there was an answer.
func (p *poller) pollUntilError(ctx context.Context, node shardrpc.Node) (responded bool) {
	polls := p.table.metrics.polls
	stream, err := node.Levels(ctx)
	if err != nil {
		polls.WithLabelValues(pollFailed).Inc()
		return false
	}
	state := newStreamState()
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

// poll asks once, and takes in the answer.
func (p *poller) poll(ctx context.Context, stream shardrpc.LevelStream, state *streamState) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	t := p.table
	add, drop := t.tracked.syncSubscription(&state.subscription)
	t.cache.dropSKUs(state, drop)
	sentSeq := t.terms.nextSequence() // both times come before the question is sent
	reply, err := stream.Poll(ctx, shardrpc.LevelsRequest{Probe: state.recordPoll(t.now()), Add: add, Drop: drop})
	if err != nil {
		return err
	}
	t.terms.record(p.id, termReply{sentSeq: sentSeq, terms: reply.Terms})
	t.cache.setActiveShards(t.cfg.Directory.Selling())
	changed, allChanged := t.cache.applyReply(state, reply, t.tracked.find)
	if allChanged {
		changed = t.tracked.list()
	}
	if len(changed) > 0 {
		t.cfg.Changed(changed)
	}
	return nil
}
