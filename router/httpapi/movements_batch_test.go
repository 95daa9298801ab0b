package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/platform"
	"stockade/router/api"
	"stockade/router/input"
)

// movementsBody returns a batch whose items have the given members and a time.
func movementsBody(at string, items ...string) string {
	return `{"movements":[{"happened_at":"` + at + `",` + strings.Join(items, `},{"happened_at":"`+at+`",`) + `}]}`
}

// recordMovements sends a batch, and compares a summary of each result.
func (h *harness) recordMovements(body string, want ...string) {
	h.t.Helper()
	var answer api.MovementsAnswer
	h.do("POST", "/v1/movements/batch", body).wantStatus(http.StatusOK).decode(&answer)
	var got []string
	for _, result := range answer.Results {
		switch {
		case result.Problem != nil:
			got = append(got, result.Problem.Code)
		case result.Replayed:
			got = append(got, "replayed")
		case result.Warning != "":
			got = append(got, "included")
		default:
			got = append(got, "ok")
		}
	}
	if !slices.Equal(got, want) {
		h.t.Errorf("the results of %s are %q, want %q", body, got, want)
	}
}

func TestMovementBatch(t *testing.T) {
	h := newHarness(t)
	h.createSKU("cap", 1)
	h.createSKU("hat", 0)
	h.do("PUT", "/v1/skus/ebook", `{"tracked":false}`).wantStatus(http.StatusCreated)
	body := movementsBody(h.moment(),
		`"op":"restock","sku":"mug","idempotency_key":"1","quantity":5`,
		`"op":"adjust","sku":"cap","idempotency_key":"1","delta":-3,"reason":"till"`,
		`"op":"move","sku":"mug","idempotency_key":"1","quantity":2,"to_sku":"hat"`,
		`"op":"move","sku":"mug","idempotency_key":"2","quantity":2,"to_sku":"ebook"`,
		`"op":"restock","sku":"nothing","idempotency_key":"1","quantity":5`,
		`"op":"restock","sku":"hat","idempotency_key":"1","delta":5`,
		`"op":"adjust","sku":"hat","idempotency_key":"1","delta":5`)
	rejections := []string{"sku-untracked", "sku-not-found", "invalid-request", "invalid-request"}
	for _, outcome := range []string{"ok", "replayed"} {
		h.recordMovements(body, append([]string{outcome, outcome, outcome}, rejections...)...)
		h.wantMugsOnHand("after the batch", 13)
		if caps, hats := h.stockLevels("cap"), h.stockLevels("hat"); caps.Short != 2 || hats.OnHand != 2 {
			t.Errorf("the caps have %+v and the hats %+v, want a shortfall of 2 caps and 2 hats on hand", caps, hats)
		}
	}
}

func TestMovementBatchRejectsARepeatedKey(t *testing.T) {
	h := newHarness(t)
	body := movementsBody(h.moment(),
		`"op":"restock","sku":"mug","idempotency_key":"dn-1","quantity":5`, `"op":"restock","sku":"mug","idempotency_key":"DN-1","quantity":5`)
	p := h.do("POST", "/v1/movements/batch", body).wantProblem(http.StatusBadRequest, "invalid-request")
	if len(p.Errors) != 1 || *p.Errors[0].Pointer != "/movements/1/idempotency_key" {
		t.Errorf("the errors are %+v, want one for the second key", p.Errors)
	}
	h.wantMugsOnHand("after the rejection", 10)
}

func TestAuditLogSumsTheMovementsOfASKU(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	body := movementsBody(h.moment(),
		`"op":"adjust","sku":"mug","idempotency_key":"1","delta":-1,"reason":"till"`, `"op":"move","sku":"mug","idempotency_key":"1","quantity":2,"to_sku":"demo"`)
	h.do("POST", "/v1/movements/batch", body, "Request-Id: feed").wantStatus(http.StatusOK)
	if got := describeValues(h.auditEntry("feed", "mug")); !strings.Contains(got, "{delta:-3}") {
		t.Errorf("the audit log has %s for the mugs, want a delta of -3", got)
	}
}

