package imports

import (
	"cmp"
	"context"
	"math"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/stockfile"
)

// A count includes the sold units that are still in the warehouse. If a SKU has sales but no reported shipment, the
// parameter shipped says which orders had left. The import marks those orders as shipped before it records the count.
// It dates the shipment before the count, which would otherwise subtract the units a second time. The parameter is
// required until the cluster's first shipment of a single order. From then on, its default is that no order had left.
//
// Any other count of a SKU with committed units is a recount. Such a SKU may ship order by order, so its orders are still in
// the warehouse unless the parameter recount_shipped says otherwise. The parameters are separate, because a nightly script
// may pass shipped=all, which would then ship the waiting orders, and the count would put their units on sale again.

// shippedIgnoredWarning is the warning for a recount if only the parameter shipped says that orders have left.
var shippedIgnoredWarning = &api.ImportWarning{
	Code: api.ImportWarningShippedIgnored,
	Detail: "No orders are marked as shipped, because the answer for first counts applies only until a SKU has a reported shipment. " +
		"Say separately which orders have left since then without a report. That answer must not cover later orders than the first.",
	Hint: api.NewHint("recount_shipped", "none", "TIME", "all"),
}

// These constants are the cutoffs for the values none and all of the parameters shipped and recount_shipped.
const (
	cutoffOfNoOrders  api.Time = 1 // No sale is earlier.
	cutoffOfAllOrders api.Time = math.MaxInt64
)

// parseShipmentCutoff returns the cutoff for a valid value of shipped or recount_shipped, or 0 for an empty value.
func parseShipmentCutoff(value string) (cutoff api.Time) {
	switch value {
	case "none":
		return cutoffOfNoOrders
	case "all":
		return cutoffOfAllOrders
	}
	_ = cutoff.UnmarshalText([]byte(value)) // This fails only if the value is empty.
	return cutoff
}

// isFirstCount reports whether a count of the SKU needs to know which of its orders have shipped.
func (c *currentSKU) isFirstCount() bool { return c.levels.Committed > 0 && !c.Stock.HasShipments }

func (s step) clusterShipsOrders() bool { return s.current != nil && s.current.clusterShipsOrders }

// shipmentCutoffOf returns the cutoff of the shipment that precedes the count of a SKU, or 0 if there is no shipment. A first
// count has one even if no order has left, because the ledger accepts a count only after a reported shipment.
func (im *Import) shipmentCutoffOf(current *currentSKU) api.Time {
	switch {
	case current.isFirstCount():
		return im.ShipmentCutoff
	case current.levels.Committed > 0 && im.RecountCutoff > cutoffOfNoOrders:
		return im.RecountCutoff
	}
	return 0
}

// ignoresShipped reports whether the parameter shipped says that orders have left, but does not apply to a row that has some.
func (im *Import) ignoresShipped(result *api.ImportResult) bool {
	return result.RecountShipment != nil && im.ShipmentCutoff > cutoffOfNoOrders && im.RecountCutoff == 0
}

// planShipment returns the shipment that precedes the count of a step, or nil. An order that was paid after the count
// cannot have left before it.
func (im *Import) planShipment(s *step) *api.ShipSKURequest {
	countedAt := min(s.count.CountedAt, s.current.asOf)
	cutoff := min(im.shipmentCutoffOf(s.current), countedAt)
	switch {
	case cutoff == 0:
		return nil
	case s.current.isFirstCount():
		return &api.ShipSKURequest{SoldBefore: cutoff, HappenedAt: max(cutoff, router.EarliestMovementTime)}
	}
	// The cutoff of a recount may precede the previous count, which found the units in the warehouse. A shipment with that
	// time would put them on sale until the recount is recorded, and would prevent the undo of the recount.
	return &api.ShipSKURequest{SoldBefore: cutoff, HappenedAt: countedAt}
}

// checkOrdersBeforeCounts rejects the first counts that need the parameter shipped. A count that precedes all orders of its SKU
// needs none.
func (im *Import) checkOrdersBeforeCounts(ctx context.Context) error {
	if im.ShipmentCutoff != 0 {
		return nil
	}
	soldUntilCount, err := im.readSoldUnits(ctx, im.Router.PreviewShipments, func(_ *stockfile.Row, s *step) api.Time {
		if s.count == nil || s.current.levels.Committed == 0 || s.clusterShipsOrders() {
			return 0
		}
		return s.count.CountedAt + 1
	})
	for i, units := range soldUntilCount {
		switch s := &im.steps[i]; {
		case units == 0:
			s.hasOnlyLaterOrders = true
		case s.current.isFirstCount():
			s.err = router.NoShipmentsReported(s.count.SKU)
		}
	}
	return err
}

