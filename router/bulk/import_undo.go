package bulk

import (
	"cmp"
	"context"
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// importReverter undoes the rows of an import.
//
//	Part of a row  Its undo                                   Unless
//	creation       deletes the SKU                            the SKU has been used, in which case it is paused
//	delivery       removes the units, even into a shortfall   a count has replaced an undated one, or the SKU is deleted
//	count          restores the stock, with later movements   the SKU has been counted since
//	policy         restores the previous values               one of the same fields has been edited since
type importReverter struct {
	job *job
	deleter
}

// key returns the idempotency key of the import's PUTs and counts.
func (r importReverter) key() string { return r.job.header.Fingerprint }

func (r importReverter) delivery(s *step) router.Delivery {
	return router.Delivery{Reference: r.job.header.Reference, Revision: s.Row.DeliveryRevision, HasUpperCaseKey: s.Row.HasUpperCaseKey}
}

// oppositeOfDelivery returns the adjustment that reverts the restock of a row.
func (r importReverter) oppositeOfDelivery(s *step) oppositeMovement {
	opposite := oppositeMovement{
		key:           r.delivery(s).UndoKey(),
		originalDelta: s.Row.Delivered,
		originalAt:    movementTime(s.Row.HappenedAt, cmp.Or(s.Row.DeliveredAt, s.At)),
		skuExistedAt:  r.job.startedAt,
		undoStartedAt: r.job.undoStartedAt,
	}
	opposite.isDated = r.job.header.HasDatedUndo && opposite.originalAt == s.Row.HappenedAt
	if s.Row.Creates {
		opposite.skuExistedAt = s.At
	}
	return opposite
}

func (r importReverter) policyEdit() editAction {
	return editAction{r.job, rulesEdit{router: r.router}}
}

func (r importReverter) cancelPlan(ctx context.Context, t *skuTask) error {
	outcome, err := r.sealKeys(ctx, t.sku, &t.step)
	if hasCode(err, allocator.CodeKeyExpired) {
		return outcomePurgedError("the import", t.sku, "Check the SKU's stock and settings")
	}
	if err == nil {
		t.step.keepAppliedParts(outcome)
	}
	return err
}

// sealKeys prevents the commands of a planned row from taking effect, and returns which of them already have.
func (r importReverter) sealKeys(ctx context.Context, sku string, s *step) (outcome RowOutcome, err error) {
	if s.Row.Creates {
		// A row restocks only after it has created its SKU, so there is nothing else to seal if that has not happened.
		outcome.PutAt, err = r.sealCreation(ctx, sku, s)
		if err != nil || outcome.PutAt == 0 {
			return outcome, err
		}
	}
	if s.After != "" {
		outcome.PutAt, err = r.router.SealKey(ctx, sku, r.key(), allocator.KindPutSKU, s.At)
		if err != nil {
			return outcome, err
		}
	}
	if s.Row.Counts {
		countedAt, err := r.router.SealKey(ctx, sku, r.key(), allocator.KindInventoryCount, s.At)
		outcome.Counted = countedAt != 0
		return outcome, err
	}
	if s.Row.Delivered != 0 {
		outcome.RestockedAt, err = r.sealDelivery(ctx, sku, s)
	}
	return outcome, err
}

// sealCreation returns the time at which a row created its SKU, or zero if it has not or the SKU no longer exists.
func (r importReverter) sealCreation(ctx context.Context, sku string, s *step) (api.Time, error) {
	appliedAt, err := r.router.SealKey(ctx, sku, r.key(), allocator.KindPutSKU, s.At)
	if err != nil || appliedAt == 0 {
		return 0, err
	}
	created, err := r.router.ReadAtAnchor(ctx, sku) // SealKey may no longer know the exact time.
	return api.Time(created.Created), err
}

// sealDelivery returns the time at which a row restocked its SKU, or zero if it has not. Imports with the same
// reference share the key, so a restock with another quantity is not that of this row.
func (r importReverter) sealDelivery(ctx context.Context, sku string, s *step) (api.Time, error) {
	delivery := r.delivery(s)
	appliedAt, err := r.router.SealKey(ctx, sku, delivery.Key(), allocator.KindRestock, s.At)
	if err != nil || appliedAt == 0 {
		return 0, err
	}
	current, err := r.router.FindDeliveries(ctx, []router.DeliveryLine{{SKU: sku, Reference: delivery.Reference, Quantity: s.Row.Delivered}})
	if err != nil || current[0].Delivery != delivery || !current[0].SameQuantity {
		return 0, err
	}
	return appliedAt, nil
}

// revert reverts each part of a row that it may. Units are removed before the policy is restored, because the previous
// policy may put the SKU on sale. For the opposite reason, revertCount restores the policy before it adds units.
func (r importReverter) revert(ctx context.Context, t *skuTask) error {
	parts := []transition{r.revertDelivery, r.revertCount, r.revertPolicy}
	if t.step.Row.Creates {
		parts = []transition{r.revertCreation}
	}
	original := t.step
	var rejection error
	for _, revertPart := range parts {
		err := revertPart(ctx, t)
		if err != nil && reasonFor(t.sku, err).retryable {
			return err
		}
		rejection = cmp.Or(rejection, err)
	}
	t.rejection = rejection
	if rejection == nil {
		t.step = step{SKUIndex: t.index, State: stepReverted, Before: original.Before, After: original.After}
		t.step.Row.Creates = original.Row.Creates
	}
	return nil
}

func (r importReverter) planRevert(u *reversal, s *step) error {
	if s.Row.Creates {
		return r.planDeleteOrKeep(u, s)
	}
	stockErr := r.planRevertOfStock(u, s)
	if s.After == "" {
		return stockErr
	}
	return cmp.Or(stockErr, r.policyEdit().planRevert(u, s))
}

func (r importReverter) planRevertOfStock(u *reversal, s *step) error {
	switch anchor := u.stock.Anchor; {
	case s.Row.Delivered != 0:
		return r.oppositeOfDelivery(s).addTo(u)
	case s.Row.Counts:
		needed, err := r.countNeedsRevert(anchor, s)
		if !needed {
			return err
		}
		u.change.RevertedUnits = int64(s.Row.CountsBefore.Correction - anchor.Counts.Correction)
	}
	return nil
}

func (r importReverter) revertDelivery(ctx context.Context, t *skuTask) error {
	if t.step.Row.Delivered == 0 {
		return nil
	}
	err := r.oppositeOfDelivery(&t.step).send(ctx, r.router, t.sku, &t.commandEffects)
	if err == nil {
		t.step.Row.Delivered = 0
	}
	return err
}

func (r importReverter) revertCount(ctx context.Context, t *skuTask) error {
	if !t.step.Row.Counts {
		return nil
	}
	err := retryWithFreshSKU(ctx, r.router, t, func(sku *allocator.BucketReport) error {
		needed, err := r.countNeedsRevert(sku, &t.step)
		if !needed {
			if err == nil { // An earlier attempt has reverted the count, but its result was lost.
				t.shortfall = int64(sku.Shortfall())
			}
			return err
		}
		addedUnits := int64(t.step.Row.CountsBefore.Correction - sku.Counts.Correction)
		if addedUnits > 0 {
			// revert tries again after a rejection, because the previous safety stock may need the added units.
			if err := r.revertPolicy(ctx, t); err != nil && reasonFor(t.sku, err).retryable {
				return err
			}
		}
		t.sentRevert = true
		result, err := r.router.UndoCount(ctx, t.sku, r.router.CountUndoFor(t.sku, r.key(), t.step.Row.CountsBefore))
		t.recordStockChange(&result, addedUnits)
		return err
	})
	if err == nil {
		t.step.Row.Counts = false
	}
	return err
}

// countNeedsRevert reports whether the count of a row is still in effect. It returns false and an error if the undo may
// not revert the count.
func (r importReverter) countNeedsRevert(sku *allocator.BucketReport, s *step) (bool, error) {
	name := string(sku.SKU)
	undo := r.router.CountUndoFor(name, r.key(), s.Row.CountsBefore)
	switch {
	case sku.Policy.Incarnation != s.Incarnation:
		return false, recreatedError(name)
	case sku.Counts.Chain == undo.Restore.Chain:
		return false, nil
	case sku.Counts.Chain != undo.IfChain:
		return false, countSupersededError(name)
	}
	return true, nil
}

func (r importReverter) revertPolicy(ctx context.Context, t *skuTask) error {
	if t.step.After == "" {
		return nil
	}
	err := r.policyEdit().revert(ctx, t)
	if err == nil {
		t.step.State = stepChanged // The stock may not have been reverted.
		t.step.Before, t.step.After = "", ""
	}
	return err
}

// revertCreation deletes the SKU that a row has created, if it may. Deleting a SKU releases its idempotency keys, so a
// delayed retry of the row could create it again. revertCreation therefore seals the row's key afterward, and starts
// over if such a retry was faster.
func (r importReverter) revertCreation(ctx context.Context, t *skuTask) error {
	for range maxConflictRetries {
		if err := r.deleteOrKeep(ctx, t); err != nil {
			return err
		}
		createdAt, err := r.sealCreation(ctx, t.sku, &t.step)
		switch {
		case hasCode(err, allocator.CodeKeyExpired): // No retry is delayed for a whole return window.
			return nil
		case err != nil || createdAt == 0:
			return err
		}
		t.step.At = createdAt
	}
	return contendedError(t.sku)
}

// deleteOrKeep deletes a SKU that the import has created. It pauses the SKU first, so that no reservation can arrive
// between the check and the delete. A SKU that it may not delete stays paused.
func (r importReverter) deleteOrKeep(ctx context.Context, t *skuTask) error {
	err := retryWithFreshSKU(ctx, r.router, t, func(sku *allocator.BucketReport) error {
		switch {
		case wasCreatedAgain(sku, &t.step):
			return errSKUNotFound
		case sku.Policy.Paused:
			return nil
		case t.step.Row.Kept:
			return resumedAfterUndoError(t.sku)
		}
		t.sentRevert = true
		result, err := r.router.PauseByJob(ctx, sku, r.job.id)
		t.shardAcks = result.Effect
		return err
	})
	if err == nil {
		err = r.deleteIf(ctx, t.sku, func(stock *router.Stock, bundle string) error {
			if wasCreatedAgain(stock.Anchor, &t.step) {
				return errSKUNotFound
			}
			err := checkUnused(stock, bundle, &t.step)
			t.sentRevert = t.sentRevert || err == nil
			return err
		})
	}
	if err == nil || hasCode(err, allocator.CodeSKUNotFound) {
		return nil
	}
	if reasonFor(t.sku, err).retryable {
		return err
	}
	return cmp.Or(r.keep(ctx, t), notDeletableError(t.sku, err))
}

// keep reverts the delivery of a created SKU that the undo may not delete. It returns only temporary errors, because the
// reason for keeping the SKU already tells the user to check its stock.
func (r importReverter) keep(ctx context.Context, t *skuTask) error {
	if t.step.Row.Kept { // If the first undo has left the units, the user may have removed them since.
		return nil
	}
	if err := r.revertDelivery(ctx, t); err != nil && reasonFor(t.sku, err).retryable {
		return err
	}
	t.step.Row.Kept = true
	return nil
}

func (r importReverter) planDeleteOrKeep(u *reversal, s *step) error {
	switch {
	case wasCreatedAgain(u.stock.Anchor, s):
		return nil
	case s.Row.Kept && !u.stock.Anchor.Policy.Paused:
		return resumedAfterUndoError(u.change.SKU)
	}
	u.change.Paused = new(true)
	err := checkUnused(u.stock, u.containingBundle, s)
	u.change.Delete = err == nil
	if !u.change.Delete && !s.Row.Kept && s.Row.Delivered != 0 {
		opposite := r.oppositeOfDelivery(s)
		opposite.skuExistedAt = api.Time(u.stock.Anchor.Created) // A planned row has an earlier time.
		_ = opposite.addTo(u)                                    // Like keep, ignore a rejection.
	}
	return err
}

// wasCreatedAgain reports whether a SKU has replaced the one that a row created. It returns false for a planned row,
// which does not know when it created the SKU.
func wasCreatedAgain(sku *allocator.BucketReport, s *step) bool {
	return s.State != stepPlanned && api.Time(sku.Created) > s.At
}

// checkUnused returns an error if deleting a SKU that a row has created would lose more than the row has added. bundle
// is a bundle that contains the SKU, or "".
func checkUnused(stock *router.Stock, bundle string, s *step) error {
	sku := string(stock.Anchor.SKU)
	levels := stock.TotalLevels()
	hasShippedOrWaiting := func(b allocator.BucketReport) bool { return b.Shipped != 0 || b.WaitlistEntries > 0 }
	switch {
	case levels.Reserved+levels.Committed > 0 || slices.ContainsFunc(stock.Cut, hasShippedOrWaiting):
		return keptError(sku, s, "has reservations, sales or a waitlist")
	case levels.Booked != s.Row.InitialUnits+s.Row.Delivered || stock.Anchor.Counts.Chain != 0:
		return keptError(sku, s, "was restocked, adjusted or counted after the import")
	case bundle != "":
		return keptError(sku, s, "is a component of the bundle "+bundle)
	}
	return nil
}
