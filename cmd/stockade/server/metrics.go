package server

import (
	"context"
	"log/slog"
	"net/http"
	"runtime"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"stockade/allocator"
	"stockade/router/api"
)

// maxScrapes limits concurrent scrapes of /metrics: each walks all series.
const maxScrapes = 4

// NewRegistry makes a registry with the metrics that every process has. In dev each node
// has its own.
func NewRegistry(version string) *prometheus.Registry {
	registry := prometheus.NewRegistry()
	build := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "stockade_build_info",
		Help:        "Always 1. The labels identify the build.",
		ConstLabels: prometheus.Labels{"version": version, "go_version": runtime.Version()},
	}, func() float64 { return 1 })
	registry.MustRegister(build, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return registry
}

// ofCluster adds the cluster's ID to each series, so that one Prometheus can watch several clusters. There a label
// cluster of the target takes its place.
func ofCluster(r prometheus.Gatherer, id string) prometheus.Gatherer {
	name := "cluster"
	label := &dto.LabelPair{Name: &name, Value: &id}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		all, err := r.Gather()
		for _, f := range all {
			for _, m := range f.GetMetric() {
				m.Label = append(slices.Clip(m.GetLabel()), label) // what was there is the metric's own
			}
		}
		return all, err
	})
}

func metricsPage(r prometheus.Gatherer, log *slog.Logger) http.Handler {
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelError), MaxRequestsInFlight: maxScrapes})
}

// ServeMetrics answers /metrics at an address (--metrics) until ctx ends.
func ServeMetrics(ctx context.Context, addr string, r *prometheus.Registry, log *slog.Logger) error {
	l, err := listen(ctx, "metrics", addr)
	if err != nil {
		return err
	}
	pages := http.NewServeMux()
	pages.Handle("/metrics", metricsPage(r, log))
	server := limitedServer(pages, opsWriteTimeout, log)
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go func() { _ = server.Serve(l) }() // until it is closed
	return nil
}

// fewestNodes is the size of the smallest cluster in which a node may fail.
const fewestNodes = 3

// outlook reports what this process sees of its cluster when it is asked.
type outlook struct {
	reaches func(context.Context) []bool // by shard
	cluster func(context.Context) (api.Cluster, error)

	reachable, tolerance, idle, fault *prometheus.Desc
}

func newOutlook(h *health, cluster func(context.Context) (api.Cluster, error)) *outlook {
	return &outlook{
		reaches: h.reaches, cluster: cluster,
		reachable: prometheus.NewDesc("stockade_shard_reachable", "1 if this process can reach the shard's leader and can therefore serve requests for the shard, otherwise 0.", []string{"shard"}, nil),
		tolerance: prometheus.NewDesc("stockade_failure_tolerance", "Number of additional node failures that every shard can tolerate, as seen by this process. Not exported for clusters of one or two nodes, which tolerate no failures.", nil, nil),
		idle:      prometheus.NewDesc("stockade_shard_idle", "1 if the shard is inactive and serves no sales, otherwise 0.", []string{"shard"}, nil),
		fault:     prometheus.NewDesc("stockade_node_fault", "1 if the named node reported a fatal error and exited. The processes that are still running export this metric. Values of `kind`: `data` (corrupt or diverged data; clears when the node starts successfully) and `invariant` (failed consistency check; clears when you delete the node's fault.json).", []string{"node", "kind"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (o *outlook) Describe(ch chan<- *prometheus.Desc) {
	ch <- o.reachable
	ch <- o.tolerance
	ch <- o.idle
	ch <- o.fault
}

// Collect implements prometheus.Collector.
func (o *outlook) Collect(ch chan<- prometheus.Metric) {
	ctx := context.Background() // both end by themselves
	flag := func(d *prometheus.Desc, is bool, labels ...string) {
		value := 0.0
		if is {
			value = 1
		}
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for shard, reached := range o.reaches(ctx) {
		flag(o.reachable, reached, strconv.Itoa(shard))
	}
	c, _ := o.cluster(ctx) // then it is empty
	for i := range c.Shards {
		flag(o.idle, c.Shards[i].Idle, strconv.Itoa(i))
	}
	for _, n := range c.Nodes {
		flag(o.fault, n.Fault != nil && n.Fault.Data, n.ID, "data")
		flag(o.fault, n.Fault != nil && !n.Fault.Data, n.ID, "invariant")
	}
	if len(c.Nodes) >= fewestNodes {
		ch <- prometheus.MustNewConstMetric(o.tolerance, prometheus.GaugeValue, float64(c.FailureTolerance))
	}
}

// reaches tells for each shard whether it can be used from here.
func (h *health) reaches(ctx context.Context) []bool {
	own, all := h.ownReplicas(ctx), make([]bool, h.shards)
	for i := range all {
		id := allocator.ShardID(i)
		outage, _ := h.outage(id, own[id], nil)
		all[i] = outage == ""
	}
	return all
}
