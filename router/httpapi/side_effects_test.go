package httpapi

import (
	"fmt"
	"net/http"
	"reflect"
	"testing"

	"stockade/router/api"
)

func (h *harness) wantSideEffects(what string, got, want *api.SideEffects) {
	h.t.Helper()
	if !reflect.DeepEqual(got, want) {
		h.t.Errorf("%s has the side effects %+v, want %+v", what, got, want)
	}
}

func TestPreviewOfDeliveryListsSideEffects(t *testing.T) {
	const pastDraw = `"sale_starts_at":"1999-01-01T00:00:00Z","draw_seconds":60`
	reopened := func(sku string, limit, units int64) *api.SideEffects {
		return &api.SideEffects{ReopenedPreorders: []api.ReopenedPreorders{{SKU: sku, BackorderLimit: limit, Units: units}}}
	}
	h := newHarness(t)
	runningDraw := fmt.Sprintf(`"sale_starts_at":"%s","draw_seconds":3600`, api.TimeOf(h.shards.Now()))
	for sku, c := range map[string]struct {
		definition string
		want       *api.SideEffects
	}{
		"plain":     {`"on_hand":0`, nil},
		"sold-out":  {`"on_hand":0,` + pastDraw, &api.SideEffects{SoldOutDraws: []string{"sold-out"}}},
		"in-stock":  {`"on_hand":4,` + pastDraw, nil},
		"leftover":  {`"on_hand":1,` + pastDraw, &api.SideEffects{SoldOutDraws: []string{"leftover"}}},
		"drawing":   {`"on_hand":1,` + runningDraw, nil},
		"ended":     {`"on_hand":0,"sale_ends_at":"1999-01-02T00:00:00Z",` + pastDraw, nil},
		"scheduled": {`"on_hand":0,"sale_starts_at":"2999-01-01T00:00:00Z","draw_seconds":60`, nil},
		"partial":   {`"on_hand":0,"backorder_limit":10`, reopened("partial", 10, 4)},
		"stocked":   {`"on_hand":20,"backorder_limit":10`, nil},
		"surplus":   {`"on_hand":0,"backorder_limit":3`, reopened("surplus", 3, 3)},
	} {
		h.do("PUT", "/v1/skus/"+sku, "{"+c.definition+"}").wantStatus(http.StatusCreated)
		var dryRun api.BulkResult
		change := fmt.Sprintf(`{"skus":[%q],"delta":4}`, sku)
		h.do("POST", "/v1/bulk?dry_run=1", change, "Idempotency-Key: "+sku).wantStatus(http.StatusOK).decode(&dryRun)
		h.wantSideEffects("the restock of "+sku, dryRun.SideEffects, c.want)
		h.wantSideEffects("the import of "+sku, h.importFile("delivery=DN-1&dry_run=1", "sku,qty\n"+sku+",4\n").SideEffects, c.want)
	}
	h.do("POST", "/v1/skus/sold-out/pause", "").wantStatus(http.StatusOK)
	h.wantSideEffects("the import of a paused SKU", h.importFile("delivery=DN-1&dry_run=1", "sku,qty\nsold-out,4\n").SideEffects,
		&api.SideEffects{SoldOutDraws: []string{"sold-out"}})

	file := "sku,qty,backorder_limit\npartial,4,10\n"
	h.wantSideEffects("an import that sets the limit", h.importFile("delivery=DN-1&existing=policy&dry_run=1", file).SideEffects, nil)

	h.importFile("delivery=DN-1", "sku,qty\npartial,4\n")
	h.wantSideEffects("a repeated delivery", h.importFile("delivery=DN-1&dry_run=1", "sku,qty\npartial,4\n").SideEffects, nil)
}

func TestPreviewListsSharedGroups(t *testing.T) {
	h := newHarness(t)
	h.importFile("", "sku,qty,max_per_buyer,limit_group\ntee-s,5,1,tee\ntee-m,5,1,tee\ncap,5,1,\n")
	shared := &api.SideEffects{SharedGroups: []string{"tee"}}
	for _, c := range []struct {
		skus, group string
		want        *api.SideEffects
	}{
		{`"cap"`, "tee", shared},
		{`"cap","tee-s"`, "tee", shared},
		{`"cap","tee-s","tee-m"`, "tee", nil},
		{`"tee-s"`, "tee", nil},
		{`"cap"`, "cap", nil},
	} {
		change := fmt.Sprintf(`{"skus":[%s],"rules":{"limit_group":%q}}`, c.skus, c.group)
		h.wantSideEffects(change, h.checkChange(change).SideEffects, c.want)
	}
	file := "sku,qty,max_per_buyer,limit_group\nhat-s,5,1,tee\nhat-m,5,1,tee\n"
	h.wantSideEffects("the import", h.importFile("dry_run=1", file).SideEffects, shared)
}
