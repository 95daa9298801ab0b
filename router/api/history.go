package api

import "encoding/json"

// History is a time series of a SKU's sales and stock levels.
type History struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Since is the start of the period.
	Since Time `json:"since"`
	// Until is the end of the period.
	Until Time `json:"until"`
	// StepSeconds is the length of each interval, in seconds.
	StepSeconds int64 `json:"step_seconds"`
	// SoldOutAt is the first time in the period at which a reservation took the SKU's last available unit. It is
	// zero if the SKU did not sell out.
	SoldOutAt Time `json:"sold_out_at,omitzero"`
	// EstimatedMissedDemand estimates the units that buyers with a turn after the sellout missed. It is zero unless
	// the SKU sold out during a draw in the period.
	EstimatedMissedDemand int64 `json:"estimated_missed_demand,omitzero"`
	// Tracked points to false for an untracked SKU, which never sells out. It is nil for all other SKUs.
	Tracked *bool `json:"tracked,omitzero"`
	// Deleted reports whether the SKU has been deleted. Its stock levels are then unknown, and are zero in all rows.
	Deleted bool `json:"deleted,omitzero"`
	// Data contains one row for each interval that had activity.
	Data []HistoryRow `json:"data"`
	// StockChanges contains one row for each interval in which only the stock levels changed.
	StockChanges []HistoryRow `json:"stock_changes,omitempty"`
	// Notes lists the audit log entries of the period for this SKU and for the cluster. Only the newest 1,000
	// entries are included.
	Notes []Note `json:"notes"`
	// Silent lists the IDs of nodes that did not respond. Data that only these nodes have is missing from the
	// result.
	Silent []string `json:"silent"`
	// Gaps lists the parts of the period whose history is incomplete, oldest first. Sales in these parts may be
	// missing from the result.
	Gaps []Period `json:"gaps"`
}

// Period is a time range.
type Period struct {
	// Since is the start of the period.
	Since Time `json:"since"`
	// Until is the end of the period.
	Until Time `json:"until"`
}

// HistoryRow contains a SKU's activity during one interval of a [History], and its stock levels at the end of
// the interval.
type HistoryRow struct {
	// At is the start of the interval.
	At Time `json:"at"`
	// Held is the number of units that were reserved during the interval. See [SKUSale] for what the totals include.
	Held int64 `json:"held"`
	// Sold is the number of units that were confirmed during the interval.
	Sold int64 `json:"sold"`
	// Freed is the number of reserved units that were released without a sale during the interval.
	Freed int64 `json:"freed"`
	// Returned is the number of sold units that were returned during the interval.
	Returned int64 `json:"returned"`
	// Answers is the number of reservation requests by result. Each key is an error code, or "ok" for successful
	// requests.
	Answers map[string]int64 `json:"answers"`
	// MissedDemand is the number of cart lines and purchase tokens that were rejected for insufficient stock.
	MissedDemand int64 `json:"missed_demand"`
	// OnHand is the number of on-hand units at the end of the interval.
	OnHand int64 `json:"on_hand"`
	// Available is the number of available units at the end of the interval, including units in transit between
	// shards.
	Available int64 `json:"available"`
	// Reserved is the number of reserved units at the end of the interval.
	Reserved int64 `json:"reserved"`
	// Committed is the number of confirmed and unshipped units at the end of the interval.
	Committed int64 `json:"committed"`
}

// SalesPage is one page of a sales report. It lists the SKUs that were requested during a period, sorted by
// name.
type SalesPage struct {
	// Since is the start of the period.
	Since Time `json:"since"`
	// Until is the end of the period.
	Until Time `json:"until"`
	// Data lists the totals of each SKU, sorted by name.
	Data []SKUSale `json:"data"`
	// NextCursor is the value to pass as "cursor" to get the next page, or nil on the last page.
	NextCursor *string `json:"next_cursor"`
	// Silent lists the IDs of nodes that did not respond. Data that only these nodes have is missing from the
	// result.
	Silent []string `json:"silent"`
	// Gaps lists the parts of the period whose history is incomplete, oldest first. Sales in these parts may be
	// missing from the result.
	Gaps []Period `json:"gaps"`
}

// SalesSummary contains the totals of all SKUs in the last 24 hours. See [SKUSale] for what the totals include.
type SalesSummary struct {
	// Since is the start of the period.
	Since Time `json:"since"`
	// Until is the end of the period.
	Until Time `json:"until"`
	// Held is the number of units that were reserved.
	Held int64 `json:"held"`
	// Sold is the number of units that were confirmed or were taken in an exchange.
	Sold int64 `json:"sold"`
	// Freed is the number of reserved units that were released without a sale.
	Freed int64 `json:"freed"`
	// Returned is the number of sold units that were returned or were given up in an exchange.
	Returned int64 `json:"returned"`
	// RefusedGone is the number of reservation requests that were rejected for insufficient stock.
	RefusedGone int64 `json:"refused_gone"`
	// RefusedOther is the number of reservation requests that failed for any other reason. A failure that names no
	// SKU counts once for each SKU in the request.
	RefusedOther int64 `json:"refused_other"`
	// MissedDemand is the number of cart lines and purchase tokens that were rejected for insufficient stock.
	MissedDemand int64 `json:"missed_demand"`
	// Silent lists the IDs of nodes that did not respond. Data that only these nodes have is missing from the
	// result.
	Silent []string `json:"silent"`
	// Gaps lists the parts of the period whose history is incomplete, oldest first. Sales in these parts may be
	// missing from the result.
	Gaps []Period `json:"gaps"`
}

