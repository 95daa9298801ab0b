package client

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"time"

	"stockade/router/api"
)

// API paths.
const (
	reservations = "/v1/reservations"
	actionsBatch = "/v1/actions/batch"
)

// Reserve holds units of up to 32 SKUs, all or none. The key makes the call idempotent,
// even from another process: the same key and request return the original reservation, with
// its current status in StatusNow. If key is "", the call generates one for its own
// retries.
//
// Refusals: BuyerLimitExceeded, IdempotencyKeyReused, InsufficientStock,
// QuantityLimitExceeded, SaleNotOpen, SKUNotFound, SKUPaused. All errors are an *Error.
func (c *Client) Reserve(ctx context.Context, key string, r api.ReserveRequest) (held *api.Reservation, err error) {
	if key == "" {
		key = NewKey()
	}
	k := c.begin(ctx, "reserve", key)
	defer k.end()
	err = k.insist(func(k *call) (v verdict) {
		if r.WaitMS > 0 { // would hold up a batch
			v, held = k.waitInLine(&r)
		} else {
			v, held = c.reserves.do(k, api.ReserveBatchItem{IdempotencyKey: key, ReserveRequest: r})
		}
		return v
	})
	if err != nil {
		return nil, err
	}
	return held, nil
}

// JoinWaitlist puts a buyer on the waiting list of a SKU. The result is a reservation that holds nothing until units come for
// it: an event tells of that. Cancel leaves the list. The key makes the call idempotent, as in Reserve.
//
// Refusals: those of Reserve but InsufficientStock, and WaitlistFull.
func (c *Client) JoinWaitlist(ctx context.Context, key string, r api.WaitlistRequest) (*api.Reservation, error) {
	if key == "" {
		key = NewKey()
	}
	q, err := newPost("/v1/waitlist", key, &r)
	if err != nil {
		return nil, err
	}
	return alone[api.Reservation](ctx, c, "join waitlist", q)
}

// alone sends a change that no batch can have.
func alone[T any](ctx context.Context, c *Client, op string, q *request) (*T, error) {
	k, changed := c.begin(ctx, op, q.key), new(T)
	defer k.end()
	k.patches = q.method == http.MethodPatch
	err := k.insist(func(k *call) verdict {
		q.timeout = k.left()
		v, body := k.once(q)
		if v.kind == done {
			v.take(body, changed)
		}
		return v
	})
	if err != nil {
		return nil, err
	}
	return changed, nil
}

// ReserveAll makes many independent reservations concurrently, each like Reserve. The
// results are in the order of the items.
func (c *Client) ReserveAll(ctx context.Context, items []api.ReserveBatchItem) []ReserveResult {
	results := make([]ReserveResult, len(items))
	var wait sync.WaitGroup
	for i := range items {
		wait.Go(func() {
			results[i].Reservation, results[i].Err = c.Reserve(ctx, items[i].IdempotencyKey, items[i].ReserveRequest)
		})
	}
	wait.Wait()
	return results
}

// ReserveResult is the result of one reservation; one of its fields is nil.
type ReserveResult struct {
	Reservation *api.Reservation
	Err         error // an *Error
}

// Confirm sells what a reservation holds, or only some lines of it; the rest becomes
// available again. It is idempotent.
//
// Refusals: ReservationCanceled, ReservationConfirmed (with other lines), ReservationExpired,
// ReservationNotFound, and SKUPaused: it has expired, and can be confirmed when the sale is resumed.
func (c *Client) Confirm(ctx context.Context, id string, lines ...api.Line) (*api.Reservation, error) {
	return c.act(ctx, api.Action{Op: api.ActionConfirm, ID: id, Lines: lines})
}

// ConfirmRevision is Confirm for the cart that the buyer has paid for: of another revision it sells nothing. 1 is before the
// first change.
//
// Refusals: those of Confirm, and PreconditionFailed.
func (c *Client) ConfirmRevision(ctx context.Context, id string, revision int64, lines ...api.Line) (*api.Reservation, error) {
	return c.act(ctx, api.Action{Op: api.ActionConfirm, ID: id, Revision: revision, Lines: lines})
}

// Cancel makes what a reservation holds available again. It is idempotent, and ends one that has expired for good.
//
// Refusals: ReservationConfirmed, ReservationNotFound.
func (c *Client) Cancel(ctx context.Context, id string) (*api.Reservation, error) {
	return c.act(ctx, api.Action{Op: api.ActionCancel, ID: id})
}

// CancelKey is Cancel for who never learned the id: of the reservation that was made with a key, by a buyer if it had one.
func (c *Client) CancelKey(ctx context.Context, key, buyerID string) (*api.Reservation, error) {
	q, err := newPost(reservations+"/cancel", "", &api.CancelKeyRequest{IdempotencyKey: key, BuyerID: buyerID})
	if err != nil {
		return nil, err
	}
	return alone[api.Reservation](ctx, c, "cancel", q)
}

