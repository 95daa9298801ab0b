package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/warnings"
)

// skuChange is a change of the SKU "tee", in a form that each path can translate. It has rules, or else an action.
type skuChange struct {
	rules  map[string]any
	action string // "resume" or "delete"
}

// findings are what a path reports about a change.
type findings struct {
	objections string // The codes and the details.
	notes      string
}

func findingsOf(objections []api.Objection, notes ...string) (f findings) {
	for _, o := range objections {
		f.objections += o.Code + ": " + o.Detail
	}
	f.notes = warnings.Join(notes...)
	return f
}

// allowOrNone returns the value of the parameter allow, which cannot be empty.
func allowOrNone(codes string) string { return cmp.Or(codes, api.AllowNone) }

// changePath is one way to make a change. Both functions get the value of the parameter allow.
type changePath struct {
	accepts func(c skuChange) bool
	preview func(h *harness, c skuChange, allow string) findings
	apply   func(h *harness, c skuChange, allow string) findings
}

func hasRules(c skuChange) bool { return c.rules != nil }

func jsonText(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

func (c skuChange) bulkBody() string {
	switch c.action {
	case "resume":
		return `{"skus":["tee"],"paused":false}`
	case "delete":
		return `{"skus":["tee"],"delete":true}`
	}
	return `{"skus":["tee"],"rules":` + jsonText(c.rules) + `}`
}

func checkPath(h *harness, c skuChange, allow string) findings {
	var check api.OpeningCheck
	h.do("POST", "/v1/bulk/check?allow="+allowOrNone(allow), c.bulkBody()).wantStatus(http.StatusOK).decode(&check)
	return findingsOf(check.Objections, check.Warning, check.OldWaitlist, check.Divergence)
}

// findingsOfResponse returns the findings of a single route, a bulk change or an undo.
func findingsOfResponse(h *harness, response *testResponse) findings {
	h.t.Helper()
	var body api.BulkResult // The other responses have the same names for the fields that matter here.
	_ = json.Unmarshal(response.body, &body)
	if response.StatusCode/100 != 2 {
		response.wantStatus(http.StatusConflict)
	}
	if body.Refused > 0 {
		h.t.Errorf("the response is %s, want no rejection of single SKUs", response.body)
	}
	return findingsOf(body.Objections, body.Warning, body.OldWaitlist, body.Divergence)
}

func importPath(query string) func(*harness, skuChange, string) findings {
	return func(h *harness, c skuChange, allow string) findings {
		row := map[string]any{"sku": "tee"}
		maps.Copy(row, c.rules)
		var result api.ImportResult
		target := "/v1/skus/import?existing=policy&allow=" + allowOrNone(allow) + query
		h.do("POST", target, jsonText(row)+"\n").wantStatus(http.StatusOK).decode(&result)
		if result.Problem != nil {
			return findingsOf(result.Problem.Objections)
		}
		var opening, waitlist string
		if result.Opening != nil {
			opening = result.Opening.Warning
		}
		if result.OldWaitlistEntries > 0 {
			waitlist = plan.DescribeWaitlistsAheadOfStart(result.OldWaitlistEntries, []string{"tee"})
		}
		return findingsOf(nil, opening, waitlist, result.Divergence)
	}
}

// changePaths has every way to change a SKU. All requests of a case share one idempotency key, which an objection must not use up.
var changePaths = map[string]changePath{
	"single route": {
		accepts: func(skuChange) bool { return true },
		preview: checkPath,
		apply: func(h *harness, c skuChange, allow string) findings {
			switch c.action {
			case "resume":
				return findingsOfResponse(h, h.do("POST", "/v1/skus/tee/resume?allow="+allowOrNone(allow), "", jobKey))
			case "delete":
				return findingsOfResponse(h, h.do("DELETE", "/v1/skus/tee?allow="+allowOrNone(allow), ""))
			}
			return findingsOfResponse(h, h.do("PATCH", "/v1/skus/tee?allow="+allowOrNone(allow), jsonText(c.rules), jobKey))
		},
	},
	"PUT": {
		accepts: hasRules,
		preview: checkPath,
		apply: func(h *harness, c skuChange, allow string) findings {
			var current api.SKU
			h.do("GET", "/v1/skus/tee", "").wantStatus(http.StatusOK).decode(&current)
			var policy map[string]any
			_ = json.Unmarshal([]byte(jsonText(current.Policy)), &policy)
			maps.Copy(policy, c.rules)
			return findingsOfResponse(h, h.do("PUT", "/v1/skus/tee?allow="+allowOrNone(allow), jsonText(policy), jobKey))
		},
	},
	"bulk change": {
		accepts: func(skuChange) bool { return true },
		preview: func(h *harness, c skuChange, allow string) findings {
			return findingsOfResponse(h, h.do("POST", "/v1/bulk?dry_run=1&allow="+allowOrNone(allow), c.bulkBody()))
		},
		apply: func(h *harness, c skuChange, allow string) findings {
			return findingsOfResponse(h, h.do("POST", "/v1/bulk?allow="+allowOrNone(allow), c.bulkBody(), jobKey))
		},
	},
	"import": {accepts: hasRules, preview: importPath("&dry_run=1"), apply: importPath("")},
	"undo of the pause": {
		accepts: func(c skuChange) bool { return c.action == "resume" },
		preview: func(h *harness, _ skuChange, allow string) findings {
			return findingsOfResponse(h, h.do("POST", "/v1/bulk/undo?dry_run=1&allow="+allowOrNone(allow), `{"id":"pause"}`))
		},
		apply: func(h *harness, _ skuChange, allow string) findings {
			return findingsOfResponse(h, h.do("POST", "/v1/bulk/undo?allow="+allowOrNone(allow), `{"id":"pause"}`))
		},
	},
}

// teeSteps prepare the SKU "tee", which starts with 10 units and no rules.
var teeSteps = map[string]func(h *harness){
	"scheduled": func(h *harness) { h.patchTee(`{"sale_starts_at":%q}`, h.fromNow(time.Hour)) },
	"draw":      func(h *harness) { h.patchTee(`{"sale_starts_at":%q,"draw_seconds":60}`, h.fromNow(10*time.Second)) },
	"ended":     func(h *harness) { h.patchTee(`{"sale_ends_at":%q}`, h.fromNow(0)) },
	"edited":    func(h *harness) { h.patchTee(`{"low_at":%d}`, 1) },
	"grouped":   func(h *harness) { h.patchTee(`{"max_per_buyer":1,"limit_group":%q}`, "Tees") },
	"paused":    func(h *harness) { h.postBulk("", `{"skus":["tee"],"paused":true}`, "Idempotency-Key: pause") },
	"sold":      func(h *harness) { h.sellUnits("tee", 4, "ann") },
	"minutes":   func(h *harness) { h.shards.AdvanceTime(300_000) },
	"days":      func(h *harness) { h.shards.AdvanceTime(2 * 86_400_000) },
	"waitlist": func(h *harness) {
		h.sellUnits("tee", 10, "ann")
		h.do("POST", "/v1/waitlist", `{"sku":"tee","quantity":1,"buyer_id":"bob"}`, newKey()).wantStatus(http.StatusCreated)
	},
	"other-Tees": func(h *harness) {
		h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":1,"limit_group":"Tees"}`).wantStatus(http.StatusOK)
	},
}

func (h *harness) patchTee(format string, value any) {
	h.t.Helper()
	h.do("PATCH", "/v1/skus/tee", fmt.Sprintf(format, value)).wantStatus(http.StatusOK)
}

// teeState returns the state of the SKU "tee", without the fields that depend on the number of requests.
func (h *harness) teeState() string {
	response := h.do("GET", "/v1/skus/tee", "")
	return bookkeepingFields.ReplaceAllString(string(response.body), "")
}

// TestEveryPathHasTheSamePlan runs each state and change through every path that can express it. All paths must report the same
// objection and notes, in their previews too, and must leave the same SKU.
func TestEveryPathHasTheSamePlan(t *testing.T) {
	const year = 365 * 24 * time.Hour
	type rules = map[string]any // A time.Duration stands for the time after that offset.
	resume, deletion := skuChange{action: "resume"}, skuChange{action: "delete"}
	pastStart := skuChange{rules: rules{"sale_starts_at": -year}}
	newDraw := skuChange{rules: rules{"sale_starts_at": time.Hour, "draw_seconds": 60, "sale_ends_at": 2 * time.Hour}}
	for _, c := range []struct {
		state         string
		change        skuChange
		wantObjection string
		wantNote      string
	}{
		{"scheduled", pastStart, api.ObjectionStartInPast, "10 units of 1 SKU (tee) on sale ahead of schedule"},
		{"paused", pastStart, api.ObjectionStartInPast, "start time is in the past"},
		{"ended", skuChange{rules: rules{"sale_starts_at": -year, "sale_ends_at": time.Hour}}, api.ObjectionStartInPast, "ahead of schedule"},
		{"", pastStart, "", ""},
		{"scheduled", skuChange{rules: rules{"sale_starts_at": -30 * time.Second}}, "", "ahead of schedule"},
		{"scheduled", skuChange{rules: rules{"sale_starts_at": -year, "sale_ends_at": -time.Second}}, "", ""},
		{"ended", skuChange{rules: rules{"sale_ends_at": time.Hour}}, "", "reopens the ended sale"},

		{"draw paused minutes", resume, api.ObjectionInterruptedDraw, "10 units of 1 SKU (tee) back on sale"},
		{"draw paused days", resume, api.ObjectionInterruptedDraw, "back on sale"},
		{"draw paused minutes edited", resume, api.ObjectionInterruptedDraw, "back on sale"},
		{"draw days paused edited", resume, "", ""},
		{"draw minutes paused edited", resume, "", ""},
		{"draw paused days edited", resume, api.ObjectionInterruptedDraw, "back on sale"},
		{"draw minutes paused", resume, "", ""},
		{"draw paused", resume, "", ""},

		{"waitlist ended", newDraw, api.ObjectionOldWaitlist, "1 waitlist entry of 1 SKU (tee) will be served ahead"},
		{"draw minutes waitlist ended", newDraw, api.ObjectionOldWaitlist, "will be served ahead"},
		{"draw days waitlist", newDraw, api.ObjectionOldWaitlist, "will be served ahead"},
		{"draw minutes waitlist", newDraw, "", "will be served ahead"},
		{"waitlist", skuChange{rules: rules{"sale_starts_at": time.Hour}}, "", "will be served ahead"},
		{"ended", newDraw, "", ""},

		{"sold paused", deletion, api.ObjectionSoldUnits, ""},
		{"paused", deletion, "", ""},

		{"other-Tees", skuChange{rules: rules{"max_per_buyer": 1, "limit_group": "tees"}}, api.ObjectionSimilarLimitGroup, ""},
		{"other-Tees grouped", skuChange{rules: rules{"max_per_buyer": 1, "limit_group": "tees"}}, api.ObjectionSimilarLimitGroup, ""},
		{"other-Tees", skuChange{rules: rules{"max_per_buyer": 1, "limit_group": "Tees"}}, "", ""},
		{"grouped", skuChange{rules: rules{"max_per_buyer": 1, "limit_group": "tees"}}, "", ""},
	} {
		t.Run(fmt.Sprintf("%s %s%v", c.state, c.change.action, c.change.rules), func(t *testing.T) {
			results := make(map[string][]string) // The paths, by their result.
			for name, path := range changePaths {
				if !path.accepts(c.change) {
					continue
				}
				simtime.Test(t, func(t *testing.T) {
					h := newHarness(t)
					h.createSKU("tee", 10)
					for step := range strings.FieldsSeq(c.state) {
						teeSteps[step](h)
					}
					result := h.runPath(name, path, h.withTimes(c.change), c.wantObjection, c.wantNote)
					results[result] = append(results[result], name)
				})
			}
			if len(results) != 1 {
				t.Errorf("the paths have different results: %q", results)
			}
		})
	}
}

// withTimes replaces the durations in the rules of a change by times.
func (h *harness) withTimes(c skuChange) skuChange {
	if c.rules == nil {
		return c
	}
	rules := make(map[string]any)
	for name, value := range c.rules {
		if offset, ok := value.(time.Duration); ok {
			value = h.fromNow(offset)
		}
		rules[name] = value
	}
	return skuChange{rules: rules}
}

// runPath makes a change, if necessary by overriding its objection. It returns the findings and the resulting SKU.
func (h *harness) runPath(name string, path changePath, c skuChange, wantObjection, wantNote string) string {
	h.t.Helper()
	before := h.teeState()
	var rejected findings
	if wantObjection != "" {
		preview := path.preview(h, c, "")
		rejected = path.apply(h, c, api.AllowNone)
		if !strings.HasPrefix(rejected.objections, wantObjection+": ") || preview.objections != rejected.objections {
			h.t.Errorf("%s meets %q, and its preview %q, want %s in both", name, rejected.objections, preview.objections, wantObjection)
		}
		if after := h.teeState(); after != before {
			h.t.Errorf("%s has changed the SKU to %s despite its objection, want %s", name, after, before)
		}
	}
	preview := path.preview(h, c, wantObjection)
	applied := path.apply(h, c, wantObjection)
	if applied != preview || applied.objections != "" {
		h.t.Errorf("%s reports %+v, and its preview %+v, want the same notes and no objection", name, applied, preview)
	}
	h.wantWarning(name, applied.notes, wantNote)
	after := h.teeState()
	if after == before {
		h.t.Errorf("%s has left the SKU unchanged: %s", name, after)
	}
	return fmt.Sprint(rejected.objections, applied.notes, after)
}

func TestReplayMeetsNoObjection(t *testing.T) {
	for name, path := range changePaths {
		if name == "import" || name == "undo of the pause" { // They have no idempotency key.
			continue
		}
		h := newHarness(t)
		h.createSKU("tee", 10)
		h.patchTee(`{"sale_starts_at":%q}`, h.fromNow(time.Hour))
		change := skuChange{rules: map[string]any{"sale_starts_at": h.fromNow(0)}}
		path.apply(h, change, "")
		h.shards.AdvanceTime(300_000)
		h.patchTee(`{"sale_starts_at":%q}`, h.fromNow(time.Hour))
		before := h.teeState()
		if got := path.apply(h, change, ""); got != (findings{}) || h.teeState() != before {
			t.Errorf("the retry of the %s reports %+v and leaves %s, want a replay that leaves %s", name, got, h.teeState(), before)
		}
	}

	h := newDrawHarness(t)
	h.do("POST", "/v1/skus/shoe-41/resume", "", jobKey).wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/shoe-41/pause", "").wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/shoe-41/resume", "", jobKey).wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/shoe-41/resume", "", newKey()).wantProblem(http.StatusConflict, api.ObjectionInterruptedDraw)
}

