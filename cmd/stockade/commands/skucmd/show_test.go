package skucmd

import (
	"strings"
	"testing"

	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/router/policy"
)

// TestAuditLabelsUnsoldUnits checks that the field "held" is not labeled like reserved units.
func TestAuditLabelsUnsoldUnits(t *testing.T) {
	var out strings.Builder
	showReconciliation(&out, &api.Audit{Balanced: true, Shards: []api.AuditShard{
		{Books: api.Books{In: 10, Held: 9, Sold: 1, Available: 4, Reserved: 2, SafetyStock: 3}},
	}})
	for _, want := range []string{"IN\tOUT\tUNSOLD\tCOMMITTED\t", "\n0\t10\t0\t9\t1\t4\t2\t3\t", "UNSOLD = available + reserved + safety stock"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, out.String())
		}
	}
	if strings.Contains(strings.ToLower(out.String()), "held") {
		t.Errorf("the output uses the word held:\n%s", out.String())
	}
}

func TestHistoryOfUntrackedSKU(t *testing.T) {
	var out strings.Builder
	showHistory(&out, &api.History{Tracked: new(false), Data: []api.HistoryRow{{Available: 1e9}}}, nil)
	if !strings.Contains(out.String(), cli.NotTracked) {
		t.Errorf("the history shows available units, want %q:\n%s", cli.NotTracked, out.String())
	}
}

func TestListAndAuditShowShortfall(t *testing.T) {
	var out strings.Builder
	showSKUs(&out, []api.SKUSummary{{SKU: "hat", Name: "Hat", Short: 3}})
	showReconciliation(&out, &api.Audit{Balanced: true, Sums: api.Sums{Short: 3}})
	for _, want := range []string{"\tSHORTFALL\tNAME\n", "\t3\tHat\n", "shortfall: 3 units"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, out.String())
		}
	}
}

// TestSKUShowsEveryPolicyField checks that two SKUs that differ in one field do not look the same.
func TestSKUShowsEveryPolicyField(t *testing.T) {
	show := func(settings *api.PatchSKURequest) string {
		sku := api.SKU{AsOf: 1, Policy: api.Policy(settings.PolicyRequest), Sums: api.Sums{SafetyStock: settings.SafetyStock}}
		var out strings.Builder
		showSKU(&out, &sku, clusterSales{})
		return out.String()
	}
	plain := show(new(api.PatchSKURequest))
	for _, f := range policy.Fields {
		settings := new(api.PatchSKURequest)
		switch value := f.In(settings); f.Kind {
		case policy.Boolean:
			value.SetBool(true)
		case policy.Choice, policy.Group:
			value.SetString("other")
		default:
			value.SetInt(7)
		}
		if show(settings) == plain {
			t.Errorf("the output does not show %s:\n%s", f.Name, plain)
		}
	}
}

func TestSKUShowsProductName(t *testing.T) {
	var out strings.Builder
	showSKU(&out, &api.SKU{SKU: "hat", AsOf: 1, Metadata: []byte(`{"name":"Red\nhat"}`)}, clusterSales{})
	if want := "sku\that\nname\tRed hat\n"; !strings.HasPrefix(out.String(), want) {
		t.Errorf("got\n%s\nwant it to start with %q", out.String(), want)
	}
}

func TestSKUShowsWhichAvailableUnitsAreOnHand(t *testing.T) {
	for want, sums := range map[string]api.Sums{
		"9 (6 on hand, and 3 that can be backordered)": {OnHand: 18, Available: 9, Committed: 12},
		"1 (0 on hand, and 1 that can be backordered)": {OnHand: 18, Available: 1, Reserved: 20, Backordered: 2},
		"0": {OnHand: 18, Committed: 21, Backordered: 3},
	} {
		var out strings.Builder
		showSKU(&out, &api.SKU{AsOf: 1, Sums: sums, Policy: api.Policy{BackorderLimit: 3}}, clusterSales{})
		if !strings.Contains(out.String(), "available\t"+want+"\n") {
			t.Errorf("got\n%s\nwant available to be %q", out.String(), want)
		}
	}
}

func TestSKUShowsStateOfDraw(t *testing.T) {
	const start api.Time = 1_800_000_000_000
	const end = start + 600_000
	for asOf, state := range map[api.Time]string{start - 1: "scheduled to end at", start: "running until", end: "ended at"} {
		var out strings.Builder
		showSKU(&out, &api.SKU{AsOf: asOf, Policy: api.Policy{SaleStartsAt: start, DrawSeconds: 600}}, clusterSales{})
		if want := "draw\t600 seconds, " + state + " " + cli.FormatLocalTime(end); !strings.Contains(out.String(), want) {
			t.Errorf("as of %s, %q is missing in\n%s", asOf, want, out.String())
		}
	}
}

func TestAvailabilityShowsWaitlist(t *testing.T) {
	var out strings.Builder
	showAvailability(&out, &api.Availability{SKU: "hat", Status: api.SaleSoldOut, Waiting: 3}, "")
	if want := "hat: sold out, 3 entries on the waitlist, as of"; !strings.HasPrefix(out.String(), want) {
		t.Errorf("got %q, want it to start with %q", out.String(), want)
	}
}
