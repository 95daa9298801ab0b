package leader

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/trace"
	"stockade/raftfsm"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// Replica is this node's replica of the shard.
type Replica interface {
	// Submit puts a command into the log, if the replica leads.
	Submit(it *raftfsm.Item)
	// Response says how a command ended to whoever asked for it.
	Response(c raftfsm.Completion) shardrpc.Response
	// ServingTerm is the term in which the replica leads and has applied everything before; false:
	// it does not, as far as it knows.
	ServingTerm() (term uint64, ok bool)
	// Now is log time as the leader knows it. All that it decides by time goes by this clock: that of the machine may be wrong,
	// and the applied state of an idle shard has the time of its last entry.
	Now() allocator.Millis
	// NoRoom is why the shard can't keep more reservations now; ReasonNone: it can.
	NoRoom() shardrpc.Reason
	// Read looks at the applied state.
	Read(look func(*ledger.State))
	// Applied is closed when the next log entry has been applied.
	Applied() <-chan struct{}
}

// Cluster reaches all shards; *shardrpc.Dispatcher does.
type Cluster interface {
	// Propose sends a command to the leader of its shard.
	Propose(p *shardrpc.Proposal)
	// Buckets reports a SKU from every shard, and names those that did not answer. Strong reports
	// are by leaders that are proven to lead, by a barrier each.
	Buckets(ctx context.Context, sku allocator.SKU, strong bool) shardrpc.Gathered
	// ReadStock reads the quantities of several SKUs from every shard.
	ReadStock(ctx context.Context, query shardrpc.StockQuery) []shardrpc.Gathered
	// Exist tells which SKUs of an anchor exist.
	Exist(ctx context.Context, r shardrpc.ExistRequest) ([]bool, error)
}

// Levels is what is known of all shards without asking; *levels.Table is one.
type Levels interface {
	// Want records a use of a SKU, and keeps its levels fresh for a while if the SKU is used often.
	Want(sku allocator.SKU) bool
	// Keep keeps the levels of a SKU fresh for a while, if there is room.
	Keep(sku allocator.SKU) bool
	waitqueue.Levels
}

// Config is what a Stock is made from. All fields are needed.
type Config struct {
	Shard   allocator.ShardID
	Selling func() int // so many shards sell, the first ones
	Anchors func() int // so many of them anchor SKUs: fewer after a split. It changes only between two calls of Run
	Former  waitqueue.Former
	Replica Replica
	Cluster Cluster
	Levels  Levels
	Reader  *Reader  // one for all shards of a node
	Metrics *Metrics // one for all shards of a node
	Log     *slog.Logger
}

// Stock takes the proposals for one shard. There is one per replica. All methods are safe for
// concurrent use, and only Run blocks.
type Stock struct {
	Config
	attempts waitqueue.Attempts[*shardrpc.Proposal] // of reservations
	term     atomic.Pointer[termState]              // nil: this replica does not lead
}

// termState is what a Stock has while its replica leads. Each term has its own.
type termState struct {
	admission    *admission
	queues       *waitQueues
	puller       *puller
	demand       *demandTracker
	anchorShards int // how many shards anchor SKUs

	distributor *distributor
}

// New makes a Stock that does not lead.
func New(cfg Config) *Stock { return &Stock{Config: cfg} }

// Run does a leader's work until ctx ends, with the term. It starts five goroutines, and one for each
// anchor that is being asked.
func (f *Stock) Run(ctx context.Context) {
	queues, demand, existence := newWaitQueues(f), newDemandTracker(), newExistenceChecker(ctx, f.Anchors(), f.Cluster)
	term := &termState{
		admission: &admission{Stock: f, queues: queues, demand: demand, existence: existence}, anchorShards: f.Anchors(),
		queues: queues, puller: &puller{Stock: f, queues: queues, demand: demand, existence: existence}, demand: demand,
		distributor: newDistributor(f, queues),
	}
	f.term.Store(term)
	defer f.term.Store(nil)
	var workers sync.WaitGroup
	workers.Go(func() { newOutboxSender(f).run(ctx) })
	workers.Go(func() { (&anchorReturner{Stock: f, queues: queues}).run(ctx) })
	workers.Go(func() { term.distributor.run(ctx) })
	workers.Go(func() { (&stockAlerter{Stock: f}).run(ctx) })
	workers.Go(func() { (&allocationReturner{f}).run(ctx) })
	term.puller.run(ctx)
	workers.Wait()
}

