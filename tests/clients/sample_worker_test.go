package clients

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/pgtest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestPostgresShop checks that the sample worker of the TypeScript client restocks a SKU from the shop's tables,
// and writes a reservation to them.
func TestPostgresShop(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	dev := proctest.StartDev(t, "--nodes", "1")
	db := pgtest.Start(t)
	needClients(t)
	f := proctest.ShellDir{T: t, Dir: t.TempDir()}
	if err := os.CopyFS(f.Dir+"/client", os.DirFS(filepath.Join(clientsDir, "typescript"))); err != nil {
		t.Fatal(err)
	}
	f.Run("cd client/worker && npm install", nil) // The download has no timeout here, unlike the later steps.
	await.Eventually(t, "PostgreSQL accepts connections", func() error {
		c, err := pgx.Connect(t.Context(), db.URL)
		if err == nil {
			err = c.Close(t.Context())
		}
		return err
	})
	worker := exec.Command("npm", "start", "--prefix", f.Dir+"/client/worker")
	worker.Stderr, worker.SysProcAttr = new(clitest.SyncBuffer), &syscall.SysProcAttr{Setpgid: true}
	worker.Env = append(os.Environ(), "STOCKADE_URL=http://"+dev.HTTP, "STOCKADE_OPS_URL=http://"+dev.Ops, "DATABASE_URL="+db.URL)
	if err := worker.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-worker.Process.Pid, syscall.SIGTERM) // This stops npm and its child processes.
		_ = worker.Wait()
	})
	expectQuery := func(sql, want string) {
		t.Helper()
		await.Eventually(t, sql, func() error {
			c, err := pgx.Connect(t.Context(), db.URL)
			if err != nil {
				return err
			}
			defer c.Close(t.Context())
			var got string
			if err := c.QueryRow(t.Context(), sql).Scan(&got); err != nil || got != want {
				return fmt.Errorf("%q, %w: %s", got, err, worker.Stderr)
			}
			return nil
		})
	}
	expectQuery(`INSERT INTO deliveries (sku, quantity) VALUES ('lamp', 7) RETURNING sku`, "lamp")
	expectQuery(`SELECT available::text FROM products WHERE sku = 'lamp'`, "7")
	r := api.ReserveRequest{SKU: "lamp", Quantity: 2, Reference: "lamps-1"}
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, dev.HTTP, "/v1/reservations", "", &r)
	expectQuery(`SELECT available::text FROM products WHERE sku = 'lamp'`, "5")
	expectQuery(`SELECT status FROM orders WHERE id = 'lamps-1'`, "reserved")
}
