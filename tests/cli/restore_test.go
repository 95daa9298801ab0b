package cli

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/problems"
	"stockade/tests/harness/apitest"
)

// useNewDevCluster starts an empty cluster of one node, to which the test's commands then go.
func useNewDevCluster(t *testing.T, flags ...string) *runningCommand {
	t.Helper()
	args := append([]string{"dev", "--seed", "none", "--nodes", "1"}, flags...)
	cluster := startCLI(t, clitest.WithFreePortFlags(args...)...)
	t.Setenv("STOCKADE_OPS_URL", "http://"+cluster.addrs.Ops)
	return cluster
}

// startNodeAndRouter starts an empty cluster of one node, and a router that the node knows through gossip.
func startNodeAndRouter(t *testing.T) (node, router addresses) {
	t.Helper()
	const free = "127.0.0.1:0"
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", free)
	if err != nil {
		t.Fatal(err)
	}
	members := "a=" + listener.Addr().String()
	_ = listener.Close()
	ports := []string{"--http", free, "--ops", free, "--gossip", free}
	nodeArgs := []string{"node", "--id", "a", "--initial-cluster", members, "--shards", "2", "--data-dir", t.TempDir()}
	node = startCLI(t, append(nodeArgs, ports...)...).addrs
	return node, startCLI(t, append([]string{"router", "--join", node.Gossip}, ports...)...).addrs
}

// expectPrinted checks that a command has exited with the given code, and has printed all parts on standard output.
func expectPrinted(t *testing.T, got clitest.Result, code int, parts ...string) {
	t.Helper()
	got.ExpectCodeAndStderr(t, code)
	for _, part := range parts {
		if !strings.Contains(got.Stdout, part) {
			t.Errorf("the command printed %q, want it to contain %q", got.Stdout, part)
		}
	}
}

func TestRestoreStopsSales(t *testing.T) {
	suite.Require(t, suite.Slow)
	backup := filepath.Join(t.TempDir(), "a.backup")
	old := useNewDevCluster(t).addrs
	expectPrinted(t, runCLI(t, "sku", "put", "shirt", "--on-hand", "10"), exitOK)
	expectPrinted(t, runCLI(t, "sku", "put", "mugs/blue", "--on-hand", "3"), exitOK)
	inBackup := apitest.ReserveOne(t, old.HTTP, "shirt", "order-0")
	expectPrinted(t, runCLI(t, "backup", backup), exitOK)

	// The command goes to the live cluster by mistake, which must keep selling.
	runCLI(t, "restore", backup, "--yes").ExpectCodeAndStderr(t, exitError, problems.ClusterNotEmpty)
	apitest.ReserveOne(t, old.HTTP, "shirt", "order-1")

	restored, router := startNodeAndRouter(t)
	t.Setenv("STOCKADE_OPS_URL", "http://"+restored.Ops)
	got := runCLI(t, "restore", backup, "--yes")
	expectPrinted(t, got, exitOK,
		"Reconciled the stock of 2 SKUs.", "MISSING: all changes since", "ALL SALES ARE STOPPED", "  stockade reenter "+backup)
	if strings.Contains(got.Stdout, "Warning") {
		t.Errorf("the command printed %q, want no warning about the router", got.Stdout)
	}
	for _, output := range []string{got.Stdout, runCLI(t, "cluster", "status").Stdout} {
		if beforeResuming, _, _ := strings.Cut(output, "resume-sales"); !strings.Contains(beforeResuming, "stockade reenter") {
			t.Errorf("the output is %q, want it to name reenter before resume-sales", output)
		}
	}
	apitest.MustCall(t, http.StatusOK, http.MethodGet, router.HTTP, "/v1/reservations/"+inBackup.ID, "", nil)
	order := map[string]any{"sku": "shirt", "quantity": 1}
	apitest.MustCall(t, http.StatusConflict, http.MethodPost, restored.HTTP, "/v1/reservations", "order-2", order)

	expectPrinted(t, runCLI(t, "restore", backup, "--yes"), exitOK, "already restored", "Reconciled the stock of 2 SKUs.")
	runCLI(t, "cluster", "resume-sales").ExpectCodeAndStderr(t, exitError, "stockade reenter")
	expectPrinted(t, runCLI(t, "cluster", "resume-sales", "--allow", "missing-orders"), exitOK)
	runCLI(t, "restore", backup, "--yes").ExpectCodeAndStderr(t, exitError, problems.ClusterNotEmpty)
	apitest.ReserveOne(t, restored.HTTP, "shirt", "order-3")
}

func TestRestoreKeepsReturnWindow(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir, out := t.TempDir(), t.TempDir()
	taken, recovered := filepath.Join(out, "taken.backup"), filepath.Join(out, "recovered.backup")
	old := useNewDevCluster(t, "--data-dir", dir)
	expectPrinted(t, runCLI(t, "cluster", "set", "returns-for", "14d", "--yes"), exitOK)
	expectPrinted(t, runCLI(t, "backup", taken), exitOK)
	old.stop(t, exitOK)
	expectPrinted(t, runCLI(t, "cluster", "recover", filepath.Join(dir, "n1"), "--to", recovered, "--give-up"), exitOK)

	for _, c := range []struct{ backup, setBefore, want string }{
		{backup: taken, want: "14 days"},
		{backup: recovered, want: "14 days"},
		{backup: taken, setBefore: "90d", want: "90 days"},
	} {
		restored := useNewDevCluster(t)
		if c.setBefore != "" {
			expectPrinted(t, runCLI(t, "cluster", "set", "returns-for", c.setBefore, "--yes"), exitOK)
		}
		expectPrinted(t, runCLI(t, "restore", c.backup, "--yes"), exitOK)
		// A leader would lengthen the window together with the next write.
		expectPrinted(t, runCLI(t, "sku", "put", "shirt", "--on-hand", "1"), exitOK)
		expectPrinted(t, runCLI(t, "cluster", "status"), exitOK, "Return window: "+c.want)
		restored.stop(t, exitOK)
	}
}