// previewShipments sets the units that each count of a SKU with committed units marks as shipped. The planner adds the
// stock that it leaves.
func (im *Import) previewShipments(shippedByRow map[int]int64) {
	for i := range im.steps {
		s := &im.steps[i]
		if s.err != nil || s.count == nil || s.current.levels.Committed == 0 {
			continue
		}
		if s.hasOnlyLaterOrders {
			s.shipment = nil
			continue
		}
		stock := &api.StockAfterShipment{Shipped: min(shippedByRow[i], s.current.levels.Committed)}
		if s.current.isFirstCount() {
			s.Shipment = stock
		} else {
			s.RecountShipment = stock
		}
		if stock.Shipped > 0 || s.current.isFirstCount() && s.shipment != nil {
			s.Outcome = api.ImportChanged
		} else {
			s.shipment = nil
		}
	}
}

// readUnitsToShip returns the units that the shipments of the steps would mark as shipped, by row.
func (im *Import) readUnitsToShip(ctx context.Context) (map[int]int64, error) {
	return im.readSoldUnits(ctx, im.Router.PreviewShipments, func(_ *stockfile.Row, s *step) api.Time {
		if s.shipment == nil || s.shipment.SoldBefore == cutoffOfNoOrders {
			return 0
		}
		return s.shipment.SoldBefore
	})
}

// soldUnitsReader is router.Router.PreviewShipments or router.Router.UnitsCommittedAt.
type soldUnitsReader func(context.Context, []allocator.SKU, []allocator.Millis) ([]int64, error)

// readSoldUnits returns the units that a reader finds for the cutoff of each valid row, by row. It omits the rows whose cutoff
// is 0.
func (im *Import) readSoldUnits(ctx context.Context, read soldUnitsReader, cutoffOf func(*stockfile.Row, *step) api.Time) (map[int]int64, error) {
	var rows []int
	var skus []allocator.SKU
	var cutoffs []allocator.Millis
	for i, row := range im.File.Rows {
		if im.steps[i].err != nil {
			continue
		}
		if cutoff := cutoffOf(row, &im.steps[i]); cutoff != 0 {
			rows = append(rows, i)
			skus = append(skus, allocator.SKU(row.SKU))
			cutoffs = append(cutoffs, allocator.Millis(cutoff))
		}
	}
	var units []int64
	err := router.Retry(ctx, func() (err error) {
		units, err = read(ctx, skus, cutoffs)
		return err
	})
	byRow := make(map[int]int64, len(units))
	for n := range units {
		byRow[rows[n]] = units[n]
	}
	return byRow, err
}

// shippedUnits returns the units that a step marks as shipped.
func (s *step) shippedUnits() int64 { return shippedUnitsOf(&s.ImportResult) }

func shippedUnitsOf(result *api.ImportResult) int64 {
	if stock := cmp.Or(result.Shipment, result.RecountShipment); stock != nil {
		return stock.Shipped
	}
	return 0
}

// sendShipments sends the pending shipments, and records each outcome in its step. A repeated shipment has no effect.
func (im *Import) sendShipments(ctx context.Context) {
	var pending []*step
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.shipment != nil {
			pending = append(pending, s)
		}
	}
	_ = router.InParallel(maxParallelShipments, len(pending), func(i int) error {
		s := pending[i]
		_, s.err = im.Router.ShipSold(ctx, s.count.SKU, s.shipment)
		if s.err == nil {
			s.shipment = nil
		}
		return nil
	})
}

// maxParallelShipments is as many shipments as the router proposes to a shard at a time.
const maxParallelShipments = 64

// summarizeShipments adds the stock that the counts of SKUs with committed units leave to a summary.
func (im *Import) summarizeShipments(s *api.ImportSummary, resultOf ResultFunc) {
	for i := range im.File.Rows {
		result := resultOf(i)
		if result.Shipment != nil {
			s.Shipments = plan.WithShipment(s.Shipments, *result.Shipment)
		}
		if result.RecountShipment != nil {
			s.RecountShipments = plan.WithShipment(s.RecountShipments, *result.RecountShipment)
		}
	}
}
