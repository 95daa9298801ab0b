package httpapi

import (
	"net/http"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
)

// newSizesHarness creates two sizes in the limit group "shoe", with a limit of 2 and a scheduled draw.
func newSizesHarness(t *testing.T) *harness {
	h := newHarness(t)
	for _, sku := range []string{"shoe-41", "shoe-42"} {
		h.do("PUT", "/v1/skus/"+sku, `{"on_hand":5,"limit_group":"shoe","max_per_buyer":2,"buyer_required":true,
			"sale_starts_at":"2998-01-01T00:00:00Z","draw_seconds":60}`).wantStatus(http.StatusCreated)
	}
	return h
}

func TestCheckAndDryRunWarnAboutDivergingSizes(t *testing.T) {
	h := newSizesHarness(t)
	for rules, want := range map[string]string{
		`{"max_per_buyer":1}`:                       `"shoe" with different per-buyer limits.`,
		`{"sale_starts_at":"2999-01-01T00:00:00Z"}`: "different start times.",
		`{"draw_seconds":90}`:                       "different draw lengths.",
		`{"max_per_buyer":1,"limit_group":null}`:    "",
		`{"max_per_reservation":1}`:                 "",
	} {
		oneSize := `{"skus":["shoe-41"],"rules":` + rules + `}`
		check := h.checkChange(oneSize)
		h.wantWarning("the check of "+rules, check.Divergence, want)
		h.wantWarning("the field for waiting buyers", check.Warning, "")
		h.wantWarning("the dry run of "+rules, h.postBulk("?dry_run=1", oneSize).Divergence, want)
		h.wantWarning("the check of all sizes", h.checkChange(`{"prefix":"shoe-","rules":`+rules+`}`).Divergence, "")
	}
}

func TestBulkChangeKeepsTheLimitOfAGroup(t *testing.T) {
	h := newSizesHarness(t)
	result := h.postBulk("", `{"prefix":"shoe-","rules":{"max_per_buyer":null}}`)
	if result.Changed != 0 || result.Refused != 2 {
		t.Errorf("removing the limit of a group returned %+v, want both sizes to be rejected", result)
	}
	h.do("PATCH", "/v1/skus/shoe-41", `{"low_at":1}`).wantStatus(http.StatusOK)
}

// TestSaleEndsInAGroupWithoutLimit has a policy that a bulk change of an earlier release could store.
func TestSaleEndsInAGroupWithoutLimit(t *testing.T) {
	h := newHarness(t)
	stored := &router.PutSKURequest{SKU: "mug"}
	stored.LimitGroup = "cups"
	if _, err := h.router.PutSKU(t.Context(), stored); err != nil {
		t.Fatal(err)
	}
	const end = `{"sale_ends_at":"2020-01-01T00:00:00Z"}`
	ended := h.postBulk("", `{"skus":["mug"],"rules":`+end+`}`)
	h.wantCounts("the end of the sale", bulkCounts(ended), 1, 0, 0)
	h.previewAndUndo(ended, 1, 0, 0)
	h.do("PATCH", "/v1/skus/mug", end).wantStatus(http.StatusOK)
	h.do("PATCH", "/v1/skus/mug", `{"limit_group":"bowls"}`).wantStatus(http.StatusBadRequest)
}

func TestCheckWarnsAboutANewSize(t *testing.T) {
	h := newSizesHarness(t)
	const limit = `"limit_group":"shoe","max_per_buyer":2`
	for change, want := range map[string]string{
		`{"skus":["shoe-43"],"rules":{` + limit + `}}`:                                                           "different start times and draw lengths.",
		`{"skus":["shoe-43"],"rules":{` + limit + `,"sale_starts_at":"2998-01-01T00:00:00Z","draw_seconds":60}}`: "",
		`{"skus":["shoe-41"],"rules":{` + limit + `}}`:                                                           "",
	} {
		h.wantWarning("the check of "+change, h.checkChange(change).Divergence, want)
	}
}

func TestUndoWarnsAboutDivergingSizes(t *testing.T) {
	h := newSizesHarness(t)
	first := h.postBulk("", `{"skus":["shoe-41"],"rules":{"max_per_buyer":1}}`)
	h.postBulk("", `{"skus":["shoe-42"],"rules":{"max_per_buyer":1}}`)
	h.wantWarning("the undo", h.previewAndUndo(first, 1, 0, 0).Divergence, "different per-buyer limits.")
}

func TestImportWarnsAboutDivergingSizes(t *testing.T) {
	h := newSizesHarness(t)
	for file, want := range map[string]string{
		"sku,max_per_buyer\nshoe-41,1\n":                                                "different per-buyer limits.",
		"sku,max_per_buyer\nshoe-41,1\nshoe-42,1\n":                                     "",
		"sku,on_hand,max_per_buyer,limit_group,buyer_required\nshoe-43,5,2,shoe,true\n": "different start times and draw lengths.",
	} {
		s := h.importFile("existing=policy&dry_run=1", file)
		var got string
		for _, warning := range s.Warnings {
			if warning.Code == api.ImportWarningLimitGroupDiverges {
				got += warning.Detail
			}
		}
		h.wantWarning("the import of "+file, got, want)
	}
}

// TestCheckOfALimitSucceedsDuringAnOutage matters to scripts, because only the comparison of sizes needs to read the SKUs.
func TestCheckOfALimitSucceedsDuringAnOutage(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newSizesHarness(t)
		h.shards.SetDown(h.shards.Leader(0), true)
		check := h.checkChange(`{"skus":["shoe-41"],"rules":{"max_per_buyer":1}}`)
		h.wantWarning("the check", check.Divergence, plan.GroupsNotCompared)
		h.wantWarning("the field for waiting buyers", check.Warning, "")
	})
}
