package httpapi

import (
	"bytes"
	"encoding/csv"
	"encoding/json/v2"
	"net/http"
	"strings"
	"testing"

	"stockade/router/api"
)

// TestExtremeSKUCanBeReadBack stores the most extreme values that the API accepts. The client's decoder must then read
// every response and event, and an import must accept the export.
func TestExtremeSKUCanBeReadBack(t *testing.T) {
	for _, at := range []string{"9999-12-31T23:59:59.999-23:59", "9999-12-31T23:59:59Z", "1970-01-01T00:00:00.001Z"} {
		h := newHarness(t)
		h.do("PUT", "/v1/skus/cap", `{"on_hand":5,"backorder_limit":1,"sale_ends_at":"`+at+`","expected_at":"`+at+`",`+
			`"metadata":{"name":"\u2028 \"<&>\" \ud83e\udde2","id":1e999}}`).wantStatus(http.StatusCreated)
		for target, into := range map[string]any{
			"/v1/skus/cap": new(api.SKU), "/v1/skus": new(api.SKUPage), "/v1/skus/cap/availability": new(api.Availability),
		} {
			if err := json.Unmarshal(h.do("GET", target, "").wantStatus(http.StatusOK).body, into); err != nil {
				t.Errorf("with the time %s, the response of %s is unreadable: %v", at, target, err)
			}
		}
		for _, zone := range []string{"UTC", "Pacific/Kiritimati", "Pacific/Pago_Pago"} {
			export := h.do("GET", "/v1/skus?time_zone="+zone, "", "Accept: text/csv").wantStatus(http.StatusOK).body
			if rows, err := csv.NewReader(bytes.NewReader(export)).ReadAll(); err != nil || len(rows) != 4 {
				t.Fatalf("the export is %s (error %v), want the headings and three SKUs", export, err)
			}
			var summary api.ImportSummary
			h.do("POST", "/v1/skus/import?existing=policy&dry_run=true", string(export), "Content-Type: text/csv", "Accept: "+jsonType).
				wantStatus(http.StatusOK).decode(&summary)
			if summary.Refused != 0 {
				t.Errorf("with the time %s, the import rejects the export in %s: %+v\n%s", at, zone, summary.Reasons, strings.TrimSpace(string(export)))
			}
		}
	}
}
