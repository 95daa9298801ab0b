package router

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// choice is what a cart with any_of leaves open. The router tries the SKUs of a line one after the other, each as an ordinary
// cart with the key of the request. So the home shard sees whatever was taken at an earlier attempt, and answers with
// that; and a SKU is passed over only when the shard has refused it, with units of all other shards in view.
//
// A line goes round twice: first for units that are there, then for those that can be sold ahead. When there are none it waits for
// all its SKUs at once, see anywhere.go.
type choice struct {
	picks []pick
	parts map[string][]api.Component // what SKUs of the picks consist of, as far as that has turned out
	until time.Time                  // how long the request may wait for units, once nothing is there; zero: not at all, or not any more

	inStock bool // shards can be asked for units that are there
	settled bool // a change was asked for as if there were nothing else
}

// pick is a line of the cart, with the SKU that is tried now.
type pick struct {
	api.Line
	skus    []string // in the order of any_of; one for an ordinary line
	at      int
	refused []allocator.Shortage // the first ones of skus, as they were refused
	short   []int                // those of them that only lacked units
	ahead   int                  // the first that can be sold ahead, plus one; 0: none
	second  bool                 // it takes those too
}

func newChoice() *choice { return &choice{parts: make(map[string][]api.Component)} }

// choiceOf reads the lines of a cart; nil: they leave nothing open. The error is an *Invalid.
func choiceOf(lines []api.Line) (*choice, error) {
	if !slices.ContainsFunc(lines, func(l api.Line) bool { return l.AnyOf != nil }) {
		return nil, nil
	}
	c, named := newChoice(), make(map[string]bool)
	for i, l := range lines {
		if l.Quantity == 0 {
			continue
		}
		p := pick{Line: l, skus: []string{l.SKU}}
		if l.AnyOf != nil {
			p.skus = *l.AnyOf
			for _, sku := range p.skus {
				if named[sku] {
					return nil, invalid(api.FieldAt(fmt.Sprintf("/lines/%d/any_of", i), "names SKU "+sku+" again: put what may be of the same SKUs into one line"))
				}
				named[sku] = true
			}
		}
		c.picks = append(c.picks, p)
	}
	slices.SortStableFunc(c.picks, func(a, b pick) int { return strings.Compare(a.skus[0], b.skus[0]) })
	return c, nil
}

// lines is the cart that is tried now: a SKU with components stands for these. The error is an *Invalid.
func (c *choice) lines() ([]allocator.Line, error) {
	lines := make([]api.Line, 0, len(c.picks))
	for i := range c.picks {
		p := &c.picks[i]
		parts := c.parts[p.sku()]
		for _, part := range parts {
			lines = append(lines, api.Line{SKU: part.SKU, Quantity: p.Quantity * part.Quantity})
		}
		if parts == nil {
			lines = append(lines, api.Line{SKU: p.sku(), Quantity: p.Quantity})
		}
	}
	merged, err := mergeLines(lines)
	if err == nil && len(merged) > allocator.MaxLines {
		err = invalid(api.FieldAt("/lines", fmt.Sprintf("must have at most %d SKUs, with the components of each", allocator.MaxLines)))
	}
	return merged, err
}

func (p *pick) sku() string { return p.skus[p.at] }

// picky reports whether a line takes only units that are there, as long as another of its SKUs may have some.
func (c *choice) picky(p *pick) bool { return c.inStock && len(p.skus) > 1 && !p.second }

// there has a bit for each line of a command that does so.
func (c *choice) there(lines []allocator.Line) (bits uint32) {
	for i, l := range lines {
		if !c.settled && slices.ContainsFunc(c.picks, func(p pick) bool { return c.picky(&p) && c.takes(p.sku(), string(l.SKU)) }) {
			bits |= 1 << i
		}
	}
	return bits
}

// takes reports whether a SKU is asked for with another one: it is the same, or a component.
func (c *choice) takes(of, sku string) bool {
	return of == sku || slices.ContainsFunc(c.parts[of], func(part api.Component) bool { return part.SKU == sku })
}

// choice adds what a request leaves open to its fingerprint; nil: nothing.
func (b body) choice(c *choice) body {
	if c == nil {
		return b
	}
	for i := range c.picks {
		if p := &c.picks[i]; p.AnyOf != nil {
			b = b.text(strings.Join(p.skus, "\n")).number(p.Quantity)
		}
	}
	return b
}