func TestDryRunOfARetryMeetsNoObjection(t *testing.T) {
	h := newDrawHarness(t)
	const resume = `{"skus":["shoe-41"],"paused":false}`
	h.postBulk("", resume, jobKey)
	h.do("POST", "/v1/skus/shoe-41/pause", "").wantStatus(http.StatusOK)
	if dryRun := h.postBulk("?dry_run=1", resume, jobKey); dryRun.Objections != nil {
		t.Errorf("the dry run of a retry has the objections %+v, want none", dryRun.Objections)
	}
	if dryRun := h.postBulk("?dry_run=1", resume, newKey()); dryRun.Objections == nil {
		t.Error("the dry run of a new change has no objection, want one")
	}
}

// TestChangeIsPlannedAgainAfterAConflict lets another request change the SKU between the plan and its command.
func TestChangeIsPlannedAgainAfterAConflict(t *testing.T) {
	const past = `"sale_starts_at":"2020-01-01T00:00:00Z"`
	for _, c := range []struct{ method, path, body, want string }{
		{"PATCH", "/v1/skus/mug", `{` + past + `}`, api.ObjectionStartInPast},
		{"PUT", "/v1/skus/mug", `{` + past + `}`, api.ObjectionStartInPast},
		{"POST", "/v1/bulk", `{"skus":["mug"],"rules":{` + past + `}}`, api.ObjectionStartInPast},
		{"PUT", "/v1/skus/mug", `{"low_at":1}`, "sale-start-dropped"},
	} {
		h := newHarness(t)
		stalled := h.stallAt(stallPoint{allocator.KindPutSKU, 1})
		response := make(chan *testResponse)
		go func() { response <- h.do(c.method, c.path, c.body, jobKey) }()
		<-stalled
		h.do("PATCH", "/v1/skus/mug", `{"sale_starts_at":"2999-01-01T00:00:00Z"}`).wantStatus(http.StatusOK)
		h.shards.ApplyHeldProposals()
		if body := string((<-response).body); !strings.Contains(body, `"code":"`+c.want+`"`) || h.mug().Policy.SaleStartsAt.Time().Year() != 2999 {
			t.Errorf("%s %s returned %s and left %+v, want %s and the later start", c.method, c.path, body, h.mug().Policy, c.want)
		}
	}
}

