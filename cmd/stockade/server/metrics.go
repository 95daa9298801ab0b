package server

import (
	"context"
	"log/slog"
	"math"
	"net/http"
	"regexp"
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

// maxConcurrentScrapes limits concurrent requests for /metrics, because each one walks all series.
const maxConcurrentScrapes = 4

// NewRegistry returns a registry with the build, Go runtime and process metrics. In "stockade dev", each node has
// its own registry.
func (p *Process) NewRegistry() *prometheus.Registry {
	registry := prometheus.NewRegistry()
	build := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "stockade_build_info",
		Help:        "Always 1. The labels identify the build.",
		ConstLabels: prometheus.Labels{"version": p.version, "go_version": runtime.Version()},
	}, func() float64 { return 1 })
	// The live heap distinguishes a leak from memory that the runtime has not released yet.
	liveHeap := collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile(`^/gc/heap/live:bytes$`)}
	goRuntime := collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(liveHeap))
	registry.MustRegister(build, goRuntime, collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	registry.MustRegister(p.newDroppedLogRecordsCounter())
	return registry
}

func (p *Process) newDroppedLogRecordsCounter() prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "stockade_log_records_dropped_total",
		Help: "Log records that this process dropped, because the reader of its standard error was too slow or had exited.",
	}, func() float64 {
		if p.logQueue == nil {
			return 0
		}
		return float64(p.logQueue.dropped.Load())
	})
}

// withClusterLabel adds a "cluster" label with the cluster ID to each series, so that one Prometheus server can
// monitor several clusters. A "cluster" label on the Prometheus target overrides it.
func withClusterLabel(r prometheus.Gatherer, id string) prometheus.Gatherer {
	name := "cluster"
	label := &dto.LabelPair{Name: &name, Value: &id}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		all, err := r.Gather()
		for _, f := range all {
			for _, m := range f.GetMetric() {
				// Clip makes append copy the slice, which the metric owns.
				m.Label = append(slices.Clip(m.GetLabel()), label)
			}
		}
		return all, err
	})
}

func metricsHandler(r prometheus.Gatherer, log *slog.Logger) http.Handler {
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{
		ErrorLog:            slog.NewLogLogger(log.Handler(), slog.LevelError),
		MaxRequestsInFlight: maxConcurrentScrapes,
	})
}

// ServeMetrics serves /metrics on addr in the background until ctx is canceled. addr is the value of --metrics.
func ServeMetrics(ctx context.Context, addr string, r *prometheus.Registry, log *slog.Logger) error {
	l, err := listen(ctx, "metrics", addr)
	if err != nil {
		return err
	}
	pages := http.NewServeMux()
	pages.Handle("/metrics", metricsHandler(r, log))
	server := newHTTPServerWithTimeouts(pages, adminWriteTimeout, log)
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go func() { _ = server.Serve(l) }() // Serve returns when the server is closed.
	return nil
}

// minFaultTolerantNodes is the size of the smallest cluster that can tolerate a node failure.
const minFaultTolerantNodes = 3

// clusterCollector is a prometheus.Collector for this process's view of the cluster. It reads the view at each
// scrape.
type clusterCollector struct {
	reachableShards func(context.Context) []bool // The result is indexed by shard.
	readCluster     func(context.Context) (api.Cluster, error)
	self            string // The ID of the local node. It is empty for a standalone router.

	shardReachableDesc, failureToleranceDesc, zoneLossDesc, shardInactiveDesc, nodeFaultDesc, poorLinkDesc, lostFilesDesc *prometheus.Desc
	// These metrics describe the local node.
	nodeInfoDesc, roundTripDesc, fsyncLatencyDesc, slowDiskDesc *prometheus.Desc
}

