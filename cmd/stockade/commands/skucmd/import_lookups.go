package skucmd

import (
	"net/http"
	"slices"

	"stockade/allocator"
	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
)

// maxSKUsPerStockQuery is the number of SKUs that fit into the body of one query, even with the longest names.
const maxSKUsPerStockQuery = 200

// findUntrackedSKUs returns those of the given SKUs that exist and are untracked. A failed query leaves the result
// incomplete, so that the import treats the remaining SKUs as tracked.
func (im *importer) findUntrackedSKUs(skus []string) []string {
	untracked, _ := im.findSKUs(skus, func(sku *api.SKU) bool { return !api.IsTracked(sku.Tracked) })
	return untracked
}

// findStockedSKUs returns those of the given SKUs that have units on hand. After a failed query it returns them all, so
// that no warning is lost.
func (im *importer) findStockedSKUs(skus []string) []string {
	stocked, err := im.findSKUs(skus, func(sku *api.SKU) bool { return sku.OnHand > 0 })
	if err != nil {
		return skus
	}
	return stocked
}

// findSKUs returns those of the given SKUs that exist and match. With an error, it returns those that it has found so far.
func (im *importer) findSKUs(skus []string, match func(*api.SKU) bool) (found []string, _ error) {
	isInvalid := func(sku string) bool { return !allocator.ValidSKU(allocator.SKU(sku)) }
	for part := range slices.Chunk(slices.DeleteFunc(slices.Clone(skus), isInvalid), maxSKUsPerStockQuery) {
		query := admin.Request{Method: http.MethodPost, Path: "/v1/stock", Body: api.AvailabilityRequest{SKUs: part}}
		existing, err := cli.FetchJSON[api.SKUList](im.cmd, query)
		if err != nil {
			return found, err
		}
		for i := range existing.Data {
			if match(&existing.Data[i]) {
				found = append(found, existing.Data[i].SKU)
			}
		}
	}
	return found, nil
}
