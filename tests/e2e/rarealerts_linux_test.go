package e2e

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"stockade/internal/platform"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/router/diagnose"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestRareAlerts injects faults that are slow or hard to cause into a cluster under load, and expects the alert for
// each. TestPrometheus covers the most important alerts.
func TestRareAlerts(t *testing.T) {
	numberFromEnvOrSkip(t, "ALERTS", "alerts")
	r := &rareAlertsCluster{machines: &machines{t: t, addressPrefix: clitest.RandomLoopbackPrefix()}}
	dir, sink := t.TempDir(), clitest.RandomLoopbackPrefix()+"1:9100"
	binary := buildBinaryWithFaults(t)
	for _, n := range []string{"1", "2", "3", "4", "5"} {
		node := proctest.NewNode(dir, r.addressPrefix, n, slices.Concat(monitoredNodeArgs, []string{"--snapshot-entries", "100"})...)
		node.Program = binary
		r.allNodes = append(r.allNodes, node)
	}
	r.monitoredCluster = startMonitoredCluster(t, r.allNodes[:3], fmt.Sprintf("- targets: [%q]\n  labels: {__scheme__: http}\n- targets: [%q, %q]\n",
		sink, r.addressPrefix+"4:8401", r.addressPrefix+"5:8401"), "> 3600 and", "> 70 and", "> 100000", "> 100",
		"trip_seconds > 0.01", "trip_seconds > 0.000001") // Even loopback exceeds this limit.
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, r.nodes[0].Ops, "/v1/skus/rare", "", map[string]any{"on_hand": 1_000_000_000})
	steps := []struct {
		name string
		do   func(*testing.T)
	}{
		{"a certificate expires, and events are not delivered", func(t *testing.T) {
			startStalledSink(t, r.monitoredCluster, sink)
			shortenCertificate(t, filepath.Join(r.monitoredCluster.certsDir, "ca.key"), filepath.Join(r.monitoredCluster.certsDir, "n2"))
			for _, alert := range []string{"StockadeEventsLost", "StockadeEventsBehind", "StockadeEventsExpiring"} {
				r.waitForAlert(t, alert, fmt.Sprintf("instance=%q", sink))
			}
			r.waitForAlert(t, "StockadeCertificateEnds", fmt.Sprintf("instance=%q", r.nodes[1].Ops))
		}},
		{"an API token expires", func(t *testing.T) {
			r.runAdminCommand(t, "token", "create", "expiring", "--role", "sell", "--valid-for", "10m")
			r.waitForAlert(t, "StockadeTokenExpires", `token="expiring"`)
		}},
		{"round trips are long", func(t *testing.T) {
			r.waitForAlert(t, "StockadeSlowNetwork", fmt.Sprintf("instance=%q", r.nodes[0].Ops))
		}},
		{"a clock is wrong", r.checkClockSkewAlert},
		{"a handler panics", r.checkPanicAlert},
		{"a node is paused", r.checkFollowerBehindAlert},
		{"a snapshot hangs", r.checkOldSnapshotAlert},
	}
	reserveWithClient(t, client.Config{Nodes: []string{r.nodes[0].HTTP, r.nodes[1].HTTP}, FixedNodes: true}, "rare", func(*atomic.Int64) {
		for _, step := range steps {
			t.Run(step.name, step.do)
		}
	})
	t.Run("a disk is full", r.checkDiskFullAlert)
	t.Run("overload with slow disks", r.checkSlowDiskAlerts)
	t.Run("a shard loses its quorum", r.checkLostShardStrandsNoStock)
}

// rareAlertsCluster is the cluster of TestRareAlerts. It starts with three nodes, and two more join later.
type rareAlertsCluster struct {
	*monitoredCluster
	*machines
	allNodes []*proctest.Process
}

func (r *rareAlertsCluster) checkClockSkewAlert(t *testing.T) {
	defer advanceClock(t, r.nodes[1], 3)()
	r.waitForAlert(t, "StockadeClockSkew", `peer="n2"`)
}

func (r *rareAlertsCluster) checkPanicAlert(t *testing.T) {
	// Prometheus must see a zero to detect an increase.
	r.waitForValue(t, fmt.Sprintf("stockade_http_panics_total{instance=%q}", r.nodes[0].Ops), "0")
	defer redirectFunction(t, r.nodes[0], diagnose.Findings, "faultPanic")()
	_, _ = apitest.CallWith(apitest.ImpatientClient, http.MethodGet, r.nodes[0].Ops, "/console/stream", "", nil)
	r.waitForAlert(t, "StockadePanic", fmt.Sprintf("instance=%q", r.nodes[0].Ops))
}

func (r *rareAlertsCluster) checkFollowerBehindAlert(t *testing.T) {
	r.nodes[2].Signal(t, syscall.SIGSTOP)
	defer r.nodes[2].Signal(t, syscall.SIGCONT)
	r.waitForAlert(t, "StockadeFollowerBehind", `peer="n3"`)
}

// checkOldSnapshotAlert makes the creation of directories hang on one node, while writes to existing files
// continue. In this test, a healthy shard takes a snapshot every minute.
func (r *rareAlertsCluster) checkOldSnapshotAlert(t *testing.T) {
	on := r.nodes[1]
	r.waitForValue(t, fmt.Sprintf("min(stockade_snapshot_timestamp_seconds{instance=%q}) > 0", on.Ops), "")
	defer redirectFunction(t, on, os.MkdirAll, "faultHang")()
	r.waitForAlert(t, "StockadeSnapshotOld", fmt.Sprintf("instance=%q", on.Ops))
}

