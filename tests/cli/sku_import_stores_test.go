package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

// TestCountOfStoresInBatches checks that a batch has the joined SKUs, and that the command itself warns of a skipped SKU
// with stock, whose rows the node never sees.
func TestCountOfStoresInBatches(t *testing.T) {
	const file = "Item,Store,On hand\nmug,S1,5\nmug,S2,7\ncup,S2,1\n"
	path := testfile.Write(t, "stock.csv", file+strings.Repeat("\n", 64<<10))
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodGet:
			fmt.Fprint(w, `{}`)
		case r.URL.Path == "/v1/stock":
			fmt.Fprint(w, `{"data":[{"sku":"S2:mug","on_hand":50},{"sku":"S2:cup","on_hand":0}]}`)
		case r.Header.Get("Content-Type") != "application/x-ndjson":
			rejectUpload(w, r)
		default:
			var row struct {
				SKU string `json:"sku"`
			}
			if err := json.NewDecoder(r.Body).Decode(&row); err != nil || row.SKU != "S1:mug" || r.URL.Query().Has("columns") {
				t.Errorf("the batch has the SKU %q (error %v) and the query %s, want S1:mug and no columns", row.SKU, err, r.URL.RawQuery)
			}
			_ = json.NewEncoder(w).Encode(api.ImportResult{SKU: row.SKU, Outcome: api.ImportChanged})
		}
	}))
	defer node.Close()
	r := runCLI(t, "sku", "import", path, "--existing", "count", "--booked", "now",
		"--columns", "sku=Store,sku=Item", "--skip", "S2", "--ops-url", node.URL)
	if want := `1 SKU ("S2:mug"): These SKUs keep their stock`; r.ExitCode != 0 || !strings.Contains(r.Stdout+r.Stderr, want) {
		t.Errorf("got exit code %d and %s%s, want 0 and %q", r.ExitCode, r.Stdout, r.Stderr, want)
	}
}
