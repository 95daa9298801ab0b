package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/cmd/stockade/commands/skucmd"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/problems"
)

// TestImportUploadsFile checks that the command sends a file unchanged and prints the node's summary. After a temporary
// failure, the command must upload the file again. It must send the rows only if the node rejects the whole file.
func TestImportUploadsFile(t *testing.T) {
	const file = "Article;Text;Stock\nmug;a long text;7\n"
	path := testfile.Write(t, "stock.csv", file)
	for _, c := range []struct {
		name     string
		upload   func(http.ResponseWriter)
		wantCode int
		want     []string
	}{
		{"success", func(w http.ResponseWriter) {
			fmt.Fprint(w, `{"plan":"a-b","created":1}`)
		}, exitOK, []string{`"plan":"a-b"`, `"created":1`}},
		{"temporary rejection", func(w http.ResponseWriter) {
			fmt.Fprint(w, `{"created":1,"refused":1,"reasons":[{"code":"shard-unavailable"}]}`)
		}, exitOK, []string{`"created":2`, `"same":0`, `"refused":0`}},
		{"too many rows", func(w http.ResponseWriter) {
			w.WriteHeader(http.StatusBadRequest)
			_ = json.NewEncoder(w).Encode(problems.New(problems.InvalidRequest, "The body is too large."))
		}, exitError, []string{`"plan":""`, `"refused":1`}},
		{"lost response", func(w http.ResponseWriter) {
			w.Header().Set(api.HeaderImportID, "first")
			fmt.Fprint(w, `{"plan":`)
		}, exitOK, []string{`"id":"first"`, `"same":1`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var uploads atomic.Int64
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				isUpload := string(body) == file && r.URL.Query().Get("columns") == "sku=Article"
				switch {
				case isUpload && uploads.Add(1) == 1:
					c.upload(w)
				case isUpload:
					fmt.Fprint(w, `{"created":1,"refused":1,"reasons":[{"code":"sku-exists","matches_file":true,"count":1}]}`)
				default:
					exists := problems.New("sku-exists", "It exists.")
					_ = json.NewEncoder(w).Encode(api.ImportResult{SKU: "mug", Outcome: api.ImportRefused, Before: 7, Problem: exists})
				}
			}))
			defer node.Close()
			r := runCLI(t, "sku", "import", path, "--columns", "sku=Article", "--json", "--ops-url", node.URL)
			for _, want := range c.want {
				if r.ExitCode != c.wantCode || !strings.Contains(r.Stdout, want) {
					t.Errorf("got exit code %d and %s%s, want %d and %s", r.ExitCode, r.Stdout, r.Stderr, c.wantCode, want)
				}
			}
		})
	}
}

// TestLargePolicyImportStaysUndoable checks that the command sends batches if one request could not be undone.
func TestLargePolicyImportStaysUndoable(t *testing.T) {
	path := testfile.Write(t, "stock.csv", "sku,low_at\nmug,2\n"+strings.Repeat("\n", 64<<10))
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Content-Type") != "application/x-ndjson" {
			fmt.Fprint(w, `{"changed":1,"cannot_undo":"It changes too much data."}`)
			return
		}
		w.Header().Set(api.HeaderImportID, "batch")
		_ = json.NewEncoder(w).Encode(api.ImportResult{SKU: "mug", Outcome: api.ImportChanged})
	}))
	defer node.Close()
	r := runCLI(t, "sku", "import", path, "--existing", "policy", "--ops-url", node.URL)
	if want := "To undo this import, run: stockade sku undo batch"; !strings.Contains(r.Stdout, want) {
		t.Errorf("got %s%s, want %q", r.Stdout, r.Stderr, want)
	}
}

func TestDryRunOfImportUploadsOnce(t *testing.T) {
	path := testfile.Write(t, "stock.csv", "sku,low_at\nmug,2\n"+strings.Repeat("\n", 64<<10))
	var uploads atomic.Int64
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			uploads.Add(1)
		}
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, `{"dry_run":true,"changed":1}`)
	}))
	defer node.Close()
	r := runCLI(t, "sku", "import", path, "--existing", "policy", "--dry-run", "--ops-url", node.URL)
	if r.ExitCode != 0 || uploads.Load() != 1 {
		t.Errorf("got exit code %d after %d uploads (%s), want one upload", r.ExitCode, uploads.Load(), r.Stderr)
	}
}

