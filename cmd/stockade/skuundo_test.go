package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"stockade/router/api"
)

// TestUndoPreviewsEachIDOfAnImport passes the IDs in one string, as the JSON summary of a large import lists them.
func TestUndoPreviewsEachIDOfAnImport(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var undo api.UndoRequest
		if err := json.NewDecoder(r.Body).Decode(&undo); err != nil || !r.URL.Query().Has("dry_run") {
			t.Errorf("the request %s is not a dry run, or its body is invalid: %v", r.URL, err)
		}
		fmt.Fprintf(w, `{"goes_on_sale":{"skus":1,"units":7,"examples":[{"sku":"sku-of-%s","units":7}]}}`, undo.ID)
	}))
	defer node.Close()
	r := runCLI(t, "sku", "undo", "newer older", "--dry-run", "--ops-url", node.URL)
	for _, id := range []string{"newer", "older"} {
		if want := "7 units of 1 SKU would go on sale immediately: sku-of-" + id + " (7)"; !strings.Contains(r.Stdout, want) {
			t.Errorf("the command returned %+v, want %q", r, want)
		}
	}
}
