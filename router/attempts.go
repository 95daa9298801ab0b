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

// goesOn makes the next attempt of a request that leaves something open; false: the response is its answer.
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
	command, _ := allocator.DecodeCommand(p.Command) // it was encoded here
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
		p.choice.settled = !more // the same once more, so that the refusal is recorded
		p.tryNext(command)
	default:
		return false
	}
	return true
}

// opens notes that a request for certain SKUs leaves something open after all, because one of them consists of
// others; false: it is no request to hold any.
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

// takeApart asks for the components of a SKU instead. It is a goroutine of its own, which ends with the request.
func (p *proposal) takeApart(sku string, command allocator.Command) {
	ctx, cancel := context.WithDeadline(context.Background(), p.Deadline)
	defer cancel()
	at, err := p.r.dispatch.Bucket(ctx, allocator.Anchor(allocator.SKU(sku), p.r.inUse), allocator.SKU(sku), false)
	components, _ := Described(&at)
	switch {
	case err != nil:
		p.fails(asUnavailable(err))
		return
	case len(components) == 0: // it was deleted since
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

// tryNext sends a command with the lines that are to be tried now.
func (p *proposal) tryNext(command allocator.Command) {
	next, err := p.attempt(command)
	if err != nil {
		p.fails(err)
		return
	}
	p.r.dispatch.Propose(next)
}

// attempt is the proposal for these lines. The error is an *Invalid.
func (p *proposal) attempt(command allocator.Command) (*shardrpc.Proposal, error) {
	lines, err := p.choice.lines()
	switch first := command.(type) {
	case *allocator.Reserve:
		next := *first
		next.Lines, next.Choice, next.InStock = lines, true, p.choice.there(lines)
		next.Token = next.Token && !slices.ContainsFunc(p.choice.picks[0].places[1:], func(at place) bool { return at.takes > 0 }) // it is for the first SKU, and what that consists of
		if next.Token && len(lines) > 1 {
			err = cmp.Or(err, p.r.knows(format.Facts))
		}
		command = &next
	case *allocator.Change:
		first.Lines, first.Choice, first.InStock = lines, !p.choice.settled, p.choice.there(lines)
	case *allocator.Exchange:
		first.Lines, first.Choice, first.InStock = lines, !p.choice.settled, p.choice.there(lines)
		err = cmp.Or(err, checkExchange(first))
	}
	return &shardrpc.Proposal{
		Shard: p.Shard, Command: encode(command), Deadline: p.Deadline, Unkeyed: p.Unkeyed, Abandoned: p.Abandoned, Done: p.Done, Span: p.Span,
	}, err
}
