package httpapi

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/router/access"
	"stockade/router/api"
)

// RestoreProgress implements Backups.
func (h *harness) RestoreProgress() *api.RestoreProgress { return nil }

// RecordBackup implements Backups.
func (h *harness) RecordBackup(time.Time) {}

// slowBackups takes ten minutes for a restore, and always reports its progress.
type slowBackups struct{ *harness }

func (b slowBackups) Restore(ctx context.Context, r io.Reader, requiresTokens bool) (api.Restored, error) {
	restored, err := b.harness.Restore(ctx, r, requiresTokens)
	select {
	case <-time.After(10 * time.Minute):
		return restored, err
	case <-ctx.Done():
		return restored, ctx.Err()
	}
}

func (slowBackups) RestoreProgress() *api.RestoreProgress {
	return &api.RestoreProgress{Phase: "replicating", Percent: 40}
}

func newAdminPortWithSlowBackups(t *testing.T) http.Handler {
	h := newHarness(t)
	_, admin := New(Config{
		Router: h.router, Metrics: NewMetrics(prometheus.NewRegistry()), Log: slog.New(slog.DiscardHandler),
		Access: access.New(h.members.Cluster, false), Health: h.health, Backups: slowBackups{h},
	})
	return admin
}

func TestOperationsShowRestoreProgress(t *testing.T) {
	w := httptest.NewRecorder()
	newAdminPortWithSlowBackups(t).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/v1/cluster/operations", nil))
	if want := `"restore":{"phase":"replicating","percent":40}`; !strings.Contains(w.Body.String(), want) {
		t.Errorf("the response is %s, want it to contain %s", w.Body, want)
	}
}

func TestRestoreOutlastsTheServersTimeouts(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		simtime.Test(t, func(t *testing.T) {
			var protocols http.Protocols
			protocols.SetHTTP1(!http2)
			protocols.SetUnencryptedHTTP2(http2)
			const addr = "localhost:8401"
			network := memnet.New()
			listener, err := network.Host(addr).Listen(addr)
			if err != nil {
				t.Fatal(err)
			}
			server := &http.Server{Handler: newAdminPortWithSlowBackups(t), Protocols: &protocols, ReadTimeout: ReadTimeout, WriteTimeout: time.Minute}
			go func() { _ = server.Serve(listener) }()
			defer server.Close()
			client := &http.Client{Transport: &http.Transport{Protocols: &protocols, DialContext: network.Host("client").Dial}}
			upload := io.MultiReader(strings.NewReader("a backup")) // Like the CLI, the client does not know the length.
			response, err := client.Post("http://"+addr+"/v1/cluster/restore", backupMediaType, upload)
			if err != nil {
				t.Fatalf("over %v, the restore failed: %v", protocols, err)
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				t.Errorf("over %v, the restore returned %s, want 200", protocols, response.Status)
			}
		})
	}
}

func TestIncompleteBackupOnlyOnRequest(t *testing.T) {
	h := newHarness(t)
	for query, want := range map[string]string{"": "a backup\n", "?allow_incomplete=1": "an incomplete backup\n"} {
		if got := string(h.do("GET", "/v1/cluster/backup"+query, "").body); got != want {
			t.Errorf("the query %q returned %q, want %q", query, got, want)
		}
	}
}
