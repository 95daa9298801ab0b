package main

import (
	"archive/zip"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
)

// TestHarmIsTold: what can't be taken back says what it would hit. The file for support has no secret.
func TestHarmIsTold(t *testing.T) {
	dir := t.TempDir()
	r := startArgs(t, clitest.OnFreePorts("dev", "--data-dir", dir)...)
	token := ""
	does := func(code int, says string, args ...string) string {
		t.Helper()
		got := runArgs(t, append(args, "--ops-url", "http://"+r.addrs.Ops, "--token", token)...)
		if got.Code != code || !strings.Contains(got.Stdout+got.Stderr, says) {
			t.Errorf("%v ends with %d, and says %s%s", args, got.Code, got.Stdout, got.Stderr)
		}
		return got.Stdout
	}
	var held struct{ ID string }
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, r.addrs.HTTP, "/v1/reservations", "k", map[string]any{"sku": "demo", "quantity": 2, "buyer_id": "b17"}).Decode(t, &held)
	apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.HTTP, "/v1/reservations/"+held.ID+"/confirm", "", nil)
	does(exitOK, "confirmed: 2 × demo", "buyer", "erase", "b17", "--dry-run")
	does(exitOK, "appears in 1 record ", "buyer", "erase", "b17", "--dry-run") // it still is
	does(exitOK, "of which 2 are committed. Its stock and policy will be deleted permanently.\nThe SKU was last requested", "sku", "delete", "demo", "--dry-run")

	does(exitError, "from 60 days to 1 hour", "cluster", "set", "returns-for", "60m")
	does(exitOK, "Return window: 60 days", "cluster", "status")
	does(exitOK, "Return window: 90 days", "cluster", "set", "returns-for", "90d")
	does(exitOK, "", "cluster", "set", "returns-for", "30d", "--yes")
	does(exitOK, "", "cluster", "split", "--yes")
	does(exitOK, "Return window: 30 days", "cluster", "status")

	token = strings.TrimSpace(does(exitOK, "stk_", "token", "create", "boss", "--role", "admin"))
	does(exitOK, "stk_", "token", "make", "shop", "--role", "sell", "--valid-for", "90d")
	does(exitUsage, "negative", "token", "change", "shop", "--valid-for", "-1h")
	does(exitOK, "Last used: no use on record", "token", "revoke", "shop", "--dry-run")
	does(exitOK, "ago, from 127.0.0.1", "token", "revoke", "boss", "--dry-run")

	file, data := filepath.Join(t.TempDir(), "support.zip"), filepath.Join(dir, "n1")
	journalctl := testfile.Write(t, "journalctl", "#!/bin/sh\necho the log of \"$2\"\n")
	if err := os.Chmod(journalctl, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(journalctl))
	does(exitOK, file, "support", "--to", file, "--data-dir", data)
	var secrets struct {
		HashSecret string `json:"hash_secret"`
		Members    []struct{ Incarnation string }
	}
	if err := json.Unmarshal([]byte(testfile.Read(t, filepath.Join(data, "cluster.json"))), &secrets); err != nil {
		t.Fatal(err)
	}
	all := unzipped(t, file)
	for _, want := range []string{"doctor.json", "inspect.json", "nodes/n3/metrics.txt", "nodes/n3/goroutines.txt", "stockade_shard_ready", "the log of stockade*"} {
		if !strings.Contains(all, want) {
			t.Errorf("it has no %s", want)
		}
	}
	for _, secret := range []string{token, secrets.HashSecret, secrets.Members[0].Incarnation, "b17\""} {
		if strings.Contains(all, secret) {
			t.Errorf("it has %s", secret)
		}
	}
}

// unzipped gives the names and contents of all files of an archive.
func unzipped(t *testing.T, file string) string {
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
