package bulk

import (
	"context"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/plan"
)

// maxConcurrentDeletes limits the deletes of one round that run at the same time. Each of them reads all shards, and
// more reads would leave the leaders too little time for sales.
const maxConcurrentDeletes = 64

// readBundlesIfDeleting returns the bundles that contain a SKU that one of the tasks may delete.
func (j *job) readBundlesIfDeleting(ctx context.Context, tasks []*skuTask) (bundles router.Bundles, err error) {
	var deletable []string
	for _, t := range tasks {
		if s := &j.steps[t.index]; j.header.Delete && s.isUnfinished() || s.Row.Creates && s.State != stepReverted {
			deletable = append(deletable, t.sku)
		}
	}
	err = router.Retry(ctx, func() (err error) {
		bundles, err = j.router.BundlesContaining(ctx, deletable)
		return err
	})
	return bundles, err
}

// readAndClaimBundles is like readBundlesIfDeleting, and also claims the memory for the bundles.
func (j *job) readAndClaimBundles(ctx context.Context, tasks []*skuTask) (router.Bundles, error) {
	bundles, err := j.readBundlesIfDeleting(ctx, tasks)
	if err != nil {
		return nil, err
	}
	return bundles, j.memory.addBundles(bundles)
}

// deleter deletes the SKUs of one round. It reads the bundles once for all of them, and is safe for concurrent use.
type deleter struct {
	router            *router.Router
	allowed           plan.Allowed
	slots             chan struct{}
	bundleByComponent map[string]string
	bundlesErr        error // The error with which the bundles could not be read. No SKU is deleted then.
}

func (j *job) newDeleter(ctx context.Context, round []*skuTask) deleter {
	bundles, err := j.readBundlesIfDeleting(ctx, round)
	return deleter{
		router:            j.router,
		allowed:           j.allowed,
		slots:             make(chan struct{}, maxConcurrentDeletes),
		bundleByComponent: bundles.ByComponent(),
		bundlesErr:        err,
	}
}

// deleteIf deletes a SKU unless check or the conditions of a single delete reject it. check runs first. It gets the
// SKU's stock, and the name of a bundle that contains the SKU or "".
func (d deleter) deleteIf(ctx context.Context, sku string, check func(stock *router.Stock, bundle string) error) error {
	if d.bundlesErr != nil {
		return d.bundlesErr
	}
	d.slots <- struct{}{}
	defer func() { <-d.slots }()
	_, err := d.router.DeleteSKU(ctx, &router.DeleteRequest{
		SKU:               sku,
		Allowed:           d.allowed,
		BundleByComponent: d.bundleByComponent,
		Check:             func(stock *router.Stock) error { return check(stock, d.bundleByComponent[sku]) },
	})
	return err
}

// deleteAction deletes SKUs. A retry does not delete a SKU that was created again under the same name.
type deleteAction struct {
	deleter
}

func (a deleteAction) plan(ctx context.Context, t *skuTask) error {
	sku, err := a.router.ReadAtAnchor(ctx, t.sku)
	if err == nil {
		t.step.State = stepPlanned
		t.step.Incarnation = sku.Policy.Incarnation
	}
	return err
}

func (a deleteAction) apply(ctx context.Context, t *skuTask) error {
	sku := &plan.State{SKU: t.sku, Stock: new(plan.Stock)}
	err := a.deleteIf(ctx, t.sku, func(stock *router.Stock, bundle string) error {
		sku.Stock, sku.ContainingBundle = stock.PlannedStock(), bundle
		if stock.Anchor.Policy.Incarnation != t.step.Incarnation {
			return errSKUNotFound
		}
		return nil
	})
	switch {
	case err == nil, hasCode(err, allocator.CodeSKUNotFound): // Another attempt may have deleted the SKU.
		t.step.State = stepChanged
	case isRejection(err):
		t.reject(explainObstacles(sku, err))
	default:
		return err
	}
	return nil
}
