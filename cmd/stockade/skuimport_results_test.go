package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// TestImportExplainsQuantityErrorsWithoutTheirText checks that the command finds the cause of an error at /on_hand
// although the node uses the same wording for every cause.
func TestImportExplainsQuantityErrorsWithoutTheirText(t *testing.T) {
	const notACount = "columns=on_hand=Qty"
	for _, tc := range []struct {
		name, row   string
		lookupFails bool
		wantDetail  string
		wantLookups int
	}{
		{"existing SKU", "old,5", false, notACount, 0},
		{"existing SKU without a quantity", "old,", false, notACount, 1},
		{"existing SKU with a negative quantity", "old,-2", false, notACount, 1},
		{"new SKU without a quantity", "new,", false, "Column Qty must contain a quantity", 1},
		{"new SKU with a negative quantity", "new,-2", false, "Column Qty is wrong", 1},
		{"failed lookup", "new,", true, notACount, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "stock.csv")
			if err := os.WriteFile(path, []byte("SKU,Qty\n"+tc.row+"\nother,1\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			lookups := 0
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				results := json.NewEncoder(w)
				if r.URL.Query().Get("dry_run") == "" {
					invalid := problems.New(problems.InvalidRequest, "/on_hand is wrong.")
					invalid.Errors = []api.FieldError{api.FieldAt("/on_hand", "is wrong")}
					_ = results.Encode(api.ImportResult{Outcome: api.ImportRefused, Problem: invalid})
					_ = results.Encode(api.ImportResult{Outcome: api.ImportCreated})
					return
				}
				lookups++
				switch {
				case tc.lookupFails:
					w.WriteHeader(http.StatusTooManyRequests)
				case strings.Contains(string(body), `"old"`):
					_ = results.Encode(api.ImportResult{Outcome: api.ImportRefused, Problem: problems.New("sku-exists", "It exists.")})
				default:
					_ = results.Encode(api.ImportResult{Outcome: api.ImportCreated})
				}
			}))
			var stdout strings.Builder
			run(t.Context(), []string{"sku", "import", path, "--existing", "count", "--json", "--ops-url", node.URL}, &stdout, io.Discard)
			node.Close()
			var summary api.ImportSummary
			if err := json.Unmarshal([]byte(stdout.String()), &summary); err != nil {
				t.Fatalf("cannot decode the output %q: %v", stdout.String(), err)
			}
			if len(summary.Reasons) != 1 || !strings.Contains(summary.Reasons[0].Detail, tc.wantDetail) {
				t.Errorf("the reasons are %+v, want one that contains %q", summary.Reasons, tc.wantDetail)
			}
			if lookups != tc.wantLookups {
				t.Errorf("the command sent %d lookups, want %d", lookups, tc.wantLookups)
			}
		})
	}
}
