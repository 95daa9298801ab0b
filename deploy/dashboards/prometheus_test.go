package dashboards

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/diagnose"
)

const (
	prometheusDir = "../prometheus"
	docsDir       = "../../docs"
)

// ruleFile contains the fields that these tests read from a Prometheus rule file or rule test file.
type ruleFile struct {
	Groups []struct {
		Rules []struct {
			Alert       string
			Record      string
			Expr        string
			Annotations map[string]string
		}
	}
	Tests []struct {
		Alerts []struct {
			Name     string `yaml:"alertname"`
			Expected []any  `yaml:"exp_alerts"`
		} `yaml:"alert_rule_test"`
	}
}

func readRules(t *testing.T, name string) (f ruleFile) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(prometheusDir, name))
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(b, &f); err != nil {
		t.Fatal(err)
	}
	return f
}

// TestAlertsAreComplete checks that each alert has a summary, a description and a runbook. Each alert also needs
// one rule test in which it fires and one in which it does not.
func TestAlertsAreComplete(t *testing.T) {
	fires, quiet := make(map[string]bool), make(map[string]bool)
	for _, test := range readRules(t, "alerts_test.yml").Tests {
		for _, a := range test.Alerts {
			fires[a.Name] = fires[a.Name] || len(a.Expected) > 0
			quiet[a.Name] = quiet[a.Name] || len(a.Expected) == 0
		}
	}
	pages := make(map[string]bool)
	for _, g := range readRules(t, "alerts.yml").Groups {
		for _, r := range g.Rules {
			page := filepath.Join("../..", r.Annotations["runbook"])
			pages[filepath.Base(page)] = true
			if want := "docs/runbooks/" + r.Alert + ".md"; r.Annotations["runbook"] != want {
				t.Errorf("%s has the runbook %s, want %s, which the dashboards name", r.Alert, r.Annotations["runbook"], want)
			}
			if text, err := os.ReadFile(page); err != nil || !strings.HasPrefix(string(text), "# "+r.Alert+": "+r.Annotations["summary"]+"\n") {
				t.Errorf("%s: its runbook must begin with its name and summary (%v)", r.Alert, err)
			}
			if r.Annotations["summary"] == "" || r.Annotations["description"] == "" || !fires[r.Alert] || !quiet[r.Alert] {
				t.Errorf("%s needs a summary, a description, a test that fires and one that does not", r.Alert)
			}
		}
	}
	found, err := os.ReadDir(filepath.Join(docsDir, "runbooks"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range found {
		if !pages[f.Name()] {
			t.Errorf("docs/runbooks/%s does not belong to any alert", f.Name())
		}
	}
}

// italicTitle matches the title of a dashboard or panel, which runbooks set in italics.
var italicTitle = regexp.MustCompile(`[^*]\*([^*\n]+)\*[^*]`)

// quotedMessages are the parts of log messages that runbooks tell operators to search for.
var quotedMessages = []string{
	"cannot deliver stock transfers", "cannot reload the ", "cannot write", "differs from the other nodes", "internal error",
	"invariant violated", "is corrupt", "replica state differs from the leader's", "request denied", "request handler panicked",
}

// TestRunbookReferencesExist checks that the dashboard titles, panel titles and log messages that runbooks mention
// occur in the code.
func TestRunbookReferencesExist(t *testing.T) {
	var code strings.Builder
	for name, text := range testfile.ReadRepository(t, "../..") {
		if strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			code.WriteString(strings.ToLower(text))
		}
	}
	pages, _ := filepath.Glob(filepath.Join(docsDir, "runbooks", "*.md"))
	if len(pages) == 0 {
		t.Fatal("found no runbooks, want at least one")
	}
	var runbooks strings.Builder
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		runbooks.Write(text)
		for _, name := range italicTitle.FindAllStringSubmatch(string(text), -1) {
			if !strings.Contains(code.String(), strings.ToLower(name[1])) {
				t.Errorf("%s mentions %q, which does not occur in the code", page, name[1])
			}
		}
	}
	for _, message := range quotedMessages {
		inString := regexp.MustCompile(`"[^"\n]*` + regexp.QuoteMeta(message))
		if !strings.Contains(runbooks.String(), message) || !inString.MatchString(code.String()) {
			t.Errorf("%q must appear both in a runbook and in a message", message)
		}
	}
}

