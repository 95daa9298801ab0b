package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

// bothShoes is how a warning describes the SKUs of a drawHarness.
const bothShoes = "10 units of 2 SKUs (shoe-41, shoe-42)"

// wantWarning checks that a warning contains a text, or that both are empty.
func (h *harness) wantWarning(source, got, want string) {
	h.t.Helper()
	if !strings.Contains(got, want) || want == "" && got != "" {
		h.t.Errorf("%s has the warning %q, want %q", source, got, want)
	}
}

func (h *harness) checkChange(body string) (check api.OpeningCheck) {
	h.t.Helper()
	h.do("POST", "/v1/bulk/check", body).wantStatus(http.StatusOK).decode(&check)
	return check
}

func TestCheckAndDryRunWarnAboutWaitingBuyers(t *testing.T) {
	h := newDrawHarness(t)
	h.postBulk("", `{"all":true,"paused":true}`)
	before := h.stateFingerprint()
	for action, want := range map[string]string{
		`"paused":false`:                                    bothShoes + " back on sale",
		`"paused":false,"without":["shoe-41"]`:              "5 units of 1 SKU (shoe-42)",
		`"paused":true`:                                     "",
		`"rules":{"draw_seconds":null}`:                     bothShoes + " on sale ahead of schedule",
		`"rules":{"draw_seconds":5,"safety_stock":1}`:       "8 units of 2 SKUs",
		`"rules":{"sale_starts_at":"2999-01-01T00:00:00Z"}`: "",
		`"rules":{"sale_starts_at":null}`:                   "", // A draw without a start is rejected.
		`"rules":{"max_per_reservation":1}`:                 "",
	} {
		body := `{"all":true,` + action + `}`
		h.wantWarning("the check of "+action, h.checkChange(body).Warning, want)
		h.wantWarning("the dry run of "+action, h.postBulk("?dry_run=1", body).Warning, want)
	}
	if got := h.checkChange(`{"skus":["shoe-41","unknown"],"rules":{"sale_starts_at":"2020-01-01T00:00:00Z"}}`); got.SKUs != 1 || got.Units != 5 {
		t.Errorf("the check of a past start returned %+v, want 5 units of 1 SKU", got)
	}
	h.do("POST", "/v1/bulk/check", `{"all":true,"rules":{"draw_seconds":-1}}`).wantProblem(http.StatusBadRequest, "invalid-request")
	if h.stateFingerprint() != before {
		t.Error("the checks changed the state")
	}
}

func TestUndoWarnsAboutWaitingBuyers(t *testing.T) {
	for action, want := range map[string]string{
		`"rules":{"sale_starts_at":"2999-01-01T00:00:00Z"}`: bothShoes + " on sale ahead of schedule",
		`"rules":{"draw_seconds":600}`:                      bothShoes + " on sale ahead of schedule",
		`"rules":{"draw_seconds":null}`:                     "",
	} {
		h := newDrawHarness(t)
		change := h.postBulk("", `{"prefix":"shoe-",`+action+`}`)
		h.wantWarning("the undo of "+action, h.previewAndUndo(change, 2, 0, 0).Warning, want)
	}
}

func TestImportWarnsAboutWaitingBuyers(t *testing.T) {
	h := newDrawHarness(t)
	for _, query := range []string{"existing=policy&dry_run=1", "existing=policy"} {
		s := h.importFile(query, "sku,draw_seconds\nshoe-41,0\nshoe-42,90\n")
		if s.Changed != 2 || len(s.Warnings) != 1 || s.Warnings[0].Code != api.ImportWarningAdmitsWaitingBuyers {
			t.Fatalf("the import with %s returned %+v, want two changes and one warning about waiting buyers", query, s)
		}
		h.wantWarning("the import", s.Warnings[0].Detail, "5 units of 1 SKU (shoe-41)")
	}
}

func TestResumingAllSalesReportsInterruptedDraws(t *testing.T) {
	h := newDrawHarness(t)
	expect := func(when string, want ...string) {
		t.Helper()
		var check api.OpeningCheck
		h.do("GET", "/v1/cluster/resume-sales/check", "").wantStatus(http.StatusOK).decode(&check)
		if !slices.Equal(check.InterruptedDraws, want) {
			t.Errorf("%s, the check returned %+v, want the draws %v", when, check, want)
		}
	}
	expect("without a stop")
	h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
	h.advanceTo(drawEnd + 1)
	h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
	expect("after a repeated stop that outlasted the draw", "shoe-41", "shoe-42")
	h.do("PATCH", "/v1/skus/shoe-41", `{"sale_starts_at":"2999-01-01T00:00:00Z"}`).wantStatus(http.StatusOK)
	expect("after a postponement", "shoe-42")
	h.do("POST", "/v1/cluster/resume-sales", "").wantStatus(http.StatusOK)
	h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
	expect("during a later stop")
}

