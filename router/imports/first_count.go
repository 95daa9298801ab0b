package imports

import (
	"context"
	"math"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/bulk"
	"stockade/router/stockfile"
)

// A count includes the sold units that are still in the warehouse. If a SKU has sales but no reported shipment, the
// parameter shipped says which orders had left. The import marks those orders as shipped before it records the count.
// It dates the shipment before the count, which would otherwise subtract the units a second time.

// These constants are the cutoffs for the values none and all of the parameter shipped.
const (
	cutoffOfNoOrders  api.Time = 1 // No sale is earlier.
	cutoffOfAllOrders api.Time = math.MaxInt64
)

// parseShipmentCutoff returns the cutoff for a valid value of the parameter shipped, or 0 for an empty value.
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
func (c *currentSKU) isFirstCount() bool { return c.levels.Committed > 0 && !c.hasShipments }

// shipsBeforeCount reports whether the parameter shipped applies to a SKU. It does not apply if any shard has a reported
// shipment. The SKU may then ship order by order, so its other orders are still in the warehouse.
func (im *Import) shipsBeforeCount(current *currentSKU) bool {
	return im.ShipmentCutoff != 0 && current.isFirstCount()
}

// planShipment returns the shipment that precedes a first count. An order that was paid after the count cannot have left
// before it.
func (im *Import) planShipment(s *step) *api.ShipSKURequest {
	cutoff := min(im.ShipmentCutoff, s.current.asOf)
	if s.count.CountedAt != 0 {
		cutoff = min(cutoff, s.count.CountedAt)
	}
	return &api.ShipSKURequest{SoldBefore: cutoff, HappenedAt: cutoff}
}

// previewShipments sets the units that each first count marks as shipped, and the stock that it leaves. The steps must
// have their planned on-hand levels.
func (im *Import) previewShipments(ctx context.Context) error {
	var rows []int
	var skus []allocator.SKU
	var cutoffs []allocator.Millis
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.shipment != nil {
			rows = append(rows, i)
			skus = append(skus, allocator.SKU(s.count.SKU))
			cutoffs = append(cutoffs, allocator.Millis(s.shipment.SoldBefore))
		}
	}
	units := make([]int64, len(skus))
	if im.ShipmentCutoff != cutoffOfNoOrders { // Leaders of earlier releases cannot preview a shipment.
		var err error
		units, err = im.Router.PreviewShipments(ctx, skus, cutoffs)
		if err != nil {
			return err
		}
	}
	for n, i := range rows {
		s := &im.steps[i]
		s.Outcome = api.ImportChanged
		s.Shipment = s.stockAfterShipment(min(units[n], s.current.levels.Committed))
		if s.Shipment.Shipped > 0 && s.count.CountedAt == 0 {
			s.err = undatedFirstCountError(im.File.Rows[i])
		}
	}
	return nil
}

// stockAfterShipment returns the stock that a step leaves if it marks the given units as shipped.
func (s *step) stockAfterShipment(shipped int64) *api.StockAfterShipment {
	policy := &s.current.policy
	if s.put != nil {
		policy = &s.put.PatchSKURequest
	}
	committed := s.current.levels.Committed - shipped
	return &api.StockAfterShipment{
		SKU:       s.count.SKU,
		Shipped:   shipped,
		OnHand:    s.After,
		Committed: committed,
		Available: max(0, s.After-s.current.levels.Reserved-committed-policy.SafetyStock+policy.BackorderLimit),
	}
}

// undatedFirstCountError returns the error for a first count that has only a book inventory, which still includes the
// shipped units.
func undatedFirstCountError(row *stockfile.Row) error {
	err := row.MissingColumnError("counted_at", "is missing, but a count that marks orders as shipped needs its time. "+
		"Give the time of the count. If that is more than three days ago, count again")
	err.Hint = api.NewHint("counted_at", "TIME")
	return &router.Invalid{Errors: []api.FieldError{err}}
}

// shippedUnits returns the units that a step marks as shipped.
func (s *step) shippedUnits() int64 {
	if s.Shipment == nil {
		return 0
	}
	return s.Shipment.Shipped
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
		_, s.err = im.Router.ShipSold(ctx, s.count.SKU, "", s.shipment)
		if s.err == nil {
			s.shipment = nil
		}
		return nil
	})
}

// maxParallelShipments is as many shipments as the router proposes to a shard at a time.
const maxParallelShipments = 64

// summarizeShipments adds the stock that the first counts leave to a summary.
func (im *Import) summarizeShipments(s *api.ImportSummary, resultOf ResultFunc) {
	for i := range im.File.Rows {
		if stock := resultOf(i).Shipment; stock != nil {
			s.Shipments = bulk.WithShipment(s.Shipments, *stock)
		}
	}
}
