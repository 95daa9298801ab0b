package httpapi

import (
	"net/http"
	"testing"

	"stockade/router/api"
)

// newWaitlistHarness creates the sold-out SKUs shoe-41, which has two waitlist entries, and shoe-42, which has none.
func newWaitlistHarness(t *testing.T) *harness {
	h := newHarness(t)
	for _, sku := range []string{"shoe-41", "shoe-42"} {
		h.do("PUT", "/v1/skus/"+sku, `{"on_hand":0}`).wantStatus(http.StatusCreated)
	}
	for _, buyer := range []string{"ann", "bob"} {
		body := `{"sku":"shoe-41","quantity":1,"buyer_id":"` + buyer + `"}`
		h.do("POST", "/v1/waitlist", body, "Idempotency-Key: join").wantStatus(http.StatusCreated)
	}
	return h
}

// previewedWarning returns the detail of one kind of warning in the dry run of an import, or "".
func (h *harness) previewedWarning(query, file, code string) string {
	h.t.Helper()
	for _, warning := range h.importFile(query+"&dry_run=1", file).Warnings {
		if warning.Code == code {
			return warning.Detail
		}
	}
	return ""
}

func TestNewStartWarnsAboutAnOldWaitlist(t *testing.T) {
	const start, warning = "2999-01-01T00:00:00Z", "2 waitlist entries of 1 SKU (shoe-41) will be served ahead"
	h := newWaitlistHarness(t)
	expect := func(sku, want string) {
		t.Helper()
		change := `{"skus":["` + sku + `"],"rules":{"sale_starts_at":"` + start + `"}}`
		check := h.checkChange(change)
		h.wantWarning("the check of "+sku, check.OldWaitlist, want)
		h.wantWarning("the field for waiting buyers", check.Warning, "")
		h.wantWarning("the dry run of "+sku, h.postBulk("?dry_run=1", change).OldWaitlist, want)
		file := "sku,sale_starts_at\n" + sku + "," + start + "\n"
		h.wantWarning("the import of "+sku, h.previewedWarning("existing=policy", file, api.ImportWarningOldWaitlist), want)
	}
	expect("shoe-41", warning)
	expect("shoe-42", "")
	h.postBulk("", `{"skus":["shoe-41"],"rules":{"sale_starts_at":"`+start+`"}}`)
	expect("shoe-41", "") // The start is no longer new.
	postponed := h.postBulk("", `{"skus":["shoe-41"],"rules":{"sale_starts_at":"2999-02-01T00:00:00Z"}}`)
	h.wantWarning("the undo", h.previewAndUndo(postponed, 1, 0, 0).OldWaitlist, warning)
}

func TestRestockCountsTheWaitlistEntries(t *testing.T) {
	h := newWaitlistHarness(t)
	for sku, want := range map[string]string{"shoe-41": "2 waitlist entries are served first.", "shoe-42": ""} {
		got := h.previewedWarning("delivery=DN-1", "sku,qty\n"+sku+",5\n", api.ImportWarningWaitlistServedFirst)
		h.wantWarning("the import of "+sku, got, want)
	}
	var result api.BulkResult
	h.do("POST", "/v1/bulk", `{"prefix":"shoe-","delta":5}`, "Idempotency-Key: restock").wantStatus(http.StatusOK).decode(&result)
	if result.WaitlistEntries != 2 {
		t.Errorf("the restock reports %d waitlist entries, want 2", result.WaitlistEntries)
	}
}
