package plan

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
)

// This file predicts the stock after a shipment, a count or a movement.

// ship marks committed units as shipped. They stay on hand if the last count has already missed them.
func (p *Plan) ship(s *Shipment) {
	stock := p.After.Stock
	if stock != nil && stock.Committed == 0 {
		return
	}
	if p.Change.Count == nil { // The count of the same change includes the shipment.
		p.ships = true
		p.HappenedAt = s.HappenedAt
		p.IsIncluded = p.After.Includes(s.HappenedAt, false)
	}
	if stock == nil {
		p.WantsStock = true
		return
	}
	units := min(s.Units, stock.Committed) // Buyers may have paid since the stock was read.
	stock.Committed -= units
	if !p.IsIncluded {
		stock.OnHand -= units
	}
}

// count replaces the stock on hand.
func (p *Plan) count(c *Count) {
	becomesBundle := p.Change.Policy != nil && len(p.Change.Policy.Components) > 0 // No other SKU can become one.
	switch stock := p.After.Stock; {
	case becomesBundle:
		p.reject(Rejection{Code: allocator.CodeSKUHasComponents})
	case p.rejectIfNoOwnStock():
	case stock == nil:
		p.WantsStock = true
	case !p.rejectIfAboveLimit(c.OnHand - max(0, stock.OnHand)):
		stock.OnHand = c.OnHand
	}
}

// move adds or removes units, unless the stock already includes them.
func (p *Plan) move(m *Movement) {
	if p.rejectIfNoOwnStock() {
		return
	}
	p.HappenedAt = m.HappenedAt
	if m.IsDelivery {
		p.HappenedAt = p.dateDelivery(m)
	}
	p.IsIncluded = p.After.Includes(p.HappenedAt, m.Delta > 0)
	if m.IsDelivery && !p.IsIncluded {
		p.noteDelivery(m.Delta)
	}
	switch stock := p.After.Stock; {
	case stock == nil:
		p.WantsStock = true
	case p.IsIncluded:
	case p.rejectIfAboveLimit(m.Delta):
	case m.AllowNegative || !p.rejectIfUnavailable(Rejection{Requested: -m.Delta}):
		stock.OnHand += m.Delta
	}
}

func (p *Plan) rejectIfNoOwnStock() bool {
	switch {
	case p.After.HasOwnStock():
		return false
	case p.After.IsBundle():
		p.reject(Rejection{Code: allocator.CodeSKUHasComponents})
	default:
		p.reject(Rejection{Code: allocator.CodeSKUUntracked})
	}
	return true
}

// rejectIfUnavailable completes and records a rejection if its requested units are not available in stock.
func (p *Plan) rejectIfUnavailable(r Rejection) bool {
	r.Code = allocator.CodeTooFewAvailableToRemove
	r.Available = max(0, p.After.Stock.freeUnits())
	if r.Requested > r.Available {
		p.reject(r)
	}
	return r.Requested > r.Available
}

// rejectIfAboveLimit rejects a part that adds more units than the largest stock has room for.
func (p *Plan) rejectIfAboveLimit(units int64) bool {
	room := allocator.MaxOnHand - max(0, p.After.Stock.OnHand)
	isAbove := units > 0 && units > room
	if isAbove {
		p.reject(Rejection{Code: allocator.CodeQuantityLimitExceeded, Requested: units, Available: room, Limit: allocator.MaxOnHand})
	}
	return isAbove
}

// ShippedUnits returns the units that the change marks as shipped. The plan must have the stock.
func (p *Plan) ShippedUnits() int64 { return p.Before.Stock.Committed - p.After.Stock.Committed }

// StockAfterShipment describes the stock that a change with a shipment leaves. The plan must have the stock.
func (p *Plan) StockAfterShipment() api.StockAfterShipment {
	return api.StockAfterShipment{
		SKU:       p.Change.SKU,
		Shipped:   p.ShippedUnits(),
		OnHand:    max(0, p.After.Stock.OnHand),
		Committed: p.After.Stock.Committed,
		Available: p.After.ReservableUnits(),
	}
}

// WithShipment adds a SKU to a report, and returns the report. It creates the report if that is nil.
func WithShipment(report *api.ShipmentReport, stock api.StockAfterShipment) *api.ShipmentReport {
	return MergeShipments(report, &api.ShipmentReport{SKUs: 1, Total: stock, Examples: []api.StockAfterShipment{stock}})
}

// MergeShipments adds the SKUs of other to a report, and returns the report. Either argument may be nil.
func MergeShipments(report, other *api.ShipmentReport) *api.ShipmentReport {
	if other == nil {
		return report
	}
	if report == nil {
		report = new(api.ShipmentReport)
	}
	report.SKUs += other.SKUs
	report.Total.Shipped += other.Total.Shipped
	report.Total.OnHand += other.Total.OnHand
	report.Total.Committed += other.Total.Committed
	report.Total.Available += other.Total.Available
	report.Examples = append(report.Examples, other.Examples...)
	slices.SortStableFunc(report.Examples, func(a, b api.StockAfterShipment) int { // The cutoff does not affect this order.
		return cmp.Compare(b.Shipped+b.Committed, a.Shipped+a.Committed)
	})
	report.Examples = report.Examples[:min(len(report.Examples), maxListedSKUs)]
	return report
}
