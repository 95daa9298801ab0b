package imports

import (
	"testing"

	"stockade/router/api"
)

// TestStockAfterShipmentAppliesPolicy counts 10 units. Of these, 1 is reserved, and 2 stay committed after the shipment.
func TestStockAfterShipmentAppliesPolicy(t *testing.T) {
	for _, c := range []struct{ safetyStock, backorderLimit, wantAvailable int64 }{{0, 0, 7}, {3, 0, 4}, {8, 0, 0}, {0, 5, 12}} {
		current := &currentSKU{levels: api.Sums{Reserved: 1, Committed: 6}}
		current.policy.SafetyStock, current.policy.BackorderLimit = c.safetyStock, c.backorderLimit
		s := step{ImportResult: api.ImportResult{After: 10}, count: &api.CountItem{SKU: "mug"}, current: current}
		if got := s.stockAfterShipment(4).Available; got != c.wantAvailable {
			t.Errorf("with a safety stock of %d and a backorder limit of %d, the preview has %d available units, want %d",
				c.safetyStock, c.backorderLimit, got, c.wantAvailable)
		}
	}
}
