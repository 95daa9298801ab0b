package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestExportFromOlderNode checks that the JSON response of a node without workbooks is not saved as a workbook.
func TestExportFromOlderNode(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintln(w, `{"data":[]}`)
	}))
	defer node.Close()
	file := filepath.Join(t.TempDir(), "skus.xlsx")
	got := runCLI(t, "sku", "export", file, "--ops-url", node.URL)
	if _, err := os.Stat(file); err == nil || got.ExitCode != exitError || !strings.Contains(got.Stderr, "upgrade the node") {
		t.Errorf("got exit code %d and %q, want no file and advice to upgrade", got.ExitCode, got.Stderr)
	}
}
