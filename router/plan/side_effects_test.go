package plan

import (
	"strings"
	"testing"

	"stockade/router/api"
)

// afterDraw is a time at which the draw of stateAfterDraw has ended.
const afterDraw = api.Time(1_000_000)

func stateAfterDraw(sku string, stock Stock) *State {
	state := &State{SKU: sku, Stock: &stock}
	state.Settings.SaleStartsAt = 1000
	state.Settings.DrawSeconds = 60
	return state
}

func TestDeliveryAfterDrawCountsOnlyUnitsThatGoOnSale(t *testing.T) {
	for name, c := range map[string]struct {
		stock Stock
		want  bool
	}{
		"all for the waitlist":   {Stock{WaitlistEntries: 2}, false},
		"beyond the waitlist":    {Stock{WaitlistEntries: 1}, true},
		"all for the shortfall":  {Stock{Committed: 2}, false},
		"beyond the shortfall":   {Stock{Committed: 1}, true},
		"shortfall and waitlist": {Stock{Committed: 1, WaitlistEntries: 1}, false},
	} {
		change := &Change{SKU: "cap", Movement: &Movement{Delta: 2, IsDelivery: true}}
		if got := For(stateAfterDraw("cap", c.stock), change, Facts{Now: afterDraw}).FollowsSoldOutDraw; got != c.want {
			t.Errorf("%s: FollowsSoldOutDraw is %t, want %t", name, got, c.want)
		}
	}
}

func TestWarningAboutReopeningOmitsUnitsOfPausedSKUs(t *testing.T) {
	var summary Summary
	for _, sku := range []string{"selling", "paused"} {
		ended := stateAfterDraw(sku, Stock{OnHand: 10})
		reopened := ended.Settings
		ended.Settings.SaleEndsAt = afterDraw - 1
		ended.Paused = sku == "paused"
		summary.Add(new(For(ended, &Change{SKU: sku, Policy: &reopened}, Facts{Now: afterDraw})))
	}
	warning := summary.OpeningCheck().Warning
	for _, want := range []string{"10 units of 1 SKU (selling)", "1 paused SKU (paused)"} {
		if !strings.Contains(warning, want) {
			t.Errorf("the warning is %q, want it to contain %q", warning, want)
		}
	}
}