// SKUSale contains the totals of one SKU in a sales report.
type SKUSale struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Name is the product name from the SKU's metadata. See [NameIn].
	Name string `json:"name,omitempty"`
	// Held is the number of units that were reserved. It includes the units that a cart change, a waitlist offer,
	// a late confirm or an exchange took.
	Held int64 `json:"held"`
	// Sold is the number of units that were confirmed or were taken in an exchange. Returns do not reduce it.
	Sold int64 `json:"sold"`
	// Freed is the number of reserved units that were released by a cancellation, an expiry, a cart change or a
	// partial confirm.
	Freed int64 `json:"freed"`
	// Returned is the number of sold units that were returned or were given up in an exchange. It includes units
	// that were written off, and units that were sold before the period.
	Returned int64 `json:"returned"`
	// RefusedGone is the number of reservation requests that were rejected for insufficient stock.
	RefusedGone int64 `json:"refused_gone"`
	// RefusedOther is the number of reservation requests that failed for any other reason.
	RefusedOther int64 `json:"refused_other"`
	// MissedDemand is the number of cart lines and purchase tokens that were rejected for insufficient stock.
	// RefusedGone counts a cart for only one of its SKUs, and counts no tokens.
	MissedDemand int64 `json:"missed_demand"`
	// SoldOutAt is the first time in the period at which a reservation took the SKU's last available unit. It is
	// zero if the SKU did not sell out.
	SoldOutAt Time `json:"sold_out_at,omitzero"`
	// EstimatedMissedDemand estimates the units that buyers with a turn after the sellout missed. It is zero unless
	// the SKU sold out during a draw in the period.
	EstimatedMissedDemand int64 `json:"estimated_missed_demand,omitzero"`
	// Available is the number of units that are available now. It is nil if the SKU was deleted.
	Available *int64 `json:"available,omitzero"`
	// Tracked points to false for an untracked SKU, which never sells out. It is nil for all other SKUs.
	Tracked *bool `json:"tracked,omitzero"`
}

// Note is an entry in the audit log. It records an administrative change or an event on a node.
type Note struct {
	// At is the time when the change was requested.
	At Time `json:"at"`
	// Operation is the name of the operation, such as "pause" or "restock".
	Operation string `json:"operation"`
	// Target is the object that was changed, identified by path parameters such as "sku" or "node".
	Target map[string]string `json:"target"`
	// Who identifies the caller that made the change. The value is "token" followed by the API token's name,
	// "certificate" followed by the certificate's name, or "unknown".
	Who string `json:"who"`
	// RequestID is the Request-Id of the request.
	RequestID string `json:"request_id"`
	// Before contains the previous values of the fields that changed. For a request that changed many SKUs, Before
	// and After are set only in a list for one SKU, and contain that SKU's values where they are known.
	Before json.RawMessage `json:"before,omitempty"`
	// After contains the new values of the fields that changed.
	After json.RawMessage `json:"after,omitempty"`
	// Detail contains additional information about the change, such as the reason for an adjustment.
	Detail json.RawMessage `json:"detail,omitempty"`
	// Unknown reports whether the request timed out, so that the change may not have been applied. Retries with
	// the same idempotency key that also timed out are not listed separately. In a list for one SKU, it is also true
	// if only the change of that SKU timed out.
	Unknown bool `json:"unknown,omitzero"`
	// Replayed reports whether the change was already in effect, usually through an earlier attempt of the request.
	// In a list for one SKU, it is also true if that holds only for this SKU.
	Replayed bool `json:"replayed,omitzero"`
	// SKUUncertain reports whether the entry may not concern the SKU that you asked for. The request changed more
	// than 100 SKUs, and their complete list is not available.
	SKUUncertain bool `json:"sku_uncertain,omitzero"`
}

// Notes is one page of the audit log, newest entry first.
type Notes struct {
	// Data lists the entries, newest first.
	Data []Note `json:"data"`
	// NextCursor is the value to pass as "cursor" to get the next page, or nil on the last page.
	NextCursor *string `json:"next_cursor"`
	// Silent lists the IDs of nodes that did not respond. Data that only these nodes have is missing from the
	// result.
	Silent []string `json:"silent"`
}
