// Package imports does what a stock file says: each row becomes a step, the steps are a plan that can be looked at, and then they
// are done. It also writes the files that an import reads.
package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/input"
	"stockade/router/httpapi/problems"
	"stockade/router/stockfile"
)

// Parameters say what shall be done with the rows of a file.
var Parameters = []string{"dry_run", "existing", "booked", "counted_at", "delivery", "paused", "opens_at"}

// Import is what shall be done with a file. Without a Router it can only tell what is wrong with rows, and sum results up.
type Import struct {
	Router *router.Router
	File   *stockfile.File
	Plain  bool // see input.Document

	Policy, Count bool     // of SKUs that exist: what is changed
	BookedNow     bool     // nothing came in or left since the count
	CountedAt     api.Time // of the rows without a time of their own; 0: they need booked
	Delivery      string   // its reference, if the units have come in
	Paused        bool     // new SKUs are
	OpensAt       api.Time // of new SKUs without a time of their own

	assumedBooked []int64 // what BookedNow stands for, of each row with a count
	steps         []step  // by row
}

// New makes an import of its parameters, each of which is valid, and says which of them don't go together.
func New(parameter func(name string) string) (im *Import, conflicts []api.FieldError) {
	existing := parameter("existing")
	im = &Import{
		Policy: strings.Contains(existing, "policy"), Count: strings.Contains(existing, "count"), BookedNow: parameter("booked") != "",
		Delivery: cmp.Or(strings.TrimSpace(parameter("delivery")), parameter("delivery")), Paused: parameter("paused") == "1" || parameter("paused") == "true",
	}
	_ = im.CountedAt.UnmarshalText([]byte(parameter("counted_at"))) // or there is none
	im.CountedAt = input.MovementTime(im.CountedAt, parameter("counted_at"))
	_ = im.OpensAt.UnmarshalText([]byte(parameter("opens_at")))
	if im.Count && im.Delivery != "" {
		conflicts = append(conflicts, api.FieldError{Parameter: "delivery", Detail: "cannot be combined with existing=count, because a file is either a restock or an inventory count"})
	}
	return im, conflicts
}

// Read reads the file as the parameters choose. See stockfile.Read.
func (im *Import) Read(file io.Reader, parameter func(name string) string, o stockfile.Options) (err error) {
	o.Chosen, o.Delivery = make(map[string]string), im.Delivery != ""
	for _, name := range stockfile.Parameters {
		o.Chosen[name] = parameter(name)
	}
	im.File, err = stockfile.Read(file, o)
	return err
}

// step is what an import does for a row. What is done of it is nil.
type step struct {
	api.ImportResult
	count   *api.CountItem        // of a SKU that exists
	put     *router.PutSKURequest // a new SKU, or another policy
	restock *api.RestockRequest
	err     error // why the row is refused or skipped
}

// currentSKU is what there is of a SKU before an import.
type currentSKU struct {
	policy       api.PatchSKURequest
	version      uint64
	paused       bool
	levels       api.Sums
	hasShipments bool     // somebody has told of shipments
	asOf         api.Time // log time
}

// Prepare finds out what each row would do, and changes nothing.
func (im *Import) Prepare(ctx context.Context, dryRun bool) error {
	var existing map[string]*currentSKU
	err := router.Insist(ctx, func() (err error) { existing, err = im.readExistingSKUs(ctx); return err })
	if err != nil && (dryRun || im.updatesExisting()) {
		return err // else the anchors tell which SKUs exist when they are to create them
	}
	im.steps = make([]step, len(im.File.Rows))
	for i := range im.steps {
		row, s := im.File.Rows[i], &im.steps[i]
		if s.err = im.validateRow(row); s.err != nil {
			continue
		}
		if current := existing[row.SKU]; current != nil {
			s.err = im.planUpdate(s, row, current)
		} else {
			s.err = im.planCreate(s, row)
		}
		if im.Delivery != "" && s.err == nil {
			s.err = im.planRestock(s, row, existing[row.SKU])
		}
	}
	return router.Insist(ctx, func() error { return cmp.Or(im.previewTimedCounts(ctx), im.checkRepeatedRestocks(ctx)) })
}

