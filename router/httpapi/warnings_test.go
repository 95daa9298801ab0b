package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/router/api"
)

// warning returns the warning of a successful response.
func (a *testResponse) warning() string {
	a.t.Helper()
	var body struct {
		Warning string `json:"warning"`
	}
	if err := json.Unmarshal(a.body, &body); err != nil || a.StatusCode/100 != 2 {
		a.t.Fatalf("got status %d and %s, want a success", a.StatusCode, a.body)
	}
	return body.Warning
}

// fromNow returns the cluster's time after an offset.
func (h *harness) fromNow(offset time.Duration) string {
	return api.TimeOf(h.shards.Now().Add(offset)).String()
}

func TestWholeReturnWarnsIfUnitsStaySold(t *testing.T) {
	h := newHarness(t)
	order := h.sellUnits("mug", 3, "ann")
	returnAll := func(from, key string) string {
		return h.do("POST", order+"/return", `{"from":"`+from+`"}`, "Idempotency-Key: "+key).warning()
	}
	h.do("POST", order+"/ship", `{"lines":[{"sku":"mug","quantity":2}]}`, "Idempotency-Key: parcel").wantStatus(http.StatusOK)
	h.wantWarning("a late cancellation", returnAll("unshipped", "cancel"), "still has 2 sold units, because this return takes only units that have not")
	h.wantWarning("a read", h.do("GET", order, "").warning(), "")
	h.wantWarning("the last return", returnAll("shipped", "last"), "")
	h.wantWarning("a retry of the shipment", h.do("POST", order+"/ship", "").warning(), "")
}

func TestLateCancellationNamesUntrackedLines(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/coupon", `{"tracked":false}`).wantStatus(http.StatusCreated)
	var cart api.Reservation
	h.do("POST", "/v1/reservations", `{"lines":[{"sku":"mug","quantity":2},{"sku":"coupon","quantity":1}]}`).wantStatus(http.StatusCreated).decode(&cart)
	order := "/v1/reservations/" + cart.ID
	h.do("POST", order+"/confirm", "").wantStatus(http.StatusOK)
	h.do("POST", order+"/ship", `{"lines":[{"sku":"mug","quantity":1}]}`, "Idempotency-Key: parcel").wantStatus(http.StatusOK)
	h.wantWarning("a late cancellation", h.do("POST", order+"/return", `{"from":"unshipped"}`).warning(), "Untracked lines, such as a coupon, stay sold")
}

// TestRefundWithLinesWorksInEitherOrder follows the manual's recipe, whose return can precede the report of its shipment.
func TestRefundWithLinesWorksInEitherOrder(t *testing.T) {
	for _, returnComesFirst := range []bool{false, true} {
		h := newHarness(t)
		order := h.sellUnits("mug", 2, "ann")
		refund := func() *testResponse {
			return h.do("POST", order+"/return", `{"lines":[{"sku":"mug","quantity":2}],"from":"shipped"}`, "Idempotency-Key: refund")
		}
		if returnComesFirst {
			refund().wantProblem(http.StatusBadRequest, "lines-exceed-reservation")
		}
		h.do("POST", order+"/ship", "").wantStatus(http.StatusOK)
		h.wantWarning("the refund", refund().warning(), "")
		if got := h.stockLevels("mug"); got.Available != 10 || got.OnHand != 10 {
			t.Errorf("return first: %t: the stock is %+v, want 10 units on hand and available", returnComesFirst, got)
		}
	}
}

func TestBatchPutsWarningIntoItsReservation(t *testing.T) {
	h := newHarness(t)
	order := h.sellUnits("mug", 1, "ann")
	h.do("POST", order+"/ship", "").wantStatus(http.StatusOK)
	id := strings.TrimPrefix(order, "/v1/reservations/")
	var batch api.BatchAnswer
	body := fmt.Sprintf(`{"actions":[{"op":"confirm","id":"invalid"},{"op":"return","id":%q,"from":"unshipped"},{"op":"confirm","id":%[1]q}]}`, id)
	h.do("POST", "/v1/actions/batch", body).wantStatus(http.StatusOK).decode(&batch)
	h.wantWarning("the return", batch.Results[1].Reservation.Warning, "still has 1 sold unit,")
	h.wantWarning("the confirmation", batch.Results[2].Reservation.Warning, "")
}

// policyWrites has a function for each route that sets a time of the SKU mug. It returns the warning of the change.
var policyWrites = map[string]func(h *harness, field, at string) string{
	"PUT": func(h *harness, field, at string) string {
		return h.do("PUT", "/v1/skus/mug", fmt.Sprintf(`{%q:%q}`, field, at), "If-Match: *").warning()
	},
	"PATCH": func(h *harness, field, at string) string {
		return h.do("PATCH", "/v1/skus/mug", fmt.Sprintf(`{%q:%q}`, field, at)).warning()
	},
	"check": func(h *harness, field, at string) string {
		return h.checkChange(fmt.Sprintf(`{"skus":["mug"],"rules":{%q:%q}}`, field, at)).Warning
	},
	"bulk": func(h *harness, field, at string) string {
		return h.postBulk("", fmt.Sprintf(`{"skus":["mug"],"rules":{%q:%q}}`, field, at)).Warning
	},
	"import": func(h *harness, field, at string) string {
		return importWarning(h.importFile("existing=policy", fmt.Sprintf("sku,%s\nmug,%s\n", field, at)), api.ImportWarningAdmitsWaitingBuyers)
	},
}

