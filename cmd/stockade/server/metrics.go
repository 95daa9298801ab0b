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

// maxConcurrentScrapes limits concurrent scrapes of /metrics: each walks all series.
const maxConcurrentScrapes = 4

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

// withClusterLabel adds the cluster's ID to each series, so that one Prometheus can watch several clusters. There a label
// cluster of the target takes its place.
func withClusterLabel(r prometheus.Gatherer, id string) prometheus.Gatherer {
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

func metricsHandler(r prometheus.Gatherer, log *slog.Logger) http.Handler {
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelError), MaxRequestsInFlight: maxConcurrentScrapes})
}

// ServeMetrics answers /metrics at an address (--metrics) until ctx ends.
func ServeMetrics(ctx context.Context, addr string, r *prometheus.Registry, log *slog.Logger) error {
	l, err := listen(ctx, "metrics", addr)
	if err != nil {
		return err
	}
	pages := http.NewServeMux()
	pages.Handle("/metrics", metricsHandler(r, log))
	server := newServerWithLimits(pages, opsWriteTimeout, log)
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go func() { _ = server.Serve(l) }() // until it is closed
	return nil
}

// minFaultTolerantNodes is the size of the smallest cluster in which a node may fail.
const minFaultTolerantNodes = 3

// clusterCollector reports what this process sees of its cluster when it is asked.
type clusterCollector struct {
	reachableShards func(context.Context) []bool // by shard
	readCluster     func(context.Context) (api.Cluster, error)

	reachableDesc, toleranceDesc, idleDesc, faultDesc *prometheus.Desc
}

func newClusterCollector(h *health, cluster func(context.Context) (api.Cluster, error)) *clusterCollector {
	return &clusterCollector{
		reachableShards: h.reachableShards, readCluster: cluster,
		reachableDesc: prometheus.NewDesc("stockade_shard_reachable", "1 if this process can reach the shard's leader and can therefore serve requests for the shard, otherwise 0.", []string{"shard"}, nil),
		toleranceDesc: prometheus.NewDesc("stockade_failure_tolerance", "Number of additional node failures that every shard can tolerate, as seen by this process. Not exported for clusters of one or two nodes, which tolerate no failures.", nil, nil),
		idleDesc:      prometheus.NewDesc("stockade_shard_idle", "1 if the shard is inactive and serves no sales, otherwise 0.", []string{"shard"}, nil),
		faultDesc:     prometheus.NewDesc("stockade_node_fault", "1 if the named node reported a fatal error and exited. The processes that are still running export this metric. Values of `kind`: `data` (corrupt or diverged data; clears when the node starts successfully) and `invariant` (failed consistency check; clears when you delete the node's fault.json).", []string{"node", "kind"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *clusterCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.reachableDesc
	ch <- c.toleranceDesc
	ch <- c.idleDesc
	ch <- c.faultDesc
}

// Collect implements prometheus.Collector.
func (c *clusterCollector) Collect(ch chan<- prometheus.Metric) {
	ctx := context.Background() // both end by themselves
	flag := func(d *prometheus.Desc, isSet bool, labels ...string) {
		value := 0.0
		if isSet {
			value = 1
		}
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for shard, reached := range c.reachableShards(ctx) {
		flag(c.reachableDesc, reached, strconv.Itoa(shard))
	}
	cluster, _ := c.readCluster(ctx) // then it is empty
	for i := range cluster.Shards {
		flag(c.idleDesc, cluster.Shards[i].Idle, strconv.Itoa(i))
	}
	for _, n := range cluster.Nodes {
		flag(c.faultDesc, n.Fault != nil && n.Fault.Data, n.ID, "data")
		flag(c.faultDesc, n.Fault != nil && !n.Fault.Data, n.ID, "invariant")
	}
	if len(cluster.Nodes) >= minFaultTolerantNodes {
		ch <- prometheus.MustNewConstMetric(c.toleranceDesc, prometheus.GaugeValue, float64(cluster.FailureTolerance))
	}
}

// reachableShards tells for each shard whether it can be used from here.
func (h *health) reachableShards(ctx context.Context) []bool {
	local, all := h.localReplicas(ctx), make([]bool, h.shardCount)
	for i := range all {
		id := allocator.ShardID(i)
		outage, _ := h.outageReason(id, local[id], nil)
		all[i] = outage == ""
	}
	return all
}
