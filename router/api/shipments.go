package api

// ShipmentReport describes the stock after earlier sales have been marked as shipped. It covers only the tracked SKUs
// that had committed units.
type ShipmentReport struct {
	// SKUs is the number of SKUs.
	SKUs int `json:"skus"`
	// Total is the sum over all SKUs.
	Total StockAfterShipment `json:"total"`
	// Examples lists up to 10 of the SKUs, those that had the most committed units first.
	Examples []StockAfterShipment `json:"examples"`
}

// StockAfterShipment is the stock of a SKU after its earlier sales have been marked as shipped. In an import, the levels
// also include the inventory count.
type StockAfterShipment struct {
	// SKU is the name of the SKU. It is empty in a total.
	SKU string `json:"sku,omitempty"`
	// Shipped is the number of units that are marked as shipped.
	Shipped int64 `json:"shipped"`
	// OnHand is the number of units that remain on hand.
	OnHand int64 `json:"on_hand"`
	// Committed is the number of sold units that remain unshipped.
	Committed int64 `json:"committed"`
	// Available is the number of available units.
	Available int64 `json:"available"`
}
