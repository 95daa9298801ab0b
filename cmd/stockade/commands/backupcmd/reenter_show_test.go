package backupcmd

import (
	"slices"
	"strings"
	"testing"

	"stockade/cmd/stockade/reentry"
	"stockade/cmd/stockade/reentry/missing"
	"stockade/router/api"
)

// TestGapWarnsOfOverselling checks that an operator cannot mistake a gap for a line whose SKUs are paused.
func TestGapWarnsOfOverselling(t *testing.T) {
	for kind, wantWarning := range map[missing.Kind]bool{missing.KindGap: true, missing.KindOtherCluster: true, missing.KindCount: false} {
		changes := &missing.Changes{Listed: []missing.Listed{{Kind: kind}}}
		report := &reentry.Report{Unresolved: []reentry.Unresolved{{Listed: changes.Listed[0]}}, MayResume: !wantWarning}
		var preview, result strings.Builder
		newReenterPreview(&reentry.Plan{Changes: changes}).show(&preview)
		showReenterResult(&result, newReenterResult(report, changes, "ids.jsonl"))
		for _, output := range []string{preview.String(), result.String()} {
			if strings.Contains(output, "A gap pauses no SKU") != wantWarning {
				t.Errorf("the output for a %s is %q, want a warning only for a gap", kind, output)
			}
		}
		if strings.Contains(result.String(), "--allow missing-orders") != wantWarning {
			t.Errorf("the result for a %s is %q, want the override only for a gap", kind, result.String())
		}
	}
}

func TestSKUThatWasPausedIsNotToBeResumed(t *testing.T) {
	report := &reentry.Report{Paused: []reentry.PausedSKU{{SKU: "tee", WasPaused: true}}}
	var result strings.Builder
	showReenterResult(&result, newReenterResult(report, new(missing.Changes), "ids.jsonl"))
	if !strings.Contains(result.String(), "keep it paused") || strings.Contains(result.String(), "sku resume") {
		t.Errorf("the result is %q, want advice to keep the SKU paused", result.String())
	}
}

func TestLostWaitlistIsShownInPart(t *testing.T) {
	changes := &missing.Changes{LostWaitlist: make([]missing.WaitlistEntry, maxPreviewedItems+3)}
	tees := []api.Line{{SKU: "tee", Quantity: 2}}
	changes.LostWaitlist[0] = missing.WaitlistEntry{ID: "r-1", BuyerID: "ann\n", Lines: tees, HasOffer: true}
	var preview, result strings.Builder
	newReenterPreview(&reentry.Plan{Changes: changes}).show(&preview)
	showReenterResult(&result, newReenterResult(new(reentry.Report), changes, "ids.jsonl"))
	for _, output := range []string{preview.String(), result.String()} {
		for _, want := range []string{"LOST: 13 open waitlist entries or offers", `- r-1: offer of 2 × tee, buyer "ann\n"`, "- 3 more"} {
			if !strings.Contains(output, want) {
				t.Errorf("the output is %q, want it to contain %q", output, want)
			}
		}
	}
}

// TestPreviewAndResultCountSameOrders also checks that the result does not attribute the work of an earlier run to this one.
func TestPreviewAndResultCountSameOrders(t *testing.T) {
	changes := &missing.Changes{Orders: []missing.Order{{}, {}, {StatusInBackup: api.StatusConfirmed}}}
	var preview, result strings.Builder
	newReenterPreview(&reentry.Plan{Changes: changes}).show(&preview)
	showReenterResult(&result, newReenterResult(&reentry.Report{OrdersWithOldID: 1, OrdersWithNewID: 2}, changes, "ids.jsonl"))
	if want := "- 3 orders (2 missing, 1 with later shipments or returns)\n"; !strings.Contains(preview.String(), want) {
		t.Errorf("the preview is %q, want it to contain %q", preview.String(), want)
	}
	if want := "an earlier run has applied:\n- 3 orders (2 with a new ID)\n"; !strings.Contains(result.String(), want) {
		t.Errorf("the result is %q, want it to contain %q", result.String(), want)
	}
}

// TestGapsAreShownInPart has a file that lacks many single lines.
func TestGapsAreShownInPart(t *testing.T) {
	gaps := slices.Repeat([]missing.Listed{{Kind: missing.KindGap}}, maxPreviewedItems+3)
	var output strings.Builder
	showGaps(&output, gaps)
	if got := output.String(); strings.Count(got, "\n- ") != maxPreviewedItems+1 || !strings.Contains(got, "- 3 more") {
		t.Errorf("the output is %q, want %d gaps and the number of the others", got, maxPreviewedItems)
	}
}

func TestResultNamesEarlierGap(t *testing.T) {
	var result strings.Builder
	showReenterResult(&result, newReenterResult(&reentry.Report{HasEarlierGap: true}, new(missing.Changes), "ids.jsonl"))
	if !strings.Contains(result.String(), "AN EARLIER RUN HAS FOUND A GAP") || strings.Contains(result.String(), "NO CHANGE") {
		t.Errorf("the result is %q, want the earlier gap as the reason why sales stay stopped", result.String())
	}
}
