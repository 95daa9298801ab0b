package router

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// reservations are the operations that make reservations and act on them.
type reservations struct{ *core }

// Outcome is what became of a request of a batch. Err is what a single request would return.
type Outcome struct {
	allocator.Result
	Err error
}

// ReserveAsync holds units. It can be refused with every code for reservations in
// package allocator.
func (r *reservations) ReserveAsync(ctx context.Context, req *api.ReserveBatchItem, done func(allocator.Result, error)) Pending {
	p, err := r.reserve(req)
	if err != nil {
		done(allocator.Result{}, err)
		return Pending{}
	}
	p.places.addLines(req)
	return r.ask(ctx, aReservation, p, done)
}

// reserve encodes a request and determines its home shard. The error is an
// *Invalid, or a *Refusal that needs no shard.
func (r *reservations) reserve(req *api.ReserveBatchItem) (*proposal, error) {
	asked := req.Lines
	if req.AtLeast != 0 {
		asked = []api.Line{{SKU: req.SKU, Quantity: req.Quantity, AtLeast: req.AtLeast}}
	}
	lines, choice, err := r.cart(asked)
	if err != nil {
		return nil, err
	}
	if len(lines) == 0 {
		lines = []allocator.Line{{SKU: allocator.SKU(req.SKU), Quantity: allocator.Quantity(req.Quantity)}}
	}
	cmd := allocator.Reserve{TTL: allocator.Millis(req.TTLSeconds) * 1000, BuyerID: req.BuyerID, Reference: req.Reference, Lines: lines}
	if choice != nil {
		cmd.Choice, cmd.InStock = true, choice.there(lines)
	}
	p := &proposal{wait: time.Duration(req.WaitMS) * time.Millisecond, cart: len(req.Lines) > 0, choice: choice}
	p.Unkeyed = req.IdempotencyKey == ""
	if p.Unkeyed && req.BuyerID == "" { // any shard may decide
		if p.wait == 0 && choice == nil {
			if err := r.refuseByLevels(&cmd); err != nil {
				return nil, err
			}
		}
		p.want = slices.Clone(lines)
	}
	cmd.Key = r.hash.key(domainIdempotency, req.BuyerID, req.IdempotencyKey)
	cmd.KeyTime = keyTime(req.IdempotencyKey)
	if err := r.redeem(&cmd, req.IdempotencyKey); err != nil {
		return nil, err
	}
	cmd.Buyer = r.hash.buyer(req.BuyerID)
	// A new field comes last, and only when it is set: retries across an upgrade must look the same.
	cmd.Body = r.hash.fingerprint(newBody(domainIdempotency).
		text(cmd.BuyerID).text(cmd.Reference).number(int64(cmd.TTL)).lines(cmd.Lines).choice(choice))
	p.Shard = r.home(req, &cmd)
	var room [commandRoom]byte
	p.Command = bytes.Clone(cmd.AppendTo(room[:0]))
	return p, nil
}

// home is the shard that decides a request. It depends on the buyer, so that all
// purchases of one buyer meet; else on the key, so that retries meet; else it is
// any shard, preferably one with the units.
func (r *reservations) home(req *api.ReserveBatchItem, cmd *allocator.Reserve) allocator.ShardID {
	if key := cmp.Or(req.BuyerID, req.IdempotencyKey); key != "" {
		return r.homeOf(key, cmd.Key, cmd.Buyer)
	}
	if shard, ok := r.richHome(cmd.Lines); ok {
		if r.isSplit() {
			cmd.Key = allocator.KeyAt(cmd.Key, shard, r.selling())
		}
		return shard
	}
	return r.homeOf(string(cmd.Key[:]), cmd.Key, cmd.Buyer)
}

// isSplit reports whether more shards sell than at first.
func (r *core) isSplit() bool { return r.selling() != r.inUse }

// homeOf is the home of a buyer, or else of a key: as text, and as commands have them. Since a split it follows from
// these alone, because shards compute it too.
func (r *core) homeOf(text string, key allocator.Key, buyer allocator.Buyer) allocator.ShardID {
	if r.isSplit() {
		return allocator.Home(key, buyer, r.selling())
	}
	return r.hash.home(text, r.inUse)
}

// Reservation reads a reservation. The result includes every change that was answered before this call.
// Refusal: CodeReservationNotFound.
func (r *reservations) Reservation(ctx context.Context, id string) (res allocator.Reservation, err error) {
	return r.read(ctx, id, false)
}