func TestObjectionRejectsAWholeBulkChange(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	const restock = `{"all":true,"without":["demo","MUG","nothing"],"delta":5}`
	p := h.do("POST", "/v1/bulk", restock, jobKey).wantProblem(http.StatusConflict, api.ObjectionUnknownExclusion)
	if len(p.Objections) != 1 || !slices.Equal(p.Objections[0].SKUs, []string{"MUG", "nothing"}) {
		t.Errorf("the objections are %+v, want one for MUG and nothing", p.Objections)
	}
	h.wantMugsOnHand("after the objection", 10)
	h.do("POST", "/v1/bulk?allow=all", restock, jobKey).wantProblem(http.StatusBadRequest, "invalid-request")
	h.postBulk("?allow=unknown-exclusion", restock, jobKey, "Request-Id: allowed")
	h.postBulk("", restock, jobKey)
	h.wantMugsOnHand("after the override and its retry", 15)
	if entry := h.auditEntry("allowed", ""); !strings.Contains(string(entry.Detail), `"allow":"unknown-exclusion"`) {
		t.Errorf("the audit log has the detail %s, want the overridden objection", entry.Detail)
	}
}

func TestAllObjectionsOfARequestAreListed(t *testing.T) {
	h := newDrawHarness(t)
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":1,"limit_group":"Shoes"}`).wantStatus(http.StatusOK)
	const change = `{"prefix":"shoe-","rules":{"sale_starts_at":"2020-01-01T00:00:00Z","max_per_buyer":1,"limit_group":"shoes"}}`
	p := h.do("POST", "/v1/bulk", change).wantProblem(http.StatusConflict, api.ObjectionStartInPast)
	if len(p.Objections) != 2 || p.Objections[1].Count != 2 || p.Hint.Options[0].Value != "start-in-past,similar-limit-group" {
		t.Errorf("the problem is %+v, want two objections for two SKUs each", p)
	}
	h.do("POST", "/v1/bulk?allow=start-in-past", change).wantProblem(http.StatusConflict, api.ObjectionSimilarLimitGroup)
	h.postBulk("?allow="+p.Hint.Options[0].Value, change)
}