func newClusterCollector(h *health, cluster func(context.Context) (api.Cluster, error)) *clusterCollector {
	return &clusterCollector{
		reachableShards: h.reachableShards, readCluster: cluster, self: string(h.self),
		shardReachableDesc:   prometheus.NewDesc("stockade_shard_reachable", "1 if this process can reach the shard's leader and can therefore serve requests for the shard, otherwise 0.", []string{"shard"}, nil),
		failureToleranceDesc: prometheus.NewDesc("stockade_failure_tolerance", "Number of additional node failures that every shard can tolerate, as seen by this process. A node counts as failed if it has lost data files, or if its fsyncs take longer than 500 ms. Not exported for clusters of one or two nodes, which tolerate no failures. NaN if this process cannot read the status of the cluster.", nil, nil),
		zoneLossDesc:         prometheus.NewDesc("stockade_survives_zone_loss", "Whether every active shard would keep its quorum if any one zone were lost now, as seen by this process. The series for the current `result` is 1, and the others are 0. Values of `result`: `yes`, `no` and `unknown` (a node has no zone, or this process cannot see the replicas).", []string{"result"}, nil),
		shardInactiveDesc:    prometheus.NewDesc("stockade_shard_idle", "1 if the shard is inactive and serves no sales, otherwise 0.", []string{"shard"}, nil),
		nodeFaultDesc:        prometheus.NewDesc("stockade_node_fault", "1 if the named node reported a fatal error and exited. The processes that are still running export this metric. Values of `kind`: `data` (corrupt or diverged data; clears when the node starts successfully), `disk_full` (no space left; clears when the node starts successfully) and `invariant` (failed consistency check; clears when you delete the node's fault.json).", []string{"node", "kind"}, nil),
		poorLinkDesc:         prometheus.NewDesc("stockade_node_poor_link", "1 if the network link of the named node has recently lost packets or gone down repeatedly, otherwise 0. Such a node avoids leading shards. Every process exports this metric, because the named node may be hard to reach.", []string{"node"}, nil),
		lostFilesDesc:        prometheus.NewDesc("stockade_node_data_files_lost", "1 if data files of the named node were removed or replaced while it ran, otherwise 0. Such a node counts toward no quorum, and keeps its data in memory for a backup. Every process exports this metric.", []string{"node"}, nil),
		nodeInfoDesc:         prometheus.NewDesc("stockade_node_info", "Always 1. The label is the ID of this node.", []string{"node"}, nil),
		roundTripDesc:        prometheus.NewDesc("stockade_majority_round_trip_seconds", "Network round trip within which this node reaches a majority of the nodes. 0 if the node is alone or too few nodes respond.", nil, nil),
		fsyncLatencyDesc:     prometheus.NewDesc("stockade_fsync_latency_seconds", "Typical duration of this node's most recent fsyncs, including those of votes. It stays current on an idle node, and grows while a write hangs.", nil, nil),
		slowDiskDesc:         prometheus.NewDesc("stockade_slow_disk", "1 if this node avoids leading shards because its disk is much slower than those of the other nodes, otherwise 0.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *clusterCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.shardReachableDesc
	ch <- c.failureToleranceDesc
	ch <- c.zoneLossDesc
	ch <- c.shardInactiveDesc
	ch <- c.nodeFaultDesc
	ch <- c.poorLinkDesc
	ch <- c.lostFilesDesc
	ch <- c.nodeInfoDesc
	ch <- c.roundTripDesc
	ch <- c.fsyncLatencyDesc
	ch <- c.slowDiskDesc
}

// Collect implements prometheus.Collector.
func (c *clusterCollector) Collect(ch chan<- prometheus.Metric) {
	ctx := context.Background() // Both calls below have their own timeouts.
	flag := func(d *prometheus.Desc, isSet bool, labels ...string) {
		value := 0.0
		if isSet {
			value = 1
		}
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for shard, reached := range c.reachableShards(ctx) {
		flag(c.shardReachableDesc, reached, strconv.Itoa(shard))
	}
	cluster, err := c.readCluster(ctx)
	survivesZoneLoss := api.ZoneSurvivalUnknown
	if err == nil {
		survivesZoneLoss = cluster.SurvivesZoneLoss
	}
	for _, result := range []api.ZoneSurvival{api.ZoneSurvivalYes, api.ZoneSurvivalNo, api.ZoneSurvivalUnknown} {
		flag(c.zoneLossDesc, survivesZoneLoss == result, string(result))
	}
	if err != nil { // Without any series, the alerts that depend on the status would resolve unnoticed.
		ch <- prometheus.MustNewConstMetric(c.failureToleranceDesc, prometheus.GaugeValue, math.NaN())
		return
	}
	for i := range cluster.Shards {
		flag(c.shardInactiveDesc, cluster.Shards[i].Idle, strconv.Itoa(i))
	}
	for _, n := range cluster.Nodes {
		flag(c.nodeFaultDesc, n.Fault != nil && n.Fault.Data && !n.Fault.DiskFull, n.ID, "data")
		flag(c.nodeFaultDesc, n.Fault != nil && n.Fault.DiskFull, n.ID, "disk_full")
		flag(c.nodeFaultDesc, n.Fault != nil && !n.Fault.Data, n.ID, "invariant")
		flag(c.poorLinkDesc, n.PoorLink, n.ID)
		flag(c.lostFilesDesc, n.LostFiles != "", n.ID)
		if n.ID == c.self {
			flag(c.nodeInfoDesc, true, n.ID)
			ch <- prometheus.MustNewConstMetric(c.roundTripDesc, prometheus.GaugeValue, n.RoundTripMS/1000)
			ch <- prometheus.MustNewConstMetric(c.fsyncLatencyDesc, prometheus.GaugeValue, n.FsyncMS/1000)
			flag(c.slowDiskDesc, n.SlowDisk)
		}
	}
	if len(cluster.Nodes) >= minFaultTolerantNodes {
		ch <- prometheus.MustNewConstMetric(c.failureToleranceDesc, prometheus.GaugeValue, float64(cluster.FailureTolerance))
	}
}

// reachableShards reports for each shard whether it is usable from this process.
func (h *health) reachableShards(ctx context.Context) []bool {
	node, all := h.localStatus(ctx), make([]bool, h.shardCount)
	for i := range all {
		id := allocator.ShardID(i)
		outage, _ := h.outageReason(id, replicaOf(&node, id), nil)
		all[i] = outage == ""
	}
	return all
}
