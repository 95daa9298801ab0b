package leader

import (
	"sync"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/overload"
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

// tryHandleDemand rejects, queues or proposes a command of allocator.ClassDemand that needs more than an ordinary
// proposal. It returns false, and does nothing, if the caller must propose the command.
func (a *admission) tryHandleDemand(p *shardrpc.Proposal) bool {
	if allocator.CommandKind(p.Command) == allocator.KindJoinWaitlist {
		return a.rejectWaitlistEntryIfFull(p) || a.proposeWaitlistBehindQueue(p)
	}
	return a.tryBypassLog(p)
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
	hasQueue, mayBypass := a.countDemandAndCheckStock(preview)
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
	needs := waitqueue.NeedsOfCart(preview.Lines(), preview.Bundles())
	mayReject := decision == waitqueue.DecisionShortage && p.WaitQueueDeadline.IsZero()
	switch {
	case mayReject && a.rejectIfSoldOut(p, needs, predicted):
	case fullReason != shardrpc.ReasonNone && mayReject:
		// Prefer an out-of-stock rejection, because it is final.
		arrival := waitqueue.Arrival{Needs: needs, QueuedAt: predicted.logTime, ReadFirst: true, MustNotQueue: true}
		a.queues.add(&queuedRequest{Proposal: p, fullReason: fullReason}, arrival)
	case fullReason != shardrpc.ReasonNone:
		a.respond(p, a.rejectAtLimit(overload.Memory, fullReason))
	case decision == waitqueue.DecisionAskAnchor:
		a.enqueueIfSKUExists(p, needs, predicted)
	case decision == waitqueue.DecisionEnqueue && a.queues.tryPass(needs):
		return false
	default:
		a.enqueue(p, needs, predicted)
	}
	return true
}

// countDemandAndCheckStock reports whether it is worth predicting the outcome of a reservation before proposing it. That is
// the case if one of its SKUs has a wait queue (hasQueue), or may have few or no units in this shard. The call also
// counts the reservation as demand.
func (a *admission) countDemandAndCheckStock(preview *ledger.Preview) (hasQueue, mayBypass bool) {
	hasQueue = a.queues.hasQueue(preview)
	return hasQueue, !a.demand.countRequest(preview) || hasQueue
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
		for _, line := range preview.Lines() {
			if s.HasBucket(line.SKU) {
				a.demand.recordBucket(line.SKU, s.Available(line.SKU)-line.Quantity)
			} else if predicted.firstSKUWithoutBucket == "" {
				predicted.firstSKUWithoutBucket = line.SKU.Clone()
			}
		}
		for _, bundle := range preview.Bundles() {
			if predicted.firstSKUWithoutBucket == "" && !s.HasBucket(bundle.SKU) {
				predicted.firstSKUWithoutBucket = bundle.SKU.Clone()
			}
		}
	})
	return predicted
}

// enqueue adds a reservation that has not been proposed yet to the wait queues of its SKUs, or sheds it.
func (a *admission) enqueue(p *shardrpc.Proposal, needs []waitqueue.Need, predicted prediction) {
	if a.queues.isPullerBehind() {
		a.respond(p, a.rejectAtLimit(overload.WaitQueueDelay, shardrpc.ReasonOverloaded))
		return
	}
	a.queues.add(&queuedRequest{Proposal: p}, waitqueue.Arrival{
		Needs:           needs,
		PolicyUnchecked: predicted.firstSKUWithoutBucket != "",
		QueuedAt:        predicted.logTime,
		ReadFirst:       true,
	})
}

// rejectIfSoldOut rejects a reservation if a recent read proves that all shards together have too few units. It
// returns false, and does nothing, if there is no such proof.
func (a *admission) rejectIfSoldOut(p *shardrpc.Proposal, needs []waitqueue.Need, predicted prediction) bool {
	shortages := a.queues.knownShortages(needs, p.ReceivedAt, predicted.appliedCommands)
	if len(shortages) == 0 {
		return false
	}
	res := allocator.Result{
		Code:      allocator.CodeInsufficientStock,
		At:        predicted.logTime,
		SKU:       shortages[0].SKU,
		Requested: shortages[0].Requested,
		Available: shortages[0].Available,
	}
	if len(needs) > 1 {
		res.Shortages = shortages
	}
	a.Metrics.outOfStockRejections.Inc()
	a.respond(p, a.responseWithoutLog(res))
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
			a.respond(p, a.rejectAtLimit(overload.SKULookups, shardrpc.ReasonOverloaded))
		}
	})
}
