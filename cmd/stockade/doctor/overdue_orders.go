package doctor

import (
	"fmt"

	"stockade/allocator"
	"stockade/internal/wording"
)

// maxOverdueOrdersRatio is the fraction of allocator.MaxOverdueOrders from which doctor warns.
const maxOverdueOrdersRatio = 0.8

// mostOverdueOrders returns the number of overdue orders in the shard that has the most. Only leaders report it.
func (o *observations) mostOverdueOrders() (orders int64) {
	for i := range o.nodes {
		orders = max(orders, int64(o.nodes[i].metrics.sum("stockade_shard_overdue_orders")))
	}
	return orders
}

// summarizeOverdueOrders describes the use of the limit for overdue orders.
func (o *observations) summarizeOverdueOrders() string {
	limit := wording.Thousands(allocator.MaxOverdueOrders)
	orders := o.mostOverdueOrders()
	if orders == 0 {
		return fmt.Sprintf("no unshipped order is past its return window (the limit is %s per shard)", limit)
	}
	return fmt.Sprintf("unshipped orders past their return window: %s of at most %s in the fullest shard", wording.Thousands(orders), limit)
}

// checkOverdueOrders reports that a shard purges unshipped orders, or soon will.
func checkOverdueOrders(o *observations) []Finding {
	if o.mostOverdueOrders() < maxOverdueOrdersRatio*allocator.MaxOverdueOrders {
		return nil
	}
	const action = `Report the shipments of fulfilled orders. If the orders are still waiting, lengthen the window with "stockade cluster set returns-for"`
	return []Finding{newFinding(levelWarning, action,
		"%s; at the limit, the oldest are purged and can no longer be refunded", o.summarizeOverdueOrders())}
}