func TestNewSKUMeetsOnlyTheObjectionToItsGroup(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/a", `{"on_hand":1,"max_per_buyer":1,"limit_group":"Tees","sale_starts_at":"2020-01-01T00:00:00Z"}`).wantStatus(http.StatusCreated)
	h.do("PUT", "/v1/skus/b", `{"on_hand":1,"max_per_buyer":1,"limit_group":"tees"}`).wantProblem(http.StatusConflict, api.ObjectionSimilarLimitGroup)
	h.do("POST", "/v1/skus/a/pause", "").wantStatus(http.StatusOK)
	h.do("DELETE", "/v1/skus/a", "").wantStatus(http.StatusNoContent)
	h.do("PUT", "/v1/skus/b", `{"on_hand":1,"max_per_buyer":1,"limit_group":"tees"}`).wantStatus(http.StatusCreated)
}

// TestEmergencyActionsMeetNoObjection sends each action with a mistyped exclusion, while the shard of another SKU is down.
func TestEmergencyActionsMeetNoObjection(t *testing.T) {
	for _, action := range []string{
		`"paused":true`, `"delta":-1`, `"sold_before":"$now"`, `"rules":{"sale_ends_at":"$now"}`, `"rules":{"sale_starts_at":"2999-01-01T00:00:00Z"}`,
	} {
		simtime.Test(t, func(t *testing.T) {
			h := newHarness(t)
			body := `{"skus":["mug","demo"],"without":["nothing"],` + strings.ReplaceAll(action, "$now", h.fromNow(0)) + `}`
			if got := h.postBulk("", body, newKey()); got.Changed != 2 {
				t.Errorf("%s returned %+v, want two changes", action, got)
			}
			h.shards.SetDown(h.shards.Leader(1), true)
			h.postBulk("", body, newKey())
		})
	}
}