func importWarning(s api.ImportSummary, code string) string {
	for _, warning := range s.Warnings {
		if warning.Code == code {
			return warning.Detail
		}
	}
	return ""
}

func TestEveryRouteWarnsOfReopening(t *testing.T) {
	const reopens = "reopens the ended sale, and offers 10 units of 1 SKU (mug)"
	for route, set := range policyWrites {
		h := newHarness(t)
		h.wantWarning(route+" of an open sale", set(h, "sale_ends_at", h.fromNow(time.Hour)), "")
		h.endSale("mug")
		h.wantWarning(route+" of another past end", set(h, "sale_ends_at", h.fromNow(-time.Hour)), "")
		h.wantWarning(route, set(h, "sale_ends_at", h.fromNow(time.Hour)), reopens)
	}

	h := newHarness(t)
	end := h.postBulk("", `{"skus":["mug"],"rules":{"sale_ends_at":"`+h.fromNow(-time.Hour)+`"}}`)
	h.wantWarning("the undo of an end", h.postBulk("/undo", `{"id":"`+end.ID+`"}`).Warning, reopens)

	h.do("PUT", "/v1/skus/kit", `{"components":[{"sku":"mug","quantity":1}]}`).wantStatus(http.StatusCreated)
	h.endSale("kit")
	h.wantWarning("a bundle", h.do("PATCH", "/v1/skus/kit", `{"sale_ends_at":null}`).warning(), "reopens the ended sale, and offers 1 SKU (kit)")
}

func TestNewSKUWarnsOfPastStart(t *testing.T) {
	const year = 365 * 24 * time.Hour
	h := newHarness(t)
	past := h.fromNow(-year)
	create := func(sku, start string) string {
		return h.do("PUT", "/v1/skus/"+sku, `{"on_hand":3,"sale_starts_at":"`+start+`"}`).warning()
	}
	h.wantWarning("a new SKU", create("old", past), "is in the past, so it does not keep buyers from reserving 3 units of 1 SKU (old)")
	h.wantWarning("a new SKU that starts now", create("new", h.fromNow(0)), "")
	h.wantWarning("an unchanged start", h.do("PUT", "/v1/skus/old", `{"low_at":1,"sale_starts_at":"`+past+`"}`).warning(), "")
	imported := h.importFile("", "sku,on_hand,sale_starts_at\nrow,4,"+past+"\n")
	h.wantWarning("a new row", importWarning(imported, api.ImportWarningAdmitsWaitingBuyers), "reserving 4 units of 1 SKU (row)")

	export := string(h.do("GET", "/v1/skus?prefix=old", "", "Accept: text/csv").wantStatus(http.StatusOK).body)
	copied := newHarness(t).importFile("", export)
	h.wantWarning("an export", importWarning(copied, api.ImportWarningAdmitsWaitingBuyers), "")
}

func TestMovementBefore2000IsRejected(t *testing.T) {
	const longAgo = "1970-01-21T17:13:20Z"
	h := newHarness(t)
	order := h.sellUnits("mug", 1, "ann")
	before := h.stateFingerprint()
	for path, fields := range map[string]string{
		"/v1/skus/mug/restock":     `"quantity":1,`,
		"/v1/skus/mug/adjust":      `"delta":1,"reason":"found",`,
		"/v1/skus/mug/ship":        `"sold_before":"` + h.fromNow(0) + `",`,
		"/v1/bulk":                 `"all":true,"delta":1,`,
		order + "/ship":            "",
		order + "/return":          "",
		order + "/cancel-shipment": "",
	} {
		p := h.do("POST", path, `{`+fields+`"happened_at":"`+longAgo+`"}`, "Idempotency-Key: k").wantProblem(http.StatusBadRequest, "invalid-request")
		h.wantWarning(path, p.Errors[0].Detail, "before the year 2000")
	}
	h.do("POST", "/v1/skus/import?delivery=d&happened_at="+longAgo, "sku,quantity\nmug,1\n").wantProblem(http.StatusBadRequest, "invalid-request")
	if s := h.importFile("delivery=d&dry_run=1", "sku,quantity,happened_at\nmug,1,"+longAgo+"\n"); s.Refused != 1 {
		t.Errorf("the import returned %+v, want a rejected row", s)
	}
	if h.stateFingerprint() != before {
		t.Error("a rejected movement has reached a shard, want no command")
	}
	h.do("POST", "/v1/skus/mug/ship", `{"sold_before":"`+longAgo+`"}`).wantStatus(http.StatusOK) // A cutoff can be of any age.
}
