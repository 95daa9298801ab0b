package router

import (
	"bytes"
	"errors"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// pendingCommand tracks a request, or an item of a batch, from its encoding until it is complete.
type pendingCommand struct {
	*group // It is nil until the command is admitted.

	home           allocator.ShardID
	isUnkeyed      bool // See shardrpc.Proposal.UnkeyedReservation.
	usesLinesField bool // The reserve request used the lines field instead of sku and quantity.
	command        []byte
	maxWait        time.Duration // How long the request may wait for units.
	tokenGroup     string        // The limit group of the request's valid purchase token, or "".

	search   *cartSearch         // search is nil unless the cart has flexible lines or bundles.
	restocks []allocator.Restock // The second step of a return with restock_sku. It is nil for other requests.

	searchSlots atomic.Int64 // The request's slots in batch.searches.
	finished    atomic.Bool  // The request has its result, or its client has disconnected.
	index       int32        // The position in the batch.
}

// typicalCommandLen is a buffer size that fits most encoded commands.
const typicalCommandLen = 160

func encodeCommand(command allocator.Command) []byte {
	return command.AppendTo(make([]byte, 0, typicalCommandLen))
}

// onResponse handles a shard's response. It either sends another attempt or completes the request.
func (p *pendingCommand) onResponse(resp shardrpc.Response) {
	if !p.tryNextCartPlan(resp) {
		p.finish(resp)
	}
}

// finish completes the request with a shard's final response.
func (p *pendingCommand) finish(resp shardrpc.Response) {
	if !p.claimCompletion() {
		if p.isUnkeyed {
			p.router.cancelAbandoned(resp)
		}
		return
	}
	if allocator.ResultIsReplay(resp.Result) {
		p.router.metrics.replays.Inc()
	}
	outcome := EncodedOutcome{Result: resp.Result, Err: p.errorOf(resp)}
	p.search = nil // A batch keeps its commands until its last item has ended.
	if p.batch.permits.waiting > 0 {
		outcome.Result = bytes.Clone(outcome.Result) // It would keep all results of its log entry in memory for the whole wait.
	}
	if rejection, rejected := errors.AsType[*Rejection](outcome.Err); rejected && rejection.needsSaleWindow() {
		p.completeWithSaleWindow(outcome, rejection)
		return
	}
	p.complete(outcome)
}

// errorOf returns the error of a final response, or nil if the command has succeeded.
func (p *pendingCommand) errorOf(resp shardrpc.Response) error {
	code := allocator.ResultCode(resp.Result)
	switch {
	case resp.Outcome == shardrpc.Applied && code == allocator.CodeOK:
		return nil
	case code == allocator.CodeInsufficientStock && p.canShareError(resp.Result):
		return p.group.sharedErrorOf(resp)
	}
	_, err := decodeResponse(resp)
	if code == allocator.CodeKeyReused {
		p.explainKeyReuse(err)
	}
	if rejection, rejected := errors.AsType[*Rejection](err); rejected {
		if rejection.Code == allocator.CodeTokenRequired {
			rejection.TokenGroup = p.tokenGroup
		}
		if p.search != nil {
			p.search.addCandidatesToRejection(rejection)
			p.search.markFurtherComponents(rejection)
		}
	}
	return err
}

// maxSharedResultBytes limits the rejection that a group keeps until its batch ends. The rejection of a large cart can be a
// hundred times larger.
const maxSharedResultBytes = 1 << 10

// canShareError reports whether other commands of the group may have the same error. A cart search adds its own details.
func (p *pendingCommand) canShareError(result []byte) bool {
	return len(p.group.members) > 1 && p.search == nil && len(result) <= maxSharedResultBytes
}

// completeWithSaleWindow completes a request whose sale is not open. It is a separate function, so that the outcomes of
// other requests stay on the stack.
func (p *pendingCommand) completeWithSaleWindow(outcome EncodedOutcome, rejection *Rejection) {
	p.router.describeClosedSale(rejection, p.Deadline, func() { p.complete(outcome) })
}

// claimCompletion marks the request as finished. It returns false if the client has already abandoned it.
// Otherwise, the caller must call complete.
func (p *pendingCommand) claimCompletion() bool {
	if p.maxWait > 0 {
		p.router.waitLimiter.outstandingProposals.Add(-1)
	}
	return p.finished.CompareAndSwap(false, true)
}

// fail completes the request with an error that did not come from the shard's response.
func (p *pendingCommand) fail(err error) {
	p.search = nil
	if p.claimCompletion() {
		p.complete(EncodedOutcome{Err: err})
	}
}

// abandon ends the request with an unknown outcome, unless it has ended.
func (p *pendingCommand) abandon() {
	if !p.finished.CompareAndSwap(false, true) {
		return
	}
	if p.withdraw != nil {
		p.withdraw()
	}
	p.complete(EncodedOutcome{Err: &UnknownOutcome{Shard: p.home, Reason: shardrpc.ReasonDeadline}})
}

// complete passes the outcome to the request's batch.
func (p *pendingCommand) complete(outcome EncodedOutcome) {
	p.endSearchTurn()
	p.batch.finishItem(int(p.index), outcome)
}
