package router

import (
	"cmp"
	"context"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// upgraded refuses what shards only know since format 4.
func (r *core) upgraded() error { return r.knows(format.Receipts) }

// knows refuses what shards only know since a format, if the cluster uses an earlier one.
func (r *core) knows(since format.Version) error {
	if r.members.Cluster().Format >= since {
		return nil
	}
	return &Unavailable{Reason: shardrpc.ReasonNotReady, Local: true}
}

// ActAsync does something with a reservation. All actions but a return without a key can be repeated.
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

// action encodes an action for the shard in its reservation's ID. The error is an *Invalid, or that of an ID
// that no shard of this cluster has made.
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

func (r *reservations) changeCommand(a *api.Action, id allocator.ReservationID, lines []allocator.Line, choice *choice) (*allocator.Change, error) {
	if err := r.upgraded(); err != nil {
		return nil, err
	}
	cmd := &allocator.Change{
		Key: r.hash.key(domainChange, id.String(), a.IdempotencyKey), KeyTime: keyTime(a.IdempotencyKey), ID: id, IfMatch: uint64(a.Revision),
		TTL: allocator.Millis(a.TTLSeconds) * 1000, Buyer: r.hash.buyer(a.BuyerID), BuyerID: a.BuyerID, HasReference: a.Reference != nil, Lines: lines,
	}
	if choice != nil {
		cmd.Choice, cmd.InStock, choice.holds = true, choice.there(lines), true
	}
	if cmd.HasReference {
		cmd.Reference = *a.Reference
	}
	cmd.Body = r.hash.fingerprint(newBody(domainChange).number(a.Revision).number(int64(cmd.TTL)).text(cmd.BuyerID).
		flags(cmd.HasReference).text(cmd.Reference).lines(lines).choice(choice))
	return cmd, nil
}

const onlyWhatItHas = "must list an exact sku and quantity from the reservation: any_of and at_least are allowed only for units that are being reserved"

func (r *reservations) exchangeCommand(a *api.Action, id allocator.ReservationID, lines []allocator.Line, choice *choice) (*allocator.Exchange, error) {
	if slices.ContainsFunc(a.InsteadOf, func(l api.Line) bool { return l.AnyOf != nil || l.AtLeast != 0 || l.Quantity == 0 }) {
		return nil, invalid(api.FieldAt("/instead_of", onlyWhatItHas))
	}
	if len(a.InsteadOf) > 0 && slices.ContainsFunc(a.Lines, func(l api.Line) bool { return l.AtLeast != 0 }) {
		return nil, invalid(api.FieldAt("/instead_of", "cannot be combined with at_least, because the order could end up with fewer units than the buyer paid for"))
	}
	less, err := mergeLines(a.InsteadOf)
	cmd := &allocator.Exchange{
		Key: r.hash.key(domainExchange, id.String(), a.IdempotencyKey), KeyTime: keyTime(a.IdempotencyKey), ID: id, Lines: lines, InsteadOf: less,
		Body: r.hash.fingerprint(newBody(domainExchange).number(int64(len(less))).lines(less).lines(lines).choice(choice)),
	}
	if choice != nil {
		cmd.Choice, cmd.InStock = true, choice.there(lines)
	}
	for _, l := range less {
		if choice != nil && slices.ContainsFunc(choice.picks, func(p pick) bool { return choice.names(&p, string(l.SKU)) }) {
			return nil, insteadOfItself(l.SKU)
		}
	}
	return cmd, cmp.Or(err, checkExchange(cmd), r.knows(format.Facts))
}

// checkExchange returns an *Invalid for a SKU that is both taken and given up.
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

// returnCommand encodes a return. Before reservations could change their buyers, one shard had decided all purchases
// of a buyer, so that a reservation of another shard couldn't be this buyer's.
func (r *reservations) returnCommand(a *api.Action, id allocator.ReservationID, lines []allocator.Line) (*allocator.Return, error) {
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
		cmd.Late, cmd.KeyTime, cmd.Buyer = true, partTime(a, lines), r.hash.buyer(a.BuyerID)
		cmd.Unkeyed = a.IdempotencyKey == ""
		cmd.From, cmd.WriteOff = returnFrom[a.From], a.Disposition == api.DispositionWriteOff
		cmd.At = allocator.Millis(a.HappenedAt)
	}
	return cmd, nil
}

// partTime is the time in the key of a return or a shipment of a part. All that is left can be returned or shipped only once, whatever
// the key, which may be a number from long ago.
func partTime(a *api.Action, lines []allocator.Line) allocator.Millis {
	if len(lines) == 0 {
		return 0
	}
	return keyTime(a.IdempotencyKey)
}

var returnFrom = map[api.ReturnFrom]allocator.ReturnFrom{
	api.FromUnshipped: allocator.FromUnshipped, api.FromShipped: allocator.FromShipped,
}

// shipCommand encodes a shipment. Without lines it can be repeated, so that nobody has to remember its key.
func (r *reservations) shipCommand(a *api.Action, id allocator.ReservationID, lines []allocator.Line) *allocator.Ship {
	cmd := &allocator.Ship{ID: id, Lines: lines, At: allocator.Millis(a.HappenedAt)}
	if a.IdempotencyKey != "" {
		cmd.Key, cmd.KeyTime = r.hash.key(domainShip, id.String(), a.IdempotencyKey), partTime(a, lines)
		cmd.Body = r.hash.fingerprint(newBody(domainShip).lines(lines))
	}
	return cmd
}
