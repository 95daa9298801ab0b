package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
)

// maxExporterLagSeconds is the lag up to which an exporter counts as up to date.
const maxExporterLagSeconds = 5

// soakExporter is a running exporter that serves its metrics.
type soakExporter struct {
	meteredProcess
	id string
}

// startSoakExporters starts one exporter for PostgreSQL, and one for a webhook that discards its events.
func startSoakExporters(t *testing.T, cluster *secureCluster) []soakExporter {
	t.Helper()
	db := startPostgres(t)
	db.waitUntilReady(t)
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
	}))
	t.Cleanup(webhook.Close)
	start := func(id string, args ...string) soakExporter {
		address := clitest.RandomLoopbackPrefix() + "1:8404"
		exporter := cluster.startExporter(t, id, append(args, "--metrics", address)...)
		await.Eventually(t, id+" serves its metrics", func() error {
			_, err := apitest.Call(http.MethodGet, address, "/metrics", "", nil)
			return err
		})
		return soakExporter{id: id, meteredProcess: meteredProcess{pid: exporter.Cmd.Process.Pid, metricsAddress: address}}
	}
	secrets := testfile.Write(t, "secrets", client.NewWebhookSecret())
	return []soakExporter{
		start("postgres-exporter", "--to", db.URL),
		start("webhook-exporter", "--to", webhook.URL, "--after", client.Oldest,
			"--secrets", secrets, "--state", filepath.Join(t.TempDir(), "state")),
	}
}

// verify checks that the exporter has delivered the events of the run, so that its resources were measured at work.
func (e soakExporter) verify(t *testing.T) {
	t.Helper()
	var delivered float64
	err := await.Poll(clitest.Timeout, func() error {
		page := readMetrics(t, e.metricsAddress)
		delivered = page.sum("stockade_sink_events_total")
		gaps, lag := page.sum("stockade_sink_gaps_total"), page.sum("stockade_sink_behind_seconds")
		if delivered == 0 || gaps > 0 || lag > maxExporterLagSeconds {
			return fmt.Errorf("it has %.0f gaps, and is %.0f seconds behind", gaps, lag)
		}
		return nil
	})
	t.Logf("%s delivered %.0f events", e.id, delivered)
	if err != nil {
		t.Errorf("want %s to deliver all events: %v", e.id, err)
	}
}
