package plan

import (
	"testing"
)

// TestStockAfterShipmentAppliesPolicy counts 10 units. Of these, 1 is reserved, and 2 stay committed after the shipment.
func TestStockAfterShipmentAppliesPolicy(t *testing.T) {
	for _, c := range []struct{ safetyStock, backorderLimit, wantAvailable int64 }{{0, 0, 7}, {3, 0, 4}, {8, 0, 0}, {0, 5, 12}} {
		before := &State{Stock: &Stock{OnHand: 20, Reserved: 1, Committed: 6, SafetyStock: c.safetyStock}}
		before.Settings.BackorderLimit = c.backorderLimit
		p := For(before, &Change{Shipment: &Shipment{Units: 4}, Count: &Count{OnHand: 10}}, Facts{})
		if got := p.StockAfterShipment().Available; got != c.wantAvailable {
			t.Errorf("with a safety stock of %d and a backorder limit of %d, the preview has %d available units, want %d",
				c.safetyStock, c.backorderLimit, got, c.wantAvailable)
		}
	}
}
