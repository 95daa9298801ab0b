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
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"stockade/deploy/dashboards"
	"stockade/internal/certs"
	"stockade/internal/testutil/alertrules"
	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/client"
	"stockade/shard/cluster/clusterconfig"
)

// TestPrometheusFiles checks the files that users get, and that each alert fires when it should by made-up series.
func TestPrometheusFiles(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed: make deps installs it")
	}
	promtool(t, nil, "check", "config", "--syntax-only", "prometheus.yml")
	promtool(t, nil, "check", "config", "--syntax-only", jobOfKubernetes(t))
	promtool(t, nil, "test", "rules", "alerts_test.yml")
}

// TestPrometheus has a real Prometheus watch a cluster with certificates and a router, by the files that users get.
// First all processes are restarted one by one while the cluster sells out: no alert may fire, and the dashboard must
// show exactly what was sold. Then they get the faults that raise alerts, from one router's to the end of all nodes.
func TestPrometheus(t *testing.T) {
	askedFor(t, "ALERTS", "alerts")
	w := startWatched(t, newNodes(t.TempDir(), watchedArgs...), "")
	for _, step := range []struct {
		name string
		do   func(*testing.T)
	}{
		{"a healthy sale", w.sellsWell}, {"a router that restarts", w.restartsRouter}, {"a router that is cut off", w.locksRouterOut},
		{"a damaged node", w.damagesNode}, {"a shop without a token", w.refusesShop}, {"one dies after the other", w.killsAll},
	} {
		if !t.Run(step.name, step.do) {
			return
		}
	}
}

// jobOfKubernetes is a file with the job for pods, but for the search for these, which Debian's Prometheus has not.
func jobOfKubernetes(t *testing.T) string {
	t.Helper()
	text := testfile.Read(t, "../../deploy/kubernetes/prometheus.yml")
	before, after, found := strings.Cut(text, "    kubernetes_sd_configs:\n      - role: pod\n        namespaces: {names: [stockade]}\n")
	file := filepath.Join(t.TempDir(), "prometheus.yml")
	if err := os.WriteFile(file, []byte(before+after), 0o600); err != nil || !found || !strings.Contains(before, "- job_name: stockade\n") {
		t.Errorf("the job does not look for pods, or has another name than alerts ask for (%v)", err)
	}
	return file
}

// watched is a cluster that Prometheus watches. Its nodes have certificates and still let in who has none, as the
// router does.
type watched struct {
	*prom
	nodes  []*process
	router *process
	dir    string // of the certificates
	client *http.Client
}

// watchedArgs are those of the nodes.
var watchedArgs = []string{"--accept-plain", "--in-use", "6"}

