package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/tests/harness/proctest"
)

// TestPostgresSurvivesRollback lets the current exporter and that of the previous release take turns on tables that the
// current one has created. The released exporter connects through session pooling.
func TestPostgresSurvivesRollback(t *testing.T) {
	t.Parallel()
	binary := newestRelease.binaryPath(t)
	db, node := startPostgres(t), proctest.StartDev(t)
	db.waitUntilReady(t)
	db.startPooler(t, "\npostgres = host=%s user=postgres pool_mode=session")
	buyers := newExportBuyers(t, node)
	sellAndExport := func(when string) {
		const query = `SELECT count(*)::text FROM stockade_reservations JOIN stockade_lines ON reservation = id
			WHERE status = 'confirmed' AND buyer_id = 'ann' AND quantity = 1 AND unshipped = 1`
		buyers.buy(t, 200)
		orders := len(buyers.confirmed)
		await.Eventually(t, "the tables have all orders "+when, func() error {
			return errors.Join(db.compareText(t.Context(), query, fmt.Sprint(orders)), db.compareSales(t.Context(), orders, int64(orders)))
		})
	}
	current := startExporter(t, proctest.CurrentBinary(t), node, "--to", db.URL)
	sellAndExport("with the current exporter")
	released := startExporter(t, binary, node, "--to", db.URL+"/pooler")
	waitForStandby(t, released)
	sellAndExport("with both exporters")
	current.Kill(t)
	sellAndExport("after the rollback")
	current.Start(t)
	waitForStandby(t, current)
	released.Kill(t)
	sellAndExport("after the upgrade")
	noError(t, db.compareText(t.Context(), `SELECT count(*)::text FROM pg_trigger WHERE NOT tgisinternal`, "0"))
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
