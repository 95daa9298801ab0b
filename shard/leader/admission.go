package leader

import (
	"strings"
	"sync"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// previewPool lends the memory that a look ahead takes.
var previewPool = sync.Pool{New: func() any { return new(ledger.Preview) }}

// admission decides about reservations before the log, as the rules of package line say.
type admission struct {
	*Stock
	queues    *waitQueues
	demand    *demandTracker
	existence *existenceChecker
}

// tryBypassLog refuses a reservation, or lets it wait, without a log entry; false: it must enter the log.
func (a *admission) tryBypassLog(p *shardrpc.Proposal) bool {
	preview := previewPool.Get().(*ledger.Preview)
	defer previewPool.Put(preview)
	if !preview.Read(p.Command) {
		return false // nothing invalid gets into the log
	}
	fullReason := a.Replica.NoRoom()
	hasQueue, mayBypass := a.mayBypassLog(preview)
	if !mayBypass && fullReason == shardrpc.ReasonNone {
		return false
	}
	predicted := a.predict(preview)
	if predicted.outcome.Code == allocator.CodeSKUComposed { // decides nothing: the router asks for the components next
		a.respond(p, a.responseWithoutLog(allocator.Result{Code: predicted.outcome.Code, At: predicted.logTime, SKU: predicted.outcome.Composed}))
		return true
	}
	decision := waitqueue.Receive(predicted.outcome, hasQueue)
	if decision == waitqueue.ToLog && (fullReason == shardrpc.ReasonNone || predicted.outcome.Seen || predicted.outcome.Code != allocator.CodeOK) {
		return false
	}
	lines := preview.Lines()
	switch {
	case fullReason != shardrpc.ReasonNone: // sold out is the better answer: it is final
		if decision != waitqueue.Short || !a.rejectIfSoldOut(p, lines, predicted) {
			a.respond(p, a.notApplied(fullReason))
		}
	case decision == waitqueue.ToAnchor:
		a.enqueueIfSKUExists(p, lines, predicted)
	case decision == waitqueue.Short && a.rejectIfSoldOut(p, lines, predicted):
	default:
		a.enqueue(p, lines, predicted)
	}
	return true
}

// mayBypassLog reports whether a reservation is worth a look at the state before it enters the log: when
// others wait for a SKU of it (lined), one was refused lately, or this shard may have no or few units of one.
func (a *admission) mayBypassLog(preview *ledger.Preview) (hasQueue, mayBypass bool) {
	hasQueue, scarce := a.queues.queuedOrScarce(preview)
	return hasQueue, !a.demand.countRequest(preview) || hasQueue || scarce
}

// prediction is what a reservation would meet now.
type prediction struct {
	outcome         ledger.Outlook
	logTime         allocator.Millis // log time
	appliedCommands uint64           // commands, then
	unknownSKU      allocator.SKU    // the first without a bucket here
}

// predict looks at the applied state, and remembers which SKUs have a bucket here.
func (a *admission) predict(preview *ledger.Preview) (predicted prediction) {
	predicted.logTime = a.Replica.Now()
	a.Replica.Read(func(s *ledger.State) {
		predicted.outcome, predicted.appliedCommands = preview.Reserve(s, predicted.logTime), s.Applied()
		for sku := range preview.SKUs() {
			if s.Knows(sku) {
				a.demand.recordBucket(sku, s.Available(sku))
			} else if predicted.unknownSKU == "" {
				predicted.unknownSKU = allocator.SKU(strings.Clone(string(sku)))
			}
		}
	})
	return predicted
}

// enqueue lets a reservation wait that has not been in the log yet.
func (a *admission) enqueue(p *shardrpc.Proposal, lines []allocator.Line, predicted prediction) {
	a.queues.add(&queuedRequest{Proposal: p}, waitqueue.Arrival{Needs: waitqueue.NeedsFor(lines), Blind: predicted.unknownSKU != "", Parked: predicted.logTime})
}

// rejectIfSoldOut answers that there are not enough units in all shards together, if that is known and the
// request does not wait for some to come back.
func (a *admission) rejectIfSoldOut(p *shardrpc.Proposal, lines []allocator.Line, predicted prediction) bool {
	if !p.WaitUntil.IsZero() {
		return false
	}
	short, available, ok := waitqueue.SoldOut(a.Levels, lines, a.Shard, predicted.appliedCommands)
	if !ok {
		return false
	}
	a.Metrics.rejections.Inc()
	a.queues.markScarce(short.SKU)
	res := allocator.Result{Code: allocator.CodeInsufficientStock, At: predicted.logTime, SKU: short.SKU, Requested: short.Quantity, Available: available}
	a.rejectOutOfStock(waitqueue.NeedsFor(lines), res, p.Deadline, func(r shardrpc.Response) { a.respond(p, r) })
	return true
}

// enqueueIfSKUExists has a reservation wait until this shard has a bucket of a SKU. In a flood of made-up ones it first
// finds out whether there is such a SKU at all.
func (a *admission) enqueueIfSKUExists(p *shardrpc.Proposal, lines []allocator.Line, predicted prediction) {
	if !a.existence.shouldCheckFirst(predicted.unknownSKU) {
		a.enqueue(p, lines, predicted)
		return
	}
	a.existence.check(predicted.unknownSKU, p.Deadline, func(e existenceResult) {
		switch e {
		case skuExists:
			a.enqueue(p, lines, predicted)
		case skuAbsent:
			a.respond(p, a.responseWithoutLog(allocator.Result{Code: allocator.CodeSKUNotFound, At: predicted.logTime, SKU: predicted.unknownSKU}))
		case existenceTimedOut:
			a.respond(p, shardrpc.Response{
				Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonStockUnreachable, Shard: allocator.Anchor(predicted.unknownSKU, a.Anchors()),
			})
		case existenceOverloaded:
			a.respond(p, a.notApplied(shardrpc.ReasonOverloaded))
		}
	})
}
