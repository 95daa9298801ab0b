package main

import (
	"archive/zip"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"stockade/cmd/stockade/admin"
	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/shard/cluster/clusterconfig"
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

// TestOnceRunAsRoot: a file that belongs to somebody else is not damaged.
func TestOnceRunAsRoot(t *testing.T) {
	if _, err := exec.LookPath("setpriv"); err != nil || os.Geteuid() != 0 || testing.Short() {
		t.Skip("starts a node as another user: needs root and setpriv, and no -short")
	}
	dir, err := os.MkdirTemp("/tmp", "stockade-") // where others can get
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	p, at := &process{id: "a", dir: dir}, clitest.LoopbackPrefix()+"1"
	p.args = []string{"node", "--id", "a", "--initial-cluster", "a=" + at + ":8402", "--http", at + ":8400", "--ops", at + ":8401", "--data-dir", p.data()}
	p.startFor(t)
	p.ready(t)
	p.signal(t, syscall.SIGTERM)
	p.wait(t)
	f := folder{t: t, dir: p.dir}
	f.run("cp "+program+" stockade && chown -R nobody . && chown root data/journal/votes.db", nil)
	p.program = filepath.Join(dir, "stockade")
	p.within = []string{"setpriv", "--reuid", "nobody", "--clear-groups"}
	p.start(t)
	if code, says := p.wait(t), p.logTail(); code != exitError || !strings.Contains(says, "belongs to root") || !strings.Contains(says, "chown -R nobody") || strings.Contains(says, "move the") {
		t.Errorf("it ends with %d: %s", code, says)
	}
	if fault := clusterconfig.Fault(p.data()); fault != nil {
		t.Errorf("it keeps %+v", fault)
	}
}

func TestEndedCertificateIsCalledThat(t *testing.T) {
	if says := admin.WrongSetting(&tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}}); !strings.Contains(says, "stockade certs create") {
		t.Error(says)
	}
}
