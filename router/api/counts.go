package api

// LastCount is the latest inventory count of the SKUs of a stock movement, whatever its age. It omits counts without a time.
type LastCount struct {
	// SKU is the SKU that was counted last.
	SKU string `json:"sku"`
	// CountedAt is the time of that count.
	CountedAt Time `json:"counted_at"`
}

// CountDifference explains why an inventory count leaves another quantity on hand than was counted.
type CountDifference struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Counted is the quantity in the file.
	Counted int64 `json:"counted"`
	// Movements is the sum of the restocks, shipments and other stock movements since the count. The quantity on hand is
	// Counted plus Movements.
	Movements int64 `json:"movements"`
	// CountedAt is the time of the count. It is zero if the count has only a book inventory.
	CountedAt Time `json:"counted_at,omitzero"`
}

// CountDifferences describes the inventory counts of an import that leave another quantity on hand than was counted.
type CountDifferences struct {
	// SKUs is the number of SKUs.
	SKUs int `json:"skus"`
	// Examples lists up to 20 of the SKUs, those with the largest differences first.
	Examples []CountDifference `json:"examples"`
}
