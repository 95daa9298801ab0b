package e2e

import (
	"fmt"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
)

// TestPostgresBesideReleasedExporters lets the current exporter and a released one take turns on the release's tables.
func TestPostgresBesideReleasedExporters(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			binary := r.binaryPath(t)
			db, node := startPostgres(t), startDev(t)
			buyers := newExportBuyers(t, node)
			sellAndExport := func(when string) {
				const query = `SELECT count(*)::text FROM stockade_reservations JOIN stockade_lines ON reservation = id
					WHERE status = 'confirmed' AND buyer_id = 'ann' AND quantity = 1`
				buyers.buy(t, 200)
				await.Eventually(t, "the tables have all orders "+when, clitest.Timeout, func() error {
					return db.compareText(t.Context(), query, fmt.Sprint(len(buyers.confirmed)))
				})
			}
			released := startExporter(t, binary, node, "--to", db.url)
			sellAndExport("with the released exporter")
			startExporter(t, currentBinary(t), node, "--to", db.url)
			sellAndExport("with both exporters")
			released.kill(t)
			sellAndExport("after the upgrade")
			released.start(t)
			sellAndExport("after the return of the released exporter")
			released.kill(t)
			sellAndExport("after the second upgrade")

			// Early releases write no movements, so an order may have none.
			const query = `SELECT max(units) FROM (
				SELECT sum(quantity) AS units FROM stockade_movements WHERE type = 'sold' GROUP BY reservation) AS sales`
			if units := queryValue[int](t, db.url, query); units != 1 {
				t.Errorf("the movements have up to %d units per order, want 1", units)
			}
		})
	}
}
