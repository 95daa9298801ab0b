package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strconv"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/input"
	"stockade/router/httpapi/problems"
	"stockade/router/stockfile"
)

// importParallel is how many SKUs of an import are changed at the same time: enough to share log entries, few enough to
// leave room for sales.
const importParallel = 1000

// step is what an import does for a row.
type step struct {
	outcome api.ImportOutcome
	count   *api.CountItem        // of a SKU that exists
	put     *router.PutSKURequest // a new SKU, or another policy
	err     error                 // why the row is refused or skipped

	before, after int64 // units on hand of a SKU that exists
}

// present is what there is of a SKU before an import.
type present struct {
	policy   api.PatchSKURequest
	version  uint64
	sums     api.Sums
	shipping bool     // somebody has told of shipments
	asOf     api.Time // log time
}

// prepare finds out what each row would do, and changes nothing.
func (im *importing) prepare() error {
	there, err := im.look()
	if err != nil && (im.dry || im.policy || im.count) {
		return err // else the anchors tell which SKUs exist when they are to create them
	}
	im.steps = make([]step, len(im.file.Rows))
	for i := range im.steps {
		row, s := &im.file.Rows[i], &im.steps[i]
		if s.err = im.wrong(row, there[row.SKU]); s.err == nil {
			if now := there[row.SKU]; now != nil {
				s.err = im.change(s, row, now)
			} else {
				s.err = im.create(s, row)
			}
		}
		if row.Skipped != "" {
			s.outcome = api.ImportSkipped
		} else if s.err != nil {
			s.outcome = api.ImportRefused
		}
	}
	return im.foresee()
}

// foresee asks what will be on hand after counts that say when they were made: units may have come and gone since.
func (im *importing) foresee() error {
	var counts []*api.CountItem
	var of []*step
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.count != nil && s.count.CountedAt != 0 {
			counts, of = append(counts, s.count), append(of, s)
		}
	}
	if counts == nil {
		return nil
	}
	after, err := im.c.Router.AfterCounts(im.c.ctx, counts)
	for i, s := range of {
		if err != nil {
			break
		}
		if s.after = after[i]; s.after == s.before && s.put == nil {
			s.outcome = api.ImportSame
		}
	}
	return err
}

// look reads the SKUs of the file that exist.
func (im *importing) look() (map[string]*present, error) {
	var names []allocator.SKU
	for i := range im.file.Rows {
		if sku := allocator.SKU(im.file.Rows[i].SKU); allocator.ValidSKU(sku) {
			names = append(names, sku)
		}
	}
	there := make(map[string]*present)
	err := im.c.Router.Look(im.c.ctx, names, func(s *router.Stock) {
		p := &s.Anchor.Policy
		there[string(s.Anchor.SKU)] = &present{
			policy:  router.Wanted(s.Anchor),
			version: p.Version, sums: s.Sums(),
			shipping: s.Shipping(), asOf: api.TimeOf(s.AsOf),
		}
	})
	return there, err
}

// wrong says why a row is not taken, whatever it asks for.
func (im *importing) wrong(row *stockfile.Row, now *present) error {
	switch {
	case row.Skipped != "":
		return &router.Invalid{Errors: row.Named([]api.FieldError{api.FieldAt("/sku", "is "+strconv.Quote(row.SKU)+", which is "+row.Skipped)})}
	case len(row.Errors) > 0:
		errs := row.Errors
		if rest, ok := errors.AsType[*router.Invalid](im.rules(row)); ok { // all at once, or the next import would be refused too
			errs = append(errs, rest.Errors...)
		}
		return &router.Invalid{Errors: errs}
	case now != nil && !im.policy && !im.count:
		return &router.Refusal{Code: allocator.CodeSKUExists, SKU: allocator.SKU(row.SKU)}
	}
	return nil
}

// create makes a step of a new SKU.
func (im *importing) create(s *step, row *stockfile.Row) error {
	if row.Units == nil {
		return &router.Invalid{Errors: []api.FieldError{row.WithoutUnits()}}
	}
	if *row.Units < 0 { // as shops have it that sold more than there was
		return &router.Invalid{Errors: row.Named([]api.FieldError{api.FieldAt("/on_hand", fmt.Sprintf("is %d, but a new SKU needs 0 or more", *row.Units))})}
	}
	var want api.ImportSKU
	if err := im.read(row, row.Document(), false, &want); err != nil {
		return err
	}
	put := api.PutSKURequest{OnHand: &want.OnHand, PatchSKURequest: want.PatchSKURequest}
	if errs := put.Validate(); len(errs) > 0 {
		return &router.Invalid{Errors: row.Named(errs)}
	}
	s.outcome, s.put = api.ImportCreated, &router.PutSKURequest{SKU: want.SKU, PutSKURequest: put}
	return nil
}

// rules says what is wrong with the policy that a row has.
func (im *importing) rules(row *stockfile.Row) error {
	if row.Fields == "" {
		return nil
	}
	return im.read(row, row.Patch(), true, new(api.PatchSKURequest))
}

// read reads the JSON that a row has become.
func (im *importing) read(row *stockfile.Row, text []byte, patch bool, into any) error {
	d := input.Document{Patch: patch, Plain: im.c.doc.Plain}
	d.Read(text, into)
	if len(d.Errors) > 0 {
		return &router.Invalid{Errors: row.Named(d.Errors)}
	}
	return nil
}

