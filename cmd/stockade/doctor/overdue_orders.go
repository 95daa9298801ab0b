package doctor

import (
	"fmt"

	"stockade/allocator"
	"stockade/internal/wording"
)

// maxOverdueOrdersRatio is the fraction of allocator.MaxOverdueOrders from which doctor warns.
const maxOverdueOrdersRatio = 0.8

// mostOverdueOrders returns the shard that has the most overdue orders, and their number. Only leaders report it.
func (o *observations) mostOverdueOrders() (shard string, orders int64) {
	for i := range o.nodes {
		for _, series := range o.nodes[i].metrics["stockade_shard_overdue_orders"].GetMetric() {
			if count := int64(series.GetGauge().GetValue()); count > orders {
				shard, orders = labelValue(series, "shard"), count
			}
		}
	}
	return shard, orders
}

// summarizeOverdueOrders describes the use of the limit for overdue orders.
func (o *observations) summarizeOverdueOrders() string {
	limit := wording.Thousands(allocator.MaxOverdueOrders)
	shard, orders := o.mostOverdueOrders()
	if orders == 0 {
		return fmt.Sprintf("no unshipped order is past its return window (the limit is %s per shard)", limit)
	}
	return fmt.Sprintf("unshipped orders past their return window: %s of at most %s, in shard %s", wording.Thousands(orders), limit, shard)
}

// checkOverdueOrders reports that a shard purges unshipped orders, or soon will.
func checkOverdueOrders(o *observations) []Finding {
	if _, orders := o.mostOverdueOrders(); orders < maxOverdueOrdersRatio*allocator.MaxOverdueOrders {
		return nil
	}
	const action = `Report the shipments of fulfilled orders. If the orders are still waiting, lengthen the window with "stockade cluster set returns-for"`
	return []Finding{newFinding(levelWarning, action,
		"%s; at the limit, the oldest are purged and can no longer be refunded", o.summarizeOverdueOrders())}
}
