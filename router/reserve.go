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

// reservationOps implements the operations that create reservations and act on them.
type reservations struct{ *core }

// BatchOutcome is the outcome of one item of a batch. Err is the error that the item would get as a single request.
type Outcome struct {
	allocator.Result
	Err error
}

// ReserveAsync reserves units. It can be rejected with any of the reservation codes of package allocator.
func (r *reservations) ReserveAsync(ctx context.Context, req *api.ReserveBatchItem, done func(allocator.Result, error)) Pending {
	p, err := r.reserve(req)
	if err != nil {
		done(allocator.Result{}, err)
		return Pending{}
	}
	p.places.addLines(req)
	return r.ask(ctx, aReservation, p, done)
}

// reserveProposal encodes a reserve request and chooses its home shard. It returns an *Invalid, an *Unavailable if
// the request needs a newer format, or a *Rejection that the router can decide by itself.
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
	cmd := allocator.Reserve{
		TTL:       allocator.Millis(req.TTLSeconds) * 1000,
		BuyerID:   req.BuyerID,
		Reference: req.Reference,
		Lines:     lines,
	}
	if choice != nil {
		cmd.Choice, cmd.InStock = true, choice.there(lines)
	}
	p := &proposal{wait: time.Duration(req.WaitMS) * time.Millisecond, cart: len(req.Lines) > 0, choice: choice}
	p.Unkeyed = req.IdempotencyKey == ""
	if p.Unkeyed && req.BuyerID == "" { // Any shard may process the request.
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
	// Append any further field at the end, and only when it is set. A retry must keep its fingerprint across an
	// upgrade.
	cmd.Body = r.hash.fingerprint(newBody(domainIdempotency).
		text(cmd.BuyerID).text(cmd.Reference).number(int64(cmd.TTL)).lines(cmd.Lines).choice(choice))
	p.Shard = r.home(req, &cmd)
	var room [commandRoom]byte
	p.Command = bytes.Clone(cmd.AppendTo(room[:0]))
	return p, nil
}

// chooseHomeShard returns the shard that processes a reserve request. The buyer determines it, so that all
// purchases of a buyer reach one shard. Without a buyer, the key determines it, so that retries reach one shard.
// Without either, a shard that has the units is preferred. After a split, the command's random key is then adjusted
// to map to that shard.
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

// isSplit reports whether more shards are active than when the cluster was created.
func (r *core) isSplit() bool { return r.selling() != r.inUse }

// homeShardOf returns the home shard of a buyer, or of a key if there is no buyer. routingKey is that buyer ID or
// key as the client sent it. After a split, the home depends only on the hashes key and buyer, because shards must
// be able to compute it from a command.
func (r *core) homeOf(text string, key allocator.Key, buyer allocator.Buyer) allocator.ShardID {
	if r.isSplit() {
		return allocator.Home(key, buyer, r.selling())
	}
	return r.hash.home(text, r.inUse)
}

// Reservation reads a reservation linearizably. It can be rejected with CodeReservationNotFound.
func (r *reservations) Reservation(ctx context.Context, id string) (res allocator.Reservation, err error) {
	return r.read(ctx, id, false)
}

// ReservationOrReceipt is like Reservation, but also finds a confirmed reservation after its retention period. The
// receipt that remains then has little more than the lines.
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

// parseID parses a reservation ID. It returns an UnknownID if the text or its checksum is invalid, and a *Rejection
// if the ID names a shard that does not exist.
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

// ReservationDocument converts a reservation to its API representation.
func Document(ids allocator.IDMark, r *allocator.Reservation) api.Reservation {
	view := api.Reservation{
		ID:        ids.Format(r.ID),
		Status:    api.Status(r.Status.String()),
		Lines:     make([]api.Line, len(r.Lines)),
		BuyerID:   r.BuyerID,
		Reference: r.Reference,
		CreatedAt: api.Time(r.Created),
		ExpiresAt: api.Time(r.Expires),
		EndedAt:   api.Time(r.Ended),
	}
	for i, l := range r.Lines {
		view.Lines[i] = api.Line{SKU: string(l.SKU), Quantity: int64(l.Quantity)}
	}
	view.Revision = int64(r.Revision)
	view.Place = int64(r.Place)
	view.ReadyAt = api.Time(r.ReadyAt())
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

// parseCart converts the lines of a request to the lines of its first attempt. It also returns a cart search if any
// line is flexible.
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

// mergeLines sums up the lines of each SKU and sorts them, as commands require. It drops lines with a quantity of
// 0, which a buyer has removed from the cart. It returns an *Invalid if a sum exceeds the maximum quantity.
func mergeLines(lines []api.Line) ([]allocator.Line, error) {
	merged := make([]allocator.Line, 0, len(lines))
	for _, l := range lines {
		if l.Quantity == 0 {
			continue
		}
		at, found := slices.BinarySearchFunc(merged, l.SKU, func(m allocator.Line, sku string) int {
			return strings.Compare(string(m.SKU), sku)
		})
		if !found {
			merged = slices.Insert(merged, at, allocator.Line{SKU: allocator.SKU(l.SKU)})
		}
		merged[at].Quantity += allocator.Quantity(l.Quantity)
		if merged[at].Quantity > allocator.MaxQuantity {
			return nil, invalid(api.FieldAt("/lines", fmt.Sprintf("must have at most %d units of SKU %s in total", allocator.MaxQuantity, l.SKU)))
		}
	}
	return merged, nil
}
