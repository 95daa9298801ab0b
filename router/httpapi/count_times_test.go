package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// newCountHarness returns a harness whose shards compare times in milliseconds. It also returns a second in the recent
// past, written without a fraction and without a time zone.
func newCountHarness(t *testing.T) (h *harness, second string) {
	h = newHarness(t)
	h.shards.AdvanceTime(2000)
	second = api.Time(h.shards.LogTime).Time().Format("2006-01-02T15:04:05")
	h.shards.AdvanceTime(2000)
	return h, second
}

func TestTimeWithoutFractionIsEndOfSecond(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ways := map[string]func(h *harness, sku, at string){
			"count": func(h *harness, sku, at string) {
				body := fmt.Sprintf(`{"counted":10,"counted_at":%q}`, at)
				h.do("POST", "/v1/skus/"+sku+"/count", body, "Idempotency-Key: c").wantStatus(http.StatusOK)
			},
			"batch": func(h *harness, sku, at string) {
				body := fmt.Sprintf(`{"counts":[{"sku":%q,"idempotency_key":"c","counted":10,"counted_at":%q}]}`, sku, at)
				h.do("POST", "/v1/counts/batch", body).wantStatus(http.StatusOK)
			},
			"column": func(h *harness, sku, at string) {
				h.importFile("existing=count", "sku,on_hand,counted_at\n"+sku+",10,"+at+"\n")
			},
			"parameter": func(h *harness, sku, at string) {
				h.importFile("existing=count&counted_at="+at, "sku,on_hand\n"+sku+",10\n")
			},
		}
		h, second := newCountHarness(t)
		for way, count := range ways {
			for i, tc := range []struct {
				counted, restocked string
				want               int64
			}{
				{".050Z", ".400Z", 110},
				{".000Z", ".001Z", 110},
				{".400Z", ".400Z", 10},
				{"Z", ".999Z", 10},
				{".998Z", "Z", 110},
				{"Z", "Z", 10},
			} {
				sku := fmt.Sprint(way, "-", i)
				h.createSKU(sku, 7)
				count(h, sku, second+tc.counted)
				restock := fmt.Sprintf(`{"quantity":100,"happened_at":%q}`, second+tc.restocked)
				h.do("POST", "/v1/skus/"+sku+"/restock", restock, "Idempotency-Key: r").wantStatus(http.StatusOK)
				if got := h.stockLevels(sku).OnHand; got != tc.want {
					t.Errorf("%s at %s, restock at %s: %d on hand, want %d", way, tc.counted, tc.restocked, got, tc.want)
				}
			}
		}
	})
}

// TestCountFingerprintHasWrittenTime checks that a time without a fraction has the fingerprint of the start of its
// second, which stored keys have.
func TestCountFingerprintHasWrittenTime(t *testing.T) {
	h, second := newCountHarness(t)
	h.createSKU("tea", 7)
	first := fmt.Sprintf(`{"counted":10,"counted_at":"%s.000Z"}`, second)
	h.do("POST", "/v1/skus/tea/count", first, "Idempotency-Key: c").wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/tea/count", strings.Replace(first, ".000", "", 1), "Idempotency-Key: c").wantStatus(http.StatusOK)

	item := `{"sku":"tea","idempotency_key":"c","counted":10,"counted_at":"` + second
	var response api.CountsAnswer
	h.do("POST", "/v1/counts/batch", `{"counts":[{},`+item+`Z"},`+item+`.999Z"}]}`).decode(&response)
	if got := response.Results[1]; !got.Replayed {
		t.Errorf("the retry in a batch returned %+v, want a replay", got)
	}
	if got := response.Results[2]; got.Problem == nil || got.Problem.Code != allocator.CodeKeyReused.String() {
		t.Errorf("another time with the same key returned %+v, want %v", got, allocator.CodeKeyReused)
	}
}

// TestUneditedExportChangesNoStock changes the stock of three SKUs after their export, in ways that their current levels
// do not distinguish from an edit of the file.
func TestUneditedExportChangesNoStock(t *testing.T) {
	for _, query := range []string{"existing=count", "existing=policy,count", "existing=count&booked=now"} {
		h := newHarness(t)
		h.createSKU("owed", -2)
		export := string(h.do("GET", "/v1/skus", "", "Accept: text/csv").wantStatus(http.StatusOK).body)
		h.shards.AdvanceTime(60_000)
		timedCount := fmt.Sprintf(`{"counted":900,"counted_at":"%s"}`, api.Time(h.shards.LogTime))
		h.do("POST", "/v1/skus/owed/restock", `{"quantity":6}`, "Idempotency-Key: r").wantStatus(http.StatusOK)
		h.do("POST", "/v1/skus/mug/count", `{"counted":3,"booked":10}`, "Idempotency-Key: c").wantStatus(http.StatusOK)
		h.do("POST", "/v1/skus/demo/count", timedCount, "Idempotency-Key: c").wantStatus(http.StatusOK)
		if s := h.importFile(query, export); s.Same != 3 || s.ID != "" {
			t.Errorf("the import with %s returned %+v, want 3 unchanged rows and no ID", query, s)
		}
		for sku, want := range map[string]int64{"owed": 4, "mug": 3, "demo": 900} {
			if got := h.stockLevels(sku).OnHand; got != want {
				t.Errorf("after the import with %s, %s has %d on hand, want %d", query, sku, got, want)
			}
		}
	}
}