func TestUndoRestoresAPastStartAndAnotherSpelling(t *testing.T) {
	h := newHarness(t)
	h.postBulk("", `{"all":true,"rules":{"sale_starts_at":"2020-01-01T00:00:00Z","max_per_buyer":1,"limit_group":"Tees"}}`)
	mistake := h.postBulk("?allow=similar-limit-group", `{"skus":["mug"],"rules":{"sale_starts_at":"2999-01-01T00:00:00Z","max_per_buyer":1,"limit_group":"tees"}}`)
	h.do("PATCH", "/v1/skus/demo", `{"max_per_buyer":1,"limit_group":"tees"}`).wantStatus(http.StatusOK)
	h.previewAndUndo(mistake, 1, 0, 0)
}

func TestResumingAllSalesPausesInterruptedDraws(t *testing.T) {
	for allow, want := range map[string][]string{"": {"shoe-42"}, api.ObjectionInterruptedDraw: nil} {
		h := newDrawHarness(t)
		h.do("POST", "/v1/cluster/resume-sales", "", jobKey).wantStatus(http.StatusOK)
		h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
		h.advanceTo(drawEnd + 1)
		h.do("POST", "/v1/cluster/resume-sales", "", jobKey).wantStatus(http.StatusConflict)
		h.do("PATCH", "/v1/skus/shoe-41", `{"sale_starts_at":"2999-01-01T00:00:00Z"}`).wantStatus(http.StatusOK)
		h.do("POST", "/v1/cluster/resume-sales", "", `If-Match: "99"`).wantStatus(http.StatusPreconditionFailed)
		if paused := h.listSKUNames("filter=paused"); paused != "" {
			t.Errorf("a rejected resume has paused %s, want no change", paused)
		}
		var sales api.Sales
		h.do("POST", "/v1/cluster/resume-sales?allow="+allowOrNone(allow), "").wantStatus(http.StatusOK).decode(&sales)
		if paused := h.listSKUNames("filter=paused"); sales.Stopped || !slices.Equal(sales.PausedSKUs, want) || paused != strings.Join(want, " ") {
			t.Errorf("with allow=%s, the resume returned %+v and paused %q, want %v", allow, sales, paused, want)
		}
	}
}