// checkDiskFullAlert makes a node's writes fail for lack of space. The node must not be reported as damaged.
func (r *rareAlertsCluster) checkDiskFullAlert(t *testing.T) {
	p := r.nodes[2]
	redirectFunction(t, p, platform.SyncData, "faultDiskFull") // The redirection ends with the process.
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, r.nodes[0].Ops, "/v1/skus/full", "", map[string]any{"on_hand": 1})
	p.Wait(t)
	r.waitForAlert(t, "StockadeDiskFull", `node="n3"`)
	r.waitForValue(t, `count(ALERTS{alertname="StockadeNodeDamaged"}) or vector(0)`, "0")
	p.Start(t)
	p.WaitUntilReady(t)
	r.waitForValue(t, `count(ALERTS{alertname="StockadeDiskFull"}) or vector(0)`, "0")
}

// checkSlowDiskAlerts makes each fsync take 200 ms during an overload. Meanwhile, more reservations expire than the
// few log entries can process.
func (r *rareAlertsCluster) checkSlowDiskAlerts(t *testing.T) {
	reserveThousands(t, r.nodes[0], api.ReserveRequest{SKU: "rare", Quantity: 1, BuyerID: "crowd", TTLSeconds: 30}, 300)
	for _, p := range r.nodes {
		defer redirectFunction(t, p, platform.SyncData, "faultSlowSync")()
	}
	defer r.startOverload(t)()
	r.waitForAlert(t, "StockadeSlowSync", "")
	r.waitForAlert(t, "StockadeShedding", "")
	r.waitForAlert(t, "StockadeExpiryLag", "")
}

// checkLostShardStrandsNoStock kills two of five nodes. Messages for the shards without a quorum then wait in the
// outboxes. They carry no units, so the alert for stranded stock must not fire.
func (r *rareAlertsCluster) checkLostShardStrandsNoStock(t *testing.T) {
	createCertificates(t, r.monitoredCluster.certsDir, r.allNodes[3:])
	for _, p := range r.allNodes[3:] {
		p.Args = append(p.Args, "--certs", filepath.Join(r.monitoredCluster.certsDir, p.ID))
		p.StartWithCleanup(t)
	}
	var c api.Cluster
	await.EventuallyWithin(t, "all five nodes have their replicas", 2*clitest.Timeout, func() error {
		if err := getJSON(r.nodes[0].Ops, "/v1/cluster", &c); err != nil {
			return err
		}
		if len(c.Nodes) < 5 || len(c.Operations) > 0 {
			return fmt.Errorf("%d nodes, %+v", len(c.Nodes), c.Operations)
		}
		return nil
	})
	lost := diagnose.ActiveShards(&c)[0].Voters[:2]
	for _, p := range r.allNodes {
		if slices.Contains(lost, p.ID) {
			p.Kill(t)
		}
	}
	left := r.nodes[slices.IndexFunc(r.nodes, func(p *proctest.Process) bool { return !slices.Contains(lost, p.ID) })]
	for i := range 12 { // The anchor shard sends each pause to all other shards.
		go func() {
			sku := fmt.Sprint("/v1/skus/new-", i)
			_, _ = apitest.Call(http.MethodPut, left.Ops, sku, "", map[string]any{"on_hand": 1})
			_, _ = apitest.Call(http.MethodPost, left.Ops, sku+"/pause", "", nil)
		}()
	}
	r.waitForValue(t, `max(min_over_time(stockade_shard_outbox_messages[20s])) > 0`, "")
	r.waitForValue(t, `count(ALERTS{alertname="StockadeStockStranded"}) or vector(0)`, "0")
}

// startOverload starts many callers that send batches of 1,000 reservations. All are for the same buyer, so they go
// to one shard. The returned function stops the callers.
func (r *rareAlertsCluster) startOverload(t *testing.T) (end func()) {
	t.Helper()
	const pause = 100 * time.Millisecond // A rejection returns immediately.
	run := startLoad(fromCallers(40, pause), func(int) error {
		single := api.ReserveRequest{SKU: "rare", Quantity: 1, BuyerID: "crowd", TTLSeconds: 5}
		_, err := apitest.Call(http.MethodPost, r.nodes[0].HTTP, "/v1/reservations/batch", "", batchOfThousand(single))
		return err
	})
	return run.stop
}

// startStalledSink starts an event sink whose webhook is unreachable.
func startStalledSink(t *testing.T, w *monitoredCluster, metrics string) {
	t.Helper()
	dir := t.TempDir()
	secrets := filepath.Join(dir, "secrets")
	if err := os.WriteFile(secrets, []byte("whsec_"+strings.Repeat("c2Vj", 10)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const foreignCursor = "AQAAAAA" // The exporter finds a gap as soon as it starts.
	proctest.StartServer(t, exec.Command(proctest.CurrentBinary(t), "events", "--to", "http://"+clitest.RandomLoopbackPrefix()+"1:1/stock", "--secrets", secrets,
		"--state", filepath.Join(dir, "state"), "--after", foreignCursor, "--target", w.nodes[0].HTTP, "--metrics", metrics), metrics, "/metrics")
}

// shortenCertificate replaces a process's certificate with one that expires in ten minutes. With shortenedTimes,
// that is less than the 14 days of the alert.
func shortenCertificate(t *testing.T, authority, dir string) {
	t.Helper()
	file := filepath.Join(dir, "tls.crt")
	ca, errCA := tls.LoadX509KeyPair(authority, authority) // The file contains the certificate and the key.
	own, errOwn := tls.LoadX509KeyPair(file, filepath.Join(dir, "tls.key"))
	if err := errors.Join(errCA, errOwn); err != nil {
		t.Fatal(err)
	}
	short := *own.Leaf
	short.NotAfter, short.SerialNumber = time.Now().Add(10*time.Minute), big.NewInt(2)
	der, err := x509.CreateCertificate(rand.Reader, &short, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
	if err == nil {
		err = os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
