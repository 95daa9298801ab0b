package imports

import (
	"context"
	"crypto/rand"
	"net/http"

	"stockade/router"
	"stockade/router/bulk"
	"stockade/router/problems"
)

// undoRecord connects an import to the bulk job that stores what is needed to undo it.
type undoRecord struct {
	job   *bulk.ImportJob
	steps []*step // The steps that change a SKU, in the order of the job's plans.
	key   string  // The idempotency key with which a retried PUT or count takes effect only once.

	// optional means that the import only creates SKUs, and that some shards were unavailable when it was prepared. It
	// then creates the SKUs of the other shards, even if it cannot store its plans.
	optional  bool
	notStored bool // The import has continued without storing its plans.
}

// CannotUndo returns a sentence that explains why a prepared import cannot be undone, or "" if it can.
func (im *Import) CannotUndo() string {
	if im.undo.notStored {
		return "This import cannot be undone, because part of the cluster was unavailable."
	}
	return im.undoJob().CannotUndo()
}

// StorePlans stores what is needed to undo a prepared import, and returns the ID for that. It returns "" if the import
// changes nothing or cannot be undone. It must succeed before Apply is called.
func (im *Import) StorePlans(ctx context.Context) (id string, err error) {
	im.undo.key = rand.Text()
	id, err = im.undoJob().Start(ctx, im.undo.key, im.RestockReference)
	if im.undo.optional && router.IsTransient(err) {
		im.undo.notStored = true
		return "", nil
	}
	return id, err
}

// undoJob returns the job for the prepared steps. The first call creates it.
func (im *Import) undoJob() *bulk.ImportJob {
	if im.undo.job != nil {
		return im.undo.job
	}
	var plans []bulk.RowPlan
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.pendingCommandCount() > 0 {
			plans = append(plans, s.rowPlan(im.File.Rows[i].SKU))
			im.undo.steps = append(im.undo.steps, s)
		}
	}
	im.undo.job = bulk.NewImportJob(im.Router, plans)
	return im.undo.job
}

func (s *step) rowPlan(sku string) bulk.RowPlan {
	plan := bulk.RowPlan{SKU: sku, Put: s.put, Counts: s.count != nil}
	if s.current != nil {
		plan.Current = &bulk.ExistingSKU{
			Policy: &s.current.Settings, Incarnation: s.current.Incarnation, Counts: s.current.Counts,
		}
	}
	if s.restock != nil {
		plan.Delivered = s.restock.Quantity
		plan.HappenedAt = s.restock.HappenedAt
		plan.Delivery = s.delivery
	}
	return plan
}

// storeOutcomes stores which commands Apply has applied.
func (im *Import) storeOutcomes(ctx context.Context) {
	outcomes := make([]bulk.RowOutcome, len(im.undo.steps))
	for i, s := range im.undo.steps {
		outcomes[i] = s.applied
		outcomes[i].Unsettled = s.applied.Unsettled || s.err != nil && !isFinal(s.err)
	}
	im.undo.job.Finish(ctx, outcomes)
}

// isFinal reports whether an error proves that the command of a row was not applied, and never will be.
func isFinal(err error) bool {
	problem := problems.Describe(err, problems.Origin{Op: "import_skus", SafeToRetry: true})
	return !problem.Retryable && problem.Status < http.StatusInternalServerError
}
