package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
)

// TestTokenSurvivesRestore registers the tokens of the old cluster in the restored one.
func TestTokenSurvivesRestore(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir, out := t.TempDir(), t.TempDir()
	taken, recovered := filepath.Join(out, "taken.backup"), filepath.Join(out, "recovered.backup")
	old := useNewDevCluster(t, "--data-dir", dir)
	token := runCLI(t, "token", "create", "night_shift", "--role", "admin").Stdout
	file := testfile.Write(t, "ops.token", token)
	t.Setenv("STOCKADE_TOKEN", "@"+file)
	shop := testfile.Write(t, "shop.token", runCLI(t, "token", "create", "shop", "--role", "sell", "--sku-prefix", "outlet:").Stdout)
	expectPrinted(t, runCLI(t, "backup", taken), exitOK)
	old.stop(t, exitOK)
	expectPrinted(t, runCLI(t, "cluster", "recover", filepath.Join(dir, "n1"), "--to", recovered, "--give-up"), exitOK)

	restored := useNewDevCluster(t)
	t.Setenv("STOCKADE_TOKEN", "")
	for _, backup := range []string{taken, recovered} {
		runCLI(t, "restore", backup, "--yes").ExpectCodeAndStderr(t, exitError, "Nothing was restored", "--role admin")
	}
	created := runCLI(t, "token", "create", "night_shift", "--role", "admin", "--from-file", file)
	expectPrinted(t, created, exitOK, "night_shift  admin")
	runCLI(t, "token", "list").ExpectCodeAndStderr(t, exitError)

	t.Setenv("STOCKADE_TOKEN", "@"+file)
	expectPrinted(t, runCLI(t, "restore", recovered, "--yes"), exitOK, "night_shift (admin), shop (sell)")
	runCLI(t, "sku", "list", "--prefix", "outlet:", "--token", "@"+shop).ExpectCodeAndStderr(t, exitError, "stockade token create --from-file")
	expectPrinted(t, runCLI(t, "token", "create", "shop", "--role", "sell", "--from-file", shop, "--json"), exitOK, `"sku_prefix":"outlet:"`)
	repeated := runCLI(t, "token", "create", "night_shift", "--role", "admin", "--from-file", file, "--json")
	expectPrinted(t, repeated, exitOK, `"name":"night_shift"`)
	secret := strings.TrimSpace(strings.TrimPrefix(token, "stk_night_shift_"))
	if output := created.Stdout + created.Stderr + repeated.Stdout + restored.stderr.String(); strings.Contains(output, secret) {
		t.Errorf("the output or the log contains the token: %s", output)
	}
}

func TestInvalidTokenFile(t *testing.T) {
	expectNoRequests(t)
	const secret = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	file := func(content string) string { return testfile.Write(t, "shop.token", content) }
	for _, c := range []struct{ path, want string }{
		{file("\n"), "it is empty"},
		{file("stk_till_" + secret), "does not start with stk_shop_"},
		{file("stk_shop_eu_" + secret), "letters and digits"},
		{file("stk_shop_" + secret[:25]), "at least 26"},
		{file("stk_shop_" + secret + "\nstk_shop_" + secret), "nothing else"},
		{"stk_shop_" + secret, "pass the path of a file"},
	} {
		got := runCLI(t, "token", "create", "shop", "--role", "sell", "--from-file", c.path)
		got.ExpectCodeAndStderr(t, exitError, c.want)
		if strings.Contains(got.Stdout+got.Stderr, secret[:10]) {
			t.Errorf("the error %q contains the secret", got.Stderr)
		}
	}
}

// TestPreviewOfRevokingRecordedName checks that the prompt does not keep an operator from dropping the limits of a backup.
func TestPreviewOfRevokingRecordedName(t *testing.T) {
	for backupID, want := range map[string]int{"7": exitOK, "": exitError} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"tokens":[],"restored_backup_id":%q}`, backupID)
		}))
		if got := runCLI(t, "token", "revoke", "shop", "--dry-run", "--ops-url", node.URL); got.ExitCode != want {
			t.Errorf("with the backup ID %q, the preview returned %+v, want the exit code %d", backupID, got, want)
		}
		node.Close()
	}
}
