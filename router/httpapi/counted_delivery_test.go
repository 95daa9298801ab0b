package httpapi

import (
	"fmt"
	"net/http"
	"reflect"
	"testing"
	"time"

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
		"after a count by booked": {5, func(h *harness) string { h.recordCount("mug", "count", 10, 10); return h.moment() }, false},
		"the whole stock":         {10, func(h *harness) string { return h.moment() }, false},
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

// TestDeliveryBeforeTheCreation enters a delivery that is older than the initial stock of 10 mugs.
func TestDeliveryBeforeTheCreation(t *testing.T) {
	at := api.Time(fakeNow - 3_600_000).String()
	for name, enter := range deliveryTools {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			if code := enter(h, 5, at, api.AllowNone); code != "" {
				t.Errorf("the delivery was rejected with %s, want success", code)
			}
			h.wantMugsOnHand("after the delivery", 10)

			h = newUnfinalizedHarness(t)
			if code := enter(h, 5, at, api.AllowNone); code != api.ObjectionMayBeCounted {
				t.Errorf("before the finalization, the delivery has the rejection %q, want %s", code, api.ObjectionMayBeCounted)
			}
			enter(h, 5, at, api.ObjectionMayBeCounted)
			h.wantMugsOnHand("after the override", 15)
		})
	}
}

func TestCreationRecordsWhatItKnows(t *testing.T) {
	for name, c := range map[string]struct {
		create func(h *harness, countedAt string)
		want   int64 // After an earlier delivery of 5 and an earlier loss of 1.
	}{
		"empty":      {func(h *harness, _ string) { h.createSKU("cap", 0) }, 4},
		"with units": {func(h *harness, _ string) { h.createSKU("cap", 20) }, 19},
		"with a time": {func(h *harness, at string) {
			h.do("PUT", "/v1/skus/cap", `{"on_hand":20,"counted_at":"`+at+`"}`).wantStatus(http.StatusCreated)
		}, 20},
		"by a count":    {func(h *harness, at string) { h.importFile(countThatCreates+at, "sku,on_hand\ncap,20\n") }, 20},
		"never counted": {func(h *harness, _ string) { h.importFile("", "sku,on_hand,counted_at\ncap,20,1900-01-01T00:00:00Z\n") }, 19},
		"by a delivery with a date": {func(h *harness, at string) {
			h.importFile(asDelivery+"&time_zone=UTC", "sku,qty,happened_at\ncap,20,"+at[:len(time.DateOnly)]+"\n")
		}, 24},
		"by a delivery": {func(h *harness, at string) { h.importFile(asDelivery+"&happened_at="+at, "sku,qty\ncap,20\n") }, 24},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			before, countedAt := h.moment(), h.moment()
			c.create(h, countedAt)
			h.do("POST", "/v1/skus/cap/restock?allow=none", `{"quantity":5,"happened_at":"`+before+`"}`, newKey()).wantStatus(http.StatusOK)
			h.do("POST", "/v1/skus/cap/adjust", `{"delta":-1,"reason":"lost","happened_at":"`+before+`"}`, newKey()).wantStatus(http.StatusOK)
			if got := h.stockLevels("cap").OnHand; got != c.want {
				t.Errorf("%d caps are on hand, want %d", got, c.want)
			}
		})
	}
}

const countThatCreates = "existing=count&allow=count-creates-sku&counted_at="

func TestUndoDeletesASKUThatACountCreated(t *testing.T) {
	h := newHarness(t)
	h.previewAndUndo(h.importForUndo(countThatCreates+h.moment(), "sku,on_hand\ncap,20\n"), 1, 0, 0)
	h.do("GET", "/v1/skus/cap", "").wantStatus(http.StatusNotFound)
}

