package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
)

const asPolicyAndCount = "existing=policy,count&booked=now"

func TestImportValidatesRowBeforeItsCount(t *testing.T) {
	for name, tc := range map[string]struct {
		fields string
		want   allocator.Code
	}{
		"safety stock above the count":    {`"safety_stock":31`, allocator.CodeTooFewAvailableToRemove},
		"safety stock of reserved units":  {`"safety_stock":27`, allocator.CodeTooFewAvailableToRemove},
		"components of a SKU with stock":  {`"components":[{"sku":"demo","quantity":1}]`, allocator.CodeSKUHasComponents},
		"safety stock of available units": {`"safety_stock":26`, allocator.CodeOK},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			h.holdUnits("mug", 4)
			wantOnHand := int64(10)
			if tc.want == allocator.CodeOK {
				wantOnHand = 30
			}
			for _, dryRun := range []string{"&dry_run=1", ""} {
				s := h.importFile(asPolicyAndCount+dryRun, `{"sku":"mug","on_hand":30,`+tc.fields+`}`)
				got := allocator.CodeOK.String()
				if s.Refused > 0 {
					got = s.Reasons[0].Code
				}
				if got != tc.want.String() {
					t.Errorf("the import with %q returned %+v, want %v", dryRun, s, tc.want)
				}
			}
			h.wantMug("after the import", wantOnHand, false, 0)
		})
	}
}

// TestImportReportsPartlyAppliedRow edits a SKU between the count and the policy change of its row.
func TestImportReportsPartlyAppliedRow(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	stalled := h.stallAt(stallPoint{allocator.KindPutSKU, 1})
	summary := make(chan api.ImportSummary)
	go func() { summary <- h.importFile(asPolicyAndCount, "sku,on_hand,max_per_buyer\nmug,30,2\n") }()
	<-stalled
	if _, err := h.router.SetPaused(t.Context(), "mug", true); err != nil {
		t.Fatal(err)
	}
	h.shards.ApplyHeldProposals()

	s := <-summary
	applied := api.ImportChange{SKU: "mug", Before: 10, After: 30}
	if s.Refused != 1 || s.PartlyApplied != 1 || len(s.Changes) != 1 || s.Changes[0] != applied {
		t.Fatalf("the import returned %+v, want one rejected row with the change %+v", s, applied)
	}
	if detail := s.Reasons[0].Detail; !strings.Contains(detail, "only a part") {
		t.Errorf("the reason is %q, want it to say that a part was applied", detail)
	}
	var log api.Notes
	h.do("GET", "/v1/diary?sku=mug", "").wantStatus(http.StatusOK).decode(&log)
	if len(log.Data) != 1 || string(log.Data[0].After) != `{"on_hand":30}` {
		t.Errorf("the audit log of the SKU is %+v, want the count of 30 units", log.Data)
	}
}