// Extend moves the expiry of a reservation to ttl from now, in whole seconds.
//
// Refusals: ReservationCanceled, ReservationConfirmed, ReservationExpired,
// ReservationNotFound.
func (c *Client) Extend(ctx context.Context, id string, ttl time.Duration) (*api.Reservation, error) {
	return c.act(ctx, api.Action{Op: api.ActionExtend, ID: id, TTLSeconds: int64(ttl / time.Second)})
}

// Change changes an open reservation: what it holds, its buyer, its reference, or how long it lasts. What it keeps
// nobody else can get. With a revision other than 0 only that one is changed; 1 is before the first change. The key
// makes the call idempotent; "" generates one.
//
// Refusals: PreconditionFailed (of another revision), ReservationExpired, ReservationCanceled, ReservationConfirmed,
// ReservationNotFound, for what grows those of Reserve, and for another buyer BuyerCountedElsewhere.
func (c *Client) Change(ctx context.Context, key, id string, revision int64, r api.ChangeRequest) (*api.Reservation, error) {
	if key == "" {
		key = NewKey()
	}
	return c.act(ctx, api.Action{
		Op: api.ActionChange, ID: id, Lines: r.Lines, BuyerID: r.BuyerID, Reference: r.Reference, TTLSeconds: r.TTLSeconds,
		Revision: revision, IdempotencyKey: key,
	})
}

// Exchange gives a confirmed reservation other units instead of some that have not left the house, or more, or fewer: all of it or
// nothing. The key makes the call idempotent; "" generates one.
//
// Refusals: ReservationNotConfirmed, ReservationShipped, LinesExceedReservation, and for the new units those of Reserve.
func (c *Client) Exchange(ctx context.Context, key, id string, r api.ExchangeRequest) (*api.Reservation, error) {
	if key == "" {
		key = NewKey()
	}
	return c.act(ctx, api.Action{Op: api.ActionExchange, ID: id, Lines: r.Lines, InsteadOf: r.InsteadOf, IdempotencyKey: key})
}

// Return makes units of a confirmed reservation available again: some lines, or everything
// left. The key makes the call idempotent; "" generates one. It also works weeks later, with the
// answer that api.LateReturn describes, until ReturnPeriodOver.
//
// Refusals: IdempotencyKeyReused, ReservationNotFound, and those that name the reason.
func (c *Client) Return(ctx context.Context, key, id string, lines ...api.Line) (*api.Reservation, error) {
	return c.ReturnFrom(ctx, key, id, "", lines...)
}

// ReturnFrom is Return with the reservation's buyer. Sales from before the cluster used format 4 need it weeks later, so
// that the units stop counting against the buyer's limit.
func (c *Client) ReturnFrom(ctx context.Context, key, id, buyerID string, lines ...api.Line) (*api.Reservation, error) {
	if key == "" {
		key = NewKey()
	}
	return c.act(ctx, api.Action{Op: api.ActionReturn, ID: id, Lines: lines, BuyerID: buyerID, IdempotencyKey: key})
}

// ReturnAs is Return with all that a request can say: which units come back of a reservation that was shipped in
// part, and whether they are for sale again.
//
// Refusals: as Return, and FromRequired.
func (c *Client) ReturnAs(ctx context.Context, key, id string, r api.ReturnRequest) (*api.Reservation, error) {
	if key == "" {
		key = NewKey()
	}
	return c.act(ctx, api.Action{
		Op: api.ActionReturn, ID: id, Lines: r.Lines, BuyerID: r.BuyerID, IdempotencyKey: key, From: r.From, Disposition: r.Disposition,
		HappenedAt: r.HappenedAt,
	})
}

// Ship tells that units of a confirmed reservation have left the house: some lines, or everything left. With
// lines the key makes the call idempotent; "" generates one. It also works weeks later, like Return.
//
// Refusals: IdempotencyKeyReused, ReservationNotFound, ReturnPeriodOver (without lines), and those that name the reason.
func (c *Client) Ship(ctx context.Context, key, id string, lines ...api.Line) (*api.Reservation, error) {
	return c.ShipAs(ctx, key, id, api.ShipRequest{Lines: lines})
}

// ShipAs is Ship with all that a request can say: when the units left, if that is not now.
func (c *Client) ShipAs(ctx context.Context, key, id string, r api.ShipRequest) (*api.Reservation, error) {
	if key == "" && len(r.Lines) > 0 {
		key = NewKey()
	}
	return c.act(ctx, api.Action{Op: api.ActionShip, ID: id, Lines: r.Lines, IdempotencyKey: key, HappenedAt: r.HappenedAt})
}

