package router

import (
	"cmp"
	"context"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/router/api"
)

// offerTTL is how long units are held for who has waited for them, unless the request says otherwise: who gets the mail at
// night reads it in the morning.
const offerTTL = allocator.Millis(24 * 3600 * 1000)

// Wait puts a buyer on the waiting list of a SKU. The answer is a reservation that holds nothing until units have come; if
// there are any, it holds them at once. The refusals are those of ReserveAsync, and CodeWaitlistFull.
func (r *reservations) Wait(ctx context.Context, key string, req *api.WaitlistRequest) (res allocator.Result, err error) {
	if err := r.upgraded(); err != nil {
		return res, err
	}
	p, err := r.reserve(&api.ReserveBatchItem{IdempotencyKey: key, ReserveRequest: api.ReserveRequest{
		SKU: req.SKU, Quantity: req.Quantity, BuyerID: req.BuyerID, Reference: req.Reference, TTLSeconds: req.TTLSeconds,
	}})
	if err != nil {
		return res, err
	}
	cmd, err := allocator.DecodeCommand(p.Command)
	if err != nil {
		return res, err
	}
	wait := allocator.Wait(*cmd.(*allocator.Reserve))
	wait.TTL = cmp.Or(wait.TTL, offerTTL)
	wait.Body = r.hash.fingerprint(newBody(domainWait).text(wait.BuyerID).text(wait.Reference).number(int64(wait.TTL)).lines(wait.Lines))
	p.Command = wait.AppendTo(nil)
	res, err = r.askAndWait(ctx, aReservation, p)
	if err == nil {
		r.findPlace(ctx, &res.Reservation)
	}
	return res, err
}

// The anchor hears of who begins to wait at another shard some milliseconds later.
const (
	placeTries = 20
	placePause = 10 * time.Millisecond
)

// findPlace notes where a reservation stands on the waiting list, if that can be found out.
func (r *core) findPlace(ctx context.Context, res *allocator.Reservation) {
	if cmp.Or(res.StatusNow, res.Status) != allocator.StatusWaiting {
		return
	}
	ctx, end, err := r.during(ctx, aRead)
	if err != nil {
		return
	}
	defer end()
	sku := res.Lines[0].SKU
	for range placeTries {
		res.Place, err = r.dispatch.Place(ctx, allocator.Anchor(sku, r.inUse), sku, res.ID)
		if err != nil || res.Place > 0 || !sleep.For(ctx, placePause) {
			return
		}
	}
}
