package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/cmd/stockade/commands/servercmd"
	"stockade/cmd/stockade/exporter"
	"stockade/cmd/stockade/server"
	"stockade/cmd/stockade/settings"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/pauses"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const (
	metricsBegin = "<!-- metrics: generated, see the test TestMetricsPage -->\n"
	metricsEnd   = "<!-- end of metrics -->\n"
)

// TestMetricsPage compares the table in docs/metrics.md with the registry of a running node, and rewrites the table
// with -update. It also checks the series of an idle cluster: their names, their number, and that the alerts find
// theirs.
func TestMetricsPage(t *testing.T) {
	const shards = 16
	nodes := startMetricsCluster(t, shards)
	registry := nodes[0].Metrics
	kinds := gatherMetricTypes(t, registry)
	var rows []string
	sinks := prometheus.NewRegistry()
	new(exporter.Exporter).RegisterMetrics(sinks)
	maps.Copy(kinds, gatherMetricTypes(t, sinks))
	for _, d := range append(metricDescriptions(registry), metricDescriptions(sinks)...) {
		if m := parseDescription(t, d); strings.HasPrefix(m.name, "stockade_") {
			if m.metricType(kinds) == "counter" && kinds[m.name] == "" && !slices.Contains(countersWithoutInitialSeries, m.name) {
				t.Errorf("%s has no series in a new cluster: initialize it for every label value, so that its first change is seen", m.name)
			}
			rows = append(rows, fmt.Sprintf("| `%s` | %s | %s | %s |\n", m.name, m.metricType(kinds), strings.Join(m.labels, ", "), m.help))
		}
	}
	slices.Sort(rows)
	checkGeneratedTable(t, "metrics.md", metricsBegin, metricsEnd, "| Name | Type | Labels | Description |\n|---|---|---|---|\n"+strings.Join(slices.Compact(rows), ""))

	problems, err := testutil.GatherAndLint(registry)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("the linter rejects the metric %s: %s", p.Metric, p.Text)
	}
	checkSeriesCount(t, nodes)
	checkAlerts(t, nodes)
	if got, err := testutil.GatherAndCount(registry, "stockade_shard_elections_won_total"); err != nil || got != shards {
		t.Errorf("%d shards have an election counter (error %v), want all %d", got, err, shards)
	}
}

// countersWithoutInitialSeries lists the counters that get a series only with their first event, or only on a leader.
var countersWithoutInitialSeries = []string{
	"stockade_peer_refused_total", "stockade_shard_follower_alarms_total", "stockade_snapshots_sent_total", "stockade_tls_refused_total",
}

// startMetricsCluster starts a new three-node cluster that runs until the test ends.
func startMetricsCluster(t *testing.T, shards int) []*server.Service {
	t.Helper()
	pauses.SkipRealCluster(t)
	p := server.NewProcess(nodeSettings(t), "test", io.Discard)
	nodes, initial := make([]*server.Service, 3), make([]clusterconfig.Peer, 3)
	start := func(ctx context.Context) error {
		for i := range nodes {
			id := string("abc"[i])
			s := nodeSettings(t, clitest.WithFreePortFlags("--id", id, "--data-dir", t.TempDir(), "--gossip", "127.0.0.1:0", "--shards", strconv.Itoa(shards), "--in-use", strconv.Itoa(shards))...)
			var err error
			if nodes[i], err = p.OpenNode(ctx, s); err != nil {
				return err
			}
			initial[i] = clusterconfig.Peer{ID: shardrpc.NodeID(id), Addr: nodes[i].Addresses.Peer}
		}
		started := make(chan error)
		for _, n := range nodes { // The nodes of a new cluster wait for each other.
			go func() { started <- n.StartNode(ctx, initial...) }()
		}
		return errors.Join(<-started, <-started, <-started)
	}
	ctx, stop := context.WithCancel(t.Context())
	ready, finished := make(chan struct{}), make(chan error, 1)
	go func() {
		finished <- p.Run(ctx, start, func(context.Context) error { close(ready); return nil })
	}()
	select {
	case <-ready:
	case err := <-finished:
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stop()
		if err := <-finished; err != nil {
			t.Error(err)
		}
	})
	return nodes
}

