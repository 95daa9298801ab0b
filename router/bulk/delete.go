package bulk

import (
	"context"
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
)

// maxConcurrentDeletes limits the deletes of one round that run at the same time. Each of them reads all shards, and
// more reads would leave the leaders too little time for sales.
const maxConcurrentDeletes = 64

// bundleIndex contains the components of each bundle.
type bundleIndex map[string][]api.Component

// readBundlesIfDeleting returns the bundles of the cluster, or nil if none of the tasks may delete its SKU.
func (j *job) readBundlesIfDeleting(ctx context.Context, tasks []*skuTask) (index bundleIndex, err error) {
	mayDelete := func(t *skuTask) bool {
		s := &j.steps[t.index]
		return j.header.Delete && s.isUnfinished() || s.Row.Creates && s.State != stepReverted
	}
	if !slices.ContainsFunc(tasks, mayDelete) {
		return nil, nil
	}
	err = router.Retry(ctx, func() (err error) {
		index, err = j.router.ComponentsByBundle(ctx)
		return err
	})
	return index, err
}

// readAndClaimBundles is like readBundlesIfDeleting, and also claims the memory for the bundles.
func (j *job) readAndClaimBundles(ctx context.Context, tasks []*skuTask) (bundleIndex, error) {
	bundles, err := j.readBundlesIfDeleting(ctx, tasks)
	if err != nil {
		return nil, err
	}
	return bundles, j.memory.addBundles(bundles)
}

// bundleByComponent returns for each component the first bundle, by name, that contains it.
func (index bundleIndex) bundleByComponent() map[string]string {
	bundles := make(map[string]string)
	for bundle, components := range index {
		for _, c := range components {
			if other, known := bundles[c.SKU]; !known || bundle < other {
				bundles[c.SKU] = bundle
			}
		}
	}
	return bundles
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
		bundleByComponent: bundles.bundleByComponent(),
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
	return d.router.DeleteSKUIf(ctx, sku, func(stock *router.Stock) error {
		bundle := d.bundleByComponent[sku]
		if err := check(stock, bundle); err != nil {
			return err
		}
		return d.router.CheckDeletion(stock, d.allowed, func() error {
			if bundle == "" {
				return nil
			}
			return &router.ComponentInUse{SKU: stock.Anchor.SKU, Bundle: allocator.SKU(bundle)}
		})
	})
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
	err := a.deleteIf(ctx, t.sku, func(stock *router.Stock, _ string) error {
		if stock.Anchor.Policy.Incarnation != t.step.Incarnation {
			return errSKUNotFound
		}
		return nil
	})
	switch {
	case err == nil, hasCode(err, allocator.CodeSKUNotFound): // Another attempt may have deleted the SKU.
		t.step.State = stepChanged
	case isRejection(err):
		t.reject(notDeletableError(t.sku, err))
	default:
		return err
	}
	return nil
}
