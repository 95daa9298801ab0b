package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"stockade/deploy/dashboards"
	"stockade/internal/certs"
	"stockade/internal/testutil/alertrules"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/client"
	"stockade/shard/cluster/clusterconfig"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestPrometheusFiles validates the shipped Prometheus files, and tests the alerts against synthetic series.
func TestPrometheusFiles(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	suite.RequireProgram(t, "promtool")
	runPromtool(t, nil, "check", "config", "--syntax-only", "prometheus.yml")
	runPromtool(t, nil, "check", "config", "--syntax-only", writeKubernetesJobConfig(t))
	runPromtool(t, nil, "test", "rules", "alerts_test.yml")
}

// TestPrometheus monitors a cluster with TLS and a router, using a real Prometheus and the shipped files. It first
// restarts each process while a SKU sells out. No alert may fire, and the dashboard must show the exact sales. It
// then injects the faults that must trigger alerts, from a restarting router to the loss of all nodes.
func TestPrometheus(t *testing.T) {
	numberFromEnvOrSkip(t, "ALERTS", "alerts")
	w := startMonitoredCluster(t, proctest.NewNodes(t.TempDir(), monitoredNodeArgs...), "")
	for _, step := range []struct {
		name string
		do   func(*testing.T)
	}{
		{"a healthy sale", w.checkHealthySale}, {"a forgotten stop of all sales", w.checkSalesStoppedAlert},
		{"an exporter that is killed", w.checkExporterDownAlert},
		{"a router that restarts", w.checkRouterRestartAlert}, {"a router that is cut off", w.checkRouterCutOffAlerts},
		{"a damaged node", w.checkDamagedNodeAlerts}, {"a shop without a token", w.checkRejectedClientAlert}, {"all nodes are killed", w.checkOutageAlerts},
	} {
		if !t.Run(step.name, step.do) {
			return
		}
	}
}

// writeKubernetesJobConfig writes a copy of the scrape job for Kubernetes, and returns its path. The copy omits pod
// discovery, which Debian's Prometheus does not support.
func writeKubernetesJobConfig(t *testing.T) string {
	t.Helper()
	text := testfile.Read(t, "../../deploy/kubernetes/prometheus.yml")
	const discovery = "    kubernetes_sd_configs:\n      - role: pod\n        namespaces: {names: [stockade]}\n"
	file := filepath.Join(t.TempDir(), "prometheus.yml")
	err := os.WriteFile(file, []byte(strings.ReplaceAll(text, discovery, "")), 0o600)
	if err != nil || !strings.Contains(text, discovery) || !strings.Contains(text, "- job_name: stockade\n") {
		t.Errorf("want a job named stockade that discovers pods (error %v)", err)
	}
	return file
}

// monitoredCluster is a cluster that Prometheus monitors. Its nodes have certificates, but also accept connections
// without TLS, such as those of the router.
type monitoredCluster struct {
	*prometheusServer
	nodes        []*proctest.Process
	router       *proctest.Process
	exporterAddr string // The address at which Prometheus scrapes the exporter.
	exporter     *exec.Cmd
	certsDir     string
	client       *http.Client
}

// monitoredNodeArgs are the flags for the nodes of a monitoredCluster.
var monitoredNodeArgs = []string{"--accept-plain", "--in-use", "6"}

