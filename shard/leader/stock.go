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
	leader   atomic.Pointer[leader]                 // nil: this replica does not lead
}

// leader is what a Stock has while its replica leads. Each term has its own.
type leader struct {
	admission *admission
	lines     *lines
	puller    *puller
	demand    *demand
	anchoring int // how many shards anchor SKUs

	distributor *distributor
}

// New makes a Stock that does not lead.
func New(cfg Config) *Stock { return &Stock{Config: cfg} }

// Run does a leader's work until ctx ends, with the term. It starts five goroutines, and one for each
// anchor that is being asked.
func (s *Stock) Run(ctx context.Context) {
	lines, demand, anchors := newLines(s), newDemand(), newAnchors(ctx, s.Anchors(), s.Cluster)
	l := &leader{
		admission: &admission{Stock: s, lines: lines, demand: demand, anchors: anchors}, anchoring: s.Anchors(),
		lines: lines, puller: &puller{Stock: s, lines: lines, demand: demand, anchors: anchors}, demand: demand,
		distributor: newDistributor(s, lines),
	}
	s.leader.Store(l)
	defer s.leader.Store(nil)
	var parts sync.WaitGroup
	parts.Go(func() { newCourier(s).run(ctx) })
	parts.Go(func() { (&anchorReturner{Stock: s, lines: lines}).run(ctx) })
	parts.Go(func() { l.distributor.run(ctx) })
	parts.Go(func() { (&supply{Stock: s}).run(ctx) })
	parts.Go(func() { (&loans{s}).run(ctx) })
	l.puller.run(ctx)
	parts.Wait()
}

// Propose takes a proposal from outside. Its answer is the whole cluster's: when units are missing
// here, it waits until they have come, or until it is known that there are none. A reservation waits
// while another attempt of its key is under way here.
func (s *Stock) Propose(p *shardrpc.Proposal) {
	l := s.leader.Load()
	if why, home := s.elsewhere(l, p); why != shardrpc.ReasonNone {
		p.Done(shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: why, Shard: home})
		return
	}
	if key, ok := reserveKey(p); ok {
		if !s.attempts.Enter(key, p) {
			return
		}
		if l != nil && s.serves() && (l.admission.bypass(p) || l.admission.behindLine(p)) {
			return
		}
	} else if len(p.Claims) > 0 {
		s.give(l, p)
		return
	}
	it := item(p.Span, p.Command, p.Deadline, func(c raftfsm.Completion) { s.committed(p, s.response(p.Command, c)) })
	if l != nil && allocator.CommandKind(p.Command) == allocator.KindTransferIn {
		it.With = l.puller.arriving(p.Command) // what it brings is sold in the same entry
	}
	s.Replica.Submit(it)
}

// reserveKey returns the key by which the attempts of a reservation from outside are matched. Other
// commands need no matching: the log records their refusals, or they tell a fact, which may be done after it was refused.
func reserveKey(p *shardrpc.Proposal) (key allocator.Key, ok bool) {
	if p.Final {
		return key, false
	}
	return allocator.AttemptKey(p.Command)
}

// serves reports whether this replica leads and is ready. When a term ends, serves turns false before
// open attempts are answered as unknown. So this leader never refuses their retries: those are for
// the next one, which has applied what was in the log.
func (s *Stock) serves() bool {
	_, ok := s.Replica.ServingTerm()
	return ok
}

// committed takes the log's word on a proposal from outside.
func (s *Stock) committed(p *shardrpc.Proposal, r shardrpc.Response) {
	if r.Outcome == shardrpc.Applied && !p.Final && allocator.ResultHasShortages(r.Result) {
		s.park(p, r.Result)
		return
	}
	s.answer(p, r)
}

// tellFirst adds to the refusal of a key that was used before what it was used for, so that the router can tell what
// is different.
func (s *Stock) tellFirst(command, refusal []byte) []byte {
	s.Replica.Read(func(st *ledger.State) {
		if first, ok := st.FirstOf(command); ok {
			refusal = allocator.Result{Code: allocator.CodeKeyReused, At: st.Now(), Reservation: first}.AppendTo(nil)
		}
	})
	return refusal
}

// park lets a proposal wait for units, which are short here as the log's result says.
func (s *Stock) park(p *shardrpc.Proposal, result []byte) {
	l := s.leader.Load()
	if l == nil {
		// The next leader can pull; this one must not refuse for the whole cluster.
		s.answer(p, s.notApplied(shardrpc.ReasonNotLeader))
		return
	}
	r := &request{Proposal: p}
	if err := allocator.DecodeResult(result, &r.refusal); err != nil {
		s.answer(p, s.notApplied(shardrpc.ReasonInvalid))
		return
	}
	needs, blind := waitqueue.Needs(p.Command, &r.refusal)
	_, reservation := reserveKey(p)
	l.lines.add(r, waitqueue.Arrival{Needs: needs, Blind: blind, Parked: r.refusal.At, Essential: !reservation})
}

