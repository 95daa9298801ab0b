package router

import (
	"cmp"
	"context"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
)

// ActAsync applies an action, such as a confirm or a cancel, to a reservation. Every action is safe to retry, except a
// return without an idempotency key.
func (r *reservations) ActAsync(ctx context.Context, a *api.Action, done func(allocator.Result, error)) Pending {
	p, err := r.action(a)
	if err != nil {
		done(allocator.Result{}, err)
		return Pending{}
	}
	return r.ask(ctx, anyOther, p, done)
}

// Act is like ActAsync, but waits for the result.
func (r *reservations) Act(ctx context.Context, a *api.Action) (allocator.Result, error) {
	p, err := r.action(a)
	if err != nil {
		return allocator.Result{}, err
	}
	return r.askAndWait(ctx, anyOther, p)
}

// actionProposal encodes an action for the shard that the reservation ID names. It returns an *Invalid for an
// invalid action, the error of parseID for a bad ID, and an *Unavailable if the action needs a newer format.
func (r *reservations) action(a *api.Action) (*proposal, error) {
	id, err := r.parseID(a.ID)
	if err != nil {
		return nil, err
	}
	lines, choice, err := r.cart(a.Lines)
	if err != nil {
		return nil, err
	}
	if choice != nil && a.Op != api.ActionChange && a.Op != api.ActionExchange {
		return nil, invalid(api.FieldAt("/lines", onlyWhatItHas))
	}
	var cmd allocator.Command
	switch a.Op {
	case api.ActionConfirm:
		cmd = &allocator.Confirm{ID: id, Lines: lines, IfMatch: uint64(a.Revision)}
		if a.Revision != 0 {
			err = r.knows(format.Facts)
		}
	case api.ActionCancel:
		cmd = &allocator.Cancel{ID: id}
	case api.ActionExtend:
		cmd = &allocator.Extend{ID: id, TTL: allocator.Millis(a.TTLSeconds) * 1000}
	case api.ActionChange:
		cmd, err = r.changeCommand(a, id, lines, choice)
	case api.ActionExchange:
		cmd, err = r.exchangeCommand(a, id, lines, choice)
	case api.ActionReturn:
		cmd, err = r.returnCommand(a, id, lines)
	case api.ActionShip:
		cmd, err = r.shipCommand(a, id, lines), r.upgraded()
	}
	if err == nil {
		err = r.dated("/happened_at", a.HappenedAt)
	}
	if err != nil {
		return nil, err
	}
	p := newProposal(id.Shard, cmd)
	p.choice = choice
	return p, nil
}

// changeCommand builds the command that changes an open reservation. search is nil unless a line is flexible.
func (r *reservations) changeCommand(
	a *api.Action, id allocator.ReservationID, lines []allocator.Line, choice *choice,
) (*allocator.Change, error) {
	if err := r.upgraded(); err != nil {
		return nil, err
	}
	cmd := &allocator.Change{
		Key:          r.hash.key(domainChange, id.String(), a.IdempotencyKey),
		KeyTime:      keyTime(a.IdempotencyKey),
		ID:           id,
		IfMatch:      uint64(a.Revision),
		TTL:          allocator.Millis(a.TTLSeconds) * 1000,
		Buyer:        r.hash.buyer(a.BuyerID),
		BuyerID:      a.BuyerID,
		HasReference: a.Reference != nil,
		Lines:        lines,
	}
	if choice != nil {
		cmd.Choice = true
		cmd.InStock = choice.there(lines)
		choice.holds = true
	}
	if cmd.HasReference {
		cmd.Reference = *a.Reference
	}
	cmd.Body = r.hash.fingerprint(newBody(domainChange).number(a.Revision).number(int64(cmd.TTL)).text(cmd.BuyerID).
		flags(cmd.HasReference).text(cmd.Reference).lines(lines).choice(choice))
	return cmd, nil
}

const onlyWhatItHas = "must list an exact sku and quantity from the reservation: any_of and at_least are allowed only for units that are being reserved"

