package httpapi

import (
	"net/http"
	"net/url"
	"testing"
)

func TestSearchForASCIIFindsAccents(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/beans", `{"on_hand":1,"metadata":{"name":"Café Crème"}}`).wantStatus(http.StatusCreated)
	h.createSKU("cafe-table", 1)
	for search, want := range map[string]string{"cafe": "beans cafe-table", "CREME cafe": "beans", "café": "beans", "cafè": ""} {
		if got := h.listSKUNames("search=" + url.QueryEscape(search)); got != want {
			t.Errorf("the search for %q found %q, want %q", search, got, want)
		}
	}
}

func TestFilterTracked(t *testing.T) {
	h := newHarnessWithPostage(t)
	for filter, want := range map[string]string{"tracked": "demo mug", "not_tracked": "postage"} {
		if got := h.listSKUNames("filter=" + filter); got != want {
			t.Errorf("the filter %s found %q, want %q", filter, got, want)
		}
	}
}
