package problems

import (
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router"
)

// TestLackOfStockAdvisesNoRetry covers rejections that may be final, because the missing units may all be sold.
func TestLackOfStockAdvisesNoRetry(t *testing.T) {
	for name, rejection := range map[string]router.Rejection{
		"sold out":      {Requested: 1},
		"too few units": {Requested: 5, Available: 3},
		"alternatives":  {Requested: 2, AnyOf: []string{"mug", "cup"}},
		"a split line":  {Requested: 2, AnyOf: []string{"mug", "cup"}, LineAllowedSplit: true},
	} {
		rejection.Code = allocator.CodeInsufficientStock
		rejection.SKU = "mug"
		for _, op := range []string{"reserve", "confirm", "create_purchase_token"} {
			if detail := Describe(&rejection, Origin{Op: op}).Detail; strings.Contains(strings.ToLower(detail), "retry") {
				t.Errorf("%s, %s: the detail is %q, want no advice to retry", op, name, detail)
			}
		}
	}
}