// exchangeCommand builds the command that exchanges units of a confirmed reservation for units of other SKUs. search
// is nil unless a line is flexible.
func (r *reservations) exchangeCommand(
	a *api.Action, id allocator.ReservationID, lines []allocator.Line, choice *choice,
) (*allocator.Exchange, error) {
	if slices.ContainsFunc(a.InsteadOf, func(l api.Line) bool { return l.AnyOf != nil || l.AtLeast != 0 || l.Quantity == 0 }) {
		return nil, invalid(api.FieldAt("/instead_of", onlyWhatItHas))
	}
	if len(a.InsteadOf) > 0 && slices.ContainsFunc(a.Lines, func(l api.Line) bool { return l.AtLeast != 0 }) {
		return nil, invalid(api.FieldAt("/instead_of", "cannot be combined with at_least, because the order could end up with fewer units than the buyer paid for"))
	}
	less, err := mergeLines(a.InsteadOf)
	cmd := &allocator.Exchange{
		Key:       r.hash.key(domainExchange, id.String(), a.IdempotencyKey),
		KeyTime:   keyTime(a.IdempotencyKey),
		ID:        id,
		Lines:     lines,
		InsteadOf: less,
		Body: r.hash.fingerprint(
			newBody(domainExchange).number(int64(len(less))).lines(less).lines(lines).choice(choice)),
	}
	if choice != nil {
		cmd.Choice, cmd.InStock = true, choice.there(lines)
	}
	for _, l := range less {
		mayUseSKU := func(line pick) bool { return choice.names(&line, string(l.SKU)) }
		if choice != nil && slices.ContainsFunc(choice.picks, mayUseSKU) {
			return nil, insteadOfItself(l.SKU)
		}
	}
	return cmd, cmp.Or(err, checkExchange(cmd), r.knows(format.Facts))
}

// checkExchange returns an *Invalid if an exchange both reserves and returns the same SKU.
func checkExchange(cmd *allocator.Exchange) error {
	for _, l := range cmd.InsteadOf {
		if slices.ContainsFunc(cmd.Lines, func(o allocator.Line) bool { return o.SKU == l.SKU }) {
			return insteadOfItself(l.SKU)
		}
	}
	return nil
}

func insteadOfItself(sku allocator.SKU) error {
	return invalid(api.FieldAt("/instead_of", "lists SKU "+string(sku)+", which is also in lines: list only the difference"))
}

// returnCommand builds the command that returns sold units.
//
// Before format 4, a reservation cannot change its buyer, so all reservations of a buyer are on the buyer's home
// shard. The router can then reject a wrong buyer ID from the shard number alone.
func (r *reservations) returnCommand(
	a *api.Action, id allocator.ReservationID, lines []allocator.Line,
) (*allocator.Return, error) {
	body := newBody(domainReturn).lines(lines)
	if a.BuyerID != "" {
		if r.hash.home(a.BuyerID, r.inUse) != id.Shard && r.upgraded() != nil {
			return nil, invalid(api.FieldAt("/buyer_id", "does not match the buyer of this reservation"))
		}
		body = body.text(a.BuyerID)
	}
	if a.From != "" || a.Disposition != "" {
		if err := r.upgraded(); err != nil {
			return nil, err
		}
		body = newBody(domainReturn).lines(lines).text(a.BuyerID).text(string(a.From)).text(string(a.Disposition))
	}
	cmd := &allocator.Return{
		Key: r.hash.key(domainReturn, id.String(), a.IdempotencyKey), Body: r.hash.fingerprint(body), ID: id, Lines: lines,
	}
	if a.IdempotencyKey != "" && len(lines) > 0 || r.members.Cluster().Format >= format.Receipts {
		cmd.Late = true
		cmd.KeyTime = partTime(a, lines)
		cmd.Buyer = r.hash.buyer(a.BuyerID)
		cmd.Unkeyed = a.IdempotencyKey == ""
		cmd.From, cmd.WriteOff = returnFrom[a.From], a.Disposition == api.DispositionWriteOff
		cmd.At = allocator.Millis(a.HappenedAt)
	}
	return cmd, nil
}

// partialKeyTime returns the time in the idempotency key of a partial return or shipment. It returns 0 if the
// action has no lines. Such an action covers all remaining units and can take effect only once, so its key may be
// of any age.
func partTime(a *api.Action, lines []allocator.Line) allocator.Millis {
	if len(lines) == 0 {
		return 0
	}
	return keyTime(a.IdempotencyKey)
}

var returnFrom = map[api.ReturnFrom]allocator.ReturnFrom{
	api.FromUnshipped: allocator.FromUnshipped, api.FromShipped: allocator.FromShipped,
}

// shipCommand builds the command that reports a shipment. A shipment without lines is idempotent by itself, so it
// needs no key.
func (r *reservations) shipCommand(a *api.Action, id allocator.ReservationID, lines []allocator.Line) *allocator.Ship {
	cmd := &allocator.Ship{ID: id, Lines: lines, At: allocator.Millis(a.HappenedAt)}
	if a.IdempotencyKey != "" {
		cmd.Key, cmd.KeyTime = r.hash.key(domainShip, id.String(), a.IdempotencyKey), partTime(a, lines)
		cmd.Body = r.hash.fingerprint(newBody(domainShip).lines(lines))
	}
	return cmd
}