func TestTimesOfCreationsAndMovesAwaitTheFinalization(t *testing.T) {
	h := newUnfinalizedHarness(t)
	at := h.moment()
	h.do("PUT", "/v1/skus/cap", `{"on_hand":1,"counted_at":"`+at+`"}`).wantProblem(http.StatusServiceUnavailable, "not-ready")
	move := `{"to_sku":"demo","quantity":1,"happened_at":"` + at + `"}`
	h.do("POST", "/v1/skus/mug/move", move, jobKey).wantProblem(http.StatusServiceUnavailable, "not-ready")
	h.upgrade()
	h.do("POST", "/v1/skus/mug/move", move, jobKey).wantStatus(http.StatusOK)
}

// TestSameDayDecides has a delivery of 5 with only the date on which 10 mugs were counted or created.
func TestSameDayDecides(t *testing.T) {
	const inColumn, withoutDate = "sku,qty,happened_at\nmug,5,%s\n", "sku,qty\nmug,5\n"
	for name, setUp := range map[string]func(*harness){
		"count":    func(h *harness) { h.shards.AdvanceTime(oneDay); h.countMugs(10, h.moment()) },
		"creation": func(*harness) {},
	} {
		for _, isInColumn := range []bool{true, false} {
			t.Run(fmt.Sprint(name, " ", isInColumn), func(t *testing.T) {
				h := newHarness(t)
				setUp(h)
				date := h.moment()[:len(time.DateOnly)]
				query, file := asDelivery+"&time_zone=UTC&happened_at="+date, withoutDate
				if isInColumn {
					query, file = asDelivery+"&time_zone=UTC", fmt.Sprintf(inColumn, date)
				}
				problem := h.importRows(query+"&allow=may-be-counted", file)[0].Problem
				if problem == nil || !reflect.DeepEqual(problem.Hint, api.NewHint("same_day", "before", "after")) {
					t.Fatalf("with only allow, the row has the problem %+v, want the question for same_day", problem)
				}
				wrong := h.importForUndo(query+"&same_day=before", file)
				h.wantMugsOnHand("after the answer before", 10)
				h.previewAndUndo(wrong, 1, 0, 0)
				h.wantMugsOnHand("after its undo", 10)
				wrong = h.importForUndo(query+"&same_day=after", file)
				h.wantMugsOnHand("after the answer after", 15)
				h.previewAndUndo(wrong, 1, 0, 0)
				h.wantMugsOnHand("after the second undo", 10)
			})
		}
	}
}

func TestEachQuestionAboutADeliveryHasItsOwnAnswer(t *testing.T) {
	h := newHarness(t)
	h.createSKU("cap", 0)
	arrivedAt := h.moment()
	h.recordCount("cap", "count", 0, 0)
	h.countMugs(10, h.moment())
	file := fmt.Sprintf("sku,qty,happened_at\nmug,1,\ndemo,2,%s\ncap,4,%s\n", arrivedAt[:len(time.DateOnly)], arrivedAt)
	var answers []string
	for _, reason := range h.importFile(asDelivery+"&time_zone=UTC", file).Reasons {
		answers = append(answers, reason.Hint.Options[0].Name)
	}
	if want := []string{"happened_at", "same_day", "allow"}; !reflect.DeepEqual(answers, want) {
		t.Errorf("the first answers of the reasons are %q, want %q", answers, want)
	}
}

func TestSameDayOutranksTheTimeOfOtherRows(t *testing.T) {
	h := newHarness(t)
	countedAt := h.moment()
	h.countMugs(10, countedAt)
	h.importFile(asDelivery+"&time_zone=UTC&happened_at=now&same_day=before", "sku,qty,happened_at\nmug,5,"+countedAt[:len(time.DateOnly)]+"\n")
	h.wantMugsOnHand("after a delivery before the count", 10)
}

func TestImportAcceptsNowAsItsTime(t *testing.T) {
	h := newHarness(t)
	h.countMugs(10, h.moment())
	query := asDelivery + "&happened_at=now"
	plan := h.importFile(query+"&dry_run=1", "sku,qty\nmug,5\n").Plan
	h.moment()
	h.importFile(query+"&plan="+plan, "sku,qty\nmug,5\n")
	h.wantMugsOnHand("after the import", 15)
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
