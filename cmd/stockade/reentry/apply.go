package reentry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"stockade/allocator"
	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/reentry/missing"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/problems"
)

// keyPrefix starts each idempotency key. The rest of a key comes from the source.
const keyPrefix = "restore-"

var (
	codeBuyerHasReservations = allocator.CodeBuyerHasOpenReservations.String()
	codeInsufficientStock    = allocator.CodeInsufficientStock.String()
	codeKeyReused            = allocator.CodeKeyReused.String()
	codeReservationConfirmed = allocator.CodeReservationConfirmed.String()
	codeReservationNotFound  = allocator.CodeReservationNotFound.String()
	codeSalesNotStopped      = allocator.CodeSalesNotStopped.String()
)

// Report describes the cluster after a complete run. Except for Canceled, it includes the work of earlier runs.
type Report struct {
	// OrdersWithOldID and OrdersWithNewID count the orders that exist with all of their shipments and returns.
	OrdersWithOldID int `json:"orders_with_old_id"`
	OrdersWithNewID int `json:"orders_with_new_id"`
	StockChanges    int `json:"stock_changes"`
	Erasures        int `json:"erasures"`
	// Canceled has the IDs of the unpaid reservations that this run has canceled.
	Canceled []string `json:"canceled"`
	// Unresolved is sorted by file and line.
	Unresolved []Unresolved `json:"unresolved"`
	// Paused is sorted by SKU.
	Paused []PausedSKU `json:"paused"`
	// MayResume is true if sales can be resumed without an override.
	MayResume bool `json:"may_resume"`
	// HasEarlierGap is true if an earlier run has found a gap, and the sources of this run cannot show that it is closed.
	HasEarlierGap bool `json:"earlier_gap,omitzero"`
}

// These kinds of unresolved lines were rejected by the cluster.
const (
	kindOrder   missing.Kind = "order"
	kindErasure missing.Kind = "erasure"
)

// Unresolved is a line of the source that was not re-entered, or only in part.
type Unresolved struct {
	missing.Listed
	Code string `json:"code,omitempty"` // The error code, if the cluster has rejected the line.
}

// run is the state of one call to Plan.Apply. Concurrent requests write only to their own elements of a slice.
type run struct {
	*Plan
	orders     []*order
	unpaidLeft map[string][]int // The part of Plan.unpaidBySKU that selectUnpaid has not examined.
	isSelected []bool           // For each element of Plan.Unpaid, whether selectUnpaid has returned it.
	report     Report

	awaitsReentry bool // The cluster's api.Sales.AwaitsReentry.
}

// Apply re-enters the changes. earlierIDs has the orders that earlier runs have entered into this cluster. Apply returns
// them together with the orders of this run, even if it fails.
func (p *Plan) Apply(ctx context.Context, earlierIDs []OrderIDs) (*Report, []OrderIDs, error) {
	ctx, cancel := context.WithDeadlineCause(ctx, p.keysExpireAt, errBackupTooOld)
	defer cancel()
	r := &run{
		Plan:       p,
		orders:     newOrders(p.Orders, earlierIDs),
		unpaidLeft: maps.Clone(p.unpaidBySKU),
		isSelected: make([]bool, len(p.Unpaid)),
		report:     Report{Canceled: []string{}, Unresolved: []Unresolved{}, Paused: []PausedSKU{}},

		awaitsReentry: p.awaitedReentry,
	}
	for _, listed := range p.Listed {
		r.report.Unresolved = append(r.report.Unresolved, Unresolved{Listed: listed})
	}
	steps := []func(context.Context) error{
		r.markIncomplete,
		r.increaseStock, r.reenterOrders, r.decreaseStock, r.eraseBuyers, r.pauseDoubtfulSKUs,
		r.checkSalesAreStopped, r.markComplete,
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return nil, r.mergeIDs(earlierIDs), explainInterruption(err)
		}
	}
	slices.SortStableFunc(r.report.Unresolved, func(a, b Unresolved) int {
		return cmp.Or(strings.Compare(a.Origin.File, b.Origin.File), cmp.Compare(a.Origin.Line, b.Origin.Line))
	})
	r.report.MayResume = !r.awaitsReentry
	r.report.HasEarlierGap = r.hasEarlierGap()
	return &r.report, r.mergeIDs(earlierIDs), nil
}

