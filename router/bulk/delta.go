package bulk

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// maxPlanAge is the age up to which a plan's idempotency key is certain to be retained. It is half of the shortest
// return window. An older plan is canceled and replaced.
const maxPlanAge = 30 * time.Second

const inventoryCountAdvice = "Count the SKU to correct its stock"

// deltaAction adds units to a SKU or removes units from it.
type deltaAction struct {
	router        *router.Router
	jobID         string
	delta         int64
	allowNegative bool
	reference     string
	happenedAt    api.Time
	hasDatedUndo  bool // See jobHeader.HasDatedUndo.
	startedAt     api.Time
	undoStartedAt api.Time
}

func (a deltaAction) plan(_ context.Context, t *skuTask) error {
	t.step.State = stepPlanned
	t.step.PlanVersion++
	return nil
}

// idempotencyKey returns the idempotency key of a plan. The first key is the one that legacy.go uses, so that a
// change of format 5 that was interrupted before it stored any undo data is not applied twice.
func (a deltaAction) idempotencyKey(s *step) string {
	if s.PlanVersion == 1 {
		return "change " + a.jobID
	}
	return "change " + a.jobID + " " + strconv.FormatUint(s.PlanVersion, 10)
}

// apply sends the stock movement and then seals its idempotency key, after which no command with that key can take
// effect. Sealing yields the time of the movement. It also makes a rejection final: the ledger does not store a
// rejected movement, so a concurrent attempt could otherwise still succeed.
func (a deltaAction) apply(ctx context.Context, t *skuTask) error {
	if a.router.LogTime().Sub(t.step.At.Time()) > maxPlanAge {
		return a.cancelPlan(ctx, t)
	}
	_, sendErr := a.send(ctx, t.sku, a.idempotencyKey(&t.step))
	if sendErr != nil && !isRejection(sendErr) {
		return sendErr
	}
	if err := a.cancelPlan(ctx, t); err != nil {
		return err
	}
	applied := t.step.State == stepChanged
	reused := hasCode(sendErr, allocator.CodeKeyReused)
	switch {
	case reused && applied: // The key belongs to an older change that is no longer stored.
		return sendErr
	case reused, applied: // Another attempt has canceled the plan, or the units were moved.
		return nil
	}
	return sendErr
}

func (a deltaAction) cancelPlan(ctx context.Context, t *skuTask) error {
	kind := allocator.KindAdjust
	if a.delta > 0 {
		kind = allocator.KindRestock
	}
	appliedAt, err := a.router.SealKey(ctx, t.sku, a.idempotencyKey(&t.step), kind, t.step.At)
	switch {
	case hasCode(err, allocator.CodeKeyExpired):
		return outcomePurgedError("this change", t.sku, inventoryCountAdvice)
	case err != nil:
		return err
	case appliedAt == 0:
		t.step.State = stepPending
	default:
		t.step.State = stepChanged
		t.step.At = movementTime(a.happenedAt, appliedAt)
	}
	return nil
}

// opposite returns the adjustment that reverts the movement at the given time.
func (a deltaAction) opposite(at api.Time) oppositeMovement {
	return oppositeMovement{
		key: "undo " + a.jobID, originalDelta: a.delta, originalAt: at, skuExistedAt: a.startedAt, undoStartedAt: a.undoStartedAt,
		isDated: a.hasDatedUndo && at == a.happenedAt,
	}
}

func (a deltaAction) revert(ctx context.Context, t *skuTask) error {
	err := a.opposite(t.step.At).send(ctx, a.router, t.sku, &t.commandEffects)
	if err == nil {
		t.step.State = stepReverted
	}
	return err
}

func (a deltaAction) planRevert(u *reversal, s *step) error {
	return a.opposite(movementTime(a.happenedAt, s.At)).addTo(u) // A planned step has the time of its plan.
}

// send restocks a SKU if delta is positive, and adjusts it otherwise.
func (a deltaAction) send(ctx context.Context, sku, key string) (router.SKUChangeResult, error) {
	if a.delta > 0 {
		return a.router.Restock(ctx, sku, key, &api.RestockRequest{Quantity: a.delta, Reference: a.reference, HappenedAt: a.happenedAt})
	}
	return a.router.Adjust(ctx, sku, key, &api.AdjustRequest{
		Delta: a.delta, Reason: cmp.Or(a.reference, "corrected"), AllowNegative: a.allowNegative, HappenedAt: a.happenedAt,
	})
}
