package policy

import (
	"testing"

	"stockade/router/api"
)

func TestDiff(t *testing.T) {
	full := api.PatchSKURequest{
		SafetyStock:   3,
		PolicyRequest: api.PolicyRequest{LimitGroup: "a&b", SaleStartsAt: 1000, Watch: true},
		Components:    []api.Component{{SKU: "mug", Quantity: 2}},
		Metadata:      []byte(`{"name":"Mug"}`),
		Tracked:       new(false),
	}
	respelled := full
	respelled.Metadata = []byte(`{ "name": "Mug" }`)
	respelled.Tracked = new(false)
	for _, tc := range []struct {
		from, to api.PatchSKURequest
		want     api.MergePatch
	}{
		{full, respelled, ""},
		{api.PatchSKURequest{}, api.PatchSKURequest{Components: []api.Component{}, Metadata: []byte{}}, ""},
		{api.PatchSKURequest{}, full, `{"components":[{"sku":"mug","quantity":2}],"limit_group":"a\u0026b","metadata":{"name":"Mug"},` +
			`"safety_stock":3,"sale_starts_at":"1970-01-01T00:00:01.000Z","tracked":false,"watch":true}`},
		{full, api.PatchSKURequest{SafetyStock: 3}, `{"components":null,"limit_group":null,"metadata":null,` +
			`"sale_starts_at":null,"tracked":null,"watch":null}`},
	} {
		if got := Diff(&tc.from, &tc.to); got != tc.want {
			t.Errorf("Diff(%+v, %+v) = %s, want %s", tc.from, tc.to, got, tc.want)
		}
	}
}

// TestChangeOfOneFieldAllocatesLittle checks the steps that a bulk change takes for each SKU.
func TestChangeOfOneFieldAllocatesLittle(t *testing.T) {
	before := api.PatchSKURequest{Metadata: []byte(`{"name":"Mug"}`), Tracked: new(true)}
	FillDefaults(&before)
	patch := Patch{Names: []string{"max_per_buyer"}}
	patch.Values.MaxPerBuyer = 2
	allocations := testing.AllocsPerRun(10, func() {
		after := before
		patch.Apply(&after)
		Diff(&before, &after)
	})
	if allocations > 30 {
		t.Errorf("changing one field takes %.0f allocations, want at most 30", allocations)
	}
}
