package api

import "strconv"

// ReenterRequest re-enters 1 to 1,000 orders that a restored backup lacks. Each one succeeds or fails separately. The
// response is a [BatchAnswer].
type ReenterRequest struct {
	// Orders lists the orders to re-enter, from 1 to 1,000.
	Orders []ReenterOrder `json:"orders"`
}

// Validate checks that the orders have at most [MaxBatchLines] lines in total.
func (r *ReenterRequest) Validate() []FieldError {
	lines := 0
	for i := range r.Orders {
		lines += len(r.Orders[i].Lines)
	}
	return validateBatchLines("/orders", lines)
}

// ReenterOrder is one order in a [ReenterRequest].
type ReenterOrder struct {
	// IdempotencyKey identifies the order for the return window. It is scoped to the buyer.
	IdempotencyKey string `json:"idempotency_key"`
	// Lines lists the SKUs and quantities that were sold. For a bundle, list its components.
	Lines []Line `json:"lines"`
	// BuyerID is your identifier for the buyer, up to 128 bytes.
	BuyerID string `json:"buyer_id,omitempty"`
	// Reference is your own reference, such as an order number, up to 255 bytes.
	Reference string `json:"reference,omitempty"`
	// FirstID is the reservation ID under which the order was first confirmed. See [EventData.FirstID].
	FirstID string `json:"first_id,omitempty"`
}

// Validate checks that each line has only a SKU and a quantity.
func (o *ReenterOrder) Validate() []FieldError {
	for i := range o.Lines {
		if line := &o.Lines[i]; line.AnyOf != nil || line.InParts() || line.RestockSKU != "" {
			return []FieldError{FieldAt("/lines/"+strconv.Itoa(i), "must have only sku and quantity")}
		}
	}
	return nil
}

// ReentryStatus reports whether the orders that a restored backup lacks have been re-entered.
type ReentryStatus struct {
	// Complete is true if sales may resume. If it is false, resuming sales meets [ObjectionMissingOrders].
	Complete bool `json:"complete"`
	// HasGap is true if an incomplete re-entry has found a gap in its sources. See [Sales.HasReentryGap].
	HasGap bool `json:"gap,omitzero"`
}