func TestImportAddsUpOpeningsAndKeepsOtherWarnings(t *testing.T) {
	h := newDrawHarness(t)
	s := h.importFile("existing=policy&dry_run=1", "sku,draw_seconds,max_per_buyer,limit_group\nshoe-41,0,1,pairs\nshoe-42,0,2,pairs\n")
	if len(s.Warnings) != 2 || s.Warnings[1].Code != api.ImportWarningLimitGroupDiverges {
		t.Fatalf("the warnings are %+v, want one about waiting buyers and one about the limit group", s.Warnings)
	}
	h.wantWarning("the import", s.Warnings[0].Detail, bothShoes)
}

func TestResumeWarnsIfTurnsPassedDuringThePause(t *testing.T) {
	suite.Require(t, suite.Slow)
	for events, warns := range map[string]bool{
		"pause":                       true,
		"pause wait":                  true,
		"pause wait pause":            true,
		"pause wait edit":             true,
		"stop wait pause wait resume": true,
		"wait pause":                  false,
		"stop resume wait pause wait": false,
	} {
		for _, sku := range []string{"shoe-41", "kit"} {
			h := newDrawHarness(t)
			for event := range strings.FieldsSeq(events) {
				switch event {
				case "pause":
					h.do("POST", "/v1/skus/"+sku+"/pause", "").wantStatus(http.StatusOK)
				case "wait":
					h.shards.AdvanceTime(61_000)
				case "edit":
					h.do("PATCH", "/v1/skus/"+sku, `{"max_per_reservation":2}`).wantStatus(http.StatusOK)
				case "resume":
					h.do("POST", "/v1/cluster/resume-sales?allow=interrupted-draw", "").wantStatus(http.StatusOK)
				default:
					h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
				}
			}
			check := h.checkChange(`{"all":true,"paused":false}`)
			if strings.Contains(check.Warning, "1 SKU ("+sku+") back on sale") != warns {
				t.Errorf("after %q, the check of %s returned %+v, want a warning: %t", events, sku, check, warns)
			}
		}
	}
}

func TestResumeOfABundleMeetsTheDrawOfItsComponent(t *testing.T) {
	h := newDrawHarness(t)
	undo := `{"id":"` + h.postBulk("", `{"skus":["kit"],"paused":true}`).ID + `"}`
	for path, body := range map[string]string{"/v1/skus/kit/resume": "", "/v1/bulk": `{"skus":["kit"],"paused":false}`, "/v1/bulk/undo": undo} {
		p := h.do("POST", path, body).wantProblem(http.StatusConflict, api.ObjectionInterruptedDraw)
		h.wantWarning(path, p.Detail, "the draw of SKU shoe-41 have passed while the bundle kit")
	}
	h.wantWarning("the undo", h.postBulk("/undo?allow=interrupted-draw", undo).Warning, "the draw of a component")
}

func TestReopeningAfterACompleteDrawWarns(t *testing.T) {
	for _, sku := range []string{"shoe-41", "kit"} {
		h := newDrawHarness(t)
		h.advanceTo(drawEnd + 2000)
		end := (drawEnd + 1000).Time().Format(time.RFC3339Nano)
		h.do("PATCH", "/v1/skus/"+sku, `{"sale_ends_at":"`+end+`"}`).wantStatus(http.StatusOK)
		check := h.checkChange(`{"all":true,"rules":{"sale_ends_at":"2999-01-01T00:00:00Z"}}`)
		h.wantWarning("a later end", check.Warning, "1 SKU ("+sku+") back on sale")
		check = h.checkChange(`{"all":true,"rules":{"sale_starts_at":"2999-01-01T00:00:00Z","sale_ends_at":null}}`)
		h.wantWarning("a future start", check.Warning, "")
	}
}

func TestRemovingRequireTokenWarns(t *testing.T) {
	h := newDrawHarness(t)
	h.postBulk("", `{"prefix":"shoe-","rules":{"require_token":true}}`)
	check := h.checkChange(`{"all":true,"rules":{"require_token":null}}`)
	h.wantWarning("the check", check.Warning, bothShoes+" without a purchase token")
}

// TestResumeNeedsOnlyTheAnchorShard stops each shard in turn. Only the notes need the stock of the other shards.
func TestResumeNeedsOnlyTheAnchorShard(t *testing.T) {
	for shard := range allocator.ShardID(shardCount) {
		simtime.Test(t, func(t *testing.T) {
			h := newDrawHarness(t)
			h.postBulk("", `{"all":true,"paused":true}`)
			h.shards.SetDown(h.shards.Leader(shard), true)
			const resume = `{"skus":["shoe-41"],"paused":false}`
			h.do("POST", "/v1/bulk/check", resume).wantStatus(http.StatusServiceUnavailable)
			if shard == allocator.AnchorShard("shoe-41", shardCount) {
				h.do("POST", "/v1/bulk", resume).wantStatus(http.StatusServiceUnavailable)
				return
			}
			h.wantWarning("the dry run", h.postBulk("?dry_run=1", resume).Warning, "could not check")
			h.do("POST", "/v1/bulk", resume).wantProblem(http.StatusConflict, api.ObjectionInterruptedDraw)
			h.do("POST", "/v1/skus/shoe-41/resume", "").wantProblem(http.StatusConflict, api.ObjectionInterruptedDraw)
			h.do("POST", "/v1/skus/shoe-41/resume?allow=interrupted-draw", "").wantStatus(http.StatusOK)
		})
	}
}