func (c *Client) act(ctx context.Context, a api.Action) (r *api.Reservation, err error) {
	k := c.begin(ctx, string(a.Op), a.IdempotencyKey)
	defer k.end()
	err = k.insist(func(k *call) (v verdict) {
		v, r = c.actions.do(k, a)
		return v
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Reservation reads a reservation, including everything that was answered before.
//
// Refusal: ReservationNotFound.
func (c *Client) Reservation(ctx context.Context, id string) (*api.Reservation, error) {
	r := new(api.Reservation)
	return r, c.get(ctx, "reservation", reservations+"/"+url.PathEscape(id), r)
}

// Availability returns whether a SKU is for sale and how many units, at the time named in
// the answer.
//
// Refusal: SKUNotFound.
func (c *Client) Availability(ctx context.Context, sku string) (*api.Availability, error) {
	a := new(api.Availability)
	return a, c.get(ctx, "availability", availability(sku), a)
}

// StrongAvailability is Availability including everything that was answered before. It asks
// every shard.
func (c *Client) StrongAvailability(ctx context.Context, sku string) (*api.Availability, error) {
	a := new(api.Availability)
	return a, c.get(ctx, "availability", availability(sku)+"?consistency=strong", a)
}

func availability(sku string) string { return skuPath(sku) + "/availability" }

// PurchaseToken returns the key for one reservation of a SKU by a buyer, or by nobody in particular: for
// a visitor who is let in. A SKU whose policy says so can only be reserved with such a key.
func (c *Client) PurchaseToken(ctx context.Context, sku, buyerID string) (*api.PurchaseToken, error) {
	r, err := newPost("/v1/tokens", "", &api.PurchaseTokenRequest{SKU: sku, BuyerID: buyerID})
	if err != nil {
		return nil, err
	}
	made := new(api.PurchaseToken)
	return made, c.read(ctx, "purchase token", r, made)
}

// Admission returns how many visitors a waiting room may let in.
//
// Refusal: SKUNotFound.
func (c *Client) Admission(ctx context.Context, sku string) (*api.Admission, error) {
	a := new(api.Admission)
	return a, c.get(ctx, "admission", skuPath(sku)+"/admission", a)
}

func (c *Client) get(ctx context.Context, op, path string, into any) error {
	return c.read(ctx, op, &request{method: http.MethodGet, path: path}, into)
}

// read reads a document.
func (c *Client) read(ctx context.Context, op string, r *request, into any) error {
	k := c.begin(ctx, op, "")
	defer k.end()
	k.reads = true
	return k.insist(func(k *call) verdict {
		r.timeout = k.left()
		v, body := k.once(r)
		if v.kind == done {
			v.take(body, into)
		}
		return v
	})
}

// waitInLine attempts a reservation that may wait for units.
func (k *call) waitInLine(r *api.ReserveRequest) (verdict, *api.Reservation) {
	q, err := newPost(reservations, k.key, r)
	if err != nil {
		return verdict{kind: hopeless, err: err}, nil
	}
	q.timeout = min(time.Until(k.deadline), k.c.attemptTimeout+time.Duration(r.WaitMS)*time.Millisecond, longestTimeout)
	v, body := k.once(q)
	held := new(api.Reservation)
	if v.kind == done {
		v.take(body, held)
	}
	return v, held
}

type reserveLane struct{}

func (reserveLane) single(it api.ReserveBatchItem) (*request, error) {
	return newPost(reservations, it.IdempotencyKey, &it.ReserveRequest)
}

func (reserveLane) batch(items []api.ReserveBatchItem) (*request, error) {
	return newPost(reservations+"/batch", "", &api.ReserveBatchRequest{Reservations: items})
}

type actionLane struct{}

func (actionLane) single(a api.Action) (*request, error) {
	var document any
	switch {
	case a.Op == api.ActionExtend:
		document = &api.ExtendRequest{TTLSeconds: a.TTLSeconds}
	case a.Op == api.ActionChange:
		document = &api.ChangeRequest{Lines: a.Lines, BuyerID: a.BuyerID, Reference: a.Reference, TTLSeconds: a.TTLSeconds}
	case a.Op == api.ActionExchange:
		document = &api.ExchangeRequest{Lines: a.Lines, InsteadOf: a.InsteadOf}
	case a.Op == api.ActionReturn:
		document = &api.ReturnRequest{Lines: a.Lines, BuyerID: a.BuyerID, From: a.From, Disposition: a.Disposition, HappenedAt: a.HappenedAt}
	case a.Op == api.ActionShip:
		document = &api.ShipRequest{Lines: a.Lines, HappenedAt: a.HappenedAt}
	case len(a.Lines) > 0:
		document = &api.ConfirmRequest{Lines: a.Lines}
	}
	r, err := newPost(reservations+"/"+url.PathEscape(a.ID)+"/"+string(a.Op), a.IdempotencyKey, document)
	if err == nil {
		r.ifMatch = a.Revision
	}
	return r, err
}

func (actionLane) batch(actions []api.Action) (*request, error) {
	return newPost(actionsBatch, "", &api.ActionsRequest{Actions: actions})
}
