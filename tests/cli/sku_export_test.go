package cli

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

// TestExportRejectsOtherMediaType checks that the JSON response of a gateway is not saved as a workbook.
func TestExportRejectsOtherMediaType(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintln(w, `{"data":[]}`)
	}))
	defer node.Close()
	file := filepath.Join(t.TempDir(), "skus.xlsx")
	got := runCLI(t, "sku", "export", file, "--ops-url", node.URL)
	if _, err := os.Stat(file); err == nil || got.ExitCode != exitError || !strings.Contains(got.Stderr, "application/json") {
		t.Errorf("got exit code %d and %q, want no file and an error that names the type", got.ExitCode, got.Stderr)
	}
}

// serveExport starts a node that lists the given SKUs and reports total as their number. It ends the export normally,
// as an HTTP/1.0 proxy does even if the export is truncated. If total is nil, the count times out.
func serveExport(t *testing.T, export []byte, total *int, skus ...string) *httptest.Server {
	t.Helper()
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if mediaType := r.Header.Get("Accept"); mediaType != "" {
			w.Header().Set("Content-Type", mediaType)
			_ = http.NewResponseController(w).Flush() // The response then has no Content-Length.
			_, _ = w.Write(export)
			return
		}
		if total == nil && r.URL.Query().Has("with") {
			http.Error(w, `{"status":503,"code":"deadline-exceeded"}`, http.StatusServiceUnavailable)
			return
		}
		page := api.SKUPage{Total: total}
		for _, sku := range skus {
			page.Data = append(page.Data, api.SKUSummary{SKU: sku})
		}
		if err := json.NewEncoder(w).Encode(page); err != nil {
			t.Error(err)
		}
	}))
}

// TestExportBehindHTTP10Proxy cuts an export at every byte. Only the whole export may be saved.
func TestExportBehindHTTP10Proxy(t *testing.T) {
	suite.Require(t, suite.Slow)
	table := []byte("sku,name\n\"=\"\"10\"\"\",\"two\nlines\"\n\"=\"\"20\"\"\",Mug\n")
	var workbook bytes.Buffer
	archive := zip.NewWriter(&workbook)
	_, err := archive.Create("a")
	if err := errors.Join(err, archive.Close()); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		file  string
		whole []byte
		total *int
	}{
		{"skus.csv", table, new(2)},
		{"uncounted.csv", table, nil},
		{"skus.xlsx", workbook.Bytes(), nil},
	} {
		for length := range len(tc.whole) + 1 {
			node := serveExport(t, tc.whole[:length], tc.total, "10", "20")
			file := filepath.Join(t.TempDir(), tc.file)
			got := runCLI(t, "sku", "export", file, "--ops-url", node.URL)
			node.Close()
			saved, err := os.ReadFile(file)
			if length == len(tc.whole) {
				if got.ExitCode != exitOK || !bytes.Equal(saved, tc.whole) {
					t.Errorf("%s: got %q and the file %q, want the whole export", tc.file, got.Stderr, saved)
				}
			} else if err == nil || got.ExitCode != exitError || !strings.Contains(got.Stderr, "the export is incomplete") {
				t.Errorf("%s: %d bytes gave exit code %d and %q, want an incomplete export and no file",
					tc.file, length, got.ExitCode, got.Stderr)
			}
		}
	}
}

// TestExportWhileSelectionChanges checks that a complete export is saved although the list of SKUs differs from it.
func TestExportWhileSelectionChanges(t *testing.T) {
	const table = "sku\ncap\nmug\n"
	for change, node := range map[string]*httptest.Server{
		"a SKU was deleted": serveExport(t, []byte(table), new(3), "cap", "mug"),
		"a SKU was created": serveExport(t, []byte(table), new(2), "cap", "mug", "tee"),
	} {
		if got := runCLI(t, "sku", "export", "--ops-url", node.URL); got.ExitCode != exitOK || got.Stdout != table {
			t.Errorf("%s: got %q and %q, want the export", change, got.Stdout, got.Stderr)
		}
		node.Close()
	}
}

// TestExportWithTruncatedSKUList cuts the response with which the command counts the SKUs before it exports them.
func TestExportWithTruncatedSKUList(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"data":[{"sku":`)
	}))
	defer node.Close()
	got := runCLI(t, "sku", "export", "--ops-url", node.URL)
	got.ExpectCodeAndStderr(t, exitError, "the response is incomplete: run the command again")
}