// TestAlertThresholdsMatchDiagnose checks that the alerts use the same thresholds as "stockade doctor" and the
// console.
func TestAlertThresholdsMatchDiagnose(t *testing.T) {
	limits := map[string][]string{
		"StockadeFollowerBehind":  {fmt.Sprint("> ", diagnose.MaxReplicaLag)},
		"StockadeMemoryFilling":   {fmt.Sprint("> ", diagnose.MemoryWarningRatio)},
		"StockadeDiskFilling":     {fmt.Sprint("< ", diagnose.MinDiskFreeRatio)},
		"StockadeDiskFull":        {fmt.Sprint("< ", diagnose.FullDiskFreeBytes)},
		"StockadeClockSkew":       {fmt.Sprint("> ", diagnose.MaxClockSkew.Seconds())},
		"StockadeBackupOld":       {fmt.Sprint("> ", diagnose.MaxBackupAge.Seconds(), " ")},
		"StockadeCertificateEnds": {fmt.Sprint("< ", diagnose.CertExpiryWarning.Hours()/24, " * 86400")},
		"StockadeTokenExpires":    {fmt.Sprint("< ", diagnose.TokenExpiryWarning.Hours()/24, " * 86400")},
		"StockadeExpiryLag":       {fmt.Sprint("> ", diagnose.MaxExpiryLag.Seconds())},
		"StockadeShardTimeLags":   {fmt.Sprint("> ", diagnose.MaxShardTimeLag.Seconds())},
		"StockadeSlowSync": {
			fmt.Sprint("> ", diagnose.SlowFsync.Seconds()),
			fmt.Sprint("> ", diagnose.SlowWriteSeconds),
		},
		"StockadeSlowNetwork": {
			fmt.Sprint("> ", diagnose.MaxRoundTrip.Seconds()),
			fmt.Sprint("> ", diagnose.MaxRoundTripWithSeveralShards.Seconds()),
		},
	}
	for _, g := range readRules(t, "alerts.yml").Groups {
		for _, r := range g.Rules {
			for _, limit := range limits[r.Alert] {
				if !strings.Contains(r.Expr+" ", limit) {
					t.Errorf("%s should have the limit %q: %s", r.Alert, limit, r.Expr)
				}
			}
			delete(limits, r.Alert)
		}
	}
	if len(limits) > 0 {
		t.Errorf("alerts.yml lacks these alerts: %v", limits)
	}
	page, err := os.ReadFile("../../router/console/assets/cluster.js")
	if err != nil || !strings.Contains(string(page), fmt.Sprint("behind > ", diagnose.MaxReplicaLag, " ")) {
		t.Errorf("the console's table of nodes does not use the threshold for a lagging follower (read error: %v)", err)
	}
}

var (
	metricName      = regexp.MustCompile(`\bstockade[_:][a-zA-Z0-9_:]+`)
	histogramSuffix = regexp.MustCompile(`_(bucket|sum|count)$`)
)

// TestOnlyDocumentedMetricsAreUsed checks that panels, rules and alerts use only documented metrics and recording
// rules.
func TestOnlyDocumentedMetricsAreUsed(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(docsDir, "metrics.md"))
	if err != nil {
		t.Fatal(err)
	}
	known := metricName.FindAllString(string(page), -1)
	exprs := make(map[string]string)
	for _, name := range []string{"rules.yml", "alerts.yml"} {
		for _, g := range readRules(t, name).Groups {
			for _, r := range g.Rules {
				exprs[name+" "+r.Alert+r.Record] = r.Expr
				if r.Record != "" {
					known = append(known, r.Record)
				}
			}
		}
	}
	for _, d := range All() {
		for _, r := range d.Rows {
			for _, p := range r.Panels {
				for _, q := range p.Queries {
					exprs[d.UID+" "+p.Title+" "+q.Legend] = q.Expr
				}
			}
		}
	}
	for where, expr := range exprs {
		for _, name := range metricName.FindAllString(expr, -1) {
			if !slices.Contains(known, name) && !slices.Contains(known, histogramSuffix.ReplaceAllString(name, "")) {
				t.Errorf("%s uses %s, which docs/metrics.md does not have", where, name)
			}
		}
	}
}

// TestBalancerAlertCoversAllBackends checks that no error of a router is mistaken for one of HAProxy.
func TestBalancerAlertCoversAllBackends(t *testing.T) {
	config, err := os.ReadFile("../haproxy/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	var backends []string
	for _, match := range regexp.MustCompile(`(?m)^backend (\S+)`).FindAllStringSubmatch(string(config), -1) {
		backends = append(backends, match[1])
	}
	slices.Sort(backends)
	want := `haproxy_server_http_responses_total{proxy=~"` + strings.Join(backends, "|") + `"`
	if !strings.Contains(fmt.Sprint(readRules(t, "alerts.yml")), want) {
		t.Errorf("alerts.yml lacks the selector %s", want)
	}
}

// TestEndedPodsAreNotScraped checks that the relabeling rules drop failed and completed pods, which Kubernetes
// keeps listing.
func TestEndedPodsAreNotScraped(t *testing.T) {
	suite.Require(t, suite.Full)
	suite.RequireProgram(t, "promtool")
	text, err := os.ReadFile("../kubernetes/prometheus.yml")
	if err != nil {
		t.Fatal(err)
	}
	_, rules, _ := strings.Cut(string(text), "    relabel_configs:\n")
	rules, _, _ = strings.Cut(rules, "  - job_name: ")
	config := "scrape_configs:\n  - job_name: stockade\n    relabel_configs:\n" + rules + "    static_configs:\n"
	for _, phase := range []string{"Running", "Failed", "Succeeded"} {
		config += strings.ReplaceAll("      - {targets: [PHASE], labels: {@label_app: stockade, @container_port_name: ops, @name: PHASE, @phase: PHASE}}\n", "PHASE", phase)
	}
	file := filepath.Join(t.TempDir(), "prometheus.yml")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(config, "@", "__meta_kubernetes_pod_")), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "promtool", "check", "service-discovery", "--timeout=2s", file, "stockade").CombinedOutput()
	if err != nil || strings.Count(string(out), `"labels": {}`) != 2 || !strings.Contains(string(out), `"instance": "Running"`) {
		t.Errorf("promtool returned %v, want only the running pod as a target:\n%s", err, out)
	}
}