// updatesExisting reports whether SKUs that exist are changed.
func (im *Import) updatesExisting() bool { return im.Policy || im.Count || im.Delivery != "" }

// planRestock adds the units of a row to what its step does. A new SKU begins without them, so that the delivery is known for it too.
func (im *Import) planRestock(s *step, row *stockfile.Row, current *currentSKU) error {
	switch {
	case row.Units == nil:
		return &router.Invalid{Errors: []api.FieldError{row.WithoutUnits()}}
	case *row.Units < 0 || *row.Units > int64(allocator.MaxQuantity):
		return &router.Invalid{Errors: row.Named([]api.FieldError{api.FieldAt("/on_hand", fmt.Sprintf("is %d, but a restock quantity must be 0 to %d", *row.Units, allocator.MaxQuantity))})}
	case *row.Units == 0:
		return nil
	case current == nil && s.put.SafetyStock > 0:
		return &router.Invalid{Errors: row.Named([]api.FieldError{api.FieldAt("/safety_stock", "cannot be set by a restock that creates the SKU: leave it empty, and set it after the import")})}
	case current == nil:
		*s.put.OnHand = 0
	case len(current.policy.Components) > 0:
		return &router.Refusal{Code: allocator.CodeSKUComposed, SKU: allocator.SKU(row.SKU)}
	}
	s.restock = &api.RestockRequest{Quantity: *row.Units, Reference: im.Delivery}
	return nil
}

// checkRepeatedRestocks asks of which SKUs the delivery was told before.
func (im *Import) checkRepeatedRestocks(ctx context.Context) error {
	var lines []allocator.Line
	var steps []*step
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.restock != nil {
			lines, steps = append(lines, allocator.Line{SKU: allocator.SKU(im.File.Rows[i].SKU), Quantity: allocator.Quantity(s.restock.Quantity)}), append(steps, s)
		}
	}
	if lines == nil {
		return nil
	}
	keyUsed, sameQuantity, err := im.Router.Delivered(ctx, im.Delivery, lines)
	for i := 0; i < len(steps) && err == nil; i++ {
		switch s := steps[i]; {
		case sameQuantity[i]:
			s.restock = nil
		case keyUsed[i]:
			s.err = &problems.Error{Code: allocator.CodeKeyReused.String(), Detail: fmt.Sprintf("SKU %s was already restocked under the reference %q with a quantity other than %d. "+
				"Import the difference under a new reference, or adjust the stock", lines[i].SKU, im.Delivery, lines[i].Quantity)}
		case s.Outcome != api.ImportCreated:
			s.Outcome, s.After = api.ImportChanged, s.Before+s.restock.Quantity
		}
	}
	return err
}

// previewTimedCounts asks what will be on hand after counts that say when they were made: units may have come and gone since.
func (im *Import) previewTimedCounts(ctx context.Context) error {
	var counts []*api.CountItem
	var steps []*step
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.count != nil && s.count.CountedAt != 0 {
			counts, steps = append(counts, s.count), append(steps, s)
		}
	}
	if counts == nil {
		return nil
	}
	after, err := im.Router.AfterCounts(ctx, counts)
	for i, s := range steps {
		if err != nil {
			break
		}
		if s.After = after[i]; s.After == s.Before && s.put == nil {
			s.Outcome = api.ImportSame
		}
	}
	return err
}