// Sale is Reservation also for what was sold, when its record is gone: then little more than the lines is known.
func (r *reservations) Sale(ctx context.Context, id string) (res allocator.Reservation, err error) {
	return r.read(ctx, id, true)
}

func (r *reservations) read(ctx context.Context, id string, late bool) (res allocator.Reservation, err error) {
	at, err := r.parseID(id)
	if err != nil {
		return res, err
	}
	ctx, end, err := r.during(ctx, aRead)
	if err != nil {
		return res, err
	}
	defer end()
	res, found, err := r.dispatch.Reservation(ctx, shardrpc.ReservationRequest{ID: at, Late: late})
	if err == nil && !found {
		err = &Refusal{Code: allocator.CodeReservationNotFound}
	}
	if err == nil {
		r.findPlace(ctx, &res)
	}
	return res, asUnavailable(err)
}

// parseID reads the ID of a reservation. It has a checksum: the error is an UnknownID, or the refusal of one
// that no shard of this cluster has made.
func (r *core) parseID(text string) (allocator.ReservationID, error) {
	id, err := r.ids.Parse(text)
	switch {
	case err != nil:
		return id, UnknownID(text)
	case int(id.Shard) >= r.shards:
		return id, &Refusal{Code: allocator.CodeReservationNotFound}
	}
	return id, nil
}

// Document is the document of a reservation.
func Document(ids allocator.IDMark, r *allocator.Reservation) api.Reservation {
	view := api.Reservation{
		ID: ids.Format(r.ID), Status: api.Status(r.Status.String()), Lines: make([]api.Line, len(r.Lines)), BuyerID: r.BuyerID, Reference: r.Reference,
		CreatedAt: api.Time(r.Created), ExpiresAt: api.Time(r.Expires), EndedAt: api.Time(r.Ended),
	}
	for i, l := range r.Lines {
		view.Lines[i] = api.Line{SKU: string(l.SKU), Quantity: int64(l.Quantity)}
	}
	view.Revision, view.Place, view.ReadyAt = int64(r.Revision), int64(r.Place), api.Time(r.ReadyAt())
	for _, l := range r.Shipped {
		view.Shipped = append(view.Shipped, api.Line{SKU: string(l.SKU), Quantity: int64(l.Quantity)})
	}
	for _, l := range r.Returned {
		view.Returned = append(view.Returned, api.Line{SKU: string(l.SKU), Quantity: int64(l.Quantity)})
	}
	for _, l := range r.Backordered {
		view.Backordered = append(view.Backordered, api.Line{SKU: string(l.SKU), Quantity: int64(l.Quantity)})
	}
	if r.StatusNow != 0 {
		view.StatusNow = api.Status(r.StatusNow.String())
	}
	return view
}

// cart reads the lines that a request wants to hold, and what they leave open.
func (r *core) cart(lines []api.Line) ([]allocator.Line, *choice, error) {
	if len(lines) > 0 && !slices.ContainsFunc(lines, func(l api.Line) bool { return l.Quantity > 0 }) {
		return nil, nil, invalid(api.FieldAt("/lines", "must have at least one line with a quantity above 0"))
	}
	c, err := choiceOf(lines)
	if err != nil {
		return nil, nil, err
	}
	if c == nil {
		merged, err := mergeLines(lines)
		return merged, nil, err
	}
	if err := r.upgraded(); err != nil {
		return nil, nil, err
	}
	c.inStock = r.knows(format.Facts) == nil
	merged, err := c.lines()
	return merged, c, err
}

// mergeLines adds up the lines of each SKU and sorts them, as commands require. Lines without units, which somebody has taken
// out of the cart, are left out. The error is an *Invalid.
func mergeLines(lines []api.Line) ([]allocator.Line, error) {
	merged := make([]allocator.Line, 0, len(lines))
	for _, l := range lines {
		if l.Quantity == 0 {
			continue
		}
		at, found := slices.BinarySearchFunc(merged, l.SKU, func(m allocator.Line, sku string) int { return strings.Compare(string(m.SKU), sku) })
		if !found {
			merged = slices.Insert(merged, at, allocator.Line{SKU: allocator.SKU(l.SKU)})
		}
		if merged[at].Quantity += allocator.Quantity(l.Quantity); merged[at].Quantity > allocator.MaxQuantity {
			return nil, invalid(api.FieldAt("/lines", fmt.Sprintf("must have at most %d units of SKU %s in total", allocator.MaxQuantity, l.SKU)))
		}
	}
	return merged, nil
}