// passes reports whether the refusal of a SKU leaves the others of its line. Limits don't: who has reached that of one
// place shall not go on at the next.
func passes(code allocator.Code) bool {
	switch code {
	case allocator.CodeSKUNotFound, allocator.CodeSKUPaused, allocator.CodeSaleNotOpen, allocator.CodeNotThere, allocator.CodeInsufficientStock:
		return true
	}
	return false
}

// next goes on after a refusal; false: it stands. Once nothing is left a line goes back to the first SKU that only lacked units, if
// there is one, and is returned as short.
func (c *choice) next(no *Refusal) (short *pick, more bool) {
	p := c.pickOf(string(no.SKU))
	if p == nil || !passes(no.Code) {
		return nil, c.allows(string(no.SKU)) // a leader of format 4 gives the answer to another attempt, which is elsewhere in the list
	}
	p.refused = append(p.refused[:p.at], c.shortage(p, no))
	if no.Code == allocator.CodeInsufficientStock && !slices.Contains(p.short, p.at) {
		p.short = append(p.short, p.at)
	}
	if no.Code == allocator.CodeNotThere && p.ahead == 0 {
		p.ahead = p.at + 1
	}
	switch {
	case p.at+1 < len(p.skus):
		p.at++
	case p.ahead > 0 && !p.second:
		p.at, p.second = p.ahead-1, true
	case len(p.short) > 0:
		slices.Sort(p.short)
		p.at, p.second = p.short[0], true
		return p, false
	default:
		return nil, false
	}
	return nil, true
}

// shortage is what a refusal says of the SKU that a line tries, also if it is of a component.
func (c *choice) shortage(p *pick, no *Refusal) allocator.Shortage {
	short := allocator.Shortage{SKU: allocator.SKU(p.sku()), Requested: allocator.Quantity(p.Quantity), Available: no.Available}
	for _, part := range c.parts[p.sku()] {
		if part.SKU == string(no.SKU) {
			short.Available /= allocator.Quantity(part.Quantity)
		}
	}
	return short
}

// pickOf finds the line that tries a SKU, if possible one that has others.
func (c *choice) pickOf(sku string) (found *pick) {
	for i := range c.picks {
		if p := &c.picks[i]; c.takes(p.sku(), sku) && (found == nil || p.at+1 < len(p.skus) || c.picky(p)) {
			found = p
		}
	}
	return found
}

// allows reports whether a SKU may be taken, but is not tried now.
func (c *choice) allows(sku string) bool {
	return slices.ContainsFunc(c.picks, func(p pick) bool { return !c.takes(p.sku(), sku) && c.names(&p, sku) })
}

// names reports whether a line may take a SKU.
func (c *choice) names(p *pick, sku string) bool {
	return slices.ContainsFunc(p.skus, func(of string) bool { return c.takes(of, sku) })
}

// explain has the last refusal of a line name all SKUs of it. That they lack units comes first, because it may pass.
func (c *choice) explain(err error) {
	no, refused := errors.AsType[*Refusal](err)
	if !refused || !passes(no.Code) {
		return
	}
	i := slices.IndexFunc(c.picks, func(p pick) bool { return len(p.skus) > 1 && c.names(&p, string(no.SKU)) })
	if i < 0 {
		return
	}
	p := &c.picks[i]
	no.AnyOf = p.skus
	if len(p.refused) == len(p.skus) { // else it was refused before, and this is the first answer again
		no.Shortages = p.refused
	}
	if len(p.short) > 0 && p.short[0] < len(p.refused) {
		first := p.refused[p.short[0]]
		no.Code, no.SKU, no.Requested, no.Available = allocator.CodeInsufficientStock, first.SKU, first.Requested, first.Available
	}
}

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
	_, changes := command.(*allocator.Change)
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
	default:
		return false
	}
	p.choice = newChoice()
	p.choice.until = p.WaitUntil
	for _, l := range lines {
		p.choice.picks = append(p.choice.picks, pick{Line: api.Line{Quantity: int64(l.Quantity)}, skus: []string{string(l.SKU)}})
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
		next.Token = next.Token && p.choice.picks[0].at == 0 // it is for the first SKU, and what that consists of
		command = &next
	case *allocator.Change:
		first.Lines, first.Choice, first.InStock = lines, !p.choice.settled, p.choice.there(lines)
	}
	return &shardrpc.Proposal{
		Shard: p.Shard, Command: encode(command), Deadline: p.Deadline, Unkeyed: p.Unkeyed, Abandoned: p.Abandoned, Done: p.Done, Span: p.Span,
	}, err
}