// answer answers a proposal from outside, and goes on with the attempts that waited for it.
func (s *Stock) answer(p *shardrpc.Proposal, r shardrpc.Response) {
	key, ok := reserveKey(p)
	if !ok {
		if l := s.leader.Load(); l != nil {
			l.distributor.noteCommand(p.Command, r)
		}
		p.Done(r)
		return
	}
	more := s.attempts.Answered(key)
	if l := s.leader.Load(); l != nil && r.Outcome == shardrpc.Applied && allocator.ResultCode(r.Result) == allocator.CodeOK {
		l.lines.served(p.Command)
	}
	p.Done(r)
	s.share(more, p.Command, r)
}

// share goes on with attempts that waited for another one of their key. If the log knows the key by now, it has
// the answer to each. Else the other's answer is for those that ask for the same, unless nothing was done. The rest
// are tried with their own deadlines.
func (s *Stock) share(attempts []*shardrpc.Proposal, other []byte, r shardrpc.Response) {
	code := allocator.ResultCode(r.Result)
	known := r.Outcome == shardrpc.Applied && (code == allocator.CodeOK || code == allocator.CodeKeyReused)
	for _, p := range attempts {
		switch {
		case known:
			s.commit(p.Span, p.Command, p.Deadline, func(c raftfsm.Completion) { p.Done(s.response(p.Command, c)) })
		case r.Outcome != shardrpc.NotApplied && code != allocator.CodeNotThere && allocator.SameRequest(other, p.Command):
			p.Done(r)
		default:
			s.Propose(p)
		}
	}
}

// commit puts a command into the log, as a step of span if that is not nil.
func (s *Stock) commit(span *trace.Span, command []byte, deadline time.Time, done func(raftfsm.Completion)) {
	s.Replica.Submit(item(span, command, deadline, done))
}

func item(span *trace.Span, command []byte, deadline time.Time, done func(raftfsm.Completion)) *raftfsm.Item {
	if span != nil {
		done = traced(span, done)
	}
	return &raftfsm.Item{Command: command, Deadline: deadline, Done: done}
}

// traced tells of a command's way through the log, before done.
func traced(span *trace.Span, done func(raftfsm.Completion)) func(raftfsm.Completion) {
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

// give answers another shard that pulls units.
func (s *Stock) give(l *leader, p *shardrpc.Proposal) {
	if l == nil {
		p.Done(s.notApplied(shardrpc.ReasonNotLeader))
		return
	}
	cmd, err := allocator.DecodeCommand(p.Command)
	out, ok := cmd.(*allocator.TransferOut)
	if err != nil || !ok {
		p.Done(s.notApplied(shardrpc.ReasonInvalid))
		return
	}
	ask := waitqueue.Asked{SKU: out.SKU, By: out.To, Open: out.Open, Claims: make([]waitqueue.Claim, len(p.Claims))}
	for i, c := range p.Claims {
		ask.Claims[i] = waitqueue.Claim(c)
	}
	if out.Quantity, ok = l.lines.grant(ask); !ok {
		p.Done(s.unlogged(allocator.Result{}))
		return
	}
	l.distributor.noteGrant(out)
	s.commit(p.Span, out.AppendTo(nil), p.Deadline, func(c raftfsm.Completion) { p.Done(s.response(p.Command, c)) })
}

// LevelsChanged tells that levels of other shards have changed.
func (s *Stock) LevelsChanged(skus []allocator.SKU) {
	if l := s.leader.Load(); l != nil {
		l.lines.levelsChanged(skus)
	}
}

// Rate is how many units of a SKU a second were asked for here lately.
func (s *Stock) Rate(sku allocator.SKU) float64 {
	if l := s.leader.Load(); l != nil {
		return l.demand.rate(sku)
	}
	return 0
}

// Busy lists the SKUs that this shard leads and anchors and that were asked for lately.
func (s *Stock) Busy() (all []allocator.SKU) {
	l := s.leader.Load()
	if l == nil {
		return nil
	}
	return slices.DeleteFunc(l.demand.busy(), func(sku allocator.SKU) bool { return allocator.Anchor(sku, s.Anchors()) != s.Shard })
}

// Report tells what this shard has of a SKU, and how many wait in line for it at that moment.
func (s *Stock) Report(sku allocator.SKU) (r allocator.BucketReport, waiting int) {
	look := func() { s.Replica.Read(func(st *ledger.State) { r = st.Bucket(sku) }) }
	if l := s.leader.Load(); l != nil {
		waiting = l.lines.waiting(sku, look)
		r.Rate, r.Asked = l.demand.rate(sku), l.demand.asked(sku)
		return r, waiting
	}
	look()
	return r, 0
}

// unlogged is an answer that no log entry stands for.
func (s *Stock) unlogged(r allocator.Result) shardrpc.Response {
	return shardrpc.Response{Outcome: shardrpc.Applied, Shard: s.Shard, Result: r.AppendTo(nil)}
}

// notApplied is the answer to a proposal that is not in the log, and won't be.
func (s *Stock) notApplied(why shardrpc.Reason) shardrpc.Response {
	return shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: why, Shard: s.Shard}
}