func TestPauseOfNothingFails(t *testing.T) {
	h := newHarness(t)
	for selection, want := range map[string]int{
		`"prefix":"MUG"`:                      http.StatusBadRequest,
		`"search":"teapot"`:                   http.StatusBadRequest,
		`"prefix":"MUG","filter":"shortfall"`: http.StatusBadRequest,
		`"prefix":"MUG","expect":0`:           http.StatusOK,
		`"prefix":"mug","filter":"shortfall"`: http.StatusOK,
		`"prefix":"mug","without":["mug"]`:    http.StatusOK,
		`"filter":"shortfall"`:                http.StatusOK,
	} {
		for _, query := range []string{"?dry_run=1", ""} {
			if got := h.do("POST", "/v1/bulk"+query, `{`+selection+`,"paused":true}`); got.StatusCode != want || want == http.StatusOK && got.warning() != "" {
				t.Errorf("the pause of %s%s returned %s, want status %d without a warning", selection, query, got.body, want)
			}
		}
	}
}

func TestActionWithoutEffectOnABundleFails(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/kit", `{"components":[{"sku":"mug","quantity":1},{"sku":"demo","quantity":1}]}`).wantStatus(http.StatusCreated)
	ship := `"sold_before":"` + h.fromNow(0) + `"`
	for _, r := range [][3]string{{"POST", "ship", `{` + ship + `}`}, {"DELETE", "buyers"}, {"DELETE", "buyers/ann"}, {"DELETE", "waitlist"}} {
		p := h.do(r[0], "/v1/skus/kit/"+r[1], r[2], newKey()).wantProblem(http.StatusConflict, "sku-has-components")
		h.wantWarning(r[1], p.Detail, "each component instead: mug, demo.")
	}
	for selection, want := range map[string][3]int{
		`"skus":["kit","mug"]`:        {1, 0, 1},
		`"skus":["kit","mug","demo"]`: {2, 1, 0},
		`"prefix":"kit"`:              {0, 1, 0},
	} {
		h.wantCounts("the dry run of "+selection, bulkCounts(h.postBulk("?dry_run=1", `{`+selection+`,`+ship+`}`)), 0, 0, want[2])
		h.wantCounts(selection, bulkCounts(h.postBulk("", `{`+selection+`,`+ship+`}`)), want[0], want[1], want[2])
	}
}