// more are targets beside the nodes and the router, and times are shorter ones than hurried has.
func startWatched(t *testing.T, nodes []*process, more string, times ...string) *watched {
	t.Helper()
	w := &watched{nodes: nodes, dir: t.TempDir()}
	certified(t, w.dir, w.nodes)
	for _, p := range w.nodes {
		p.args = append(p.args, "--certs", filepath.Join(w.dir, p.id))
		p.startFor(t)
	}
	startAll(t, w.nodes)
	host := clitest.LoopbackPrefix() + "1" // the same after each restart
	w.router = startRouter(t, "r1", "--http", host+":8400", "--ops", host+":8401",
		"--initial-cluster", w.nodes[0].args[slices.Index(w.nodes[0].args, "--initial-cluster")+1])
	tls, err := certs.ForClient(filepath.Join(w.dir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	w.client = &http.Client{Transport: &http.Transport{TLSClientConfig: tls}, Timeout: clitest.Timeout}
	w.prom = startPrometheus(t, map[string]string{
		"ca.crt": testfile.Read(t, filepath.Join(w.dir, "ca.crt")),
		"token":  w.command(t, "token", "make", "prometheus", "--role", "read"),
		"targets/stockade.yml": fmt.Sprintf("- targets: [%q, %q, %q]\n- targets: [%q]\n  labels: {__scheme__: http}\n%s",
			w.nodes[0].Ops, w.nodes[1].Ops, w.nodes[2].Ops, w.router.Ops, more),
	}, strings.NewReplacer(append(times, hurried...)...))
	return w
}

// command runs a command at the first node, and gives what it prints.
func (w *watched) command(t *testing.T, args ...string) string {
	t.Helper()
	r := runCommand(t, append(args, "--ops-url", "https://"+w.nodes[0].Ops, "--certs", filepath.Join(w.dir, "n1"))...)
	if r.Code != clitest.ExitOK {
		t.Errorf("%v: %s%s", args, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// fires waits for an alert with these labels.
func (w *watched) fires(t *testing.T, alert, labels string) {
	t.Helper()
	w.says(t, fmt.Sprintf(`ALERTS{alertstate="firing", alertname=%q, %s}`, alert, labels), "")
}

func (w *watched) sellsWell(t *testing.T) {
	const stock = 10_000
	promtool(t, apitest.MustCall(t, http.StatusOK, http.MethodGet, w.router.Ops, "/metrics", "", nil).Body, "check", "metrics")
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, w.nodes[0].Ops, "/v1/skus/sale", "", map[string]any{"on_hand": stock, "watch": true})
	w.command(t, "backup", "--to", filepath.Join(t.TempDir(), "backup"))
	var addrs []string
	for _, p := range append(slices.Clone(w.nodes), w.router) {
		addrs = append(addrs, p.HTTP)
	}
	sold := sellWhile(t, client.Config{Nodes: addrs, FixedNodes: true}, "sale", func(sold *atomic.Int64) {
		for _, p := range append(slices.Clone(w.nodes), w.router) {
			p.restart(t)
			w.says(t, `max(stockade_failure_tolerance)`, "1")
		}
		atLeast(t, sold, stock)
		askAll(t, w.prom) // while buyers are refused
	})
	if sold != stock {
		t.Errorf("%d of %d units were sold", sold, stock)
	}
	// After two more scrapes the values are final.
	for panel, want := range map[string]string{"Reserved": fmt.Sprint(stock), "Committed": "0", "Available": "0", "Invariant violations": "0", "In transit": "0"} {
		w.says(t, panelOf(t, "stockade-sale", panel).Queries[0].Expr, want)
	}
	w.says(t, `sum(stockade_watched_units{sku="sale", state="reserved"})`, fmt.Sprint(stock))
	w.says(t, `max(stockade_backup_timestamp_seconds) > 0`, "") // the restarts have not forgotten it
	if fired, err := w.query(`count_over_time(ALERTS{alertstate="firing"}[10m])`); err != nil || len(fired) > 0 {
		t.Errorf("these alerts fired in a healthy cluster: %v (%v)", fired, err)
	}
}

func (w *watched) restartsRouter(t *testing.T) {
	for i := range 4 {
		w.router.kill(t)
		w.router.start(t)
		w.router.ready(t)
		w.says(t, fmt.Sprintf(`changes(process_start_time_seconds{instance=%q}[1m]) > %d`, w.router.Ops, i), "")
	}
	w.fires(t, "StockadeRestarts", fmt.Sprintf("instance=%q", w.router.Ops))
}

// locksRouterOut has the nodes let in nobody without a certificate any more.
func (w *watched) locksRouterOut(t *testing.T) {
	for _, p := range w.nodes {
		i := slices.Index(p.args, "--accept-plain")
		p.args = slices.Delete(p.args, i, i+1)
		p.restart(t)
	}
	w.fires(t, "StockadeCutOff", fmt.Sprintf("instance=%q", w.router.Ops))
	w.fires(t, "StockadeShardWithoutLeader", `shard="0"`) // it is the only router
	w.router.kill(t)
}

// damagesNode damages the log of a node. It does not start until that was moved away, and is told of for so long.
func (w *watched) damagesNode(t *testing.T) {
	p := w.nodes[2]
	p.signal(t, syscall.SIGTERM)
	p.wait(t)
	journal := filepath.Join(p.data(), clusterconfig.JournalDir)
	overwrite(t, filepath.Join(journal, "000001.log"), 4096)
	p.start(t)
	if p.wait(t) == clitest.ExitOK {
		t.Error("it starts with a damaged log")
	}
	w.fires(t, "StockadeNodeDamaged", `node="n3"`)
	w.fires(t, "StockadeDown", fmt.Sprintf("instance=%q", p.Ops))
	w.fires(t, "StockadeNoneMayFail", "")
	if says := w.command(t, "cluster", "status"); !strings.Contains(says, "Node n3 exited to avoid returning incorrect results: ") || strings.Contains(says, "systemctl start") {
		t.Errorf("cluster status does not say why, or that a start would help: %s", says)
	}
	if err := os.Rename(journal, journal+"-damaged"); err != nil {
		t.Fatal(err)
	}
	p.start(t)
	p.ready(t)
	w.says(t, `count(ALERTS{alertname="StockadeNodeDamaged"}) or vector(0)`, "0")
	w.says(t, `count(count_over_time(ALERTS{alertname="StockadeInvariantViolated"}[10m])) or vector(0)`, "0")
}

// refusesShop has a shop go on without a token.
func (w *watched) refusesShop(t *testing.T) {
	strange := *w
	transport := w.client.Transport.(*http.Transport).Clone()
	transport.TLSClientConfig.Certificates = nil
	strange.client = &http.Client{Transport: transport}
	strange.fails(t, func() { w.fires(t, "StockadeShopRefused", "") })
}

// overwrite changes some bytes of a file.
func overwrite(t *testing.T, path string, at int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt([]byte("damage"), at)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (w *watched) killsAll(t *testing.T) {
	w.nodes[1].kill(t)
	w.nodes[2].kill(t)
	w.fails(t, func() {
		w.fires(t, "StockadeShardWithoutLeader", `shard="0"`)
		for _, alert := range []string{"StockadeErrorsNow", "StockadeErrorBudgetBurnsFast", "StockadeErrorBudgetBurnsSlowly"} {
			w.fires(t, alert, "")
		}
	})
	w.nodes[0].kill(t)
	w.fires(t, "StockadeShardWithoutLeader", `shard=""`) // all of them
	w.fires(t, "StockadeBackupOld", "")
}

// fails sends reservations to a node that can't take them until meanwhile is over.
func (w *watched) fails(t *testing.T, meanwhile func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer cancel()
	for range 16 {
		callers.Go(func() {
			for ctx.Err() == nil {
				w.reserveInVain(ctx)
			}
		})
	}
	meanwhile()
}

// reserveInVain sends a reservation with a short deadline.
func (w *watched) reserveInVain(ctx context.Context) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+w.nodes[0].HTTP+"/v1/reservations", strings.NewReader(`{"sku":"sale","quantity":1}`))
	if err != nil {
		panic(err) // invalid URL
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-Timeout-Ms", "20")
	if resp, err := w.client.Do(r); err == nil {
		_ = resp.Body.Close() // the metrics have the status
	}
}

// panelOf finds a panel of a dashboard.
func panelOf(t *testing.T, uid, title string) dashboards.Panel {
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

// askAll runs every query: those of panels and rules must return values, those of alerts
// must parse.
func askAll(t *testing.T, p *prom) {
	t.Helper()
	asked := 0
	for _, d := range dashboards.All() {
		for _, r := range d.Rows {
			for _, panel := range r.Panels {
				for _, q := range panel.Queries {
					asked++
					p.says(t, q.Expr, "")
				}
			}
		}
	}
	for _, r := range alertrules.Load(t) {
		asked++
		if r.Record != "" {
			p.says(t, r.Expr, "")
		} else if _, err := p.ask(r.Expr); err != nil {
			t.Errorf("%s: %v", r.Alert, err)
		}
	}
	t.Logf("%d queries", asked)
}

// promtool has it check something of what users get, or what it reads.
func promtool(t *testing.T, reads []byte, args ...string) {
	t.Helper()
	cmd := exec.Command("promtool", args...)
	cmd.Dir, cmd.Stdin = alertrules.Dir, bytes.NewReader(reads)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %v: %v\n%s", args, err, out)
	}
}

// prom is a running Prometheus.
type prom struct{ addr string }

// hurried are the times in the files for Prometheus, and what they are in tests: long enough for a busy machine,
// which can't hurry as much.
var hurried = []string{
	"_interval: 5s", "_interval: 1s",
	"for: 10s", "for: 3s", "for: 30s", "for: 4s", "for: 1m", "for: 6s", "for: 2m", "for: 6s", "for: 5m", "for: 8s",
	"[1m]", "[6s]", "[2m]", "[8s]", "[5m]", "[10s]", "[10m]", "[20s]", "[30m]", "[40s]", "[1h]", "[40s]", "[6h]", "[60s]",
	"[1d:5m]", "[60s:2s]", "[1d]", "[60s]", "offset 1d", "offset 60s", " 86400", " 60", // a day
	"behind_seconds > 60", "behind_seconds > 6", "lag_entries) > 512", "lag_entries) > 100",
}

// startPrometheus starts one with the configuration that users get, but for its times, and with files of the
// cluster beside it.
func startPrometheus(t *testing.T, files map[string]string, times *strings.Replacer) *prom {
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
	p := &prom{addr: clitest.LoopbackPrefix() + "1:8490"}
	cmd := exec.Command("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address="+p.addr, "--log.level=warn")
	cmd.Dir = dir
	startOther(t, cmd, p.addr, "/-/ready")
	return p
}

// says waits until a query has this one value, or, for "", any.
func (p *prom) says(t *testing.T, expr, want string) {
	t.Helper()
	await.Eventually(t, fmt.Sprintf("%s is %q", expr, want), clitest.Timeout, func() error {
		got, err := p.ask(expr)
		if err == nil && (len(got) == 0 || want != "" && !slices.Equal(got, []string{want})) {
			err = fmt.Errorf("it is %v", got)
		}
		return err
	})
}

// sample is a series with its current value.
type sample struct {
	Metric map[string]string
	Value  []any
}

// ask returns the current values of a query.
func (p *prom) ask(expr string) (values []string, err error) {
	all, err := p.query(expr)
	for _, s := range all {
		values = append(values, fmt.Sprint(s.Value[1]))
	}
	return values, err
}

func (p *prom) query(expr string) ([]sample, error) {
	a, err := apitest.Call(http.MethodGet, p.addr, "/api/v1/query?query="+url.QueryEscape(expr), "", nil)
	if err != nil {
		return nil, err
	}
	var answer struct {
		Status, Error string
		Data          struct{ Result []sample }
	}
	if err := json.Unmarshal(a.Body, &answer); err != nil {
		return nil, err
	}
	if answer.Status != "success" {
		return nil, fmt.Errorf("%s: %s", expr, answer.Error)
	}
	return answer.Data.Result, nil
}
