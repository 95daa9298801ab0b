package cli

import (
	"archive/zip"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/apitest"
)

// TestDestructiveCommandPreviews checks that irreversible commands show what they would affect. It also checks that
// a support bundle contains no secrets.
func TestDestructiveCommandPreviews(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir := t.TempDir()
	r := startCLI(t, clitest.WithFreePortFlags("dev", "--data-dir", dir)...)
	token := ""
	expectRun := func(code int, wantText string, args ...string) string {
		t.Helper()
		got := runCLI(t, append(args, "--ops-url", "http://"+r.addrs.Ops, "--token", token)...)
		if got.ExitCode != code || !strings.Contains(got.Stdout+got.Stderr, wantText) {
			t.Errorf("%v: got exit code %d and %s%s, want %d and %q", args, got.ExitCode, got.Stdout, got.Stderr, code, wantText)
		}
		return got.Stdout
	}
	var reservation struct{ ID string }
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, r.addrs.HTTP, "/v1/reservations", "k", map[string]any{"sku": "demo", "quantity": 2, "buyer_id": "b17"}).Decode(t, &reservation)
	apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.HTTP, "/v1/reservations/"+reservation.ID+"/confirm", "", nil)
	expectRun(exitOK, "confirmed: 2 × demo", "buyer", "erase", "b17", "--dry-run")
	expectRun(exitOK, "appears in 1 record ", "buyer", "erase", "b17", "--dry-run") // The first dry run erased nothing.
	expectRun(exitOK, "may still be in the audit log", "buyer", "erase", "b18", "--dry-run")
	expectRun(exitOK, "including 2 committed. Its stock and policy will be deleted permanently.", "sku", "delete", "demo", "--dry-run")
	expectRun(exitOK, "The SKU was last requested", "sku", "delete", "demo", "--dry-run")
	expectRun(exitOK, "The deletion will be rejected: SKU demo is not paused", "sku", "delete", "demo", "--dry-run")

	expectRun(exitError, "from 60 days to 1 hour", "cluster", "set", "returns-for", "60m")
	expectRun(exitOK, "Return window: 60 days", "cluster", "status")
	expectRun(exitOK, "Return window: 90 days", "cluster", "set", "returns-for", "90d")
	expectRun(exitOK, "", "cluster", "set", "returns-for", "30d", "--yes")
	expectRun(exitUsage, "--to is required", "cluster", "split", "--yes")
	expectRun(exitOK, "Keep one active shard", "cluster", "split", "--to", "2", "--dry-run")
	expectRun(exitOK, "can usually no longer log in", "cluster", "split", "--to", "2", "--dry-run")
	expectRun(exitUsage, "at least 2 active shards", "cluster", "split", "--to", "0", "--yes")
	expectRun(exitError, "has only 2 shards", "cluster", "split", "--to", "3", "--dry-run")
	expectRun(exitError, "has 2 shards", "cluster", "split", "--to", "3", "--yes")
	expectRun(exitOK, "All shards are active", "cluster", "split", "--to", "2", "--yes")
	expectRun(exitOK, "Return window: 30 days", "cluster", "status")

	token = strings.TrimSpace(expectRun(exitOK, "stk_", "token", "create", "boss", "--role", "admin"))
	expectRun(exitOK, "stk_", "token", "create", "shop", "--role", "sell", "--valid-for", "90d")
	expectRun(exitUsage, "negative", "token", "change", "shop", "--valid-for", "-1h")
	expectRun(exitOK, "Last used: no use on record", "token", "revoke", "shop", "--dry-run")
	expectRun(exitOK, "ago, from 127.0.0.1", "token", "revoke", "boss", "--dry-run")

	file, data := filepath.Join(t.TempDir(), "support.zip"), filepath.Join(dir, "n1")
	journalctl := testfile.Write(t, "journalctl", "#!/bin/sh\necho the log of \"$2\"\n")
	if err := os.Chmod(journalctl, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(journalctl))
	expectRun(exitOK, file, "support", "--to", file, "--data-dir", data)
	var secrets struct {
		HashSecret string `json:"hash_secret"`
		Members    []struct{ Incarnation string }
	}
	if err := json.Unmarshal([]byte(testfile.Read(t, filepath.Join(data, "cluster.json"))), &secrets); err != nil {
		t.Fatal(err)
	}
	all := readZipAsText(t, file)
	for _, want := range []string{"doctor.json", "inspect.json", "nodes/n3/metrics.txt", "nodes/n3/goroutines.txt", "stockade_shard_ready", "the log of stockade*"} {
		if !strings.Contains(all, want) {
			t.Errorf("the support bundle does not contain %s", want)
		}
	}
	for _, secret := range []string{token, secrets.HashSecret, secrets.Members[0].Incarnation, "b17\""} {
		if strings.Contains(all, secret) {
			t.Errorf("the support bundle contains the secret %s", secret)
		}
	}
}

// readZipAsText returns the names and contents of all files in a ZIP archive as one string.
func readZipAsText(t *testing.T, file string) string {
	t.Helper()
	archive, err := zip.OpenReader(file)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	var all strings.Builder
	for _, f := range archive.File {
		all.WriteString(f.Name)
		r, err := f.Open()
		if err == nil {
			_, err = io.Copy(&all, r)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return all.String()
}
