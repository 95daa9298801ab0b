package cli

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/datadirtest"
)

// TestRecoverWritesLists loses every replica of one active shard, and checks the files that account for the other shard.
func TestRecoverWritesLists(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir, out := t.TempDir(), t.TempDir()
	last, file := filepath.Join(out, "last.backup"), filepath.Join(out, "new.backup")
	r := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", "--data-dir", dir)...)
	t.Setenv("STOCKADE_OPS_URL", "http://"+r.addrs.Ops)
	restock := func(reference string) {
		body := map[string]any{"quantity": 5, "reference": reference}
		apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.Ops, "/v1/skus/demo/restock", reference, body)
	}
	restock("early")
	open := apitest.ReserveOne(t, r.addrs.HTTP, "demo", "order-1").ID
	changed := apitest.ReserveOne(t, r.addrs.HTTP, "demo", "order-2").ID
	runCLI(t, "backup", last).ExpectCodeAndStderr(t, exitOK)
	apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.HTTP, "/v1/reservations/"+changed+"/change", "log-in", map[string]any{"buyer_id": "ann"})
	later := apitest.ReserveOne(t, r.addrs.HTTP, "demo", "order-3").ID
	for _, id := range []string{open, changed, later} {
		apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.HTTP, "/v1/reservations/"+id+"/confirm", "", nil)
	}
	restock("late")
	runCLI(t, "cluster", "split", "--to", "2", "--yes").ExpectCodeAndStderr(t, exitOK)
	r.stop(t, exitOK)
	node := filepath.Join(dir, "n1")
	datadirtest.RemoveReplica(t, node, 1)
	read := func(path string) []byte {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	expectOrders := func(want ...string) {
		t.Helper()
		var got []string
		for line := range bytes.Lines(read(file + ".orders.jsonl")) {
			var order struct {
				api.Reservation
				StatusInBackup string `json:"status_in_backup"`
			}
			if err := json.Unmarshal(line, &order); err != nil {
				t.Fatal(err)
			}
			got = append(got, order.ID+" "+order.StatusInBackup)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the listed orders are %q, want %q", got, want)
		}
	}

	runCLI(t, "cluster", "recover", node, "--to", file, "--give-up").ExpectCodeAndStderr(t, exitError, "no backup was written", "--last-backup")
	expectOrders(open+" missing", changed+" missing", later+" missing")
	runCLI(t, "cluster", "recover", node, "--to", last, "--last-backup", last).ExpectCodeAndStderr(t, exitUsage, "would replace")
	got := runCLI(t, "cluster", "recover", node, "--to", file, "--last-backup", last, "--give-up")
	if got.ExitCode != exitOK || !strings.Contains(got.Stderr, "-new.backup.orders.jsonl") {
		t.Errorf("the recovery returned %+v, want success and a warning that names the earlier list", got)
	}
	expectOrders(open+" reserved", changed+" reserved", later+" missing")
	if !bytes.Equal(read(file), read(last)) {
		t.Error("the new backup differs from the last backup, want a copy")
	}
	changes := string(read(file + ".stock-changes.jsonl"))
	for _, want := range []string{`"units":5,"reference":"early","in_backup":true}`, `"units":5,"reference":"late","in_backup":false}`} {
		if strings.Count(changes, want) != 1 {
			t.Errorf("the list of stock changes is %s, want one line with %s", changes, want)
		}
	}
	checkReentryOfLists(t, file, open, changed)
}

// checkReentryOfLists restores a recovered backup that lacks three orders, and re-enters its lists twice. The backup has two of
// the orders as open reservations, of which one was changed later.
func checkReentryOfLists(t *testing.T, backup, open, changed string) {
	useNewDevCluster(t)
	runCLI(t, "restore", "--yes", backup).ExpectCodeAndStderr(t, exitOK)
	lists, err := filepath.Glob(backup + ".*.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		got := runCLI(t, append([]string{"reenter", "--yes", backup}, lists...)...)
		if got.ExitCode != exitError || !strings.Contains(got.Stdout, "all changes of shard 1 since") || strings.Contains(got.Stdout, "UNRESOLVED") {
			t.Fatalf("reenter exited with %d, want 1, and only a gap for the lost shard: %s%s", got.ExitCode, got.Stdout, got.Stderr)
		}
		if ids := testfile.Read(t, backup+"-ids.jsonl"); strings.Count(ids, open) != 2 || strings.Count(ids, changed) != 1 {
			t.Errorf("the old and new IDs are %s, want %s to be kept and %s to be replaced", ids, open, changed)
		}
		expectPrinted(t, runCLI(t, "sku", "audit", "demo"), exitOK, "0 reserved + 3 committed")
	}
	runCLI(t, "cluster", "resume-sales").ExpectCodeAndStderr(t, exitError, "--allow missing-orders")
}
