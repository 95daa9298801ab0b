package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"stockade/cmd/stockade/exporter"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/suite"
)

// exec runs SQL statements in a database as the superuser.
func (p *postgres) exec(t *testing.T, database, sql string) {
	t.Helper()
	db, err := pgx.Connect(t.Context(), p.urlFor("postgres", database))
	if err == nil {
		_, err = db.Exec(t.Context(), sql)
		db.Close(t.Context())
	}
	if err != nil {
		t.Fatalf("executing %s failed: %v", sql, err)
	}
}

// waitUntilReady waits until the server accepts connections.
func (p *postgres) waitUntilReady(t *testing.T) {
	t.Helper()
	await.Eventually(t, "PostgreSQL accepts connections", func() error {
		c, err := pgx.Connect(t.Context(), p.URL)
		if err == nil {
			err = c.Close(t.Context())
		}
		return err
	})
}

// urlFor returns the URL for connecting to a database with a role.
func (p *postgres) urlFor(role, database string) string {
	return fmt.Sprintf("postgres:///%s?user=%s&host=%s", database, role, p.Dir)
}

// queryValue returns the single value that a query selects. It also works through a transaction pooler.
func queryValue[T any](t *testing.T, url, sql string) (value T) {
	t.Helper()
	db, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close(t.Context())
	if err := db.QueryRow(t.Context(), sql, pgx.QueryExecModeExec).Scan(&value); err != nil {
		t.Fatalf("the query %s failed: %v", sql, err)
	}
	return value
}

// openSink opens the exporter's tables in a database, for a cluster without data.
func openSink(t *testing.T, url string) *exporter.Postgres {
	t.Helper()
	return openTables(t, url, new(fakeCluster)).Postgres
}

// TestPostgresSinkOnRealDatabases writes events to a real PostgreSQL server, including databases with unusual
// encodings, permissions and connection poolers.
func TestPostgresSinkOnRealDatabases(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	db := startPostgres(t)
	db.waitUntilReady(t)

	t.Run("a restore", func(t *testing.T) { checkRestore(t, db) })
	t.Run("a restore without a backup time", func(t *testing.T) { checkRestoreWithoutBackupTime(t, db) })
	t.Run("a restore of purged orders", func(t *testing.T) { checkRestoreOfPurgedOrders(t, db) })
	t.Run("receipts", func(t *testing.T) { checkReceipts(t, db) })
	t.Run("unshipped units", func(t *testing.T) { checkUnshippedUnits(t, db) })
	t.Run("shipments by time", func(t *testing.T) { checkShipmentsByTime(t, db) })
	t.Run("a shipment of many orders", func(t *testing.T) { checkShipmentOfManyOrders(t, db) })
	t.Run("a replayed sale", func(t *testing.T) { checkReplayedSale(t, db) })
	t.Run("a return without totals", func(t *testing.T) { checkReturnWithoutTotals(t, db) })
	t.Run("the cost of a sale", func(t *testing.T) { checkCostOfSale(t, db) })
	t.Run("a partial upgrade", func(t *testing.T) { checkPartialUpgrade(t, db) })
	t.Run("deleted SKUs", func(t *testing.T) { checkDeletedSKUs(t, db) })
	t.Run("tables of an earlier release", func(t *testing.T) { checkTablesOfEarlierRelease(t, db) })
	t.Run("tables of another cluster", func(t *testing.T) { checkTablesOfAnotherCluster(t, db) })
	t.Run("a later schema", func(t *testing.T) { checkOwnSchema(t, db) })
	t.Run("a new database in LATIN1", func(t *testing.T) { checkLossyEncoding(t, db) })
	t.Run("LATIN1", func(t *testing.T) { checkLatin1Database(t, db) })
	t.Run("a role that cannot create tables", func(t *testing.T) { checkRestrictedRole(t, db) })
	t.Run("movements", func(t *testing.T) { checkMovementRows(t, db) })
	t.Run("pre-orders", func(t *testing.T) { checkPreorderRows(t, db) })
	t.Run("exchanges", func(t *testing.T) { checkExchangeRows(t, db) })
	t.Run("a line that is no longer listed", func(t *testing.T) { checkUnlistedLine(t, db) })
	t.Run("large orders", func(t *testing.T) { checkLargeOrders(t, db) })
	t.Run("a truncated event", func(t *testing.T) { checkTruncatedEvent(t, db) })
	t.Run("an untracked SKU", func(t *testing.T) { checkUntrackedSKU(t, db) })
	t.Run("a server that hangs", func(t *testing.T) { checkHangingServer(t, db) })
	t.Run("PgBouncer", func(t *testing.T) { checkPgBouncer(t, db) })
}

// startPooler runs PgBouncer in front of the server, with its socket in the subdirectory "pooler".
func (p *postgres) startPooler(t *testing.T, databases string) {
	t.Helper()
	program := suite.RequireProgram(t, "pgbouncer")
	dir := filepath.Join(p.Dir, "pooler")
	config := filepath.Join(p.Dir, "pooler.ini")
	text := "[databases]" + fmt.Sprintf(databases, p.Dir) + "\n[pgbouncer]\nauth_type = any\nlisten_port = 5432\nunix_socket_dir = " + dir + "\n"
	if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if p.Credential != nil {
		if err := os.Chown(dir, int(p.Credential.Uid), int(p.Credential.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command(program, config)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.Credential}
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
}
