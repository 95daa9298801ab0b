package router

import (
	"fmt"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
)

func TestLimitGroupMembers(t *testing.T) {
	c := newFakeCluster(t, 3)
	r := c.router(t)
	inGroup := func(group string) func(*api.PatchSKURequest) {
		return func(p *api.PatchSKURequest) { p.MaxPerBuyer, p.LimitGroup = 1, group }
	}
	var sizes []allocator.SKU
	for i := range 10 {
		sizes = append(sizes, allocator.SKU(fmt.Sprint("shoe-", i)))
		mustCreateSKU(t, r, string(sizes[i]), 30, inGroup("trail"))
		mustCreateSKU(t, r, fmt.Sprint("boot-", i), 30, inGroup("winter"))
		for j := range 5 {
			mustCreateSKU(t, r, fmt.Sprint("mug-", i, j), 1)
		}
	}
	for name, test := range map[string]struct {
		group        string
		limit        int
		wantComplete bool
		want         []allocator.SKU // The members of a complete result.
	}{
		"group at the limit":    {group: "trail", limit: 10, wantComplete: true, want: sizes},
		"group above the limit": {group: "trail", limit: 9},
		"unknown group":         {group: "road", limit: 10, wantComplete: true},
		"empty name":            {group: "", limit: 100, wantComplete: true},
	} {
		members, isComplete, err := r.LimitGroupMembers(t.Context(), test.group, test.limit)
		got := SKUNames(members)
		if err != nil || isComplete != test.wantComplete || isComplete && !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v (complete: %t, error %v), want %v (complete: %t)", name, got, isComplete, err, test.want, test.wantComplete)
		}
		isForeign := func(sku allocator.SKU) bool { return !slices.Contains(sizes, sku) }
		if len(got) > test.limit || slices.ContainsFunc(got, isForeign) {
			t.Errorf("%s: got %v, want at most %d SKUs, and only those of the group", name, got, test.limit)
		}
	}
}