// Propose takes a proposal from outside. Its answer is the whole cluster's: when units are missing
// here, it waits until they have come, or until it is known that there are none. A reservation waits
// while another attempt of its key is under way here.
func (f *Stock) Propose(p *shardrpc.Proposal) {
	term := f.term.Load()
	if reason, home := f.checkHomeAfterSplit(term, p); reason != shardrpc.ReasonNone {
		p.Done(shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: reason, Shard: home})
		return
	}
	if key, ok := attemptKey(p); ok {
		if !f.attempts.Enter(key, p) {
			return
		}
		if term != nil && f.isServing() && (term.admission.tryBypassLog(p) || term.admission.proposeWaitlistBehindQueue(p)) {
			return
		}
	} else if len(p.Claims) > 0 {
		f.handlePull(term, p)
		return
	}
	item := newLogItem(p.Span, p.Command, p.Deadline, func(c raftfsm.Completion) { f.onLogResult(p, f.responseFor(p.Command, c)) })
	if term != nil && allocator.CommandKind(p.Command) == allocator.KindTransferIn {
		item.With = term.puller.itemsServedByTransfer(p.Command) // what it brings is sold in the same entry
	}
	f.Replica.Submit(item)
}

// attemptKey returns the key by which the attempts of a reservation from outside are matched. Other
// commands need no matching: the log records their refusals, or they tell a fact, which may be done after it was refused.
func attemptKey(p *shardrpc.Proposal) (key allocator.Key, ok bool) {
	if p.Final {
		return key, false
	}
	return allocator.AttemptKey(p.Command)
}

// isServing reports whether this replica leads and is ready. When a term ends, serves turns false before
// open attempts are answered as unknown. So this leader never refuses their retries: those are for
// the next one, which has applied what was in the log.
func (f *Stock) isServing() bool {
	_, ok := f.Replica.ServingTerm()
	return ok
}

// onLogResult takes the log's word on a proposal from outside.
func (f *Stock) onLogResult(p *shardrpc.Proposal, r shardrpc.Response) {
	if r.Outcome == shardrpc.Applied && !p.Final && allocator.ResultHasShortages(r.Result) {
		f.enqueueAfterShortage(p, r.Result)
		return
	}
	f.respond(p, r)
}

// withOriginalReservation adds to the refusal of a key that was used before what it was used for, so that the router can tell what
// is different.
func (f *Stock) withOriginalReservation(command, rejection []byte) []byte {
	f.Replica.Read(func(st *ledger.State) {
		if first, ok := st.FirstOf(command); ok {
			rejection = allocator.Result{Code: allocator.CodeKeyReused, At: st.Now(), Reservation: first}.AppendTo(nil)
		}
	})
	return rejection
}

// enqueueAfterShortage lets a proposal wait for units, which are short here as the log's result says.
func (f *Stock) enqueueAfterShortage(p *shardrpc.Proposal, result []byte) {
	term := f.term.Load()
	if term == nil {
		// The next leader can pull; this one must not refuse for the whole cluster.
		f.respond(p, f.notApplied(shardrpc.ReasonNotLeader))
		return
	}
	r := &queuedRequest{Proposal: p}
	if err := allocator.DecodeResult(result, &r.lastResult); err != nil {
		f.respond(p, f.notApplied(shardrpc.ReasonInvalid))
		return
	}
	needs, policyUnchecked := waitqueue.Needs(p.Command, &r.lastResult)
	_, isReservation := attemptKey(p)
	term.queues.add(r, waitqueue.Arrival{Needs: needs, Blind: policyUnchecked, Parked: r.lastResult.At, Essential: !isReservation})
}

// respond answers a proposal from outside, and goes on with the attempts that waited for it.
func (f *Stock) respond(p *shardrpc.Proposal, r shardrpc.Response) {
	key, ok := attemptKey(p)
	if !ok {
		if term := f.term.Load(); term != nil {
			term.distributor.onCommandResponse(p.Command, r)
		}
		p.Done(r)
		return
	}
	waiting := f.attempts.Answered(key)
	if term := f.term.Load(); term != nil && r.Outcome == shardrpc.Applied && allocator.ResultCode(r.Result) == allocator.CodeOK {
		term.queues.onServed(p.Command)
	}
	p.Done(r)
	f.resolveWaitingAttempts(waiting, p.Command, r)
}

// resolveWaitingAttempts goes on with attempts that waited for another one of their key. If the log knows the key by now, it has
// the answer to each. Else the other's answer is for those that ask for the same, unless nothing was done. The rest
// are tried with their own deadlines.
func (f *Stock) resolveWaitingAttempts(attempts []*shardrpc.Proposal, firstCommand []byte, r shardrpc.Response) {
	code := allocator.ResultCode(r.Result)
	keyInLog := r.Outcome == shardrpc.Applied && (code == allocator.CodeOK || code == allocator.CodeKeyReused)
	for _, p := range attempts {
		switch {
		case keyInLog:
			f.submit(p.Span, p.Command, p.Deadline, func(c raftfsm.Completion) { p.Done(f.responseFor(p.Command, c)) })
		case r.Outcome != shardrpc.NotApplied && code != allocator.CodeNotThere && allocator.SameRequest(firstCommand, p.Command):
			p.Done(r)
		default:
			f.Propose(p)
		}
	}
}

