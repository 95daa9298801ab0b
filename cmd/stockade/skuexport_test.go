package main

import (
	"bytes"
	"compress/gzip"
	"errors"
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

// TestExportBehindHTTP10Proxy cuts a response at every byte, and ends it as an HTTP/1.0 proxy does. Only the whole
// export may be saved.
func TestExportBehindHTTP10Proxy(t *testing.T) {
	const table = "sku\nmug\n"
	var whole bytes.Buffer
	encoder := gzip.NewWriter(&whole)
	_, err := encoder.Write([]byte(table))
	if err := errors.Join(err, encoder.Close()); err != nil {
		t.Fatal(err)
	}
	for length := range whole.Len() + 1 {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/csv")
			w.Header().Set("Content-Encoding", "gzip")
			_ = http.NewResponseController(w).Flush() // The response then has no Content-Length.
			_, _ = w.Write(whole.Bytes()[:length])
		}))
		file := filepath.Join(t.TempDir(), "skus.csv")
		got := runCLI(t, "sku", "export", file, "--ops-url", proxy.URL)
		proxy.Close()
		saved, err := os.ReadFile(file)
		if length == whole.Len() {
			if got.ExitCode != exitOK || string(saved) != table {
				t.Errorf("the whole export gave exit code %d and the file %q, want %d and %q", got.ExitCode, saved, exitOK, table)
			}
		} else if err == nil || got.ExitCode != exitError || !strings.Contains(got.Stderr, "the export is incomplete") {
			t.Errorf("%d bytes gave exit code %d and %q, want an incomplete export and no file", length, got.ExitCode, got.Stderr)
		}
	}
}
