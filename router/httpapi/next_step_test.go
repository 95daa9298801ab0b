package httpapi

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"stockade/router/api"
)

// This file tests the writes that cannot have a correct result. Each must fail, and name the next step.

func TestOrderActionsThatCannotWork(t *testing.T) {
	h := newHarness(t)
	order := h.sellUnits("mug", 2, "ann")
	voidLabel := `{"happened_at":"` + h.fromNow(0) + `"}`
	p := h.do("POST", order+"/return", `{"from":"shipped"}`, "Idempotency-Key: k").wantProblem(http.StatusBadRequest, "lines-exceed-reservation")
	h.wantWarning("an early return", p.Detail, "Report the shipment, and then retry with the same Idempotency-Key")
	p = h.do("POST", order+"/cancel-shipment", voidLabel, "Idempotency-Key: k").wantProblem(http.StatusBadRequest, "lines-exceed-reservation")
	h.wantWarning("an early canceled shipment", p.Detail, "retry after it with the same Idempotency-Key")

	h.do("POST", order+"/ship", "").wantStatus(http.StatusOK)
	p = h.do("POST", order+"/return", "", "Idempotency-Key: k").wantProblem(http.StatusBadRequest, "from-required")
	h.wantWarning("a return without from", p.Detail, `"shipped" for goods that came back`)
	h.do("POST", order+"/cancel-shipment", voidLabel, "Idempotency-Key: k").wantStatus(http.StatusOK)
	h.do("POST", order+"/return", "", "Idempotency-Key: k").wantStatus(http.StatusOK)
	p = h.do("POST", order+"/ship", "").wantProblem(http.StatusConflict, "reservation-canceled")
	h.wantWarning("the shipment of a canceled order", p.Detail, "recall them")
}

func TestLimitRequiresBuyer(t *testing.T) {
	h := newHarness(t)
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":1}`).wantStatus(http.StatusOK)
	for _, cart := range []string{`{"sku":"mug","quantity":1}`, `{"lines":[{"any_of":["mug","demo"],"quantity":1}]}`} {
		p := h.do("POST", "/v1/reservations", cart).wantProblem(http.StatusBadRequest, "buyer-required")
		h.wantWarning(cart, p.Detail, "For a guest, send a session ID")
	}
}

func TestCutoffInFutureIsRejected(t *testing.T) {
	for ahead, status := range map[time.Duration]int{
		-time.Hour: http.StatusOK, 9 * time.Minute: http.StatusOK, 11 * time.Minute: http.StatusBadRequest, 1000 * time.Hour: http.StatusBadRequest,
	} {
		h := newHarness(t)
		h.sellFourMugs()
		cutoff := h.fromNow(ahead)
		h.do("POST", "/v1/skus/import?existing=count&counted_at="+h.fromNow(-time.Second)+"&shipped="+cutoff, "sku,on_hand\nmug,6\n").wantStatus(status)
		h.do("POST", "/v1/skus/mug/ship", `{"sold_before":"`+cutoff+`"}`, "Idempotency-Key: k").wantStatus(status)
		h.do("POST", "/v1/bulk?dry_run=1", `{"all":true,"sold_before":"`+cutoff+`"}`).wantStatus(status)
		h.do("POST", "/v1/bulk", `{"all":true,"sold_before":"`+cutoff+`"}`, "Idempotency-Key: k").wantStatus(status)
		if got := h.stockLevels("mug"); status != http.StatusOK && got.Committed != 4 {
			t.Errorf("after a cutoff %v ahead, the stock is %+v, want 4 committed units", ahead, got)
		}
	}
}

func TestBatchRejectsContradictoryCounts(t *testing.T) {
	h := newHarness(t)
	count := func(sku string, units int, key string) string {
		return fmt.Sprintf(`{"sku":%q,"counted":%d,"counted_at":%q,"idempotency_key":%q}`, sku, units, h.fromNow(0), key)
	}
	var answer api.CountsAnswer
	body := fmt.Sprintf(`{"counts":[%s,%s,%s,%s,%s]}`,
		count("mug", 70, "a"), count("demo", 5, "a"), count("mug", 30, "b"), count("demo", 5, "b"), count("mug", 30, "a"))
	h.do("POST", "/v1/counts/batch", body).wantStatus(http.StatusOK).decode(&answer)
	for i, want := range []int{400, 200, 400, 200, 400} {
		if got := answer.Results[i]; got.Status != want {
			t.Errorf("count %d returned %+v, want status %d", i, got, want)
		}
	}
	if got := h.stockLevels("mug"); got.OnHand != 10 {
		t.Errorf("the stock is %+v, want the 10 units from before", got)
	}
	h.do("POST", "/v1/counts/batch", `{"counts":[`+count("mug", 100, "a")+`]}`).wantStatus(http.StatusOK).decode(&answer)
	if got := answer.Results[0]; got.Status != http.StatusOK {
		t.Errorf("the sum with a rejected key returned %+v, want success", got)
	}
}

func TestBatchRejectsCountsWithDifferentBookInventories(t *testing.T) {
	h := newHarness(t)
	var answer api.CountsAnswer
	body := `{"counts":[{"sku":"mug","counted":7,"booked":10,"idempotency_key":"a"},{"sku":"mug","counted":3,"booked":9,"idempotency_key":"b"}]}`
	h.do("POST", "/v1/counts/batch", body).wantStatus(http.StatusOK).decode(&answer)
	for i, got := range answer.Results {
		if got.Status != http.StatusBadRequest {
			t.Errorf("count %d returned %+v, want status 400", i, got)
		}
	}
}

func TestClosedSaleNamesItsTime(t *testing.T) {
	h := newHarness(t)
	end, start := h.fromNow(-time.Hour), h.fromNow(time.Hour)
	for patch, want := range map[string]string{
		`{"sale_starts_at":null,"sale_ends_at":"` + end + `"}`:   "has ended. It closed at " + end,
		`{"sale_starts_at":"` + start + `","sale_ends_at":null}`: "has not started. It opens at " + start,
	} {
		h.do("PATCH", "/v1/skus/mug", patch).wantStatus(http.StatusOK)
		for path, body := range map[string]string{"/v1/reservations": `{"sku":"mug","quantity":1}`, "/v1/tokens": `{"sku":"mug"}`} {
			h.wantWarning(path, h.do("POST", path, body).wantProblem(http.StatusConflict, "sale-not-open").Detail, want)
		}
	}
}
