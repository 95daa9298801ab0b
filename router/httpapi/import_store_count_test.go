package httpapi

import "testing"

func TestCountOfOneStoreListsNoOtherStore(t *testing.T) {
	h := newCatalogHarness(t)
	h.importRows("", "sku,on_hand\nS1:mug,5\nS1:cup,5\ns1:vase,5\n")
	query := "existing=count&missing=zero&prefix=S1:&allow=count-creates-sku&counted_at=" + h.moment()
	listed := h.countListedSKUs(func() {
		got := outcomesOf(h.importRows(query, "sku,on_hand\nS1:mug,4\nS1:lamp,1\nS1:vase,1\n"))
		if want := "changed created similar-sku changed"; got != want {
			t.Errorf("the count has the outcomes %q, want %q", got, want)
		}
	})
	if listed != 3 {
		t.Errorf("the count listed %d SKUs, want the two SKUs of the store and the similar one", listed)
	}
}
