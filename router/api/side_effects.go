package api

// SideEffects lists the results of a change that are often intended, and so meet no objection. The console asks about them.
type SideEffects struct {
	// SoldOutDraws lists the SKUs that have sold out in a draw, and whose new units would be sold without another draw.
	// After the draw, a SKU counts as sold out if it has fewer units left than the delivery adds.
	SoldOutDraws []string `json:"sold_out_draws,omitempty"`
	// ReopenedPreorders lists the SKUs for which a delivery makes room for further pre-orders.
	ReopenedPreorders []ReopenedPreorders `json:"reopened_preorders,omitempty"`
	// SharedGroups lists the limit groups that SKUs join, and that already have SKUs outside the request.
	SharedGroups []string `json:"shared_groups,omitempty"`
}

// ReopenedPreorders describes a delivery for a SKU that has a backorder limit.
type ReopenedPreorders struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// BackorderLimit is the SKU's backorder limit, which a delivery does not change.
	BackorderLimit int64 `json:"backorder_limit"`
	// Units is the number of delivered units that the limit has already offered for sale. To sell them only once, lower
	// the limit by this number before the restock.
	Units int64 `json:"units"`
}
