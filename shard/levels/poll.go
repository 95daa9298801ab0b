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
	// meetEvery is how often the directory is searched for new nodes.
	meetEvery = time.Second

	// A node that can't be polled is tried again after a pause that grows between these bounds.
	minReopen = 10 * time.Millisecond
	maxReopen = 500 * time.Millisecond
)

// busy reports whether nodes are to be polled.
func (t *Table) busy() bool { return t.wants.len() > 0 || instant(t.terms.until.Load()) > t.now() }

// run keeps a poller for each node, and drops what is no longer wanted.
func (t *Table) run(ctx context.Context) {
	defer close(t.stopped)
	var done sync.WaitGroup
	defer done.Wait()
	pollers := make(map[shardrpc.NodeID]*poller)
	for {
		select {
		case <-t.wake:
		case <-ctx.Done():
			return
		}
		t.active(ctx, pollers, &done)
	}
}

// active does run's work until nothing is wanted.
func (t *Table) active(ctx context.Context, pollers map[shardrpc.NodeID]*poller, done *sync.WaitGroup) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	var met time.Time
	for t.busy() && ctx.Err() == nil {
		if now := time.Now(); now.Sub(met) >= meetEvery {
			t.meet(ctx, pollers, done)
			met = now
		}
		select {
		case <-tick.C:
		case <-t.wake: // a poller may have gone to sleep just before
			met = time.Time{}
		case <-ctx.Done():
			return
		}
		t.sweep()
	}
}

// meet starts pollers for nodes that have none, and wakes the others.
func (t *Table) meet(ctx context.Context, pollers map[shardrpc.NodeID]*poller, done *sync.WaitGroup) {
	for _, id := range t.cfg.Directory.Members() {
		p := pollers[id]
		if p == nil || p.ended() {
			p = &poller{table: t, id: id, wake: make(chan struct{}, 1), stopped: make(chan struct{})}
			pollers[id] = p
			done.Go(func() { p.run(ctx) })
		}
		signal(p.wake)
	}
}

// sweep drops SKUs that are no longer wanted, and observes how old the levels of the rest are.
func (t *Table) sweep() {
	now := t.now()
	n := t.wants.sweep(now)
	t.metrics.wanted.Set(float64(n))
	if n == 0 {
		t.wanting = 0
		return
	}
	if t.wanting == 0 {
		t.wanting = now
	}
	if at := instant(t.board.asOf.Load()); at > 0 { // a time without wants does not count as age
		t.metrics.age.Observe(time.Duration(now - max(at, t.wanting)).Seconds())
	}
}

// poller polls one node, on a goroutine of its own, for as long as the node is a member.
type poller struct {
	table   *Table
	id      shardrpc.NodeID
	wake    chan struct{}
	stopped chan struct{} // closed when run has returned
}

func (p *poller) ended() bool {
	select {
	case <-p.stopped:
		return true
	default:
		return false
	}
}

func (p *poller) run(ctx context.Context) {
	defer close(p.stopped)
	pause := minReopen
	for p.await(ctx) {
		node, ok := p.table.cfg.Directory.Member(p.id)
		if !ok {
			return
		}
		if p.converse(ctx, node) {
			pause = minReopen
		}
		sleep.For(ctx, pause/2+rand.N(pause/2))
		pause = min(2*pause, maxReopen)
	}
}

// await waits until there is something to poll for; false: ctx has ended.
func (p *poller) await(ctx context.Context) bool {
	for !p.table.busy() {
		select {
		case <-p.wake:
		case <-ctx.Done():
			return false
		}
	}
	return ctx.Err() == nil
}

// converse opens a stream and polls until it breaks. It reports whether there was an answer.
func (p *poller) converse(ctx context.Context, node shardrpc.Node) (answered bool) {
	polls := p.table.metrics.polls
	stream, err := node.Levels(ctx)
	if err != nil {
		polls.WithLabelValues(pollFailed).Inc()
		return false
	}
	f := newFeed()
	for p.await(ctx) {
		began := time.Now()
		if err := p.poll(ctx, stream, f); err != nil {
			if ctx.Err() == nil {
				polls.WithLabelValues(pollFailed).Inc()
				p.table.cfg.Log.Debug("stock level stream failed", "peer", string(p.id), "error", err)
			}
			return answered
		}
		answered = true
		polls.WithLabelValues(pollAnswered).Inc()
		sleep.For(ctx, pollInterval-time.Since(began))
	}
	return answered
}

// poll asks once, and takes in the answer.
func (p *poller) poll(ctx context.Context, stream shardrpc.LevelStream, f *feed) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	t := p.table
	add, drop := t.wants.update(&f.subscription)
	t.board.forget(f, drop)
	asked := t.terms.now() // both times come before the question is sent
	reply, err := stream.Poll(ctx, shardrpc.LevelsRequest{Probe: f.next(t.now()), Add: add, Drop: drop})
	if err != nil {
		return err
	}
	t.terms.note(p.id, said{asked: asked, terms: reply.Terms})
	t.board.use(t.cfg.Directory.Selling())
	changed, all := t.board.take(f, reply, t.wants.find)
	if all {
		changed = t.wants.list()
	}
	if len(changed) > 0 {
		t.cfg.Changed(changed)
	}
	return nil
}
