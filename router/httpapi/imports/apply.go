package imports

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/input"
	"stockade/router/httpapi/problems"
)

// maxParallelSKUs is how many SKUs are changed at the same time: enough to share log entries, few enough to leave room for sales.
const maxParallelSKUs = 1000

// Do does what the steps say. Counts come first: one that is refused must leave its row's policy as it is. Components come before what
// consists of them.
func (im *Import) Do(ctx context.Context) {
	key := rand.Text() // so a step that is tried again is done once
	_ = router.Insist(ctx, func() error {
		for i := range im.steps {
			if s := &im.steps[i]; router.Passing(s.err) {
				s.err = nil
			}
		}
		im.recordCounts(ctx, key)
		for _, bundles := range []bool{false, true} {
			_ = router.InParallel(maxParallelSKUs, len(im.steps), func(i int) error {
				if s := &im.steps[i]; s.err == nil && (s.put != nil && len(s.put.Components) > 0) == bundles {
					s.err = im.applyPutAndRestock(ctx, s, im.File.Rows[i].SKU, key)
				}
				return nil
			})
			if i := slices.IndexFunc(im.steps, func(s step) bool { return router.Passing(s.err) }); i >= 0 {
				im.postponePuts(im.steps[i].err)
				return im.steps[i].err
			}
		}
		return nil
	})
}

// postponePuts leaves the bundles for the next try: their components may be missing.
func (im *Import) postponePuts(cause error) {
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.put != nil {
			s.err = cause
		}
	}
}

// recordCounts brings the counts in.
func (im *Import) recordCounts(ctx context.Context, key string) {
	var pending []*step
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.count != nil {
			pending = append(pending, s)
		}
	}
	for batch := range slices.Chunk(pending, input.MaxItems) {
		counts := make([]router.CountItem, len(batch))
		for i, s := range batch {
			counts[i].CountItem, counts[i].IdempotencyKey = *s.count, key
		}
		outcomes, err := im.Router.Counts(ctx, counts)
		for i, s := range batch {
			if s.err = err; err == nil {
				s.err = outcomes[i].Err
			}
			if s.err != nil {
				continue
			}
			s.count, s.After = nil, outcomes[i].OnHand
			shortfallRaisedVersion := outcomes[i].Short > 0 && im.Router.Agreed().Format < format.Rules
			if s.put != nil && shortfallRaisedVersion {
				s.put.IfMatch = outcomes[i].Version
			}
		}
	}
}

// applyPutAndRestock does the rest of a step.
func (im *Import) applyPutAndRestock(ctx context.Context, s *step, sku, key string) error {
	if s.put != nil {
		s.put.Key = key
		if _, err := im.Router.StoreSKU(ctx, s.put); err != nil {
			return err
		}
		s.put = nil
	}
	if s.restock != nil {
		result, err := im.Router.Restock(ctx, sku, im.Delivery, s.restock)
		if err != nil {
			return err
		}
		if s.restock = nil; result.Replayed && s.Rules == "" && s.Outcome == api.ImportChanged {
			s.Outcome, s.After = api.ImportSame, s.Before
		}
	}
	return nil
}

// Results tells what becomes of each row, or has.
func (im *Import) Results() []api.ImportResult {
	all := make([]api.ImportResult, len(im.steps))
	for i := range all {
		all[i] = im.rowResult(i, &im.steps[i])
	}
	return all
}

// Unfit gives the result of a row that is not taken, whatever there is of its SKU; false: it is no such row.
func (im *Import) Unfit(row int) (api.ImportResult, bool) {
	s := step{err: im.validateRow(im.File.Rows[row])}
	return im.rowResult(row, &s), s.err != nil
}

func (im *Import) rowResult(i int, s *step) api.ImportResult {
	row, r := im.File.Rows[i], s.ImportResult
	if r.Line, r.SKU, r.Status = row.Lines[0], row.SKU, http.StatusOK; r.Outcome == api.ImportCreated {
		r.Status = http.StatusCreated
	}
	if s.err == nil {
		return r
	}
	p := problems.Describe(s.err, problems.Origin{Op: "import_skus", Keyed: true})
	if p.Code == problems.UnknownOutcome {
		p.Detail = "The request timed out, so this row may or may not have been applied. You can safely import the file again, because no row is applied twice."
	}
	if p.Code != allocator.CodeSKUExists.String() { // else it says what differs
		r = api.ImportResult{Line: r.Line, SKU: r.SKU}
	}
	if r.Outcome, r.Status, r.Problem = api.ImportRefused, p.Status, p; row.Skipped != "" {
		r.Outcome = api.ImportSkipped
	}
	return r
}
