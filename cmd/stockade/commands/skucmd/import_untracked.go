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
func (im *importer) findUntrackedSKUs(skus []string) (untracked []string) {
	isInvalid := func(sku string) bool { return !allocator.ValidSKU(allocator.SKU(sku)) }
	for part := range slices.Chunk(slices.DeleteFunc(slices.Clone(skus), isInvalid), maxSKUsPerStockQuery) {
		query := admin.Request{Method: http.MethodPost, Path: "/v1/stock", Body: api.AvailabilityRequest{SKUs: part}}
		existing, err := cli.FetchJSON[api.SKUList](im.cmd, query)
		if err != nil {
			break
		}
		for i := range existing.Data {
			if !api.IsTracked(existing.Data[i].Tracked) {
				untracked = append(untracked, existing.Data[i].SKU)
			}
		}
	}
	return untracked
}