// readExistingSKUs reads the SKUs of the file that exist.
func (im *Import) readExistingSKUs(ctx context.Context) (map[string]*currentSKU, error) {
	var names []allocator.SKU
	for i := range im.File.Rows {
		if sku := allocator.SKU(im.File.Rows[i].SKU); allocator.ValidSKU(sku) {
			names = append(names, sku)
		}
	}
	existing := make(map[string]*currentSKU)
	err := im.Router.Look(ctx, names, func(s *router.Stock) {
		p := &s.Anchor.Policy
		existing[string(s.Anchor.SKU)] = &currentSKU{
			policy:  router.Wanted(s.Anchor),
			version: p.PublicVersion(), paused: p.Paused, levels: s.Sums(),
			hasShipments: s.Shipping(), asOf: api.TimeOf(s.AsOf),
		}
	})
	return existing, err
}

// validateRow says why a row is not taken, whatever there is of its SKU.
func (im *Import) validateRow(row *stockfile.Row) error {
	switch {
	case row.Skipped != "":
		return &router.Invalid{Errors: row.Named([]api.FieldError{api.FieldAt("/sku", "is "+strconv.Quote(row.SKU)+", which was skipped because the row is "+row.Skipped)})}
	case len(row.Errors) > 0:
		errs := row.Errors
		if rest, ok := errors.AsType[*router.Invalid](im.decodeRow(row, row.Patch(), true, new(api.PatchSKURequest))); ok { // all at once, or the next import would be refused too
			errs = append(errs, rest.Errors...)
		}
		return &router.Invalid{Errors: errs}
	}
	return nil
}

// planCreate makes a step of a new SKU.
func (im *Import) planCreate(s *step, row *stockfile.Row) error {
	if row.Units == nil {
		return &router.Invalid{Errors: []api.FieldError{row.WithoutUnits()}}
	}
	if *row.Units < 0 { // as shops have it that sold more than there was
		return &router.Invalid{Errors: row.Named([]api.FieldError{api.FieldAt("/on_hand", fmt.Sprintf("is %d, but the stock of a new SKU must not be negative", *row.Units))})}
	}
	var want api.ImportSKU
	if err := im.decodeRow(row, row.Finished(nil, false), false, &want); err != nil {
		return err
	}
	want.SaleStartsAt = cmp.Or(want.SaleStartsAt, im.OpensAt)
	put := api.PutSKURequest{OnHand: &want.OnHand, PatchSKURequest: want.PatchSKURequest}
	if errs := put.Validate(); len(errs) > 0 {
		return &router.Invalid{Errors: row.Named(errs)}
	}
	s.put = &router.PutSKURequest{SKU: want.SKU, Paused: im.Paused, PutSKURequest: put}
	want.Metadata = nil // it may be large, and the name is told by itself
	s.ImportResult = api.ImportResult{Outcome: api.ImportCreated, After: want.OnHand, Paused: im.Paused, Rules: router.Difference(new(api.PatchSKURequest), &want.PatchSKURequest)}
	if want.SaleStartsAt > api.TimeOf(time.Now()) {
		s.OpensAt = want.SaleStartsAt
	}
	return nil
}

// decodeRow reads the JSON that a row has become.
func (im *Import) decodeRow(row *stockfile.Row, text []byte, patch bool, into any) error {
	d := input.Document{Patch: patch, Plain: im.Plain}
	d.Read(text, into)
	if len(d.Errors) > 0 {
		return &router.Invalid{Errors: row.Named(d.Errors)}
	}
	return nil
}

// planUpdate makes a step of what the row says of a SKU that exists.
func (im *Import) planUpdate(s *step, row *stockfile.Row, current *currentSKU) (err error) {
	s.Outcome, s.Before, s.After = api.ImportSame, current.levels.OnHand, current.levels.OnHand
	policy := current.policy
	if !im.updatesExisting() { // the refusal tells whether it is as it would be created
		policy.SaleStartsAt, s.Paused = cmp.Or(im.OpensAt, policy.SaleStartsAt), current.paused
	}
	if im.Policy || !im.updatesExisting() {
		err = im.decodeRow(row, row.Patch(), true, &policy)
		s.Rules = router.Difference(&current.policy, &policy)
	}
	switch {
	case !im.updatesExisting():
		return &router.Refusal{Code: allocator.CodeSKUExists, SKU: allocator.SKU(row.SKU)}
	case err != nil:
		return err
	case s.Rules != "":
		s.put = &router.PutSKURequest{SKU: row.SKU, IfMatch: current.version, PutSKURequest: api.PutSKURequest{PatchSKURequest: policy}}
		if errs := s.put.Validate(); len(errs) > 0 {
			return &router.Invalid{Errors: row.Named(errs)}
		}
	}
	if im.Count {
		if s.count, err = im.planCount(row, current); err != nil {
			return err
		}
	}
	if s.count != nil && s.count.CountedAt == 0 { // else see foresee
		s.After = s.count.Counted - s.count.Booked + current.levels.Booked
	}
	if s.put != nil || s.count != nil {
		s.Outcome = api.ImportChanged
	}
	return nil
}

