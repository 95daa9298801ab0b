package bulk

import (
	"strings"

	"stockade/allocator"
	"stockade/internal/wording"
	"stockade/router/plan"
)

// The code of a rejected deletion names only the first obstacle, which is usually the running sale. This file finds the others, so
// that nobody stops the sale of a SKU that has to stay anyway.

// explainObstacles is notDeletableError for a SKU whose stock and containing bundle are known. The error keeps its code.
func explainObstacles(sku *plan.State, err error) error {
	var facts, remedies []string
	if reserved := sku.Stock.Reserved; reserved > 0 {
		facts = append(facts, "has "+wording.Count(reserved, "reserved unit"))
		remedies = append(remedies, "those reservations have ended")
	}
	if sold := sku.Stock.ProtectedSoldUnits(); sold > 0 {
		facts = append(facts, "has "+wording.Count(sold, "sold unit")+" that "+wording.ByCount(sold, "is", "are")+" not marked as shipped")
		remedies = append(remedies, "those orders have shipped")
	}
	if sku.ContainingBundle != "" {
		facts = append(facts, "is a component of the bundle "+sku.ContainingBundle)
		remedies = append(remedies, "no bundle contains it")
	}
	detail := "SKU " + sku.SKU + " " + strings.Join(facts, ", and ") + ". It can be deleted when " + strings.Join(remedies, ", and ")
	switch {
	case facts == nil:
	case hasCode(err, allocator.CodeSKUOnSale):
		return codedError(allocator.CodeSKUOnSale, detail+". It must also be paused")
	case hasCode(err, allocator.CodeTooFewAvailableToRemove):
		return codedError(allocator.CodeTooFewAvailableToRemove, detail)
	}
	return notDeletableError(sku.SKU, err)
}
