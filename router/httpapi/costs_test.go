package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

// costCatalogSize is the number of SKUs that newCatalogHarness adds.
const costCatalogSize = 300

// catalogFile returns a stock file with costCatalogSize SKUs.
func catalogFile(prefix string) string {
	var file strings.Builder
	file.WriteString("sku,on_hand\n")
	for i := range costCatalogSize {
		fmt.Fprintf(&file, "%s%d,%d\n", prefix, i, i%2)
	}
	return file.String()
}

// newCatalogHarness returns a harness with SKUs whose names start with "cap-". Half of them are sold out.
func newCatalogHarness(t *testing.T) *harness {
	h := newHarness(t)
	h.importRows("", catalogFile("cap-"))
	return h
}

// countListedSKUs returns the number of SKUs that the shards list during a call of work.
func (h *harness) countListedSKUs(work func()) int {
	listed := func() int {
		h.shards.Mu.Lock()
		defer h.shards.Mu.Unlock()
		return h.shards.ListedSKUs
	}
	before := listed()
	work()
	return listed() - before
}

func TestShortCountDoesNotListTheCatalog(t *testing.T) {
	h := newCatalogHarness(t)
	h.do("PUT", "/v1/skus/cap-postage", `{"tracked":false}`).wantStatus(http.StatusCreated)
	h.do("PUT", "/v1/skus/cap-pair", `{"components":[{"sku":"cap-1","quantity":2}]}`).wantStatus(http.StatusCreated)
	countedAt := h.moment()
	h.createSKU("cap-newer", 5)
	for when, want := range map[string]int{"counted_at=" + countedAt: costCatalogSize - 1, "booked=now": costCatalogSize} {
		listed := h.countListedSKUs(func() {
			s := h.importFile("dry_run=1&existing=count&prefix=cap-&"+when, "sku,on_hand\ncap-1,4\ncap-postage,1\n")
			if s.Omitted == nil || *s.Omitted != want {
				t.Errorf("the count with %s returned %+v, want %d omitted SKUs", when, s, want)
			}
		})
		if listed > 0 {
			t.Errorf("the count with %s listed %d SKUs, want none", when, listed)
		}
	}
}

func TestResumingAllSalesListsOnlyDraws(t *testing.T) {
	h := newCatalogHarness(t)
	h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
	listed := h.countListedSKUs(func() {
		h.do("GET", "/v1/cluster/resume-sales/check", "").wantStatus(http.StatusOK)
		h.do("POST", "/v1/cluster/resume-sales", "").wantStatus(http.StatusOK)
	})
	if listed > 0 {
		t.Errorf("resuming sales listed %d SKUs without a draw, want none", listed)
	}
}

func TestResumingAllSalesReadsNoFutureDraw(t *testing.T) {
	h := newCatalogHarness(t)
	h.postBulk("", `{"prefix":"cap-","rules":{"sale_starts_at":"2999-01-01T00:00:00Z","draw_seconds":60}}`)
	h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
	var read int
	h.shards.Mu.Lock()
	h.shards.AlterBucketReport = func(*allocator.BucketReport) { read++ }
	h.shards.Mu.Unlock()
	h.do("GET", "/v1/cluster/resume-sales/check", "").wantStatus(http.StatusOK)
	h.do("POST", "/v1/cluster/resume-sales", "").wantStatus(http.StatusOK)
	if read > 0 {
		t.Errorf("resuming sales read %d buckets of SKUs whose draw has not started, want none", read)
	}
}

func TestDeletionReadsNoUnrelatedBundle(t *testing.T) {
	h := newHarness(t)
	h.createSKU("cup", 1)
	h.do("PUT", "/v1/skus/kit", `{"components":[{"sku":"demo","quantity":1}]}`).wantStatus(http.StatusCreated)
	h.postBulk("", `{"all":true,"paused":true}`)
	listed := h.countListedSKUs(func() {
		h.postBulk("?dry_run=1", `{"skus":["mug"],"delete":true}`)
		h.wantCounts("the deletion", bulkCounts(h.postBulk("", `{"skus":["mug"],"delete":true}`)), 1, 0, 0)
		h.do("DELETE", "/v1/skus/cup", "").wantStatus(http.StatusNoContent)
	})
	if listed != 0 {
		t.Errorf("the deletions listed %d SKUs, want none", listed)
	}
}

// TestAllocationsOfRejectedSKUs compares previews that reject every SKU with similar ones that reject none.
// It runs in virtual time, so that a slow machine adds no background work.
func TestAllocationsOfRejectedSKUs(t *testing.T) { simtime.Test(t, testAllocationsOfRejectedSKUs) }

func testAllocationsOfRejectedSKUs(t *testing.T) {
	h := newCatalogHarness(t)
	perSKU := func(preview func()) float64 { return testing.AllocsPerRun(2, preview) / costCatalogSize }
	previewImport := func(prefix string) float64 {
		return perSKU(func() { h.importFile("dry_run=1", catalogFile(prefix)) })
	}
	if accepted, rejected := previewImport("hat-"), previewImport("CAP-"); rejected > accepted+60 {
		t.Errorf("an imported row with an objection needs %.0f allocations, want little more than the %.0f of another row", rejected, accepted)
	}

	previewDeletion := func() float64 {
		return perSKU(func() {
			h.do("POST", "/v1/bulk?dry_run=1", `{"prefix":"cap-","delete":true}`).wantStatus(http.StatusOK)
		})
	}
	rejected := previewDeletion()
	h.do("POST", "/v1/bulk", `{"prefix":"cap-","paused":true}`).wantStatus(http.StatusOK)
	if accepted := previewDeletion(); rejected > accepted+12 {
		t.Errorf("a SKU that cannot be deleted needs %.0f allocations, want little more than the %.0f of another SKU", rejected, accepted)
	}
}
