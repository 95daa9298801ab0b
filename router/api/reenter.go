package api

import "strconv"

// ReenterRequest re-enters 1 to 1,000 orders that a restored backup lacks. Each one succeeds or fails separately. The
// response is a [BatchAnswer].
type ReenterRequest struct {
	// Orders lists the orders to re-enter, from 1 to 1,000.
	Orders []ReenterOrder `json:"orders"`
	// InSequence enters the orders one after another, so that pre-orders receive their units in request order.
	InSequence bool `json:"in_sequence,omitzero"`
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

// ReenterStockRequest applies 1 to 1,000 changes after a restore, in any order. Each one succeeds or fails separately.
// The response is a [ReenterAnswer].
type ReenterStockRequest struct {
	// Changes lists the changes, from 1 to 1,000.
	Changes []ReenterStockChange `json:"changes"`
}

// StockOp is the operation of a [ReenterStockChange].
type StockOp string

// These are the values of [StockOp].
const (
	StockRestock StockOp = "restock"
	StockAdjust  StockOp = "adjust"
	StockPause   StockOp = "pause"
)

// ReenterStockChange is one change in a [ReenterStockRequest]. A pause has only SKU and Op.
type ReenterStockChange struct {
	// SKU is the SKU to change.
	SKU string `json:"sku"`
	// Op is the operation to perform.
	Op StockOp `json:"op"`
	// IdempotencyKey is the idempotency key of a restock or an adjustment. Keys are scoped to the SKU.
	IdempotencyKey string `json:"idempotency_key,omitempty"`
	// Delta is the number of units to add. An adjustment can also remove units, and records an excess as a shortfall.
	Delta int64 `json:"delta,omitzero"`
	// Reference is the reference of a restock, or the reason of an adjustment. An adjustment requires it.
	Reference string `json:"reference,omitempty"`
	// HappenedAt is the time when the stock changed. The default is now.
	HappenedAt Time `json:"happened_at,omitzero"`
}

// Validate checks that the change has the fields of its operation.
func (c *ReenterStockChange) Validate() []FieldError {
	switch {
	case c.Op == StockPause && *c != ReenterStockChange{SKU: c.SKU, Op: c.Op}:
		return []FieldError{FieldAt("", "must have only sku and op, because it is a pause")}
	case c.Op == StockPause:
		return nil
	case c.IdempotencyKey == "":
		return []FieldError{FieldAt("/idempotency_key", "is missing")}
	case c.Op == StockRestock && c.Delta < 1:
		return []FieldError{FieldAt("/delta", "must be positive for a restock")}
	case c.Op == StockAdjust && c.Reference == "":
		return []FieldError{FieldAt("/reference", "is required for an adjustment")}
	}
	return nil
}

// ReenterErasuresRequest erases 1 to 1,000 buyers, one after another. Each erasure succeeds or fails separately. The
// response is a [ReenterAnswer].
type ReenterErasuresRequest struct {
	// Erasures lists the buyers to erase, from 1 to 1,000.
	Erasures []EraseBuyerRequest `json:"erasures"`
}

// ReenterAnswer is the response to a [ReenterStockRequest] or a [ReenterErasuresRequest].
type ReenterAnswer struct {
	// Results contains one result for each item, in request order.
	Results []ReenterResult `json:"results"`
}

// ReenterResult is the result of one stock change or erasure.
type ReenterResult struct {
	// Status is the HTTP status that the item would have received as a single request.
	Status int `json:"status"`
	// Silent is [ErasedBuyer.Silent] of an erasure.
	Silent []string `json:"silent,omitempty"`
	// Problem is the error. It is set on failure.
	Problem *Problem `json:"problem,omitempty"`
}

// ReentryStatus reports whether the orders that a restored backup lacks have been re-entered.
type ReentryStatus struct {
	// Complete is true if sales may resume. If it is false, resuming sales meets [ObjectionMissingOrders].
	Complete bool `json:"complete"`
	// HasGap is true if an incomplete re-entry has found a gap in its sources. See [Sales.HasReentryGap].
	HasGap bool `json:"gap,omitzero"`
}