// rejectUpload responds like a node for which a file is too large, so that the command sends the rows in batches.
func rejectUpload(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.WriteHeader(http.StatusBadRequest)
	_ = json.NewEncoder(w).Encode(problems.New(problems.InvalidRequest, "The body is too large."))
}

// TestImportIntoUnreachableNode checks that an upload without a connection does not count as an unknown outcome.
func TestImportIntoUnreachableNode(t *testing.T) {
	node := httptest.NewServer(http.NotFoundHandler())
	node.Close()
	r := runCLI(t, "sku", "import", testfile.Write(t, "stock.csv", "sku,on_hand\nmug,7\n"), "--ops-url", node.URL)
	if r.ExitCode != exitError || strings.Contains(r.Stderr, "Retrying") {
		t.Errorf("got exit code %d and %q, want an error without retries", r.ExitCode, r.Stderr)
	}
}

// TestImportInBatches imports more rows than fit in one batch. The fake node rejects the upload, drops its response to the
// first batch, and reports a shard as unavailable for one row until the third request.
func TestImportInBatches(t *testing.T) {
	suite.Require(t, suite.Slow)
	var file strings.Builder
	file.WriteString("SKU;Text;Stock\nbad;;2,5\n")
	for i := range skucmd.MaxImportBatchRows + 2 {
		fmt.Fprintf(&file, "S%d;a long text;7\n", i)
	}
	path := filepath.Join(t.TempDir(), "stock.csv")
	if err := os.WriteFile(path, []byte(file.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	stock, sizes := map[string]int64{"S1": 3}, []int{}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Content-Type") != "application/x-ndjson" {
			rejectUpload(w, r)
			return
		}
		var results []api.ImportResult
		for lines := bufio.NewScanner(r.Body); lines.Scan(); {
			var row api.ImportSKU
			if err := json.Unmarshal(lines.Bytes(), &row); err != nil || strings.Contains(lines.Text(), "long") {
				t.Errorf("the node received the row %s (%v), want valid JSON without the unmapped column", lines.Text(), err)
			}
			result := api.ImportResult{SKU: row.SKU, Outcome: api.ImportRefused}
			if units, exists := stock[row.SKU]; exists {
				result.Before, result.Problem = units, problems.New("sku-exists", "It exists.")
			} else if row.SKU == "S2" && len(sizes) < 2 {
				result.Problem = problems.New("shard-unavailable", "No leader.")
			} else {
				stock[row.SKU], result.Outcome, result.After = row.OnHand, api.ImportCreated, row.OnHand
			}
			results = append(results, result)
		}
		if sizes = append(sizes, len(results)); len(sizes) == 1 {
			panic(http.ErrAbortHandler)
		}
		for _, result := range results {
			_ = json.NewEncoder(w).Encode(result) // The command would report a truncated response.
		}
	}))
	defer node.Close()
	r := runCLI(t, "sku", "import", path, "--json", "--ops-url", node.URL)
	var s api.ImportSummary
	if err := json.Unmarshal([]byte(r.Stdout), &s); err != nil || s.Created != 3 || s.Same != skucmd.MaxImportBatchRows-2 || s.Refused != 2 || len(stock) != skucmd.MaxImportBatchRows+2 {
		t.Errorf("got %d created, %d unchanged and the rejections %+v (%v), want 3, 9998 and 2 rejected rows\n%s", s.Created, s.Same, s.Reasons, err, r.Stderr)
	}
	if fmt.Sprint(sizes) != "[10000 10000 1 2]" || !strings.Contains(r.Stderr, "10000 of 10002 rows") {
		t.Errorf("got batches of %v rows, want [10000 10000 1 2] and a progress line in: %s", sizes, r.Stderr)
	}
}
