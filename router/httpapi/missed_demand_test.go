package httpapi

import (
	"maps"
	"net/http"
	"testing"

	"stockade/router/api"
)

// TestMissedDemand sends one request, for which all SKUs but mug are sold out. kit is a bundle.
func TestMissedDemand(t *testing.T) {
	type counts map[string]int64
	const cart = `"lines":[{"sku":"cap","quantity":1},{"sku":"mug","quantity":1},{"sku":"shoe","quantity":2}]`
	for name, c := range map[string]struct {
		path, body      string
		wantMissed      counts
		wantRefusedGone int64
	}{
		"one SKU":          {"/v1/reservations", `{"sku":"cap","quantity":3}`, counts{"cap": 1}, 1},
		"a purchase token": {"/v1/tokens", `{"sku":"cap"}`, counts{"cap": 1}, 0},
		"batched tokens":   {"/v1/tokens/batch", `{"tokens":[{"sku":"cap"},{"sku":"cap"}]}`, counts{"cap": 2}, 0},
		"an issued token":  {"/v1/tokens", `{"sku":"cap","allow_sold_out":true}`, counts{}, 0},
		"a cart":           {"/v1/reservations", "{" + cart + "}", counts{"cap": 1, "shoe": 1}, 1},
		"a batch":          {"/v1/reservations/batch", `{"reservations":[{` + cart + "}]}", counts{"cap": 1, "shoe": 1}, 1},
		"a bundle":         {"/v1/reservations", `{"sku":"kit","quantity":1}`, counts{"cap": 1}, 1},
		"a bundle's token": {"/v1/tokens", `{"sku":"kit"}`, counts{"kit": 1}, 0},
		"a bundle and one of its components": {
			"/v1/reservations", `{"lines":[{"sku":"kit","quantity":1},{"sku":"shoe","quantity":1}]}`, counts{"cap": 1, "shoe": 1}, 1,
		},
		"a bundle and alternatives": {
			"/v1/reservations", `{"lines":[{"sku":"kit","quantity":1},{"any_of":["sock","tie"],"quantity":1}]}`, counts{"cap": 1, "sock": 1}, 1,
		},
		"a bundle as an alternative": {"/v1/reservations", `{"lines":[{"any_of":["kit","tie"],"quantity":1}]}`, counts{"kit": 1}, 1},
		"alternatives": {
			"/v1/reservations", `{"lines":[{"any_of":["cap","scarf"],"quantity":1},{"sku":"shoe","quantity":1}]}`,
			counts{"cap": 1, "shoe": 1}, 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			for _, sku := range []string{"cap", "scarf", "shoe", "sock", "tie"} {
				h.createSKU(sku, 0)
			}
			const parts = `[{"sku":"cap","quantity":1},{"sku":"mug","quantity":1},{"sku":"scarf","quantity":1},{"sku":"shoe","quantity":1}]`
			h.do("PUT", "/v1/skus/kit", `{"components":`+parts+`}`).wantStatus(http.StatusCreated)
			h.enableAuditLog()
			h.data.(*portHandler).History = h.admin.(*portHandler).History
			h.do("POST", c.path, c.body)
			h.admin.(*portHandler).History.SendRemaining()

			var report api.SalesPage
			h.do("GET", "/v1/sales", "").wantStatus(http.StatusOK).decode(&report)
			missed := counts{}
			var refusedGone int64
			for _, s := range report.Data {
				missed[s.SKU] = s.MissedDemand
				refusedGone += s.RefusedGone
				var timeline api.History
				h.do("GET", "/v1/skus/"+s.SKU+"/history", "").wantStatus(http.StatusOK).decode(&timeline)
				if len(timeline.Data) != 1 || timeline.Data[0].MissedDemand != s.MissedDemand || s.RefusedOther != 0 {
					t.Errorf("the totals are %+v and the history is %+v, want the same missed demand and no other rejections", s, timeline.Data)
				}
			}
			if !maps.Equal(missed, c.wantMissed) || refusedGone != c.wantRefusedGone {
				t.Errorf("the missed demand is %v with %d rejected requests, want %v with %d", missed, refusedGone, c.wantMissed, c.wantRefusedGone)
			}
		})
	}
}