// fakeRestoredCluster is a node that has one router and two pages of SKUs. The node becomes ready, and the router learns
// of the restore, only at the third request.
type fakeRestoredCluster struct {
	url           string
	routerStatus  string // The router's status after it has learned of the restore.
	unbalancedSKU string

	readinessChecks, routerPolls atomic.Int32
	reconciliations              atomic.Int32
}

const fakeRestoredAt = `"restored_backup_at":"2026-01-02T03:04:05.000Z"`

func startFakeRestoredCluster(t *testing.T) *fakeRestoredCluster {
	c := &fakeRestoredCluster{routerStatus: `{"cluster_id":"new",` + fakeRestoredAt + `}`}
	router := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/metrics":
		case r.URL.Path == "/v1/cluster" && c.routerPolls.Add(1) >= 3:
			fmt.Fprint(w, c.routerStatus)
		default:
			fmt.Fprint(w, `{"cluster_id":"new"}`)
		}
	}))
	t.Cleanup(router.Close)
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/cluster/restore", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"cluster_id":"old","skus":2}`)
	})
	mux.HandleFunc("GET /v1/cluster", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"cluster_id":"new","nodes":[{"id":"a"}],"routers":[{"id":"r1","alive":true,"ops":%q}],%s}`, router.Listener.Addr(), fakeRestoredAt)
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("cluster") != "1" || c.readinessChecks.Add(1) < 3 {
			http.Error(w, `{"status":503,"code":"not-ready","detail":"Shard 1 is moving."}`, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, `{"ready":true}`)
	})
	mux.HandleFunc("GET /v1/skus", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("cursor") == "" {
			fmt.Fprint(w, `{"data":[{"sku":"cap"},{"sku":"mug"}],"next_cursor":"mug"}`)
			return
		}
		fmt.Fprint(w, `{"data":[{"sku":"shirt"}],"next_cursor":null}`)
	})
	mux.HandleFunc("POST /v1/stock/audit", func(w http.ResponseWriter, r *http.Request) {
		c.reconciliations.Add(1)
		var request api.AvailabilityRequest
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil || !slices.Contains(request.SKUs, c.unbalancedSKU) {
			fmt.Fprintf(w, `{"balanced":%d}`, len(request.SKUs))
			return
		}
		fmt.Fprintf(w, `{"unbalanced":[{"sku":%q,"problems":["1 unit is lost"]}]}`, c.unbalancedSKU)
	})
	node := httptest.NewServer(mux)
	t.Cleanup(node.Close)
	c.url = node.URL
	return c
}

func TestRestoreChecks(t *testing.T) {
	backup := testfile.Write(t, "a.backup", string(emptyBackup(t, "old")))
	restore := func(t *testing.T, c *fakeRestoredCluster, flags ...string) clitest.Result {
		return runCLI(t, append([]string{"restore", backup, "--yes", "--ops-url", c.url}, flags...)...)
	}
	t.Run("it waits for the placement and the routers", func(t *testing.T) {
		t.Parallel()
		c := startFakeRestoredCluster(t)
		got := restore(t, c, "--json")
		got.ExpectCodeAndStderr(t, exitOK)
		var report struct {
			ClusterID          string            `json:"cluster_id"`
			ReconciledSKUs     int               `json:"reconciled_skus"`
			UnconfirmedRouters map[string]string `json:"unconfirmed_routers"`
		}
		err := json.Unmarshal([]byte(got.Stdout), &report)
		if err != nil || report.ClusterID != "old" || report.ReconciledSKUs != 3 || report.UnconfirmedRouters != nil {
			t.Errorf("the command printed %q (error %v), want the restored cluster, three SKUs and no router", got.Stdout, err)
		}
		if got := c.reconciliations.Load(); got != 2 {
			t.Errorf("the command requested %d reconciliations, want one for each of the 2 pages", got)
		}
		if checks, polls := c.readinessChecks.Load(), c.routerPolls.Load(); checks != 3 || polls != 3 {
			t.Errorf("the command checked the node %d times and the router %d times, want 3 times each", checks, polls)
		}
	})
	t.Run("a SKU does not balance", func(t *testing.T) {
		t.Parallel()
		c := startFakeRestoredCluster(t)
		c.unbalancedSKU = "shirt"
		got := restore(t, c)
		expectPrinted(t, got, exitError, "NOT BALANCED: SKU shirt: 1 unit is lost", "MISSING")
		got.ExpectCodeAndStderr(t, exitError, "the stock of 1 SKU does not balance")
	})
	t.Run("a router's address leads to another cluster", func(t *testing.T) {
		t.Parallel()
		c := startFakeRestoredCluster(t)
		c.routerStatus = `{"cluster_id":"other",` + fakeRestoredAt + `}`
		expectPrinted(t, restore(t, c), exitOK, "cannot confirm that router r1 knows the restore")
	})
}
