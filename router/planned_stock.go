package router

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/plan"
)

// readPlannedStocks returns the stock of each SKU whose plan needs it, by name. The result omits a SKU that was deleted.
//
// It also omits an unreadable SKU whose plan has an interrupted draw, because the plan then keeps that objection. Such a read
// leaves time for the rest of the request.
func (r *stockOps) readPlannedStocks(ctx context.Context, plans []*plan.Plan) (map[string]*plan.Stock, error) {
	var required, optional []allocator.SKU
	for _, p := range plans {
		switch sku := allocator.SKU(p.Change.SKU); {
		case p.NeedsStock && p.HasObjection(api.ObjectionInterruptedDraw):
			optional = append(optional, sku)
		case p.NeedsStock:
			required = append(required, sku)
		}
	}
	stocks := make(map[string]*plan.Stock)
	add := func(s *Stock) { stocks[string(s.Anchor.SKU)] = s.PlannedStock() }
	if err := r.ForEachStock(ctx, required, add); err != nil {
		return nil, err
	}
	if deadline, ok := ctx.Deadline(); ok {
		shorter, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
		ctx = shorter
	}
	_ = r.ForEachStock(ctx, optional, add)
	return stocks, nil
}