func TestPutDoesNotDropRules(t *testing.T) {
	const policy = `{"max_per_buyer":2,"safety_stock":1,"max_ttl_seconds":60,"metadata":{"name":"Mug"}}`
	for _, c := range []struct{ body, header, want string }{
		{`{"low_at":5}`, "Accept: */*", "would remove “Max per buyer” (2), “Safety stock” (1), “Max TTL” (60) and metadata."},
		{`{"low_at":5}`, "If-Match: *", ""},
		{policy, "Accept: */*", ""},
		{`{"max_per_buyer":0,"safety_stock":2,"max_ttl_seconds":120,"metadata":{}}`, "Accept: */*", ""},
	} {
		h := newHarness(t)
		h.do("PUT", "/v1/skus/mug", policy).wantStatus(http.StatusOK)
		response := h.do("PUT", "/v1/skus/mug", c.body, c.header)
		if c.want == "" {
			h.wantWarning(c.body, response.warning(), "")
		} else {
			h.wantWarning(c.body, response.wantProblem(http.StatusConflict, "rules-dropped").Detail, c.want)
		}
	}
}

func TestOnlyAPostponementIgnoresAnUnknownExclusion(t *testing.T) {
	h := newHarness(t)
	h.postBulk("", `{"all":true,"rules":{"sale_starts_at":"2900-01-01T00:00:00Z"}}`)
	for rules, want := range map[string]int{
		`"sale_starts_at":"2800-01-01T00:00:00Z"`:                       http.StatusConflict,
		`"sale_starts_at":"2999-01-01T00:00:00Z","backorder_limit":500`: http.StatusConflict,
		`"sale_starts_at":"2999-01-01T00:00:00Z","draw_seconds":60`:     http.StatusConflict,
		`"sale_starts_at":"2999-01-01T00:00:00Z"`:                       http.StatusOK,
	} {
		h.do("POST", "/v1/bulk", `{"all":true,"without":["MUG"],"rules":{`+rules+`}}`).wantStatus(want)
	}
}

// TestOutageFailsAllButEmergencyActions has the anchor shard of one of the selected SKUs down. An objection to that SKU would have to
// reject the whole change.
func TestOutageFailsAllButEmergencyActions(t *testing.T) {
	for action, want := range map[string]int{
		`"paused":false`:                  http.StatusServiceUnavailable,
		`"rules":{"sale_starts_at":null}`: http.StatusServiceUnavailable,
		`"rules":{"draw_seconds":30}`:     http.StatusServiceUnavailable,
		`"paused":true`:                   http.StatusOK,
		`"rules":{"sale_starts_at":"2999-01-01T00:00:00Z","draw_seconds":60}`: http.StatusOK,
	} {
		simtime.Test(t, func(t *testing.T) {
			h := newDrawHarness(t)
			h.shards.SetDown(h.shards.Leader(allocator.AnchorShard("shoe-41", shardCount)), true)
			h.do("POST", "/v1/bulk", `{"skus":["mug","shoe-41"],`+action+`}`).wantStatus(want)
		})
	}
}

