package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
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

// TestUndoCommands imports a file into a cluster, changes its SKUs, and takes both back.
func TestUndoCommands(t *testing.T) {
	suite.Require(t, suite.Slow)
	r := startCLI(t, clitest.WithFreePortFlags("dev")...)
	// expect runs a command line, checks that its output contains a text, and returns the ID that it offers to undo.
	expect := func(code int, commandLine, wantText string) (id string) {
		t.Helper()
		got := runCLI(t, append(strings.Fields(commandLine), "--ops-url", "http://"+r.addrs.Ops)...)
		if output := got.Stdout + got.Stderr; got.ExitCode != code || !strings.Contains(output, wantText) {
			t.Errorf("%s: got exit code %d and %q, want %d and %q", commandLine, got.ExitCode, output, code, wantText)
		}
		_, id, _ = strings.Cut(got.Stdout, "stockade sku undo ")
		return id
	}
	file := testfile.Write(t, "wrong.csv", "SKU,Quantity\nhat-1,3\nhat-2,8\nhat-3,1\n")
	imported := expect(exitOK, "sku import "+file, "To undo this import")
	paused := expect(exitOK, "sku bulk hat-1 hat-2 --pause", "To undo this change")
	expect(exitOK, "sku undo --dry-run "+paused, "11 units of 2 SKUs would go on sale immediately: hat-2 (8), hat-1 (3)")
	expect(exitOK, "sku bulk hat-2 hat-3 --delete --list-rejected --dry-run", "1 SKU would be rejected.\nhat-3: SKU hat-3 is not paused")
	expect(exitError, "sku bulk hat-2 hat-3 --delete --list-rejected", "1 of 2 SKUs deleted, 1 rejected\nhat-3: SKU hat-3 is not paused")
	expect(exitOK, "sku undo --dry-run "+imported, "It would delete 2 SKUs that the import created.\nNothing would go on sale.")
	expect(exitOK, "sku undo "+imported, "Deleted 2 SKUs")
	expect(exitError, "sku get hat-1", "sku-not-found")
}