// explainInterruption adds the next step to the error that has ended a run. The result wraps no problem document, which
// --json would print instead of the next step.
func explainInterruption(err error) error {
	if problem, ok := errors.AsType[*admin.Problem](err); ok && problem.Code == codeSalesNotStopped {
		err = errSalesNotStopped
	}
	return errors.New("the re-entry is incomplete: " + err.Error() +
		"; keep sales stopped and run the same command again, which applies nothing twice")
}

func (r *run) checkSalesAreStopped(ctx context.Context) error {
	status, err := readStatus(ctx, r.cluster)
	if err == nil && status.SalesStopped == nil {
		return errSalesNotStopped
	}
	return err
}

// addRejection lists a line that the cluster has rejected. The description of the line says what was attempted.
func (r *run) addRejection(line missing.Listed, rejection *api.Problem) {
	line.Description += ": " + problems.SummaryOf(rejection)
	for _, field := range rejection.Errors {
		if field.Detail != rejection.Detail {
			line.Description += fmt.Sprintf(" (%s %s)", admin.APIFieldName(field), field.Detail)
		}
	}
	r.report.Unresolved = append(r.report.Unresolved, Unresolved{Listed: line, Code: rejection.Code})
}

// explainKeyReuse replaces the advice to use a new key, which would apply the units of an earlier run again. It returns
// other rejections of a stock change, a shipment or a return unchanged.
func explainKeyReuse(rejection *api.Problem) *api.Problem {
	if rejection.Code != codeKeyReused {
		return rejection
	}
	return &api.Problem{
		Code:   rejection.Code,
		Detail: "An earlier run has applied another version of this line. Apply only the difference yourself.",
	}
}

func (r *run) increaseStock(ctx context.Context) error {
	return r.changeStock(ctx, "Repeating the stock increases", func(units int64) bool { return units > 0 })
}

func (r *run) decreaseStock(ctx context.Context) error {
	return r.changeStock(ctx, "Repeating the stock decreases", func(units int64) bool { return units < 0 })
}

// changeStock repeats the selected stock changes. Changes in one direction can be applied in any order.
func (r *run) changeStock(ctx context.Context, step string, isSelected func(units int64) bool) error {
	changes := slices.DeleteFunc(slices.Clone(r.StockChanges), func(c missing.StockChange) bool { return !isSelected(c.Units) })
	rejections := make([]*api.Problem, len(changes))
	r.progress.Start(step, len(changes))
	items := make([]api.ReenterStockChange, len(changes))
	for i := range changes {
		items[i] = stockChangeItem(&changes[i])
	}
	err := stockRoute.sendAll(ctx, r.cluster, items, func(i int, result *itemResult) {
		r.progress.Add(1)
		rejections[i] = result.Problem
	})
	for i, c := range changes {
		if rejections[i] == nil {
			r.report.StockChanges++
			continue
		}
		attempt := fmt.Sprintf("Cannot change the stock of %q by %+d", c.SKU, c.Units)
		line := missing.Listed{Origin: c.Origin, Kind: c.Kind, At: c.At, SKUs: []string{c.SKU}, Description: attempt}
		r.addRejection(line, explainKeyReuse(rejections[i]))
	}
	return err
}

func stockChangeItem(c *missing.StockChange) api.ReenterStockChange {
	item := api.ReenterStockChange{
		SKU: c.SKU, Op: api.StockRestock, IdempotencyKey: keyPrefix + c.ID, Delta: c.Units, Reference: c.Reference, HappenedAt: movementTime(c.At),
	}
	if c.Kind != missing.KindRestock {
		item.Op = api.StockAdjust
		item.Reference = cmp.Or(c.Reference, "Re-entered after a restore")
	}
	return item
}

