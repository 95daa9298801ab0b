package httpapi

import (
	"fmt"
	"net/http"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
)

const oneDay allocator.Millis = 24 * 60 * 60 * 1000

// deliveryTools enter a delivery of mugs with the given value of allow, and return the code of its rejection, or "".
var deliveryTools = map[string]func(h *harness, units int, at, allow string) string{
	"route": func(h *harness, units int, at, allow string) string {
		body := fmt.Sprintf(`{"quantity":%d%s}`, units, happenedAtMember(at))
		return codeOfResponse(h.do("POST", "/v1/skus/mug/restock?allow="+allow, body, jobKey))
	},
	"bulk change": func(h *harness, units int, at, allow string) string {
		body := fmt.Sprintf(`{"skus":["mug"],"delta":%d%s}`, units, happenedAtMember(at))
		return codeOfResponse(h.do("POST", "/v1/bulk?allow="+allow, body, jobKey))
	},
	"import": func(h *harness, units int, at, allow string) string {
		s := h.importFile(asDelivery+"&allow="+allow, fmt.Sprintf("sku,qty,happened_at\nmug,%d,%s\n", units, at))
		if s.Refused == 0 {
			return ""
		}
		return s.Reasons[0].Code
	},
}

func happenedAtMember(at string) string {
	if at == "" {
		return ""
	}
	return `,"happened_at":"` + at + `"`
}

func codeOfResponse(response *testResponse) string {
	if response.StatusCode == http.StatusOK {
		return ""
	}
	var problem api.Problem
	response.decode(&problem)
	return problem.Code
}

// TestDeliveryThatMayBeCounted enters deliveries for 10 mugs that have just been created.
func TestDeliveryThatMayBeCounted(t *testing.T) {
	countAndWait := func(days allocator.Millis) func(*harness) string {
		return func(h *harness) string {
			h.countMugs(10, h.moment())
			h.shards.AdvanceTime(days * oneDay)
			return ""
		}
	}
	for name, c := range map[string]struct {
		units   int
		setUp   func(*harness) (happenedAt string)
		objects bool
	}{
		"no count":               {5, func(*harness) string { return "" }, false},
		"six days after a count": {5, countAndWait(6), true},
		"a week after a count":   {5, countAndWait(7), false},
		"dated after a count":    {5, func(h *harness) string { h.countMugs(10, h.moment()); return h.moment() }, false},
		"before a count by booked": {5, func(h *harness) string {
			defer h.recordCount("mug", "count", 10, 10)
			return h.moment()
		}, true},
		"after a count by booked":     {5, func(h *harness) string { h.recordCount("mug", "count", 10, 10); return h.moment() }, false},
		"before the creation":         {5, func(*harness) string { return api.Time(fakeNow - 3_600_000).String() }, true},
		"the whole stock":             {10, func(h *harness) string { return h.moment() }, true},
		"the whole stock a day later": {10, func(h *harness) string { h.shards.AdvanceTime(oneDay + 1000); return "" }, false},
	} {
		for toolName, enter := range deliveryTools {
			t.Run(name+" by "+toolName, func(t *testing.T) {
				h := newHarness(t)
				at := c.setUp(h)
				allow := api.AllowNone
				if c.objects {
					if code := enter(h, c.units, at, allow); code != api.ObjectionMayBeCounted {
						t.Fatalf("the delivery has the rejection %q, want %s", code, api.ObjectionMayBeCounted)
					}
					h.wantMugsOnHand("after the objection", 10)
					allow = api.ObjectionMayBeCounted
				}
				for _, allow := range []string{allow, api.AllowNone} { // The second request is a replay.
					if code := enter(h, c.units, at, allow); code != "" {
						t.Errorf("with allow=%s, the delivery was rejected with %s, want success", allow, code)
					}
					h.wantMugsOnHand("after the delivery", int64(10+c.units))
				}
			})
		}
	}
}

func TestLiveRestockAfterACountMeansNow(t *testing.T) {
	h := newHarness(t)
	h.countMugs(10, h.moment())
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":5}`, jobKey).wantStatus(http.StatusOK)
	h.wantMugsOnHand("after the restock", 15)
}

// TestParameterCompletesTheDateOfADelivery has a count on the day of the delivery.
func TestParameterCompletesTheDateOfADelivery(t *testing.T) {
	h := newHarness(t)
	h.shards.AdvanceTime(oneDay)
	const file = "sku,qty,happened_at\nmug,5,2026-09-22\n"
	query := asDelivery + "&time_zone=UTC"
	if s := h.importFile(query+"&dry_run=1", file); s.DatedToday != 1 || s.Changed != 1 {
		t.Errorf("before the count, the dry run returned %+v, want a changed row that is dated today", s)
	}
	h.countMugs(10, h.moment())
	if s := h.importFile(query+"&happened_at="+h.moment(), file); s.DatedToday != 0 || s.Changed != 1 {
		t.Errorf("with a time, the import returned %+v, want a changed row that has its time", s)
	}
	h.wantMugsOnHand("after the import", 15)
}

func TestUndoneDeliveryCanBeEnteredAgain(t *testing.T) {
	const file = "sku,qty\ncap,5\n"
	h := newHarness(t)
	h.do("PUT", "/v1/skus/cap", `{"on_hand":0,"backorder_limit":3}`).wantStatus(http.StatusCreated)
	h.previewAndUndo(h.importForUndo(asDelivery, file), 1, 0, 0)
	if s := h.importFile(asDelivery, file); s.Changed != 1 {
		t.Errorf("the second import returned %+v, want a changed SKU", s)
	}
}
