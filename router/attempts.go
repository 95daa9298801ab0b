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

// retryCart sends the next attempt for a cart with flexible lines or bundles, after the shard has rejected the
// previous one. It returns false if resp is the final response to the request.
func (p *proposal) goesOn(resp shardrpc.Response) bool {
	composed := allocator.ResultCode(resp.Result) == allocator.CodeSKUComposed
	if p.choice == nil && !composed {
		return false
	}
	res, err := decided(resp)
	no, refused := errors.AsType[*Refusal](err)
	if !refused || res.Replayed || p.over.Load() {
		return false
	}
	command, _ := allocator.DecodeCommand(p.Command) // This router encoded the command, so it is valid.
	if p.choice == nil && !p.opens(command) {
		return false
	}
	if composed && p.choice.parts[string(no.SKU)] == nil {
		go p.takeApart(string(no.SKU), command)
		return true
	}
	changes := command.Kind() != allocator.KindReserve
	if changes && p.choice.settled {
		return false
	}
	short, more := p.choice.next(no)
	switch {
	case short != nil && !p.choice.until.IsZero():
		p.waitAnywhere(command, short)
	case more || changes:
		// The final attempt repeats the cart, so that the shard stores the rejection.
		p.choice.settled = !more
		p.tryNext(command)
	default:
		return false
	}
	return true
}

// startCartSearch starts a cart search for a request with only fixed lines, after one of its SKUs has turned out to
// be a bundle. It returns false if the command does not reserve units.
func (p *proposal) opens(command allocator.Command) bool {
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
	p.choice = newChoice()
	p.choice.until = p.WaitUntil
	for _, l := range lines {
		p.choice.picks = append(p.choice.picks, newPick(api.Line{SKU: string(l.SKU), Quantity: int64(l.Quantity)}))
	}
	return true
}

// expandBundle reads the components of a bundle and sends an attempt that reserves them instead. It blocks, so it
// runs on its own goroutine, which ends by the request's deadline.
func (p *proposal) takeApart(sku string, command allocator.Command) {
	ctx, cancel := context.WithDeadline(context.Background(), p.Deadline)
	defer cancel()
	at, err := p.r.dispatch.Bucket(ctx, allocator.Anchor(allocator.SKU(sku), p.r.inUse), allocator.SKU(sku), false)
	components, _ := Described(&at)
	switch {
	case err != nil:
		p.fails(asUnavailable(err))
		return
	case len(components) == 0: // The bundle was deleted after the rejection.
		p.fails(&Refusal{Code: allocator.CodeSKUNotFound, SKU: allocator.SKU(sku)})
		return
	}
	for i := 0; i < len(components) && p.may != nil; i++ {
		if err := p.may(components[i].SKU); err != nil {
			p.fails(err)
			return
		}
	}
	p.choice.parts[sku] = components
	p.tryNext(command)
}

// sendNextAttempt proposes the command with the lines that the cart search has currently planned.
func (p *proposal) tryNext(command allocator.Command) {
	next, err := p.attempt(command)
	if err != nil {
		p.fails(err)
		return
	}
	p.r.dispatch.Propose(next)
}

// buildAttempt returns a proposal for the command with the currently planned lines. It returns an *Invalid if those
// lines are not a valid cart, and an *Unavailable if they need a newer format.
func (p *proposal) attempt(command allocator.Command) (*shardrpc.Proposal, error) {
	lines, err := p.choice.lines()
	switch first := command.(type) {
	case *allocator.Reserve:
		next := *first
		next.Lines = lines
		next.Choice = true
		next.InStock = p.choice.there(lines)
		// A purchase token is valid only for the first candidate SKU and its components.
		isUsed := func(at place) bool { return at.takes > 0 }
		next.Token = next.Token && !slices.ContainsFunc(p.choice.picks[0].places[1:], isUsed)
		if next.Token && len(lines) > 1 {
			err = cmp.Or(err, p.r.knows(format.Facts))
		}
		command = &next
	case *allocator.Change:
		first.Lines = lines
		first.Choice = !p.choice.settled
		first.InStock = p.choice.there(lines)
	case *allocator.Exchange:
		first.Lines = lines
		first.Choice = !p.choice.settled
		first.InStock = p.choice.there(lines)
		err = cmp.Or(err, checkExchange(first))
	}
	return &shardrpc.Proposal{
		Shard:     p.Shard,
		Command:   encode(command),
		Deadline:  p.Deadline,
		Unkeyed:   p.Unkeyed,
		Abandoned: p.Abandoned,
		Done:      p.Done,
		Span:      p.Span,
	}, err
}
