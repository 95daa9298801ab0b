package cli

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/tests/harness/apitest"
)

// TestBackupCountsWhenStored reads the metric of the alert StockadeBackupOld after a backup whose acknowledgment is lost.
func TestBackupCountsWhenStored(t *testing.T) {
	suite.Require(t, suite.Slow)
	file := filepath.Join(t.TempDir(), "a.backup")
	for _, destination := range []string{file, "-"} {
		node := useNewDevCluster(t).addrs.Ops
		expectCounted := func(situation string, want bool) {
			t.Helper()
			for line := range strings.Lines(string(apitest.MustCall(t, http.StatusOK, http.MethodGet, node, "/metrics", "", nil).Body)) {
				if strings.HasPrefix(line, "stockade_backup_timestamp_seconds") && strings.HasSuffix(line, " 0\n") != want {
					return
				}
			}
			t.Errorf("after %s, the metric shows a backup: %t, want %t", situation, !want, want)
		}
		forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node})
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			forward.ServeHTTP(w, r)
		}))
		got := runCLI(t, "backup", "--to", destination, "--ops-url", proxy.URL)
		proxy.Close()
		if got.ExitCode != exitOK || strings.Contains(got.Stderr, "monitoring will not count it") != (destination == file) {
			t.Errorf("the backup to %s exited with %d and printed %q, want success, and a warning for a file", destination, got.ExitCode, got.Stderr)
		}
		expectCounted("a download to "+destination+" without an acknowledgment", destination == "-")
		runCLI(t, "backup", "--to", destination).ExpectCodeAndStderr(t, exitOK)
		expectCounted("a backup to "+destination, true)
	}
}
