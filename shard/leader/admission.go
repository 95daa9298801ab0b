package leader

import (
	"strings"
	"sync"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// previewPool reuses the memory that predicting the outcome of a reservation needs.
var previewPool = sync.Pool{New: func() any { return new(ledger.Preview) }}

// admission decides whether a reservation is rejected, queued or proposed, before it costs a log entry. The rules
// are in package waitqueue.
type admission struct {
	*Frontend
	queues    *waitQueues
	demand    *demandTracker
	existence *existenceChecker
}

// tryBypassLog rejects or queues a reservation without writing a log entry. It returns false if the caller must
// propose the reservation.
func (a *admission) tryBypassLog(p *shardrpc.Proposal) bool {
	preview := previewPool.Get().(*ledger.Preview)
	defer previewPool.Put(preview)
	if !preview.DecodeReserve(p.Command) {
		return false // The proposer rejects an invalid command.
	}
	fullReason := a.Replica.CapacityRejection()
	hasQueue, mayBypass := a.countDemandAndScreen(preview)
	if !mayBypass && fullReason == shardrpc.ReasonNone {
		return false
	}
	predicted := a.predict(preview)
	outcome := predicted.outcome
	if outcome.Code == allocator.CodeSKUHasComponents {
		// This result decides nothing. The router expands the bundle into its components and retries.
		isBundle := allocator.Result{Code: outcome.Code, At: predicted.logTime, SKU: outcome.BundleSKU}
		a.respond(p, a.responseWithoutLog(isBundle))
		return true
	}
	decision := waitqueue.Decide(outcome, hasQueue)
	needsMemory := !outcome.KeySeen && outcome.Code == allocator.CodeOK
	if decision == waitqueue.DecisionPropose && (fullReason == shardrpc.ReasonNone || !needsMemory) {
		return false
	}
	lines := preview.Lines()
	switch {
	case fullReason != shardrpc.ReasonNone: // Prefer an out-of-stock rejection, because it is final.
		if decision != waitqueue.DecisionShortage || !a.rejectIfSoldOut(p, lines, predicted) {
			a.respond(p, a.notApplied(fullReason))
		}
	case decision == waitqueue.DecisionAskAnchor:
		a.enqueueIfSKUExists(p, waitqueue.NeedsOfCart(lines, preview.Bundles()), predicted)
	case decision == waitqueue.DecisionShortage && a.rejectIfSoldOut(p, lines, predicted):
	default:
		a.enqueue(p, waitqueue.NeedsOfCart(lines, preview.Bundles()), predicted)
	}
	return true
}

// countDemandAndScreen reports whether it is worth predicting the outcome of a reservation before proposing it. That is
// the case if one of its SKUs has a wait queue (hasQueue), was recently sold out, or may have few or no units in this
// shard. The call also counts the reservation as demand.
func (a *admission) countDemandAndScreen(preview *ledger.Preview) (hasQueue, mayBypass bool) {
	hasQueue, scarce := a.queues.queuedOrScarce(preview)
	return hasQueue, !a.demand.countRequest(preview) || hasQueue || scarce
}

// prediction is the outcome that a reservation would have if it were applied now.
type prediction struct {
	outcome               ledger.Prediction
	logTime               allocator.Millis
	appliedCommands       uint64        // the number of commands that the state had applied
	firstSKUWithoutBucket allocator.SKU // the first SKU or bundle that has no bucket in this shard
}

// predict computes the outcome of a reservation from the applied state. It also records which of the reservation's
// SKUs have a bucket in this shard.
func (a *admission) predict(preview *ledger.Preview) (predicted prediction) {
	predicted.logTime = a.Replica.Now()
	a.Replica.Read(func(s *ledger.State) {
		predicted.outcome = preview.Predict(s, predicted.logTime)
		predicted.appliedCommands = s.AppliedCommands()
		for sku := range preview.SKUQuantities() {
			if s.HasBucket(sku) {
				a.demand.recordBucket(sku, s.Available(sku))
			} else if predicted.firstSKUWithoutBucket == "" {
				predicted.firstSKUWithoutBucket = allocator.SKU(strings.Clone(string(sku)))
			}
		}
		for _, bundle := range preview.Bundles() {
			if predicted.firstSKUWithoutBucket == "" && !s.HasBucket(bundle.SKU) {
				predicted.firstSKUWithoutBucket = bundle.SKU
			}
		}
	})
	return predicted
}

// enqueue adds a reservation that has not been proposed yet to the wait queues of its SKUs.
func (a *admission) enqueue(p *shardrpc.Proposal, needs []waitqueue.Need, predicted prediction) {
	a.queues.add(&queuedRequest{Proposal: p}, waitqueue.Arrival{
		Needs:           needs,
		PolicyUnchecked: predicted.firstSKUWithoutBucket != "",
		QueuedAt:        predicted.logTime,
	})
}

// rejectIfSoldOut rejects a reservation if the cached levels prove that all shards together have too few units. It
// returns false, and does nothing, if there is no such proof or if the request is willing to wait for stock.
func (a *admission) rejectIfSoldOut(p *shardrpc.Proposal, lines []allocator.Line, predicted prediction) bool {
	if !p.WaitQueueDeadline.IsZero() {
		return false
	}
	short, available, ok := waitqueue.FindSoldOutLine(a.Levels, lines, a.Shard, predicted.appliedCommands)
	if !ok {
		return false
	}
	a.Metrics.outOfStockRejections.Inc()
	a.queues.markScarce(short.SKU)
	res := allocator.Result{
		Code:      allocator.CodeInsufficientStock,
		At:        predicted.logTime,
		SKU:       short.SKU,
		Requested: short.Quantity,
		Available: available,
	}
	a.rejectOutOfStock(waitqueue.NeedsOfCart(lines, nil), res, p.Deadline, func(r shardrpc.Response) { a.respond(p, r) })
	return true
}

// enqueueIfSKUExists queues a reservation until this shard has a bucket for its unknown SKU. During a flood of
// requests for nonexistent SKUs, it first asks the anchor whether the SKU exists.
func (a *admission) enqueueIfSKUExists(p *shardrpc.Proposal, needs []waitqueue.Need, predicted prediction) {
	if !a.existence.shouldCheckBeforeQueueing(predicted.firstSKUWithoutBucket) {
		a.enqueue(p, needs, predicted)
		return
	}
	a.existence.check(predicted.firstSKUWithoutBucket, p.Deadline, func(e existenceResult) {
		switch e {
		case skuMayExist:
			a.enqueue(p, needs, predicted)
		case skuAbsent:
			notFound := allocator.Result{Code: allocator.CodeSKUNotFound, At: predicted.logTime, SKU: predicted.firstSKUWithoutBucket}
			a.respond(p, a.responseWithoutLog(notFound))
		case existenceTimedOut:
			a.respond(p, shardrpc.Response{
				Outcome: shardrpc.NotApplied,
				Reason:  shardrpc.ReasonStockUnreachable,
				Shard:   allocator.AnchorShard(predicted.firstSKUWithoutBucket, a.AnchorShards()),
			})
		case existenceOverloaded:
			a.respond(p, a.notApplied(shardrpc.ReasonOverloaded))
		}
	})
}