// change makes a step of what the row says of a SKU that exists.
func (im *importing) change(s *step, row *stockfile.Row, now *present) (err error) {
	s.outcome, s.before, s.after = api.ImportSame, now.sums.OnHand, now.sums.OnHand
	if im.policy && row.Fields != "" {
		policy := now.policy
		if err := im.read(row, row.Patch(), true, &policy); err != nil {
			return err
		}
		if !reflect.DeepEqual(policy, now.policy) {
			s.put = &router.PutSKURequest{SKU: row.SKU, IfMatch: now.version, PutSKURequest: api.PutSKURequest{PatchSKURequest: policy}}
			if errs := s.put.Validate(); len(errs) > 0 {
				return &router.Invalid{Errors: row.Named(errs)}
			}
		}
	}
	if im.count {
		if s.count, err = im.counted(row, now); err != nil {
			return err
		}
	}
	if s.count != nil && s.count.CountedAt == 0 { // else see foresee
		s.after = s.count.Counted - s.count.Booked + now.sums.Booked
	}
	if s.put != nil || s.count != nil {
		s.outcome = api.ImportChanged
	}
	return nil
}

// counted is the count that a row brings; nil: there is none, or it would change nothing.
func (im *importing) counted(row *stockfile.Row, now *present) (*api.CountItem, error) {
	var wrong []api.FieldError // all at once: what helps against one must not lead to the next
	if row.Counted == nil {
		uncounted := row.Uncounted()
		if uncounted == nil {
			return nil, nil
		}
		wrong = append(wrong, *uncounted)
	}
	at := cmp.Or(row.Time, im.countedAt)
	if row.Booked == nil && !im.bookedNow && at == 0 {
		wrong = append(wrong, row.Lacks("booked", "is missing: write the counts into an export, which has it, or say when they were made with counted_at, or booked=now if nothing came in or left since the count"))
	}
	if len(wrong) > 0 {
		return nil, &router.Invalid{Errors: wrong}
	}
	count := api.CountItem{SKU: row.SKU, CountRequest: api.CountRequest{Counted: *row.Counted, Booked: now.sums.Booked}}
	if row.Booked != nil {
		count.Booked = *row.Booked
	} else if at == 0 {
		im.booked = append(im.booked, count.Booked)
	}
	same := count.Counted >= 0 && count.Counted-count.Booked == now.sums.OnHand-now.sums.Booked
	if same && (at == 0 || row.Time == 0 && row.Exported && row.Booked != nil) { // else it is a count, whatever it says
		return nil, nil
	}
	if at == 0 && row.Booked == nil && im.c.Router.Agreed().Format >= format.Facts {
		at = now.asOf
	}
	if at != 0 {
		count.Booked, count.CountedAt = 0, at
	}
	return &count, im.countable(row, now, &count)
}

// countable says why a count can't be brought in.
func (im *importing) countable(row *stockfile.Row, now *present, count *api.CountItem) error {
	switch {
	case count.Counted < 0:
		return &router.Invalid{Errors: row.Named([]api.FieldError{api.FieldAt("/on_hand", "must not be below 0")})}
	case count.CountedAt != 0 && count.CountedAt < now.asOf-api.Time(allocator.CountableFor):
		return &router.Refusal{Code: allocator.CodeCountTooOld, SKU: allocator.SKU(row.SKU)}
	case now.sums.Committed > 0 && !now.shipping:
		return router.ShippingUnknown(row.SKU)
	}
	return nil
}

// do does what the steps say. Counts come first: one that is refused must leave its row's policy as it is.
func (im *importing) do() {
	var counts []api.CountItem
	var of []*step
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.count != nil {
			counts, of = append(counts, *s.count), append(of, s)
		}
	}
	for len(counts) > 0 {
		n := min(len(counts), input.MaxItems)
		done, err := im.c.Router.Counts(im.c.ctx, counts[:n])
		for i, s := range of[:n] {
			if s.err = err; err != nil {
				continue
			}
			if s.err = done[i].Err; s.err == nil {
				s.after = done[i].OnHand
			}
			if s.put != nil && done[i].Short > 0 { // the policy says so to all shards
				s.put.IfMatch = done[i].Version
			}
		}
		counts, of = counts[n:], of[n:]
	}
	for _, bundles := range []bool{false, true} { // components come before what consists of them
		_ = router.InParallel(importParallel, len(im.steps), func(i int) error {
			if s := &im.steps[i]; s.err == nil && s.put != nil && len(s.put.Components) > 0 == bundles {
				_, s.err = im.c.Router.StoreSKU(im.c.ctx, s.put)
			}
			return nil
		})
	}
}

// results tells what became of each row.
func (im *importing) results() []api.ImportResult {
	all := make([]api.ImportResult, len(im.steps))
	for i := range all {
		s, row, r := &im.steps[i], &im.file.Rows[i], &all[i]
		*r = api.ImportResult{Line: row.Lines[0], SKU: row.SKU, Status: http.StatusOK, Outcome: s.outcome}
		if s.outcome == api.ImportCreated {
			r.Status = http.StatusCreated
		}
		if s.err == nil {
			continue
		}
		if s.outcome != api.ImportSkipped {
			r.Outcome = api.ImportRefused
		}
		r.Problem = problems.Describe(s.err, problems.Origin{IDs: im.c.ids, Op: opImport, Keyed: true})
		r.Status = r.Problem.Status
	}
	return all
}
