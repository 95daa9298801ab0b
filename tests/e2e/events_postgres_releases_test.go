package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/raftfsm/format"
	"stockade/tests/harness/proctest"
)

// TestPostgresBesideReleasedExporters lets the current exporter and a released one take turns on the release's tables.
// The releases since format 7 connect through session pooling.
func TestPostgresBesideReleasedExporters(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.commit, func(t *testing.T) {
			r.skipIfIntermediate(t)
			t.Parallel()
			binary := r.binaryPath(t)
			db, node := startPostgres(t), proctest.StartDev(t)
			buyers := newExportBuyers(t, node)
			sellAndExport := func(when string) {
				const query = `SELECT count(*)::text FROM stockade_reservations JOIN stockade_lines ON reservation = id
					WHERE status = 'confirmed' AND buyer_id = 'ann' AND quantity = 1`
				buyers.buy(t, 200)
				await.Eventually(t, "the tables have all orders "+when, func() error {
					return db.compareText(t.Context(), query, fmt.Sprint(len(buyers.confirmed)))
				})
			}
			url := db.URL
			if r.format >= format.Version7 {
				db.waitUntilReady(t)
				db.startPooler(t, "\npostgres = host=%s user=postgres pool_mode=session")
				url += "/pooler"
			}
			released := startExporter(t, binary, node, "--to", url+"&application_name=released")
			sellAndExport("with the released exporter")
			current := startExporter(t, proctest.CurrentBinary(t), node, "--to", db.URL)
			waitForStandby(t, current)
			sellAndExport("with both exporters")
			released.Kill(t)
			sellAndExport("after the upgrade")
			released.Start(t)
			if r.format < format.Version8 { // These releases take over at once, because they ignore the lease.
				await.Eventually(t, "the released exporter has its session lock", func() error {
					const query = `SELECT count(*)::text FROM pg_locks JOIN pg_stat_activity USING (pid)
						WHERE locktype = 'advisory' AND granted AND application_name = 'released'`
					return db.compareText(t.Context(), query, "1")
				})
				sellAndExport("after the return of the released exporter")
			} else {
				waitForStandby(t, released)
				current.Kill(t)
				sellAndExport("after the return of the released exporter")
				current.Start(t)
			}
			released.Kill(t)
			sellAndExport("after the second upgrade")

			// Early releases write no movements, so an order may have none.
			const query = `SELECT max(units) FROM (
				SELECT sum(quantity) AS units FROM stockade_movements WHERE type = 'sold' GROUP BY reservation) AS sales`
			if units := queryValue[int](t, db.URL, query); units != 1 {
				t.Errorf("the movements have up to %d units per order, want 1", units)
			}
		})
	}
}

// waitForStandby waits until an exporter logs that another one is active.
func waitForStandby(t *testing.T, exporter *proctest.Process) {
	t.Helper()
	await.Eventually(t, "the exporter waits on standby", func() error {
		if !strings.Contains(exporter.LogTail(), "standby") {
			return errors.New("its log does not say so")
		}
		return nil
	})
}
