package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// serveRestoredCluster starts a fake node that accepts a re-entry, and returns it with the arguments of that re-entry.
func serveRestoredCluster(t *testing.T) (node *httptest.Server, args []string) {
	content := testfile.Read(t, fmt.Sprintf("../../raftfsm/testdata/backup-v%d.bin", format.Version11))
	backup, err := raftfsm.NewBackupReader(strings.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	status := api.Cluster{
		ClusterID:         "c-17",
		RestoredBackupID:  fmt.Sprint(backup.Header.BackupID),
		RestoredBackupAt:  api.Time(backup.Header.EarliestLogTime()),
		ReturnsForSeconds: int64(100 * 365 * 24 * time.Hour / time.Second),
		SalesStopped:      &api.Sales{Stopped: true},
	}
	node = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/cluster/reenter/erasures" {
			fmt.Fprint(w, `{"results":[{}]}`)
			return
		}
		_ = json.NewEncoder(w).Encode(status)
	}))
	t.Cleanup(node.Close)
	return node, []string{testfile.Write(t, "backup", content), testfile.Write(t, "erasures.jsonl", `{"erased_buyer_id":"ann"}`+"\n")}
}

// TestReenterShopList re-enters a shop's own list, after several attempts that must change nothing.
func TestReenterShopList(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir := t.TempDir()
	older, backup := filepath.Join(dir, "older.backup"), filepath.Join(dir, "newer.backup")
	old := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", "--seed", "none")...)
	t.Setenv("STOCKADE_OPS_URL", "http://"+old.addrs.Ops)
	runCLI(t, "sku", "put", "mug", "--on-hand", "2").ExpectCodeAndStderr(t, exitOK)
	runCLI(t, "backup", older).ExpectCodeAndStderr(t, exitOK)
	open := apitest.ReserveOne(t, old.addrs.HTTP, "mug", "order-1").ID
	runCLI(t, "backup", backup).ExpectCodeAndStderr(t, exitOK)
	lost := apitest.ReserveOne(t, old.addrs.HTTP, "mug", "order-2").ID
	old.stop(t, exitOK)
	lines := fmt.Sprintf(`{"id":"delivery-1","change":"restock","sku":"mug","units":1}
{"id":%q,"status":"confirmed","lines":[{"sku":"mug","quantity":1}]}
{"id":%q,"status":"confirmed","lines":[{"sku":"mug","quantity":3}]}
`, open, lost)
	list := testfile.Write(t, "shop.jsonl", lines)

	restored := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", "--seed", "none")...)
	t.Setenv("STOCKADE_OPS_URL", "http://"+restored.addrs.Ops)
	runCLI(t, "reenter", backup, list).ExpectCodeAndStderr(t, exitError, "was not restored", "stockade restore")
	runCLI(t, "restore", "--yes", backup).ExpectCodeAndStderr(t, exitOK)
	empty := runCLI(t, "reenter", backup, testfile.Write(t, "empty.jsonl", ""), "--yes")
	if empty.ExitCode != exitError || !strings.Contains(empty.Stdout, "NO CHANGE AFTER THE BACKUP") {
		t.Errorf("the re-entry of an empty file returned %+v, want exit code 1 and the reason", empty)
	}
	runCLI(t, "cluster", "resume-sales").ExpectCodeAndStderr(t, exitError, "stockade reenter", "--allow missing-orders")
	runCLI(t, "reenter", older, list).ExpectCodeAndStderr(t, exitError, "restored from another backup")
	malformed := testfile.Write(t, "malformed.jsonl", lines+"{]\n")
	runCLI(t, "reenter", backup, malformed).ExpectCodeAndStderr(t, exitError, "nothing was re-entered", "malformed.jsonl:4")
	runCLI(t, "reenter", backup, list, "--ids", list).ExpectCodeAndStderr(t, exitError, "not a line of an ID file", "--ids")
	runCLI(t, "reenter", backup, list, "--ids", filepath.Join(dir, "absent", "ids")).ExpectCodeAndStderr(t, exitError, "cannot save", "--ids")
	if preview := declinePrompt(t, "reenter", backup, list); !strings.Contains(preview, "- 2 orders (2 missing") {
		t.Errorf("the preview is %q, want the number of orders", preview)
	}
	expectStock := func(want api.Sums, wantPaused bool) {
		t.Helper()
		var mug api.SKU
		apitest.MustCall(t, http.StatusOK, http.MethodGet, restored.addrs.Ops, "/v1/skus/mug?consistency=strong", "", nil).Decode(t, &mug)
		if mug.Sums != want || mug.Paused != wantPaused {
			t.Errorf("the stock is %+v with paused=%t, want %+v with paused=%t", mug.Sums, mug.Paused, want, wantPaused)
		}
	}
	expectStock(api.Sums{Booked: 2, OnHand: 2, Available: 1, Reserved: 1}, false)

	expectRun := func(code int, parts ...string) {
		t.Helper()
		got := runCLI(t, "reenter", backup, list, "--yes")
		for _, part := range parts {
			if got.ExitCode != code || !strings.Contains(got.Stdout, part) || !strings.HasSuffix(got.Stdout, "run: stockade cluster resume-sales\n") {
				t.Errorf("got exit code %d and %s%s, want %d, %q and the next command", got.ExitCode, got.Stdout, got.Stderr, code, part)
			}
		}
	}
	expectRun(exitError, "- 1 order (0 with a new ID)", "shop.jsonl:3: Cannot enter order "+lost, "PAUSED: 1 SKU\n- mug: ")
	expectStock(api.Sums{Booked: 3, OnHand: 3, Available: 2, Committed: 1}, true)
	runCLI(t, "sku", "restock", "mug", "1").ExpectCodeAndStderr(t, exitOK)
	expectRun(exitOK, "- 2 orders (1 with a new ID)")
	expectStock(api.Sums{Booked: 4, OnHand: 4, Committed: 4}, true)
	if ids := testfile.Read(t, backup+"-ids.jsonl"); strings.Count(ids, open) != 2 || strings.Count(ids, lost) != 1 {
		t.Errorf("the ID file has %s, want %s to be kept and %s to be replaced", ids, open, lost)
	}
	runCLI(t, "cluster", "resume-sales").ExpectCodeAndStderr(t, exitOK)
	runCLI(t, "reenter", backup, list).ExpectCodeAndStderr(t, exitError, "stockade cluster stop-sales")
}