func TestLossIsTheSameInABatchAndAlone(t *testing.T) {
	h := newHarness(t)
	const loss = `"delta":-1,"reason":"till"`
	h.do("POST", "/v1/skus/mug/adjust", "{"+loss+"}", "Idempotency-Key: 1").wantStatus(http.StatusOK)
	h.recordMovements(movementsBody(h.moment(),
		`"op":"adjust","sku":"mug","idempotency_key":"1",`+loss, `"op":"adjust","sku":"mug","idempotency_key":"2",`+loss), "replayed", "ok")
	h.do("POST", "/v1/skus/mug/adjust", "{"+loss+"}", "Idempotency-Key: 2").wantStatus(http.StatusOK)
	h.recordMovements(movementsBody(h.moment(), `"op":"adjust","sku":"mug","idempotency_key":"2","delta":-2,"reason":"till"`), "idempotency-key-reused")
	h.wantMugsOnHand("after two losses", 8)
}

// TestLateMoveKeepsTheCounts takes 3 of 10 units to a store that has its own anchor shard, and reports that after the counts.
func TestLateMoveKeepsTheCounts(t *testing.T) {
	for _, counted := range [][]int{{}, {0}, {1}, {0, 1}} {
		h := newHarness(t)
		skus, shelves := []string{skuAnchoredAt(0, "north"), skuAnchoredAt(1, "south")}, []int64{7, 3}
		h.createSKU(skus[0], 10)
		h.createSKU(skus[1], 0)
		movedAt, want := h.moment(), "ok"
		for _, i := range counted {
			want = "included"
			count := fmt.Sprintf(`{"counted":%d,"counted_at":%q}`, shelves[i], h.moment())
			h.do("POST", "/v1/skus/"+skus[i]+"/count", count, newKey()).wantStatus(http.StatusOK)
		}
		h.recordMovements(movementsBody(movedAt, fmt.Sprintf(`"op":"move","sku":%q,"idempotency_key":"1","quantity":3,"to_sku":%q`, skus[0], skus[1])), want)
		for i, sku := range skus {
			if got := h.stockLevels(sku).Available; got != shelves[i] {
				t.Errorf("after the counts %v, %d units of %s are available, want %d", counted, got, sku, shelves[i])
			}
		}
	}
}

func TestOnlyADatedMoveCausesAShortfall(t *testing.T) {
	h := newHarness(t)
	h.holdUnits("mug", 9)
	h.do("POST", "/v1/skus/mug/move", `{"to_sku":"demo","quantity":3}`, jobKey).wantProblem(http.StatusConflict, "below-reserved")
	for range 2 {
		h.do("POST", "/v1/skus/mug/move", `{"to_sku":"demo","quantity":3,"happened_at":"`+h.moment()+`"}`, jobKey).wantStatus(http.StatusOK)
	}
	if got := h.stockLevels("mug"); got.Short != 2 || got.OnHand != 7 {
		t.Errorf("the mugs have %+v, want 7 on hand and a shortfall of 2", got)
	}
}

func TestIncludedRemovalHasAWarning(t *testing.T) {
	h := newHarness(t)
	at := `"happened_at":"` + h.moment() + `"}`
	h.countMugs(10, h.moment())
	for route, body := range map[string]string{
		"mug/adjust": `{"delta":-1,"reason":"lost","allow_negative":true,` + at, "demo/move": `{"to_sku":"mug","quantity":1,` + at,
	} {
		var sku api.SKU
		h.do("POST", "/v1/skus/"+route, body, newKey()).wantStatus(http.StatusOK).decode(&sku)
		h.wantWarning(route, sku.Warning, "already includes this movement")
	}
}

func TestUndoOfAnIncludedDeliveryCausesNoShortfall(t *testing.T) {
	h := newHarness(t)
	delivery := h.importForUndo(asDelivery+"&happened_at="+h.moment(), "sku,qty\nmug,7\n")
	h.countMugs(8, h.moment())
	h.do("POST", "/v1/skus/mug/adjust", `{"delta":-9,"reason":"lost","allow_negative":true}`, newKey()).wantStatus(http.StatusOK)
	if result := h.postBulk("/undo", `{"id":"`+delivery.ID+`"}`); result.Changed != 1 || result.Shortfall != 0 {
		t.Errorf("the undo returned %+v, want one changed SKU and no shortfall", result)
	}
}

