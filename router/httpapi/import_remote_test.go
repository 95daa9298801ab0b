package httpapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"stockade/router/api"
	"stockade/router/imports"
	"stockade/router/stockfile"
)

// TestRemoteResultsMatchLocalImport sends the rows of a file as JSON, as the CLI does with a large
// file. The translated results must be the same as those of uploading the file itself.
func TestRemoteResultsMatchLocalImport(t *testing.T) {
	const query = "existing=count&dry_run=1"
	const file = "Article,Qty\nold-valid,5\nold-empty,\nold-negative,-2\nold-huge,2000000000\n" +
		"new-valid,5\nnew-negative,-2\nnew-unstocked,not stocked\n"
	h := newHarness(t)
	for _, sku := range []string{"old-valid", "old-empty", "old-negative", "old-huge"} {
		h.createSKU(sku, 1)
	}
	parameters, _ := url.ParseQuery(query + "&columns=sku=Article")
	im, _ := imports.New(parameters.Get)
	if err := im.Read(strings.NewReader(file), parameters.Get, stockfile.Options{}); err != nil {
		t.Fatal(err)
	}
	var rows []byte
	for _, row := range im.File.Rows {
		rows = row.AppendJSON(rows, true)
	}
	post := func(query, body string) [][]byte {
		lines := h.do("POST", "/v1/skus/import?"+query, body).wantStatus(http.StatusOK).body
		return bytes.Split(bytes.TrimSpace(lines), []byte("\n"))
	}
	want, remote := post(parameters.Encode(), file), post(query, string(rows))
	for i, row := range im.File.Rows {
		var result api.ImportResult
		if err := json.Unmarshal(remote[i], &result); err != nil {
			t.Fatal(err)
		}
		got := appendJSON(nil, im.MapRemoteResult(i, result))
		if !bytes.Equal(got, want[i]) {
			t.Errorf("%s: the translated result is\n%s\nwant\n%s", row.SKU, got, want[i])
		}
	}
}