// movementTime returns the time with which a movement is re-entered. An exported movement can have a time that is too early for
// the API. The earliest valid time also precedes every count, so it has the same effect.
func movementTime(original api.Time) api.Time {
	if original == 0 {
		return 0
	}
	return max(original, router.EarliestMovementTime)
}

// eraseBuyers repeats the erasures. It cancels the open reservations of their buyers if necessary. Those reservations had
// ended in the old cluster, which would otherwise have rejected the erasure.
func (r *run) eraseBuyers(ctx context.Context) error {
	r.progress.Start("Repeating the erasures", len(r.Erasures))
	var buyers []string
	for _, erasure := range r.Erasures {
		buyers = append(buyers, erasure.BuyerID)
	}
	rejections := make(map[string]*api.Problem)
	if err := r.sendErasures(ctx, buyers, rejections); err != nil {
		return err
	}
	hasReservations := func(buyer string) bool {
		return rejections[buyer] != nil && rejections[buyer].Code == codeBuyerHasReservations
	}
	if blocked := slices.DeleteFunc(buyers, func(buyer string) bool { return !hasReservations(buyer) }); len(blocked) > 0 {
		if err := r.cancelOpenReservationsOf(ctx, hasReservations); err != nil {
			return err
		}
		if err := r.sendErasures(ctx, blocked, rejections); err != nil {
			return err
		}
	}
	for _, erasure := range r.Erasures {
		if rejection := rejections[erasure.BuyerID]; rejection != nil {
			r.addRejection(missing.Listed{Origin: erasure.Origin, Kind: kindErasure, Description: "Cannot erase the buyer"}, rejection)
		} else {
			r.report.Erasures++
		}
	}
	return nil
}

// sendErasures makes one attempt for each buyer, and stores its rejection or nil.
func (r *run) sendErasures(ctx context.Context, buyers []string, rejections map[string]*api.Problem) error {
	items := make([]api.EraseBuyerRequest, len(buyers))
	for i, buyer := range buyers {
		items[i].BuyerID = buyer
	}
	return erasuresRoute.sendAll(ctx, r.cluster, items, func(i int, result *itemResult) { // The route is serial.
		if rejections[buyers[i]] == nil { // A retry does not count again.
			r.progress.Add(1)
		}
		rejections[buyers[i]] = result.Problem
		if len(result.Silent) > 0 {
			detail := "The audit logs of these nodes may still contain the ID, because they did not respond: " + strings.Join(result.Silent, ", ")
			rejections[buyers[i]] = &api.Problem{Detail: detail}
		}
	})
}

func (r *run) cancelOpenReservationsOf(ctx context.Context, isSelected func(buyer string) bool) error {
	open, err := listOpenReservations(ctx, r.cluster, func(open *api.Reservation) bool { return isSelected(open.BuyerID) })
	if err != nil {
		return err
	}
	ids := make([]string, len(open))
	for i := range open {
		ids[i] = open[i].ID
	}
	return r.cancelUnpaid(ctx, ids)
}

// cancelUnpaid cancels reservations, and adds them to the report. It skips those that were confirmed or purged.
func (r *run) cancelUnpaid(ctx context.Context, ids []string) error {
	actions := make([]api.Action, len(ids))
	for i, id := range ids {
		actions[i] = api.Action{Op: api.ActionCancel, ID: id}
	}
	isCanceled := make([]bool, len(ids))
	err := actionsRoute.sendAll(ctx, r.cluster, actions, func(i int, result *itemResult) {
		isCanceled[i] = result.Problem == nil
	})
	for i, id := range ids {
		if isCanceled[i] {
			r.report.Canceled = append(r.report.Canceled, id)
		}
	}
	return err
}
