package leader

import (
	"strings"
	"sync"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// previews lends the memory that a look ahead takes.
var previews = sync.Pool{New: func() any { return new(ledger.Preview) }}

// admission decides about reservations before the log, as the rules of package line say.
type admission struct {
	*Stock
	lines   *lines
	demand  *demand
	anchors *anchors
}

// bypass refuses a reservation, or lets it wait, without a log entry; false: it must enter the log.
func (a *admission) bypass(p *shardrpc.Proposal) bool {
	preview := previews.Get().(*ledger.Preview)
	defer previews.Put(preview)
	if !preview.Read(p.Command) {
		return false // nothing invalid gets into the log
	}
	noRoom := a.Replica.NoRoom()
	lined, may := a.mayBypassLog(preview)
	if !may && noRoom == shardrpc.ReasonNone {
		return false
	}
	f := a.foresee(preview)
	if f.outlook.Code == allocator.CodeSKUComposed { // decides nothing: the router asks for the components next
		a.answer(p, a.unlogged(allocator.Result{Code: f.outlook.Code, At: f.now, SKU: f.outlook.Composed}))
		return true
	}
	course := waitqueue.Receive(f.outlook, lined)
	if course == waitqueue.ToLog && (noRoom == shardrpc.ReasonNone || f.outlook.Seen || f.outlook.Code != allocator.CodeOK) {
		return false
	}
	wants := preview.Lines()
	switch {
	case noRoom != shardrpc.ReasonNone: // sold out is the better answer: it is final
		if course != waitqueue.Short || !a.refuses(p, wants, f) {
			a.answer(p, a.notApplied(noRoom))
		}
	case course == waitqueue.ToAnchor:
		a.askAnchor(p, wants, f)
	case course == waitqueue.Short && a.refuses(p, wants, f):
	default:
		a.enqueue(p, wants, f)
	}
	return true
}

// mayBypassLog reports whether a reservation is worth a look at the state before it enters the log: when
// others wait for a SKU of it (lined), one was refused lately, or this shard may have no or few units of one.
func (a *admission) mayBypassLog(preview *ledger.Preview) (lined, may bool) {
	lined, scarce := a.lines.watched(preview)
	return lined, !a.demand.count(preview) || lined || scarce
}

// foresight is what a reservation would meet now.
type foresight struct {
	outlook ledger.Outlook
	now     allocator.Millis // log time
	applied uint64           // commands, then
	unknown allocator.SKU    // the first without a bucket here
}

// foresee looks at the applied state, and remembers which SKUs have a bucket here.
func (a *admission) foresee(preview *ledger.Preview) (f foresight) {
	f.now = a.Replica.Now()
	a.Replica.Read(func(s *ledger.State) {
		f.outlook, f.applied = preview.Reserve(s, f.now), s.Applied()
		for sku := range preview.SKUs() {
			if s.Knows(sku) {
				a.demand.learn(sku, s.Available(sku))
			} else if f.unknown == "" {
				f.unknown = allocator.SKU(strings.Clone(string(sku)))
			}
		}
	})
	return f
}

// enqueue lets a reservation wait that has not been in the log yet.
func (a *admission) enqueue(p *shardrpc.Proposal, lines []allocator.Line, f foresight) {
	a.lines.add(&request{Proposal: p}, waitqueue.Arrival{Needs: waitqueue.NeedsFor(lines), Blind: f.unknown != "", Parked: f.now})
}

// refuses answers that there are not enough units in all shards together, if that is known and the
// request does not wait for some to come back.
func (a *admission) refuses(p *shardrpc.Proposal, lines []allocator.Line, f foresight) bool {
	if !p.WaitUntil.IsZero() {
		return false
	}
	short, left, ok := waitqueue.SoldOut(a.Levels, lines, a.Shard, f.applied)
	if !ok {
		return false
	}
	a.Metrics.refused.Inc()
	a.lines.markScarce(short.SKU)
	res := allocator.Result{Code: allocator.CodeInsufficientStock, At: f.now, SKU: short.SKU, Requested: short.Quantity, Available: left}
	a.refuse(waitqueue.NeedsFor(lines), res, p.Deadline, func(r shardrpc.Response) { a.answer(p, r) })
	return true
}

// askAnchor has a reservation wait until this shard has a bucket of a SKU. In a flood of made-up ones it first
// finds out whether there is such a SKU at all.
func (a *admission) askAnchor(p *shardrpc.Proposal, lines []allocator.Line, f foresight) {
	if !a.anchors.flooded(f.unknown) {
		a.enqueue(p, lines, f)
		return
	}
	a.anchors.ask(f.unknown, p.Deadline, func(e existence) {
		switch e {
		case exists:
			a.enqueue(p, lines, f)
		case absent:
			a.answer(p, a.unlogged(allocator.Result{Code: allocator.CodeSKUNotFound, At: f.now, SKU: f.unknown}))
		case unanswered:
			a.answer(p, shardrpc.Response{
				Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonStockUnreachable, Shard: allocator.Anchor(f.unknown, a.Anchors()),
			})
		case overloaded:
			a.answer(p, a.notApplied(shardrpc.ReasonOverloaded))
		}
	})
}
