package dashboards

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"stockade/internal/testutil/suite"
)

// These constants are one minute of samples in promtool's notation, 10 seconds apart.
const (
	alwaysZero     = "0x6"
	alwaysOne      = "1x6"
	onePerSecond   = "0+10x6"
	risesThenStops = "0+10x4 stale" // The process died 20 seconds before the query.
)

// grafanaWindows fills in the windows that Grafana would choose.
var grafanaWindows = strings.NewReplacer(zoomWindow, "1m", selectedRange, "15m")

// samples maps the labels of each series in a query's result to its value.
type samples map[string]float64

// checkQueries evaluates each query in want with promtool, at the end of the input series.
func checkQueries(t *testing.T, input map[string]string, want map[string]samples) {
	t.Helper()
	suite.Require(t, suite.Full)
	suite.RequireProgram(t, "promtool")
	var series, queries []jsonObject
	for name, values := range input {
		series = append(series, jsonObject{"series": name, "values": values})
	}
	for expr, result := range want {
		var expected []jsonObject
		for labels, value := range result {
			expected = append(expected, jsonObject{"labels": labels, "value": value})
		}
		queries = append(queries, jsonObject{"expr": grafanaWindows.Replace(expr), "eval_time": "1m", "exp_samples": expected})
	}
	text, err := yaml.Marshal(jsonObject{"tests": []jsonObject{{"interval": "10s", "input_series": series, "promql_expr_test": queries}}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "queries.yml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool returned %v:\n%s", err, out)
	}
}

// allPanels returns the panels of all dashboards.
func allPanels() (panels []Panel) {
	for _, d := range All() {
		for _, r := range d.Rows {
			panels = append(panels, r.Panels...)
		}
	}
	return panels
}

// panelNamed returns the first panel with a title.
func panelNamed(t *testing.T, title string) Panel {
	t.Helper()
	for _, p := range allPanels() {
		if p.Title == title {
			return p
		}
	}
	t.Fatalf("no dashboard has the panel %q", title)
	return Panel{}
}

// queryOf returns the first query of a panel.
func queryOf(t *testing.T, title string) string {
	t.Helper()
	return panelNamed(t, title).Queries[0].Expr
}

// TestHealthShowsStoppedProcesses covers failures that leave every running process healthy, such as that of a router
// or of one node in five.
func TestHealthShowsStoppedProcesses(t *testing.T) {
	health := func(cluster string) string {
		return strings.ReplaceAll(restrictToCluster(queryOf(t, "Health")), "$cluster", cluster)
	}
	checkQueries(t, map[string]string{
		`stockade_shard_ready{cluster="router-down",instance="a",shard="0"}`:       alwaysOne,
		`stockade_shard_reachable{cluster="router-down",instance="a",shard="0"}`:   alwaysOne,
		`up{cluster="router-down",job="stockade",instance="r1"}`:                   alwaysZero,
		`stockade_shard_ready{cluster="exporter-down",instance="a",shard="0"}`:     alwaysOne,
		`stockade_shard_reachable{cluster="exporter-down",instance="a",shard="0"}`: alwaysOne,
		`up{cluster="exporter-down",job="stockade-exporter",instance="e1"}`:        alwaysZero,
		`up{cluster="all-down",job="stockade",instance="a"}`:                       alwaysZero,
	}, map[string]samples{
		health("router-down"):   {"{}": degraded},
		health("exporter-down"): {"{}": healthy},
		health("all-down"):      {"{}": unreachable},
	})
}

func TestHealthIgnoresUnreachableInactiveShard(t *testing.T) {
	checkQueries(t, map[string]string{
		`stockade_shard_ready{instance="a",shard="0"}`:     alwaysOne,
		`stockade_shard_reachable{instance="a",shard="0"}`: alwaysOne,
		`stockade_shard_reachable{instance="a",shard="1"}`: alwaysZero,
		`stockade_shard_idle{instance="a",shard="1"}`:      alwaysOne,
	}, map[string]samples{queryOf(t, "Health"): {"{}": healthy}})
}