// deliveryPaths enter the delivery of 5 mugs that has the given number.
var deliveryPaths = map[string]func(h *harness, number string){
	"import": func(h *harness, number string) {
		if s := h.importFile("delivery="+number, "sku,qty\nmug,5\n"); s.Refused != 0 {
			h.t.Errorf("the import returned %+v, want no rejection", s)
		}
	},
	"restock": func(h *harness, number string) {
		h.do("POST", "/v1/skus/mug/restock", `{"quantity":5}`, "Idempotency-Key: "+number).wantStatus(http.StatusOK)
	},
	"restock with a reference": func(h *harness, number string) {
		h.do("POST", "/v1/skus/mug/restock", `{"quantity":5,"reference":"`+number+`"}`, "Idempotency-Key: "+number).wantStatus(http.StatusOK)
	},
	"batch": func(h *harness, number string) {
		body := movementsBody(h.moment(), `"op":"restock","sku":"mug","quantity":5,"idempotency_key":"`+number+`"`)
		if response := h.do("POST", "/v1/movements/batch", body); !strings.Contains(string(response.body), `"status":200`) {
			h.t.Errorf("the batch returned %s, want a success", response.body)
		}
	},
}

func TestDeliveryHasOneIdentity(t *testing.T) {
	for firstName, first := range deliveryPaths {
		for secondName, second := range deliveryPaths {
			t.Run(firstName+" and "+secondName, func(t *testing.T) {
				h := newHarness(t)
				first(h, "dn-1")
				second(h, "Dn-1")
				h.wantMugsOnHand("after another letter case", 15)

				h = newUnfinalizedHarness(t)
				first(h, "dn-1")
				second(h, "dn-1")
				h.upgrade()
				first(h, "dn-1")
				h.wantMugsOnHand("after repetitions across the finalization", 15)
			})
		}
	}
}

func TestRestockOvertakesTheImportOfItsDelivery(t *testing.T) {
	h := newHarness(t)
	request := trialRequest{"POST", "/v1/skus/import?delivery=dn-1", `{"sku":"mug","on_hand":5}`}
	response := h.interleave(request, allocator.KindRestock, func() { deliveryPaths["restock"](h, "dn-1") })
	if body := string(response.body); !strings.Contains(body, `"outcome":"same"`) {
		t.Errorf("the import returned %s, want an unchanged row", body)
	}
	h.wantMugsOnHand("after both requests", 15)
}

func TestRestockReplaysACorrectedDelivery(t *testing.T) {
	h := newHarness(t)
	h.previewAndUndo(h.importForUndo("delivery=dn-1", "sku,qty\nmug,50\n"), 1, 0, 0)
	deliveryPaths["import"](h, "dn-1")
	deliveryPaths["restock"](h, "dn-1")
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":50}`, "Idempotency-Key: dn-1").wantProblem(http.StatusUnprocessableEntity, "idempotency-key-reused")
	h.wantMugsOnHand("after the correction", 15)
}

// BenchmarkStockBatches compares the movements of a batch with its counts, from the handler to the ledger. It reports the CPU
// time of an item, because a batch of movements also waits.
func BenchmarkStockBatches(b *testing.B) {
	const items = input.MaxBatchItems
	for _, row := range []struct{ name, list, members string }{
		{"count", "counts", `"counted":900000,"counted_at":"$now"`},
		{"restock", "movements", `"op":"restock","quantity":2,"happened_at":"$now"`},
		{"till sale", "movements", `"op":"adjust","delta":-1,"reason":"till","happened_at":"$now"`},
		{"move", "movements", `"op":"move","quantity":1,"to_sku":"demo","happened_at":"$now"`},
	} {
		b.Run(row.name, func(b *testing.B) {
			h := newHarness(b)
			all := make([]string, items)
			for i := range all {
				h.createSKU(fmt.Sprint("sku-", i), 1_000_000)
				all[i] = fmt.Sprintf(`{"sku":"sku-%d","idempotency_key":"$now",%s}`, i, row.members)
			}
			body := `{"` + row.list + `":[` + strings.Join(all, ",") + `]}`
			began := platform.CPUTime()
			for b.Loop() {
				response := httptest.NewRecorder()
				h.admin.ServeHTTP(response, newRequest("POST", "/v1/"+row.list+"/batch", strings.ReplaceAll(body, "$now", h.moment())))
				if succeeded := strings.Count(response.Body.String(), `{"status":200`); succeeded != items {
					b.Fatalf("%d items have succeeded, want %d", succeeded, items)
				}
			}
			b.ReportMetric(float64(platform.CPUTime()-began)/float64(b.N*items), "cpu-ns/item")
		})
	}
}