// submit puts a command into the log, as a step of span if that is not nil.
func (f *Stock) submit(span *trace.Span, command []byte, deadline time.Time, done func(raftfsm.Completion)) {
	f.Replica.Submit(newLogItem(span, command, deadline, done))
}

func newLogItem(span *trace.Span, command []byte, deadline time.Time, done func(raftfsm.Completion)) *raftfsm.Item {
	if span != nil {
		done = withTracing(span, done)
	}
	return &raftfsm.Item{Command: command, Deadline: deadline, Done: done}
}

// withTracing tells of a command's way through the log, before done.
func withTracing(span *trace.Span, done func(raftfsm.Completion)) func(raftfsm.Completion) {
	began := time.Now()
	return func(c raftfsm.Completion) {
		if t := c.Times; t != nil {
			span.Step("queue", began, t.Proposed)
			span.Step("commit", t.Proposed, t.Applying)
			span.Step("apply", t.Applying, t.Applied)
		} else if c.Outcome == shardrpc.NotApplied {
			span.Step("queue", began, time.Now())
		} else {
			span.Step("commit", began, time.Now()) // and in the queue before
		}
		done(c)
	}
}

// handlePull answers another shard that pulls units.
func (f *Stock) handlePull(term *termState, p *shardrpc.Proposal) {
	if term == nil {
		p.Done(f.notApplied(shardrpc.ReasonNotLeader))
		return
	}
	cmd, err := allocator.DecodeCommand(p.Command)
	out, ok := cmd.(*allocator.TransferOut)
	if err != nil || !ok {
		p.Done(f.notApplied(shardrpc.ReasonInvalid))
		return
	}
	pull := waitqueue.Asked{SKU: out.SKU, By: out.To, Open: out.Open, Claims: make([]waitqueue.Claim, len(p.Claims))}
	for i, c := range p.Claims {
		pull.Claims[i] = waitqueue.Claim(c)
	}
	if out.Quantity, ok = term.queues.grant(pull); !ok {
		p.Done(f.responseWithoutLog(allocator.Result{}))
		return
	}
	term.distributor.onGrant(out)
	f.submit(p.Span, out.AppendTo(nil), p.Deadline, func(c raftfsm.Completion) { p.Done(f.responseFor(p.Command, c)) })
}

// LevelsChanged tells that levels of other shards have changed.
func (f *Stock) LevelsChanged(skus []allocator.SKU) {
	if term := f.term.Load(); term != nil {
		term.queues.onLevelsChanged(skus)
	}
}

// Rate is how many units of a SKU a second were asked for here lately.
func (f *Stock) Rate(sku allocator.SKU) float64 {
	if term := f.term.Load(); term != nil {
		return term.demand.rate(sku)
	}
	return 0
}

// Busy lists the SKUs that this shard leads and anchors and that were asked for lately.
func (f *Stock) Busy() (skus []allocator.SKU) {
	term := f.term.Load()
	if term == nil {
		return nil
	}
	return slices.DeleteFunc(term.demand.activeSKUs(), func(sku allocator.SKU) bool { return allocator.Anchor(sku, f.Anchors()) != f.Shard })
}

// Report tells what this shard has of a SKU, and how many wait in line for it at that moment.
func (f *Stock) Report(sku allocator.SKU) (r allocator.BucketReport, waiting int) {
	readBucket := func() { f.Replica.Read(func(st *ledger.State) { r = st.Bucket(sku) }) }
	if term := f.term.Load(); term != nil {
		waiting = term.queues.queueLenDuring(sku, readBucket)
		r.Rate, r.Asked = term.demand.rate(sku), term.demand.requestedUnits(sku)
		return r, waiting
	}
	readBucket()
	return r, 0
}

// responseWithoutLog is an answer that no log entry stands for.
func (f *Stock) responseWithoutLog(r allocator.Result) shardrpc.Response {
	return shardrpc.Response{Outcome: shardrpc.Applied, Shard: f.Shard, Result: r.AppendTo(nil)}
}

// notApplied is the answer to a proposal that is not in the log, and won't be.
func (f *Stock) notApplied(reason shardrpc.Reason) shardrpc.Response {
	return shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: reason, Shard: f.Shard}
}