// nodeSettings returns the settings of "stockade node" with the given flags.
func nodeSettings(t *testing.T, args ...string) settings.Values {
	t.Helper()
	flags := servercmd.NewNodeCommand().Flags()
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	s, err := settings.Load(flags, settings.ForNode)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// metricDescriptions returns the descriptions of all metrics in a registry, including those that have no value yet.
func metricDescriptions(r *prometheus.Registry) (all []*prometheus.Desc) {
	found := make(chan *prometheus.Desc)
	go func() {
		defer close(found)
		r.Describe(found)
	}()
	for d := range found {
		all = append(all, d)
	}
	return all
}

// metricRow is one row of the table in docs/metrics.md.
type metricRow struct {
	name, help string
	labels     []string
}

var (
	metricDescPattern = regexp.MustCompile(`^Desc\{fqName: ("[^"]*"), help: ("(?:[^"\\]|\\.)*"), .*constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)
	constLabelPattern = regexp.MustCompile(`(\w+)="`)
)

// parseDescription parses the text form of a metric description, because prometheus.Desc has no accessors.
func parseDescription(t *testing.T, d *prometheus.Desc) (m metricRow) {
	t.Helper()
	found := metricDescPattern.FindStringSubmatch(d.String())
	if found == nil {
		t.Fatalf("cannot parse the metric description %s", d)
	}
	var errName, errHelp error
	m.name, errName = strconv.Unquote(found[1])
	m.help, errHelp = strconv.Unquote(found[2])
	if errName != nil || errHelp != nil || m.help == "" {
		t.Fatalf("cannot parse the name and help text of %s", d)
	}
	for _, l := range constLabelPattern.FindAllStringSubmatch(found[3], -1) {
		m.labels = append(m.labels, l[1])
	}
	if found[4] != "" {
		m.labels = append(m.labels, strings.Split(found[4], ",")...)
	}
	return m
}

// gatherMetricTypes returns the type of each metric that has a value, by name.
func gatherMetricTypes(t *testing.T, r *prometheus.Registry) map[string]string {
	t.Helper()
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	kinds := make(map[string]string)
	for _, f := range families {
		kinds[f.GetName()] = strings.ToLower(f.GetType().String())
	}
	return kinds
}

// metricType returns the metric's type from live. For a metric that has no value yet, it infers the type from the
// name.
func (m metricRow) metricType(live map[string]string) string {
	switch kind := live[m.name]; {
	case kind != "":
		return kind
	case strings.HasSuffix(m.name, "_total"):
		return "counter"
	default:
		return "gauge"
	}
}

// maxSeries is the most series that a node with 16 shards may export. It applies to the average over all nodes,
// because a node exports more series for the shards that it leads. docs/metrics.md states the figure.
const maxSeries = 2045

// checkSeriesCount checks that the nodes export at most maxSeries series on average.
func checkSeriesCount(t *testing.T, nodes []*server.Service) {
	t.Helper()
	count := make(map[string]int)
	total := 0
	for _, node := range nodes {
		families, err := node.Metrics.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				n := 1
				if h := m.GetHistogram(); h != nil {
					n = len(h.GetBucket()) + 3 // +Inf, sum and count
				}
				count[f.GetName()] += n
				total += n
			}
		}
	}
	if total > maxSeries*len(nodes) {
		names := slices.SortedFunc(maps.Keys(count), func(a, b string) int { return count[b] - count[a] })
		for _, name := range names[:15] {
			t.Logf("%5d %s", count[name], name)
		}
		t.Errorf("%d series on %d nodes, want at most %d per node", total, len(nodes), maxSeries)
	}
}