func TestRetryOfABulkChangeCanAllowTheObjectionOfARound(t *testing.T) {
	h := newHarness(t)
	const change = `{"skus":["mug"],"rules":{"sale_starts_at":"2020-01-01T00:00:00Z"}}`
	resume := h.startStalledBulkChange(change, allocator.KindPutSKU, 1)
	h.do("PATCH", "/v1/skus/mug", `{"sale_starts_at":"2999-01-01T00:00:00Z"}`).wantStatus(http.StatusOK)
	resume()
	h.wantCounts("the retry", bulkCounts(h.postBulk("", change, jobKey)), 0, 0, 1)
	h.wantCounts("the override", bulkCounts(h.postBulk("?allow=start-in-past", change, jobKey)), 1, 0, 0)
}

func TestComponentThatStaysRaisesNoObjection(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/kit", `{"components":[{"sku":"mug","quantity":1}]}`).wantStatus(http.StatusCreated)
	h.sellUnits("mug", 1, "ann")
	h.postBulk("", `{"all":true,"paused":true}`)
	h.do("DELETE", "/v1/skus/mug", "").wantProblem(http.StatusConflict, "sku-is-component")
	h.wantCounts("the dry run", bulkCounts(h.postBulk("?dry_run=1", `{"skus":["demo","mug"],"delete":true}`)), 0, 0, 1)
	h.wantCounts("the deletion", bulkCounts(h.postBulk("", `{"skus":["demo","mug"],"delete":true}`)), 1, 0, 1)
	h.do("POST", "/v1/bulk", `{"skus":["kit","mug"],"delete":true}`).wantProblem(http.StatusConflict, api.ObjectionSoldUnits)
}

func TestImportDuringAnOutageRejectsOnlyTheRowsWithAGroup(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		plain, grouped := skuAnchoredAt(0, "plain"), skuAnchoredAt(0, "grouped")
		h.shards.SetDown(h.shards.Leader(1), true)
		s := h.importFile("allow=similar-sku", "sku,on_hand,max_per_buyer,limit_group\n"+plain+",1,,\n"+grouped+",1,1,tees\n")
		if s.Created != 1 || s.Refused != 1 {
			t.Errorf("the import returned %+v, want one new SKU and one rejected row", s)
		}
	})
}

// skuAnchoredAt returns a name with the given prefix whose anchor is the given shard.
func skuAnchoredAt(shard allocator.ShardID, prefix string) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint(prefix, i); allocator.AnchorShard(allocator.SKU(name), shardCount) == shard {
			return name
		}
	}
}

func TestResumingAllSalesNamesADrawThatWasPausedAndRescheduled(t *testing.T) {
	h := newDrawHarness(t)
	h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
	h.advanceTo(drawEnd + 1)
	if _, err := h.router.PauseInterruptedDraws(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.do("PATCH", "/v1/skus/shoe-41", `{"sale_starts_at":"2999-01-01T00:00:00Z"}`).wantStatus(http.StatusOK)
	var sales api.Sales
	h.do("POST", "/v1/cluster/resume-sales", "").wantStatus(http.StatusOK).decode(&sales)
	if want := []string{"shoe-41", "shoe-42"}; !slices.Equal(sales.PausedSKUs, want) {
		t.Errorf("the resume named the paused SKUs %v, want %v", sales.PausedSKUs, want)
	}
}

func TestImportRecognizesARestockByItsKey(t *testing.T) {
	h := newHarness(t)
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":12}`, "Idempotency-Key: DN-30").wantStatus(http.StatusOK)
	if s := h.importFile("delivery=dn-30", "sku,quantity\nmug,12\n"); s.Repeated != 1 || s.Refused != 0 {
		t.Errorf("the import returned %+v, want a repeated delivery", s)
	}
	h.wantMugsOnHand("after both", 22)
}

func TestObjectionToADeliverySuggestsItsTimeFirst(t *testing.T) {
	h := newHarness(t)
	h.countMugs(10, h.moment())
	p := h.do("POST", "/v1/skus/mug/restock?allow=none", `{"quantity":3}`, newKey()).wantProblem(http.StatusConflict, api.ObjectionMayBeCounted)
	if options := p.Hint.Options; len(options) != 2 || options[0].Name != "happened_at" {
		t.Errorf("the hint is %+v, want happened_at and then allow", options)
	}
}
