package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
)

// TestRecoverWritesLists loses every replica of one active shard, and checks the files that account for the other shard.
func TestRecoverWritesLists(t *testing.T) {
	dir, out := t.TempDir(), t.TempDir()
	last, file := filepath.Join(out, "last.backup"), filepath.Join(out, "new.backup")
	r := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", "--data-dir", dir)...)
	t.Setenv("STOCKADE_OPS_URL", "http://"+r.addrs.Ops)
	restock := func(reference string) {
		body := map[string]any{"quantity": 5, "reference": reference}
		apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.Ops, "/v1/skus/demo/restock", reference, body)
	}
	restock("early")
	order := apitest.ReserveOne(t, r.addrs.HTTP, "demo", "order-1")
	runCLI(t, "backup", last).ExpectCodeAndStderr(t, exitOK)
	apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.HTTP, "/v1/reservations/"+order.ID+"/confirm", "", nil)
	restock("late")
	runCLI(t, "cluster", "split", "--yes").ExpectCodeAndStderr(t, exitOK)
	r.stop(t, exitOK)
	node := filepath.Join(dir, "n1")
	if err := os.MkdirAll(filepath.Join(clusterconfig.ReplicaDir(node, 1), "snapshots", "99-9999-1"), 0o700); err != nil {
		t.Fatal(err)
	}
	read := func(path string) []byte {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	expectOrder := func(statusInBackup string) {
		t.Helper()
		var got struct {
			api.Reservation
			StatusInBackup string `json:"status_in_backup"`
		}
		list := read(file + ".orders.jsonl")
		if err := json.Unmarshal(list, &got); err != nil || got.ID != order.ID || got.StatusInBackup != statusInBackup {
			t.Errorf("the list of orders is %s, want only %s as %s in the backup", list, order.ID, statusInBackup)
		}
	}

	runCLI(t, "cluster", "recover", node, "--to", file, "--give-up").ExpectCodeAndStderr(t, exitError, "no backup was written", "--last-backup")
	expectOrder("missing")
	runCLI(t, "cluster", "recover", node, "--to", last, "--last-backup", last).ExpectCodeAndStderr(t, exitUsage, "would replace")
	runCLI(t, "cluster", "recover", node, "--to", file, "--last-backup", last, "--give-up").ExpectCodeAndStderr(t, exitOK)
	expectOrder("reserved")
	if !bytes.Equal(read(file), read(last)) {
		t.Error("the new backup differs from the last backup, want a copy")
	}
	changes := string(read(file + ".stock-changes.jsonl"))
	for _, want := range []string{`"units":5,"reference":"early","in_backup":true}`, `"units":5,"reference":"late","in_backup":false}`} {
		if strings.Count(changes, want) != 1 {
			t.Errorf("the list of stock changes is %s, want one line with %s", changes, want)
		}
	}
}
