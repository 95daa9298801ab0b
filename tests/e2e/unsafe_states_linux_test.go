package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestUnsafeStates puts a cluster into states in which all its processes keep running, but sales are not safe. Each case
// follows the messages and the runbook, as an operator would. Every acknowledged order must exist afterward.
func TestUnsafeStates(t *testing.T) {
	numberFromEnvOrSkip(t, "ALERTS", "alerts")
	t.Run("one node loses its directory", checkOneDirectoryLost)
	t.Run("all nodes lose their directories", checkAllDirectoriesLost)
	t.Run("a returning node knows no member", checkReturnToUnknownMembers)
	t.Run("shard time lags", checkShardTimeLag)
}

func checkOneDirectoryLost(t *testing.T) {
	w := startMonitoredCluster(t, proctest.NewNodes(t.TempDir(), monitoredNodeArgs...), "")
	sale := startOrders(t, w.nodes)
	lost := w.nodes[2]
	removeDataDir(t, lost)
	w.waitForAlert(t, "StockadeDataFilesLost", `node="n3"`)
	w.waitForValue(t, `max(stockade_failure_tolerance)`, "0")
	w.waitForDoctor(t, "problem data-files Sales continue, but node n3 has lost data files")
	sale.waitForMore(t)

	w.runAdminCommand(t, "backup", "--to", filepath.Join(t.TempDir(), "rescue.backup"))
	lost.Stop(t)
	removeDataDir(t, lost)
	w.runAdminCommand(t, "cluster", "replace", lost.ID)
	proctest.StartAll(t, w.nodes)
	w.waitForRecovery(t)
	w.waitForValue(t, `count(ALERTS{alertname="StockadeDataFilesLost"}) or vector(0)`, "0")
	w.waitForDoctor(t, "ok data-files")
	sale.stop()
	sale.expectAllAt(t, lost)
}

func checkAllDirectoriesLost(t *testing.T) {
	w := startMonitoredCluster(t, proctest.NewNodes(t.TempDir(), monitoredNodeArgs...), "")
	sale := startOrders(t, w.nodes)
	for _, p := range w.nodes {
		removeDataDir(t, p)
	}
	for _, p := range w.nodes {
		w.waitForAlert(t, "StockadeDataFilesLost", fmt.Sprintf("node=%q", p.ID))
	}
	w.waitForAlert(t, "StockadeMeasurementFailed", `measurement="disk space"`)
	w.waitForDoctor(t, "problem data-files The last copy of some orders may be in memory: nodes n1, n2 and n3 ")

	// A routine restart must not destroy the last copy.
	for _, p := range w.nodes {
		p.Signal(t, syscall.SIGTERM)
		await.Eventually(t, p.ID+" postpones its stop", func() error {
			if !strings.Contains(testfile.Read(t, filepath.Join(p.Dir, p.ID+".log")), "postponing the stop") {
				return errors.New(p.LogTail())
			}
			return nil
		})
	}

	// Buyers keep trying during the backup. An order that is acknowledged now would be missing from the file.
	backup := filepath.Join(t.TempDir(), "rescue.backup")
	w.runAdminCommand(t, "backup", "--to", backup)
	sale.stop()
	for _, p := range w.nodes {
		p.Kill(t) // This fails the test if the node has exited.
		removeDataDir(t, p)
	}
	proctest.StartAll(t, w.nodes)
	w.runAdminCommand(t, "restore", backup, "--yes")
	w.runAdminCommand(t, "sku", "audit", checkoutSKU)
	w.runAdminCommand(t, "cluster", "resume-sales", "--allow", "missing-orders")
	sale.expectAllAt(t, w.nodes[0])
	apitest.ReserveOne(t, w.nodes[0].HTTP, checkoutSKU, "after-the-restore")
}

// checkReturnToUnknownMembers starts n3 after three nodes have joined, n2 has been removed and n1 has failed.
func checkReturnToUnknownMembers(t *testing.T) {
	dir, network := t.TempDir(), clitest.RandomLoopbackPrefix()
	var nodes []*proctest.Process
	for _, n := range []string{"1", "2", "3", "4", "5", "6"} {
		nodes = append(nodes, proctest.NewNode(dir, network, n, "--shards", "3", "--in-use", "3"))
	}
	founders, joiners, returning := nodes[:3], nodes[3:], nodes[2]
	for _, p := range founders {
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, founders)
	sale := startOrders(t, founders)
	sale.stop()
	returning.Stop(t)
	for _, p := range joiners {
		p.StartWithCleanup(t)
		p.WaitUntilReady(t)
	}
	proctest.RunCommand(t, "cluster", "remove", "n2", "--yes", "--wait", "--ops-url", "http://"+joiners[0].Ops).
		ExpectCodeAndStderr(t, clitest.ExitOK)
	founders[1].Wait(t)
	founders[0].Kill(t)

	returning.Start(t)
	returning.WaitUntilReady(t)
	var status api.Cluster
	if err := getJSON(returning.Ops, "/v1/cluster", &status); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(status.Nodes, func(n api.Node) bool { return n.ID == "n6" }) {
		t.Errorf("n3 is ready, but knows only the nodes %+v, want the current members", status.Nodes)
	}
	sale.expectAllAt(t, returning)
	apitest.ReserveOne(t, returning.HTTP, checkoutSKU, "after-the-return")
}