// planCount is the count that a row brings; nil: there is none, or it would change nothing.
func (im *Import) planCount(row *stockfile.Row, current *currentSKU) (*api.CountItem, error) {
	var errs []api.FieldError // all at once: what helps against one must not lead to the next
	if row.Counted == nil {
		uncounted := row.Uncounted()
		if uncounted == nil {
			return nil, nil
		}
		errs = append(errs, *uncounted)
	}
	at := cmp.Or(row.Time, im.CountedAt)
	if row.Booked == nil && !im.BookedNow && at == 0 {
		errs = append(errs, row.Lacks("booked", "is missing, so the time of the count is unknown. Enter the counts in an exported file, which has this column. Otherwise, give the time of the count or declare that no stock has moved since then: specify counted_at=TIME or booked=now"))
	}
	if len(errs) > 0 {
		return nil, &router.Invalid{Errors: errs}
	}
	count := api.CountItem{SKU: row.SKU, CountRequest: api.CountRequest{Counted: *row.Counted, Booked: current.levels.Booked}}
	if row.Booked != nil {
		count.Booked = *row.Booked
	} else if at == 0 {
		im.assumedBooked = append(im.assumedBooked, count.Booked)
	}
	same := count.Counted >= 0 && count.Counted-count.Booked == current.levels.OnHand-current.levels.Booked
	if same && (at == 0 || row.Time == 0 && row.Exported && row.Booked != nil) { // else it is a count, whatever it says
		return nil, nil
	}
	if at == 0 && im.usesExportTime(row, current) {
		at = row.ExportedAt
	}
	if at == 0 && row.Booked == nil && im.Router.Agreed().Format >= format.Facts {
		at = current.asOf
	}
	if at != 0 {
		count.Booked, count.CountedAt = 0, at
	}
	return &count, im.validateCount(row, current, &count)
}

// maxExportAge is the age up to which the time of an export is the time of its counts. It leaves the import a minute
// to finish before the counts are too old.
const maxExportAge = api.Time(allocator.CountableFor) - api.Time(time.Minute/time.Millisecond)

// usesExportTime reports whether the count of a row is recorded with the time of its export. Otherwise the count is
// recorded with the exported book inventory, which does not expire.
func (im *Import) usesExportTime(row *stockfile.Row, current *currentSKU) bool {
	exported := row.Booked != nil && row.ExportedAt != 0
	return exported && current.asOf-row.ExportedAt <= maxExportAge && im.Router.Agreed().Format >= format.Rules
}

// validateCount says why a count can't be brought in.
func (im *Import) validateCount(row *stockfile.Row, current *currentSKU, count *api.CountItem) error {
	switch {
	case count.Counted < 0:
		return &router.Invalid{Errors: row.Named([]api.FieldError{api.FieldAt("/on_hand", "must not be negative")})}
	case count.CountedAt != 0 && count.CountedAt < current.asOf-api.Time(allocator.CountableFor):
		return &router.Refusal{Code: allocator.CodeCountTooOld, SKU: allocator.SKU(row.SKU)}
	case current.levels.Committed > 0 && !current.hasShipments:
		return router.ShippingUnknown(row.SKU)
	}
	return nil
}