// TestHealthShowsRunningNodesWithProblems covers nodes that Prometheus can still scrape, in a cluster with leaders.
func TestHealthShowsRunningNodesWithProblems(t *testing.T) {
	input, want := make(map[string]string), make(map[string]samples)
	for _, c := range []struct {
		metric, values string
		want           float64
	}{
		{"stockade_node_data_files_lost", alwaysOne, degraded},
		{"stockade_peer_undialable", alwaysOne, degraded},
		{"stockade_failure_tolerance", "1 NaN", degraded},
		{"stockade_data_size_bytes", "1 NaN", degraded},
		{"stockade_data_size_bytes", alwaysOne, healthy},
	} {
		cluster := fmt.Sprint("cluster-", len(want))
		labels := fmt.Sprintf(`{cluster=%q,instance="a",shard="0"}`, cluster)
		input["stockade_shard_ready"+labels] = alwaysOne
		input["stockade_shard_reachable"+labels] = alwaysOne
		input[c.metric+labels] = c.values
		want[strings.ReplaceAll(restrictToCluster(queryOf(t, "Health")), "$cluster", cluster)] = samples{"{}": c.want}
	}
	checkQueries(t, input, want)
}

// stoppedProcessSeries returns a series for every metric that a panel uses, from an instance that has just died.
func stoppedProcessSeries(instance string) map[string]string {
	input := make(map[string]string)
	for _, p := range allPanels() {
		for _, q := range p.Queries {
			for _, selector := range metricSelectorPattern.FindAllString(q.Expr, -1) {
				name := strings.TrimSuffix(selector, "{")
				labels := fmt.Sprintf(`job="stockade",instance=%q,shard="0",operation="reserve",result="broken"`, instance)
				if strings.HasSuffix(name, "_bucket") {
					input[name+`{le="1",`+labels+`}`] = risesThenStops
					labels += `,le="+Inf"`
				}
				input[name+`{`+labels+`}`] = risesThenStops
			}
		}
	}
	return input
}

// TestGraphsEndWhenAllProcessesStop checks that no rate keeps a value for the length of its range.
func TestGraphsEndWhenAllProcessesStop(t *testing.T) {
	want := make(map[string]samples)
	for _, p := range allPanels() {
		for _, q := range p.Queries {
			if p.Kind == Graph {
				want[q.Expr] = nil
			}
		}
	}
	checkQueries(t, stoppedProcessSeries("a"), want)
}

// TestLineOfStoppedProcessEnds checks the graphs that have one line per process, while another process still runs.
func TestLineOfStoppedProcessEnds(t *testing.T) {
	input := stoppedProcessSeries("a")
	input[`stockade_build_info{instance="b"}`] = alwaysOne
	input[`stockade_shard_reachable{instance="b",shard="0"}`] = alwaysOne
	want := make(map[string]samples)
	for _, p := range allPanels() {
		if q := p.Queries[0]; p.Kind == Graph && strings.Contains(q.Legend, "{{instance}}") {
			want[q.Expr] = nil
		}
	}
	want[queryOf(t, "Broken peer connections")] = samples{`{instance="none"}`: 0}
	checkQueries(t, input, want)
}

// TestNoLatencyWithoutQuorum checks that the last node of a cluster does not appear to commit quickly.
func TestNoLatencyWithoutQuorum(t *testing.T) {
	checkQueries(t, map[string]string{
		`stockade_shard_reachable{instance="a",shard="0"}`:                      alwaysZero,
		`stockade_shard_ready{instance="a",shard="0"}`:                          "1x4 0x1",
		`stockade_majority_round_trip_seconds{instance="a"}`:                    alwaysZero,
		`stockade_raft_commit_seconds_bucket{instance="a",shard="0",le="0.01"}`: onePerSecond,
		`stockade_raft_commit_seconds_bucket{instance="a",shard="0",le="+Inf"}`: onePerSecond,
		`stockade_raft_batch_commands_sum{instance="a",shard="0"}`:              onePerSecond,
		`stockade_raft_batch_commands_count{instance="a",shard="0"}`:            onePerSecond,
	}, map[string]samples{
		queryOf(t, "Round trip to a quorum"): nil,
		queryOf(t, "Commit latency"):         nil,
		queryOf(t, "Commands per log entry"): nil,
	})
}

// TestLegendsOmitUnusedSeries checks that the counters that a server initializes to 0 do not fill the legends.
func TestLegendsOmitUnusedSeries(t *testing.T) {
	checkQueries(t, map[string]string{
		`stockade_shard_reachable{shard="0"}`:                                               alwaysOne,
		`stockade_http_requests_total{operation="reserve",status="201",code="ok"}`:          onePerSecond,
		`stockade_http_requests_total{operation="reserve",status="503",code="memory-full"}`: alwaysZero,
		`stockade_http_requests_total{operation="cancel",status="503",code="memory-full"}`:  alwaysZero,
	}, map[string]samples{
		queryOf(t, "Reservation requests"): {`{code="ok"}`: 1},
		queryOf(t, "Request rate"):         {`{operation="reserve"}`: 1},
		queryOf(t, "Errors by code"):       {`{code="no errors"}`: 0},
	})
}
