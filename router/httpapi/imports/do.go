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

// parallel is how many SKUs are changed at the same time: enough to share log entries, few enough to leave room for sales.
const parallel = 1000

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
		im.count(ctx, key)
		for _, bundles := range []bool{false, true} {
			_ = router.InParallel(parallel, len(im.steps), func(i int) error {
				if s := &im.steps[i]; s.err == nil && (s.put != nil && len(s.put.Components) > 0) == bundles {
					s.err = im.finish(ctx, s, im.File.Rows[i].SKU, key)
				}
				return nil
			})
			if i := slices.IndexFunc(im.steps, func(s step) bool { return router.Passing(s.err) }); i >= 0 {
				im.postpone(im.steps[i].err)
				return im.steps[i].err
			}
		}
		return nil
	})
}

// postpone leaves the bundles for the next try: their components may be missing.
func (im *Import) postpone(why error) {
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.put != nil {
			s.err = why
		}
	}
}

// count brings the counts in.
func (im *Import) count(ctx context.Context, key string) {
	var all []*step
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.count != nil {
			all = append(all, s)
		}
	}
	for part := range slices.Chunk(all, input.MaxItems) {
		counts := make([]router.CountItem, len(part))
		for i, s := range part {
			counts[i].CountItem, counts[i].IdempotencyKey = *s.count, key
		}
		done, err := im.Router.Counts(ctx, counts)
		for i, s := range part {
			if s.err = err; err == nil {
				s.err = done[i].Err
			}
			if s.err != nil {
				continue
			}
			s.count, s.After = nil, done[i].OnHand
			shortfallRaisedVersion := done[i].Short > 0 && im.Router.Agreed().Format < format.Rules
			if s.put != nil && shortfallRaisedVersion {
				s.put.IfMatch = done[i].Version
			}
		}
	}
}

// finish does the rest of a step.
func (im *Import) finish(ctx context.Context, s *step, sku, key string) error {
	if s.put != nil {
		s.put.Key = key
		if _, err := im.Router.StoreSKU(ctx, s.put); err != nil {
			return err
		}
		s.put = nil
	}
	if s.delivered != nil {
		done, err := im.Router.Restock(ctx, sku, im.Delivery, s.delivered)
		if err != nil {
			return err
		}
		if s.delivered = nil; done.Replayed && s.Rules == "" && s.Outcome == api.ImportChanged {
			s.Outcome, s.After = api.ImportSame, s.Before
		}
	}
	return nil
}

// Results tells what becomes of each row, or has.
func (im *Import) Results() []api.ImportResult {
	all := make([]api.ImportResult, len(im.steps))
	for i := range all {
		all[i] = im.result(i, &im.steps[i])
	}
	return all
}

// Unfit gives the result of a row that is not taken, whatever there is of its SKU; false: it is no such row.
func (im *Import) Unfit(row int) (api.ImportResult, bool) {
	s := step{err: im.wrong(im.File.Rows[row])}
	return im.result(row, &s), s.err != nil
}

func (im *Import) result(i int, s *step) api.ImportResult {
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