// checkShardTimeLag steps the clocks of all nodes forward, which shard time does not follow.
func checkShardTimeLag(t *testing.T) {
	const lagSeconds = 60
	nodes, binary := proctest.NewNodes(t.TempDir(), monitoredNodeArgs...), buildBinaryWithFaults(t)
	for _, p := range nodes {
		p.Program = binary
	}
	w := startMonitoredCluster(t, nodes, "")
	sale := startOrders(t, nodes)
	for _, p := range nodes {
		advanceClock(t, p, lagSeconds) // The change ends with the process.
	}
	w.waitForAlert(t, "StockadeShardTimeLags", `shard="0"`)
	w.waitForDoctor(t, "warning shard-time Sales open and end late")

	w.runAdminCommand(t, "cluster", "advance-time", "--yes")
	w.waitForValue(t, `count(ALERTS{alertname="StockadeShardTimeLags"}) or vector(0)`, "0")
	w.waitForDoctor(t, "ok shard-time")
	sale.waitForMore(t)
	sale.stop()
	sale.expectAllAt(t, nodes[0])
}

// removeDataDir removes a node's data directory. It retries, because a running node can create a file meanwhile.
func removeDataDir(t *testing.T, p *proctest.Process) {
	t.Helper()
	await.Eventually(t, "the directory of "+p.ID+" is removed", func() error { return os.RemoveAll(p.DataDir()) })
}

// waitForDoctor waits until the output of "stockade doctor" contains a text, with single spaces between its columns.
func (w *monitoredCluster) waitForDoctor(t *testing.T, want string) {
	t.Helper()
	await.Eventually(t, "doctor prints "+want, func() error {
		r := proctest.RunCommand(t, "doctor", "--ops-url", "https://"+w.nodes[0].Ops, "--certs", filepath.Join(w.certsDir, "n1"))
		if !strings.Contains(strings.Join(strings.Fields(r.Stdout), " "), want) {
			return errors.New(r.Stdout + r.Stderr)
		}
		t.Logf("doctor printed:\n%s", r.Stdout)
		return nil
	})
}

// orderLoad places orders, and records those whose confirmation was acknowledged. Failed checkouts are ignored.
type orderLoad struct {
	*loadRun
	mu           sync.Mutex
	acknowledged []string // The IDs of the reservations.
}

// startOrders creates a SKU, starts to sell it, and waits for the first orders.
func startOrders(t *testing.T, nodes []*proctest.Process) *orderLoad {
	t.Helper()
	proctest.CreateSKU(t, nodes[0], checkoutSKU, plentifulStock)
	var addresses []string
	for _, p := range nodes {
		addresses = append(addresses, p.HTTP)
	}
	// The default timeout lets the load stop soon after the cluster has stopped selling.
	c, err := client.New(client.Config{Nodes: addresses})
	if err != nil {
		t.Fatal(err)
	}
	l := new(orderLoad)
	l.loadRun = startLoad(fromCallers(4, reservePause), func(int) error {
		reservation, err := c.Reserve(t.Context(), "", api.ReserveRequest{SKU: checkoutSKU, Quantity: 1})
		if err != nil {
			return err
		}
		if _, err := c.Confirm(t.Context(), reservation.ID); err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.acknowledged = append(l.acknowledged, reservation.ID)
		return nil
	})
	t.Cleanup(func() {
		l.stop()
		c.Close()
	})
	l.waitForMore(t)
	return l
}

func (l *orderLoad) orders() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acknowledged)
}

// waitForMore waits until so many more orders are acknowledged that every shard is likely to have some.
func (l *orderLoad) waitForMore(t *testing.T) {
	t.Helper()
	want := len(l.orders()) + 100
	await.Eventually(t, "orders are acknowledged", func() error {
		if got := len(l.orders()); got < want {
			return fmt.Errorf("%d of %d orders", got, want)
		}
		return nil
	})
}

// expectAllAt reads every acknowledged order through a node. It does not retry a read that finds no order.
func (l *orderLoad) expectAllAt(t *testing.T, p *proctest.Process) {
	t.Helper()
	for _, id := range l.orders() {
		response, err := sendWithRetries([]*proctest.Process{p}, 0, clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
			return apitest.Call(http.MethodGet, p.HTTP, "/v1/reservations/"+id, "", nil)
		})
		var order api.Reservation
		if err := decodeSuccess(response, err, &order); err != nil || order.Status != "confirmed" {
			t.Fatalf("reading the order %s returned %s (error %v), want a confirmed reservation", id, response.Body, err)
		}
	}
	t.Logf("all %d acknowledged orders exist", len(l.orders()))
}