// startMonitoredCluster starts the nodes, a router and Prometheus. extraTargets is YAML with more scrape targets.
// The optional times are pairs of old and new text that take precedence over shortenedTimes.
func startMonitoredCluster(t *testing.T, nodes []*proctest.Process, extraTargets string, times ...string) *monitoredCluster {
	t.Helper()
	w := &monitoredCluster{nodes: nodes, certsDir: t.TempDir()}
	createCertificates(t, w.certsDir, w.nodes)
	for _, p := range w.nodes {
		p.Args = append(p.Args, "--certs", filepath.Join(w.certsDir, p.ID))
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, w.nodes)
	host := clitest.RandomLoopbackPrefix() + "1" // The address must stay the same across restarts.
	w.router = proctest.StartRouter(t, "r1", "--http", host+":8400", "--ops", host+":8401",
		"--initial-cluster", w.nodes[0].Args[slices.Index(w.nodes[0].Args, "--initial-cluster")+1])
	tls, err := certs.ClientTLSConfig(filepath.Join(w.certsDir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	w.client = &http.Client{Transport: &http.Transport{TLSClientConfig: tls}, Timeout: clitest.Timeout}
	w.exporterAddr = host + ":9100"
	w.exporter = exec.Command(proctest.CurrentBinary(t), "events", "--to", filepath.Join(t.TempDir(), "events.jsonl"),
		"--target", w.nodes[0].HTTP, "--metrics", w.exporterAddr)
	proctest.StartServer(t, w.exporter, w.exporterAddr, "/metrics")
	w.prometheusServer = startPrometheus(t, map[string]string{
		"exporters.yml": fmt.Sprintf("- targets: [%q]\n", w.exporterAddr),
		"ca.crt":        testfile.Read(t, filepath.Join(w.certsDir, "ca.crt")),
		"token":         w.runAdminCommand(t, "token", "create", "prometheus", "--role", "monitor"),
		"targets/stockade.yml": fmt.Sprintf("- targets: [%q, %q, %q]\n- targets: [%q]\n  labels: {__scheme__: http}\n%s",
			w.nodes[0].Ops, w.nodes[1].Ops, w.nodes[2].Ops, w.router.Ops, extraTargets),
	}, strings.NewReplacer(append(times, shortenedTimes...)...))
	return w
}

// runAdminCommand runs a stockade command against the first node, and returns its standard output.
func (w *monitoredCluster) runAdminCommand(t *testing.T, args ...string) string {
	t.Helper()
	r := proctest.RunCommand(t, append(args, "--ops-url", "https://"+w.nodes[0].Ops, "--certs", filepath.Join(w.certsDir, "n1"))...)
	if r.ExitCode != clitest.ExitOK {
		t.Errorf("the command %v failed: %s%s", args, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// waitForAlert waits until an alert with the given labels is firing.
func (w *monitoredCluster) waitForAlert(t *testing.T, alert, labels string) {
	t.Helper()
	w.waitForValue(t, fmt.Sprintf(`ALERTS{alertstate="firing", alertname=%q, %s}`, alert, labels), "")
}

// waitForRecovery waits until new scrapes of all processes report a failure tolerance of 1, and StockadeNoneMayFail is
// inactive. Otherwise, consecutive restarts would count as one outage, which can exceed the alert's shortened delay.
func (w *monitoredCluster) waitForRecovery(t *testing.T) {
	t.Helper()
	const recovered = `count(stockade_failure_tolerance == 1 and timestamp(stockade_failure_tolerance) > %d / 1000)`
	nodesAndRouter := len(w.nodes) + 1
	w.waitForValue(t, fmt.Sprintf(recovered, time.Now().UnixMilli()), fmt.Sprint(nodesAndRouter))
	w.waitForValue(t, `count(ALERTS{alertname="StockadeNoneMayFail"}) or vector(0)`, "0")
}

func (w *monitoredCluster) checkHealthySale(t *testing.T) {
	const stock = 10_000
	runPromtool(t, apitest.MustCall(t, http.StatusOK, http.MethodGet, w.router.Ops, "/metrics", "", nil).Body, "check", "metrics")
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, w.nodes[0].Ops, "/v1/skus/sale", "", map[string]any{"on_hand": stock, "watch": true})
	w.runAdminCommand(t, "backup", "--to", filepath.Join(t.TempDir(), "backup"))
	var addrs []string
	for _, p := range append(slices.Clone(w.nodes), w.router) {
		addrs = append(addrs, p.HTTP)
	}
	sold := reserveWithClient(t, client.Config{Nodes: addrs, FixedNodes: true}, "sale", func(sold *atomic.Int64) {
		for _, p := range append(slices.Clone(w.nodes), w.router) {
			p.Restart(t)
			w.waitForRecovery(t)
		}
		waitForReservations(t, sold, stock)
		checkAllQueries(t, w.prometheusServer) // Buyers are being rejected at this point.
	})
	if sold != stock {
		t.Errorf("%d of %d units were sold", sold, stock)
	}
	// After two more scrapes the values are final.
	for panel, want := range map[string]string{"Reserved": fmt.Sprint(stock), "Committed": "0", "Available": "0", "Sell-through": "1"} {
		w.waitForValue(t, findPanel(t, "stockade-sale", panel).Queries[0].Expr, want)
	}
	w.waitForValue(t, findPanel(t, "stockade-shards", "Invariant violations").Queries[0].Expr, "0")
	w.waitForValue(t, `sum(stockade_watched_units{sku="sale", state="reserved"})`, fmt.Sprint(stock))
	w.waitForValue(t, `max(stockade_backup_timestamp_seconds) > 0`, "") // The timestamp survives the restarts.
	if fired, err := w.query(`count_over_time(ALERTS{alertstate="firing"}[10m])`); err != nil || len(fired) > 0 {
		t.Errorf("these alerts fired in a healthy cluster: %v (%v)", fired, err)
	}
}

func (w *monitoredCluster) checkSalesStoppedAlert(t *testing.T) {
	w.runAdminCommand(t, "cluster", "stop-sales")
	w.waitForAlert(t, "StockadeSalesStopped", "")
	w.runAdminCommand(t, "cluster", "resume-sales")
	w.waitForValue(t, `count(ALERTS{alertname="StockadeSalesStopped"}) or vector(0)`, "0")
}

func (w *monitoredCluster) checkExporterDownAlert(t *testing.T) {
	if err := w.exporter.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	w.waitForAlert(t, "StockadeExporterDown", fmt.Sprintf("instance=%q", w.exporterAddr))
}

func (w *monitoredCluster) checkRouterRestartAlert(t *testing.T) {
	for i := range 4 {
		w.router.Kill(t)
		w.router.Start(t)
		w.router.WaitUntilReady(t)
		w.waitForValue(t, fmt.Sprintf(`changes(process_start_time_seconds{instance=%q}[1m]) > %d`, w.router.Ops, i), "")
	}
	w.waitForAlert(t, "StockadeRestarts", fmt.Sprintf("instance=%q", w.router.Ops))
}

// checkRouterCutOffAlerts makes the nodes require certificates, which locks the router out.
func (w *monitoredCluster) checkRouterCutOffAlerts(t *testing.T) {
	for _, p := range w.nodes {
		i := slices.Index(p.Args, "--accept-plain")
		p.Args = slices.Delete(p.Args, i, i+1)
		p.Restart(t)
	}
	w.waitForAlert(t, "StockadeCutOff", fmt.Sprintf("instance=%q", w.router.Ops))
	w.waitForAlert(t, "StockadeShardWithoutLeader", `shard="0"`) // There is no other router.
	w.router.Kill(t)
}

// checkDamagedNodeAlerts corrupts the write-ahead log of a node. The node must not start, and its alert must fire,
// until the log is moved away.
func (w *monitoredCluster) checkDamagedNodeAlerts(t *testing.T) {
	p := w.nodes[2]
	p.Signal(t, syscall.SIGTERM)
	p.Wait(t)
	journal := filepath.Join(p.DataDir(), clusterconfig.WALDir)
	corruptFile(t, filepath.Join(journal, "000001.log"), 4096)
	p.Start(t)
	if p.Wait(t) == clitest.ExitOK {
		t.Error("the node exited with code 0 despite a damaged log, want an error")
	}
	w.waitForAlert(t, "StockadeNodeDamaged", `node="n3"`)
	w.waitForAlert(t, "StockadeDown", fmt.Sprintf("instance=%q", p.Ops))
	w.waitForAlert(t, "StockadeNoneMayFail", "")
	status := w.runAdminCommand(t, "cluster", "status")
	if !strings.Contains(status, "Node n3 exited to avoid returning incorrect results: ") || strings.Contains(status, "systemctl start") {
		t.Errorf("want cluster status to give the reason and not to suggest a restart, got: %s", status)
	}
	if err := os.Rename(journal, journal+"-damaged"); err != nil {
		t.Fatal(err)
	}
	p.Start(t)
	p.WaitUntilReady(t)
	w.waitForValue(t, `count(ALERTS{alertname="StockadeNodeDamaged"}) or vector(0)`, "0")
	w.waitForValue(t, `count(count_over_time(ALERTS{alertname="StockadeInvariantViolated"}[10m])) or vector(0)`, "0")
}

// checkRejectedClientAlert sends requests without a token or a client certificate.
func (w *monitoredCluster) checkRejectedClientAlert(t *testing.T) {
	anonymous := *w
	transport := w.client.Transport.(*http.Transport).Clone()
	transport.TLSClientConfig.Certificates = nil
	anonymous.client = &http.Client{Transport: transport}
	anonymous.withFailingRequests(t, func() { w.waitForAlert(t, "StockadeShopRefused", "") })
}

// corruptFile overwrites a few bytes of a file at an offset.
func corruptFile(t *testing.T, path string, offset int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt([]byte("damage"), offset)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (w *monitoredCluster) checkOutageAlerts(t *testing.T) {
	w.nodes[1].Kill(t)
	w.nodes[2].Kill(t)
	impatient := startLoad(fromCallers(16, 0), func(int) error {
		w.abandonRead(t.Context())
		return nil
	})
	impatient.stopAfter(func() {
		w.waitForAlert(t, "StockadeShardWithoutLeader", `shard="0"`)
		w.waitForAlert(t, "StockadeErrorsNow", "")
	})
	w.withFailingRequests(t, func() {
		for _, alert := range []string{"StockadeErrorBudgetBurnsFast", "StockadeErrorBudgetBurnsSlowly"} {
			w.waitForAlert(t, alert, "")
		}
	})
	w.nodes[0].Kill(t)
	w.waitForAlert(t, "StockadeShardWithoutLeader", `shard=""`) // The alert covers all shards.
	w.waitForAlert(t, "StockadeBackupOld", "")
}

// abandonRead requests a SKU's availability, and disconnects before the first node would give up.
func (w *monitoredCluster) abandonRead(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+w.nodes[0].HTTP+"/v1/skus/sale/availability", nil)
	if err != nil {
		panic(err) // The URL is invalid.
	}
	if resp, err := w.client.Do(r); err == nil {
		_ = resp.Body.Close() // The metrics record the status.
	}
}

// withFailingRequests calls during while it sends reserve requests that the first node cannot serve.
func (w *monitoredCluster) withFailingRequests(t *testing.T, during func()) {
	t.Helper()
	run := startLoad(fromCallers(16, 0), func(int) error {
		w.sendFailingReserve(t.Context())
		return nil
	})
	run.stopAfter(during)
}

// sendFailingReserve sends a reserve request with a short timeout, and ignores the response.
func (w *monitoredCluster) sendFailingReserve(ctx context.Context) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+w.nodes[0].HTTP+"/v1/reservations", strings.NewReader(`{"sku":"sale","quantity":1}`))
	if err != nil {
		panic(err) // The URL is invalid.
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-Timeout-Ms", "20")
	if resp, err := w.client.Do(r); err == nil {
		_ = resp.Body.Close() // The metrics record the status.
	}
}

// findPanel finds a panel of a dashboard.
func findPanel(t *testing.T, uid, title string) dashboards.Panel {
	t.Helper()
	for _, d := range dashboards.All() {
		for _, r := range d.Rows {
			for _, p := range r.Panels {
				if d.UID == uid && p.Title == title {
					return p
				}
			}
		}
	}
	t.Fatalf("dashboard %s has no panel %q", uid, title)
	return dashboards.Panel{}
}

// checkAllQueries runs every shipped query. The queries of panels and recording rules must return values, and those
// of alerts must be valid.
func checkAllQueries(t *testing.T, p *prometheusServer) {
	t.Helper()
	queries := 0
	for _, d := range dashboards.All() {
		for _, r := range d.Rows {
			for _, panel := range r.Panels {
				for _, q := range panel.Queries {
					queries++
					// The window must reach back to the last commit before the sellout.
					p.waitForValue(t, strings.ReplaceAll(q.Expr, "$__rate_interval", "1m"), "")
				}
			}
		}
	}
	for _, r := range alertrules.Load(t) {
		queries++
		if r.Record != "" {
			p.waitForValue(t, r.Expr, "")
		} else if _, err := p.queryValues(r.Expr); err != nil {
			t.Errorf("the query of the alert %s failed: %v", r.Alert, err)
		}
	}
	t.Logf("%d queries", queries)
}

// runPromtool runs promtool with the given input, in the directory of the shipped Prometheus files.
func runPromtool(t *testing.T, stdin []byte, args ...string) {
	t.Helper()
	cmd := exec.Command("promtool", args...)
	cmd.Dir, cmd.Stdin = alertrules.Dir, bytes.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %v failed: %v\n%s", args, err, out)
	}
}

// prometheusServer is a running Prometheus.
type prometheusServer struct{ addr string }

// shortenedTimes has pairs of a duration in the shipped Prometheus files and its replacement in tests. The
// replacements are still long enough for a busy machine.
var shortenedTimes = []string{
	"_interval: 5s", "_interval: 1s",
	"for: 10s", "for: 3s", "for: 30s", "for: 4s", "for: 1m", "for: 6s", "for: 2m", "for: 6s", "for: 5m", "for: 8s",
	"for: 15m", "for: 2s",
	"[1m]", "[6s]", "[2m]", "[8s]", "[5m]", "[10s]", "[10m]", "[20s]", "[30m]", "[40s]", "[1h]", "[40s]", "[6h]", "[60s]",
	"[1d:5m]", "[60s:2s]", "[1d]", "[60s]", "offset 1d", "offset 60s", " 86400", " 60", // a day
	"offset 3h", "offset 60s", "> 10800", "> 60", // three hours
	"behind_seconds > 60", "behind_seconds > 6", "lag_entries) > 512", "lag_entries) > 100",
	// A busy machine delays fsyncs and round trips.
	"latency_seconds) > 0.03", "latency_seconds) > 0.1", "trip_seconds > 0.02", "trip_seconds > 0.2", "trip_seconds > 0.01", "trip_seconds > 0.1",
}

// startPrometheus starts Prometheus with the shipped configuration, to which it applies times. It writes the given
// files next to that configuration.
func startPrometheus(t *testing.T, files map[string]string, times *strings.Replacer) *prometheusServer {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"prometheus.yml", "rules.yml", "alerts.yml"} {
		files[name] = times.Replace(testfile.Read(t, filepath.Join(alertrules.Dir, name)))
	}
	err := os.Mkdir(filepath.Join(dir, "targets"), 0o700)
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	p := &prometheusServer{addr: clitest.RandomLoopbackPrefix() + "1:8490"}
	cmd := exec.Command("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address="+p.addr, "--log.level=warn")
	cmd.Dir = dir
	proctest.StartServer(t, cmd, p.addr, "/-/ready")
	return p
}

// waitForValue waits until a query returns the single value want. If want is empty, any values are accepted.
func (p *prometheusServer) waitForValue(t *testing.T, expr, want string) {
	t.Helper()
	await.Eventually(t, fmt.Sprintf("%s is %q", expr, want), func() error {
		got, err := p.queryValues(expr)
		if err == nil && (len(got) == 0 || want != "" && !slices.Equal(got, []string{want})) {
			err = fmt.Errorf("the values are %v", got)
		}
		return err
	})
}

// promSample is a series with its current value.
type promSample struct {
	Metric map[string]string
	Value  []any
}

// queryValues returns the current values of a query.
func (p *prometheusServer) queryValues(expr string) (values []string, err error) {
	all, err := p.query(expr)
	for _, s := range all {
		values = append(values, fmt.Sprint(s.Value[1]))
	}
	return values, err
}

// grafanaVariables fills in the variables of a panel's query.
var grafanaVariables = strings.NewReplacer("$cluster", "shop", "$__rate_interval", "20s", "$__range", "15m")

func (p *prometheusServer) query(expr string) ([]promSample, error) {
	a, err := apitest.Call(http.MethodGet, p.addr, "/api/v1/query?query="+url.QueryEscape(grafanaVariables.Replace(expr)), "", nil)
	if err != nil {
		return nil, err
	}
	var result struct {
		Status, Error string
		Data          struct{ Result []promSample }
	}
	if err := json.Unmarshal(a.Body, &result); err != nil {
		return nil, err
	}
	if result.Status != "success" {
		return nil, fmt.Errorf("%s: %s", expr, result.Error)
	}
	return result.Data.Result, nil
}
