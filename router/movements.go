package router

import (
	"context"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/plan"
)

// maxParallelMovements limits how many movements of a batch are applied concurrently, like maxParallelCounts.
const maxParallelMovements = 256

// Movement is a client's restock, adjustment or move. Exactly one of its requests is set.
type Movement struct {
	SKU string
	Key string // The client's idempotency key, which is never empty.

	Restock *api.RestockRequest
	Adjust  *api.AdjustRequest
	Move    *api.MoveRequest

	// IsDelivery means that the paperwork of a restock may be late. A restock from a live feed meets no question about its time.
	IsDelivery bool
	Allowed    plan.Allowed

	readAhead anchorReports // See Write.ReadAhead.
}

// MovementOutcome is the outcome of one Movement.
type MovementOutcome struct {
	SKUChangeResult
	Err error
}

// mayCauseShortfall reports whether the ledger records the movement even if its units are not available.
func (m *Movement) mayCauseShortfall() bool {
	return m.Adjust != nil && m.Adjust.AllowNegative && m.Adjust.Delta < 0 || m.Move != nil && m.Move.HappenedAt != 0
}

// addsUnits reports whether any SKU gets units, which includes the target of a move.
func (m *Movement) addsUnits() bool { return m.Adjust == nil || m.Adjust.Delta > 0 }

// RecordMovement records one movement, and waits until buyers see its effect. Besides the errors of Apply, it can return a
// NotFinalized, an UndoneDelivery, and a *Rejection with CodeKeyReused, CodeSKUHasComponents, CodeSKUUntracked,
// CodeTooFewAvailableToRemove or CodeQuantityLimitExceeded.
func (r *Router) RecordMovement(ctx context.Context, m *Movement) (SKUChangeResult, error) {
	outcome := r.applyMovements(ctx, []Movement{*m})[0]
	switch {
	case outcome.Err != nil:
	case m.mayCauseShortfall():
		r.awaitShortfall(ctx, &outcome)
	case m.addsUnits():
		waitForReusedReadsToExpire(ctx)
	}
	return outcome.SKUChangeResult, outcome.Err
}

// RecordMovements is RecordMovement for independent movements. It waits for the other shards only where a shortfall has arisen.
func (r *Router) RecordMovements(ctx context.Context, movements []Movement) []MovementOutcome {
	outcomes := r.applyMovements(ctx, movements)
	var short []*MovementOutcome
	for i := range outcomes {
		if o := &outcomes[i]; o.Err == nil && o.Shortfall > 0 {
			short = append(short, o)
		}
	}
	_ = InParallel(len(short), len(short), func(i int) error {
		r.awaitShortfall(ctx, short[i])
		return nil
	})
	waitForReusedReadsToExpire(ctx)
	return outcomes
}

// awaitShortfall waits until all shards know about the shortfall that a movement may have caused.
func (r *Router) awaitShortfall(ctx context.Context, o *MovementOutcome) {
	effect := r.awaitPolicyVersion(ctx, allocator.SKU(o.SKU), o.internalPolicyVersion)
	effect.Warning = o.Warning
	o.Effect = effect
}

// applyMovements applies movements concurrently, and returns their outcomes in the same order.
func (r *Router) applyMovements(ctx context.Context, movements []Movement) []MovementOutcome {
	outcomes := make([]MovementOutcome, len(movements))
	isSettled := r.settleDeliveriesBeforeFolding(ctx, movements, outcomes)
	var skus []string
	for i := range movements {
		skus = append(skus, movements[i].SKU)
		if move := movements[i].Move; move != nil {
			skus = append(skus, move.ToSKU)
		}
	}
	reports := r.readAhead(ctx, skus)
	_ = InParallel(maxParallelMovements, len(movements), func(i int) error {
		movements[i].readAhead = reports
		if o := &outcomes[i]; !isSettled[i] {
			o.SKUChangeResult, o.Err = r.applyMovement(ctx, &movements[i])
		}
		return nil
	})
	r.settleDeliveries(ctx, movements, outcomes, func(i int) bool { return !isSettled[i] && outcomes[i].mayRepeatDelivery() })
	return outcomes
}

func (r *Router) applyMovement(ctx context.Context, m *Movement) (SKUChangeResult, error) {
	switch {
	case m.Restock != nil:
		return r.applyRestock(ctx, m)
	case m.Adjust != nil:
		return r.applyAdjustment(ctx, m)
	}
	return r.applyMove(ctx, m)
}

// write returns the Write of a movement, without its Send.
func (m *Movement) write(key StoredKey, planned plan.Movement) *Write {
	return &Write{Change: plan.Change{SKU: m.SKU, Movement: &planned, Allowed: m.Allowed}, Key: key, ReadAhead: m.readAhead, LedgerRejects: true}
}

func (r *Router) applyRestock(ctx context.Context, m *Movement) (SKUChangeResult, error) {
	req := m.Restock
	if err := r.CheckMovementTime("/happened_at", req.HappenedAt); err != nil {
		return SKUChangeResult{}, err
	}
	cmd := r.clientRestockCommand(m.SKU, m.Key, req)
	w := m.write(r.keyAtAnchor(m.SKU, m.Key, cmd.Key), plan.Movement{Delta: req.Quantity, HappenedAt: req.HappenedAt, IsDelivery: m.IsDelivery})
	w.Send = func(ctx context.Context, _ *Attempt) (SKUChangeResult, error) {
		return r.proposeAtAnchor(ctx, m.SKU, cmd)
	}
	return r.Apply(ctx, w)
}

func (r *Router) applyAdjustment(ctx context.Context, m *Movement) (SKUChangeResult, error) {
	req := *m.Adjust
	if err := r.checkAdjustment(&req); err != nil {
		return SKUChangeResult{}, err
	}
	cmd := r.adjustCommand(m.SKU, m.Key, &req)
	w := m.write(r.keyAtAnchor(m.SKU, m.Key, cmd.Key), plan.Movement{Delta: req.Delta, HappenedAt: req.HappenedAt, AllowNegative: req.AllowNegative})
	w.Send = func(ctx context.Context, _ *Attempt) (SKUChangeResult, error) {
		res, err := r.proposeAtAnchor(ctx, m.SKU, cmd)
		if req.Delta < 0 && isRejectedWith(err, allocator.CodeKeyReused) {
			// A batch always sets AllowNegative, so the same loss may be stored with the other value. Only that loss is replayed.
			req.AllowNegative = !req.AllowNegative
			return r.proposeAtAnchor(ctx, m.SKU, r.adjustCommand(m.SKU, m.Key, &req))
		}
		return res, err
	}
	return r.Apply(ctx, w)
}
