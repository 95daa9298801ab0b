package cli

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/tests/harness/apitest"
)

// TestRunningRouterReplaysRestoredKeys restores a backup while a standalone router is running. The router must switch to
// the backup's hash secret, or it would not recognize a retry.
func TestRunningRouterReplaysRestoredKeys(t *testing.T) {
	suite.Require(t, suite.Slow)
	startCluster := func() addresses {
		cluster := startCLI(t, clitest.WithFreePortFlags("dev", "--seed", "none", "--nodes", "1")...).addrs
		t.Setenv("STOCKADE_OPS_URL", "http://"+cluster.Ops)
		return cluster
	}
	backup := filepath.Join(t.TempDir(), "a.backup")
	old := startCluster()
	runCLI(t, "sku", "put", "shirt", "--on-hand", "10").ExpectCodeAndStderr(t, exitOK)
	original := apitest.ReserveOne(t, old.HTTP, "shirt", "order-1")
	runCLI(t, "backup", backup).ExpectCodeAndStderr(t, exitOK)

	nodes := "n1=" + startCluster().Peer
	router := startCLI(t, "router", "--initial-cluster", nodes, "--http", "127.0.0.1:0", "--ops", "127.0.0.1:0").addrs
	runCLI(t, "restore", "--yes", backup).ExpectCodeAndStderr(t, exitOK)

	await.Eventually(t, "the router finds the restored reservation", func() error {
		response, err := apitest.Call(http.MethodGet, router.HTTP, "/v1/reservations/"+original.ID, "", nil)
		if err == nil && response.Status != http.StatusOK {
			err = fmt.Errorf("status %d", response.Status)
		}
		return err
	})
	if retry := apitest.ReserveOne(t, router.HTTP, "shirt", "order-1"); retry.ID != original.ID {
		t.Errorf("the retry returned the reservation %s, want %s", retry.ID, original.ID)
	}
}
