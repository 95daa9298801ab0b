package router

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// tryNextCartPlan sends the next attempt for a cart with flexible lines or bundles, after the shard has rejected the
// previous one. It returns false if resp is the final response to the request.
func (p *proposal) tryNextCartPlan(resp shardrpc.Response) bool {
	isBundle := allocator.ResultCode(resp.Result) == allocator.CodeSKUHasComponents
	if p.search == nil && !isBundle {
		return false
	}
	res, err := decodeResponse(resp)
	rejection, rejected := errors.AsType[*Rejection](err)
	if !rejected || res.Replayed || p.finished.Load() {
		return false
	}
	command, _ := allocator.DecodeCommand(p.Command) // This router encoded the command, so it is valid.
	if p.search == nil && !p.startCartSearch(command) {
		return false
	}
	if isBundle && p.search.components[string(rejection.SKU)] == nil {
		go p.expandBundle(string(rejection.SKU), command)
		return true
	}
	isChangeOrExchange := command.Kind() != allocator.KindReserve
	if isChangeOrExchange && p.search.sentFinalAttempt {
		return false
	}
	unfilled, retry := p.search.replan(rejection)
	switch {
	case unfilled != nil && !p.search.waitUntil.IsZero():
		p.waitOnAllCandidates(command, unfilled)
	case retry || isChangeOrExchange:
		// The final attempt repeats the cart, so that the shard stores the rejection.
		p.search.sentFinalAttempt = !retry
		p.proposePlannedLines(command)
	default:
		return false
	}
	return true
}

// startCartSearch starts a cart search for a request with only fixed lines, after one of its SKUs has turned out to
// be a bundle. It returns false if the command does not reserve units.
func (p *proposal) startCartSearch(command allocator.Command) bool {
	var lines []allocator.Line
	switch command := command.(type) {
	case *allocator.Reserve:
		lines = command.Lines
	case *allocator.Change:
		lines = command.Lines
	case *allocator.Exchange:
		lines = command.Lines
	default:
		return false
	}
	p.search = newCartSearch()
	p.search.waitUntil = p.WaitQueueDeadline
	for _, l := range lines {
		line := newCartLine(api.Line{SKU: string(l.SKU), Quantity: int64(l.Quantity)})
		p.search.cartLines = append(p.search.cartLines, line)
	}
	return true
}

// expandBundle reads the components of a bundle and sends an attempt that reserves them instead. It blocks, so it
// runs on its own goroutine, which ends by the request's deadline.
func (p *proposal) expandBundle(sku string, command allocator.Command) {
	ctx, cancel := context.WithDeadline(context.Background(), p.Deadline)
	defer cancel()
	anchorShard := allocator.AnchorShard(allocator.SKU(sku), p.router.anchorShardCount)
	anchor, err := p.router.dispatcher.ReadBucket(ctx, anchorShard, allocator.SKU(sku), false)
	components, _ := ComponentsAndMetadata(&anchor)
	switch {
	case err != nil:
		p.fail(asUnavailable(err))
		return
	case len(components) == 0: // The bundle was deleted after the rejection.
		p.fail(&Rejection{Code: allocator.CodeSKUNotFound, SKU: allocator.SKU(sku)})
		return
	}
	for i := 0; i < len(components) && p.checkSKUAccess != nil; i++ {
		if err := p.checkSKUAccess(components[i].SKU); err != nil {
			p.fail(err)
			return
		}
	}
	p.search.components[sku] = components
	p.proposePlannedLines(command)
}

// proposePlannedLines proposes the command with the lines that the cart search has currently planned.
func (p *proposal) proposePlannedLines(command allocator.Command) {
	next, err := p.buildAttempt(command)
	if err != nil {
		p.fail(err)
		return
	}
	p.router.dispatcher.Propose(next)
}

// buildAttempt returns a proposal for the command with the currently planned lines. It returns an *Invalid if those
// lines are not a valid cart, and an *Unavailable if they need a newer format.
func (p *proposal) buildAttempt(command allocator.Command) (*shardrpc.Proposal, error) {
	lines, err := p.search.commandLines()
	switch cmd := command.(type) {
	case *allocator.Reserve:
		next := *cmd
		next.Lines = lines
		next.HasAlternatives = true
		next.NoBackorder = p.search.inStockMask(lines)
		// A purchase token is valid only for the first candidate SKU and its components.
		isUsed := func(option candidate) bool { return option.plannedUnits > 0 }
		next.HasPurchaseToken = next.HasPurchaseToken && !slices.ContainsFunc(p.search.cartLines[0].candidates[1:], isUsed)
		if next.HasPurchaseToken && len(lines) > 1 {
			err = cmp.Or(err, p.router.requireFormat(format.Version5))
		}
		command = &next
	case *allocator.Change:
		cmd.Lines = lines
		cmd.HasAlternatives = !p.search.sentFinalAttempt
		cmd.NoBackorder = p.search.inStockMask(lines)
	case *allocator.Exchange:
		cmd.Lines = lines
		cmd.HasAlternatives = !p.search.sentFinalAttempt
		cmd.NoBackorder = p.search.inStockMask(lines)
		err = cmp.Or(err, checkExchangeSKUsDiffer(cmd))
	}
	return &shardrpc.Proposal{
		Shard:              p.Shard,
		Command:            encodeCommand(command),
		Deadline:           p.Deadline,
		UnkeyedReservation: p.UnkeyedReservation,
		Abandoned:          p.Abandoned,
		Done:               p.Done,
		Span:               p.Span,
	}, err
}
