package dashboards

import "stockade/router/diagnose"

// redThreshold returns the thresholds of a panel that turns red at a value.
func redThreshold(v float64) []Threshold { return []Threshold{{From: v, Color: red}} }

// singleQuery returns the queries of a panel that has only one.
func singleQuery(expr, legend string) []Query { return []Query{{Expr: expr, Legend: legend}} }

// instanceRateQuery returns the query of a panel that shows one rate for each running process.
func instanceRateQuery(rate string) []Query {
	return singleQuery(whileInstanceScraped(rate), "{{instance}}")
}

const shardLegend = "shard {{shard}}"

// shardQuery returns the query of a panel that has one line for each active shard.
func shardQuery(expr string) []Query { return singleQuery(activeOnly(expr), shardLegend) }

// withNodeID adds the label "node" to the series of each process. A process that reports no ID gets its address.
func withNodeID(series string) string {
	withAddress := `label_replace(` + series + `, "node", "$1", "instance", "(.+)")`
	return series + ` * on (instance) group_left (node) stockade_node_info or on (instance) ` + withAddress
}

// countingErrors sets CountsErrors in the queries of a panel, and returns them.
func countingErrors(queries []Query) []Query {
	for i := range queries {
		queries[i].CountsErrors = true
	}
	return queries
}

// quantileQueries returns the queries for the p50, p99 and p99.9 of a histogram.
func quantileQueries(buckets string) []Query {
	q := func(q, legend string) Query {
		return Query{Expr: "histogram_quantile(" + q + ", " + buckets + ")", Legend: legend}
	}
	return []Query{q("0.5", "p50"), q("0.99", "p99"), q("0.999", "p99.9")}
}

// orNamedZero completes an expression that has one series for each value of a label, but only while there is something
// to show. Otherwise, the result is a line at 0 named zeroName, so that the panel does not look like a failed scrape.
func orNamedZero(expr, label, zeroName string) string {
	return whileScraped(expr + ` or on () label_replace(vector(0), "` + label + `", "` + zeroName + `", "", "")`)
}

// queryOrZero returns the query of a panel that shows the result of orNamedZero. It omits the series that are 0, because
// the counters of many operations and error codes exist before their first use, and would fill the legend.
func queryOrZero(expr, label, zeroName string) []Query {
	return singleQuery(orNamedZero(`(`+expr+`) > 0`, label, zeroName), "{{"+label+"}}")
}

// totalQuery returns the query of a panel that combines values from the leaders of all shards.
func totalQuery(expr, legend string) []Query {
	return singleQuery(whileShardsHaveLeaders(expr), legend)
}

// All returns all dashboards.
func All() []Dashboard {
	return []Dashboard{flashSaleDashboard(), serviceDashboard(), shardsDashboard(), nodesDashboard()}
}

func serviceDashboard() Dashboard {
	unsuccessful := storefrontRequests.where(`code!="ok"`)
	return Dashboard{
		UID: "stockade-service", Title: "Stockade: service",
		Description: "Request rate, errors, latency, the bottleneck, saturation and event delivery.",
		Rows: []Row{
			{"Current state", []Panel{healthPanel(), alertsPanel()}},
			{"Requests", []Panel{
				{"Request rate", "Completed storefront requests per second, by operation. Each batch item counts as a request.", Graph, PerSecond,
					queryOrZero(storefrontRequests.sumBy("operation", rate), "operation", "no requests"), nil},
				{"Total requests", "Storefront requests and batch items in the selected time range, by operation.", Totals, Exact,
					queryOrZero(storefrontRequests.sumBy("operation", total), "operation", "no requests"), nil},
				{"Error rate", "Percentage of storefront requests that failed with a server error, excluding overload. The objective is 0.1%. Traffic below one request per second is counted as one request per second.", Graph, Ratio,
					countingErrors([]Query{
						{Expr: whileScraped(storefrontRequests.shareWithCodes(serverErrorCodes, rate)), Legend: "current"},
						{Expr: whileScraped(`stockade:request_error_ratio:rate5m`), Legend: "5 min"},
						{Expr: whileScraped(`stockade:request_error_ratio:rate1h`), Legend: "1 h"},
					}), redThreshold(0.001)},
				latencyPanel(),
				overallLatencyPanel(),
				{"Errors by code", "Storefront requests and batch items per second that did not succeed, by error code. See docs/errors.md for the codes.", Graph, PerSecond,
					countingErrors(queryOrZero(unsuccessful.sumBy("code", rate), "code", "no errors")), nil},
				{"Total errors", "Storefront requests and batch items that did not succeed in the selected time range, by error code.", Totals, Exact,
					countingErrors(queryOrZero(unsuccessful.sumBy("code", total), "code", "no errors")), nil},
			}},
			bottleneckRow(),
			{"Saturation", []Panel{
				{"Requests in flight", "HTTP requests that each node or router is currently serving.", Graph, Count, singleQuery(`stockade_http_in_flight`, "{{instance}}"), nil},
				{"Load shedding", "Percentage of storefront requests rejected with 503 overloaded.", Graph, Ratio,
					countingErrors(singleQuery(whileScraped(storefrontRequests.shareWithCodes("overloaded", rate)), "rejected")), redThreshold(0.01)},
				{"Rejections by limit", "Requests and batch items per second that each overload limit rejected. See docs/runbooks/StockadeShedding.md for the limits.", Graph, PerSecond,
					countingErrors(queryOrZero(`sum by (limit) (rate(stockade_overload_rejections_total[$__rate_interval]))`, "limit", "no rejections")), nil},
				{"Total rejections", "Requests and batch items that each overload limit rejected in the selected time range.", Totals, Exact,
					countingErrors(queryOrZero(`sum by (limit) `+total("stockade_overload_rejections_total"), "limit", "no rejections")), nil},
				{"Queued requests", "Average number of reads and new reservations that wait for the CPU time of each node or router. A request is rejected after one second.", Graph, Count,
					singleQuery(whileInstanceScraped(`rate(stockade_http_queue_wait_seconds_total[$__rate_interval])`), "{{instance}}"), nil},
				{"Waiting connections", "Average number of new connections whose TLS handshakes wait for the CPU time of each node or router.", Graph, Count,
					singleQuery(whileInstanceScraped(`sum by (instance) (rate(stockade_tls_handshake_wait_seconds_total[$__rate_interval]))`), "{{instance}}"), nil},
				{"Raft queue length", "Commands waiting to be added to a Raft log entry, by shard. A reservation is rejected if it would wait in this queue for more than 500 ms.", Graph, Count,
					shardQuery(`max by (shard) (stockade_raft_queue_commands)`), nil},
				{"Idempotent replays", "Retried requests per second that returned the stored result for their idempotency key.", Graph, PerSecond,
					singleQuery(whileScraped(`sum(rate(stockade_router_replays_total[$__rate_interval]))`), "replays"), nil},
				{"Request and response memory", "Used part of each process's memory budgets for medium requests, large requests and large responses. Small ones do not count.", Graph, Ratio,
					singleQuery(`stockade_http_body_memory_bytes / stockade_http_body_memory_limit_bytes`, "{{instance}} {{size}}"), redThreshold(1)},
			}},
			eventsRow(),
		},
	}
}

// eventsRow returns the panels for exporters and the event history. No query falls back to 0, because an exporter that
// reports nothing would then look up to date.
func eventsRow() Row {
	return Row{"Events", []Panel{
		{"Exporters up", "Event exporters that Prometheus can scrape, including those on standby. An exporter appears only if its target has the cluster label.", SingleStat, Count,
			singleQuery(`count(stockade_sink_behind_seconds)`, ""), nil},
		{"Missing exporters", "Event exporters that reported metrics in the last day, but do not now.", SingleStat, Count,
			singleQuery(`count(last_over_time(stockade_sink_behind_seconds[1d])) - (count(stockade_sink_behind_seconds) or vector(0))`, ""), redThreshold(1)},
		{"Exporters with gaps", "Running exporters that skipped events in the last day, because the cluster no longer retained them.", SingleStat, Count,
			singleQuery(`sum(time() - max_over_time(stockade_sink_last_gap_timestamp_seconds[1d]) < bool 86400 and stockade_sink_behind_seconds)`, ""), redThreshold(1)},
		{"Abandoned webhooks", "Events that the running exporters have stopped retrying since they started. They are saved in a file with the suffix .refused.", SingleStat, Count,
			singleQuery(`sum(stockade_sink_refused_events_total)`, ""), redThreshold(1)},
		{"History holes", "Ranges of events that replicas lack. Other replicas normally fill them within minutes.", SingleStat, Count,
			singleQuery(`sum(stockade_event_history_holes)`, ""), redThreshold(1)},
		{"Paused histories", "Nodes that store no event history, because their disk is low on space.", SingleStat, Count,
			singleQuery(`sum(stockade_event_history_paused)`, ""), redThreshold(1)},
		{"Export lag", "Age of the oldest event that each exporter has not delivered. A break in a line means that the exporter was down.", Graph, Seconds,
			singleQuery(`stockade_sink_behind_seconds`, "{{instance}}"), redThreshold(60)},
		{"Exported events", "Events per second that each exporter delivered to its destination.", Graph, PerSecond,
			instanceRateQuery(`rate(stockade_sink_events_total[$__rate_interval])`), nil},
		{"History age", "Age of the oldest event on each node's disk. A consumer that falls further behind misses events.", Graph, Seconds,
			singleQuery(`stockade_event_history_age_seconds`, "{{instance}}"), nil},
		{"History size", "Size of each node's event history on disk.", Graph, Bytes,
			singleQuery(`stockade_event_history_bytes`, "{{instance}}"), nil},
	}}
}

// electionsWon returns an expression for the elections of active shards that each node won in a window.
func electionsWon(window string) string {
	return `sum by (instance) (` + activeOnly(exactIncrease("stockade_shard_elections_won_total", window)) + `)`
}

func shardsDashboard() Dashboard {
	return Dashboard{
		UID: "stockade-shards", Title: "Stockade: shards and Raft",
		Description: "Shard leadership, commit latency, replication lag and snapshots.",
		Rows: []Row{
			{"Leadership", []Panel{
				healthPanel(),
				alertsPanel(),
				{"Leaderless shards", "Shards that have no leader ready to serve requests. A value above 0 indicates an outage if it lasts longer than an election (about half a second).", SingleStat, Count,
					singleQuery(`count(`+leaderlessShards+`) or 0 * `+anyProcess, ""), []Threshold{{From: 0, Color: green}, {From: 1, Color: red}}},
				{"Failure tolerance", "Number of additional node failures that every shard can tolerate. In a three-node cluster, the value is 0 while one node is down. Clusters of one or two nodes report no value.", SingleStat, Count,
					singleQuery(`min(stockade_failure_tolerance)`, ""), []Threshold{{From: 0, Color: red}, {From: 1, Color: green}}},
				{"Slow disks", "Nodes that avoid leading shards, because their disk is much slower than those of the other nodes.", SingleStat, Count,
					singleQuery(`sum(stockade_slow_disk)`, ""), redThreshold(1)},
				{"Full disks", "Nodes that have exited because their disk is full.", SingleStat, Count,
					singleQuery(`sum(max by (node) (stockade_node_fault{kind="disk_full"}))`, ""), redThreshold(1)},
				{"Lost data files", "Running nodes whose data files were removed or replaced. Take a backup before you stop or restart any node. See docs/runbooks/StockadeDataFilesLost.md.", SingleStat, Count,
					singleQuery(`sum(max by (node) (stockade_node_data_files_lost))`, ""), redThreshold(1)},
				{"Invariant violations", "Nodes that failed a consistency check, and exited instead of returning incorrect results. Must be 0.", SingleStat, Count,
					singleQuery(`sum(max by (node) (stockade_node_fault{kind="invariant"}))`, ""), redThreshold(1)},
				{"Leaders per node", "Number of active shards that each node leads. The leaders should be spread evenly.", Graph, Count,
					singleQuery(`sum by (instance) (`+activeOnly(`stockade_shard_ready`)+`)`, "{{instance}}"), nil},
				{"Elections won", "Elections of active shards that each node has just won. An election pauses the shard for about half a second.", Graph, Count,
					instanceRateQuery(electionsWon(zoomWindow)), nil},
				{"Total elections", "Elections of active shards that each node won in the selected time range.", Totals, Exact,
					queryOrZero(electionsWon(selectedRange), "instance", "none"), nil},
			}},
			{"Replication", []Panel{
				{"Commit latency", "Time from proposing a log entry until it is applied. This includes an fsync and a network round trip.", Graph, Seconds,
					quantileQueries(whileAnyShardHasLeader(`sum by (le) (rate(stockade_raft_commit_seconds_bucket[$__rate_interval]))`)), redThreshold(0.1)},
				{"Fsync latency", "p99 latency of fsync on each node's write-ahead log.", Graph, Seconds,
					instanceRateQuery(`histogram_quantile(0.99, sum by (le, instance) (rate(stockade_log_sync_seconds_bucket[$__rate_interval])))`), redThreshold(diagnose.SlowWriteSeconds)},
				{"Typical fsync latency", "Recent typical duration of each node's fsyncs, including those of votes. Unlike the p99, it stays current while a node is idle or an fsync hangs.", Graph, Seconds,
					singleQuery(`stockade_fsync_latency_seconds`, "{{instance}}"), redThreshold(diagnose.SlowFsync.Seconds())},
				{"Commands per log entry", "Average number of commands in a Raft log entry. Under load, the leader batches more commands into each entry.", Graph, Count,
					shardQuery(`sum by (shard) (rate(stockade_raft_batch_commands_sum[$__rate_interval])) / sum by (shard) (rate(stockade_raft_batch_commands_count[$__rate_interval])) and on (shard) stockade_shard_ready == 1`), nil},
				{"Follower lag", "Entries in the leader's log that each follower has not acknowledged.", Graph, Count,
					singleQuery(activeOnly(`max by (shard, peer) (stockade_shard_follower_lag_entries)`), "shard {{shard}} on {{peer}}"), redThreshold(diagnose.MaxReplicaLag)},
				{"Snapshots written", "Snapshots that each node has just written, including snapshots received from a leader.", Graph, Count,
					instanceRateQuery(`sum by (instance) ` + exactIncrease("stockade_snapshots_written_total", zoomWindow)), nil},
				{"Snapshot size", "Size of each shard's latest snapshot. It grows with the number of SKUs and retained reservations.", Graph, Bytes, shardQuery(`max by (shard) (stockade_snapshot_size_bytes)`), nil},
			}},
		},
	}
}

func nodesDashboard() Dashboard {
	return Dashboard{
		UID: "stockade-nodes", Title: "Stockade: nodes",
		Description: "Resource usage of nodes and routers, and the connections between them.",
		Rows: []Row{
			{"Processes", []Panel{
				healthPanel(),
				alertsPanel(),
				{"Processes up", "Number of nodes, routers and exporters that Prometheus can scrape.", SingleStat, Count, singleQuery(`count(stockade_build_info)`, ""), nil},
				{"Versions", "The Stockade version that each process is running.", Table, Count, singleQuery(`max by (instance, node, version) (`+withNodeID(`stockade_build_info`)+`)`, ""), nil},
				{"CPU usage", "CPU usage of each process, in cores. A process can be fully busy long before its limit, so use the Bottleneck row of the Service dashboard to decide what to add.", Graph, Count, instanceRateQuery(`rate(process_cpu_seconds_total{job="stockade"}[$__rate_interval])`), nil},
				{"Memory usage", "Resident memory of each process.", Graph, Bytes, singleQuery(`process_resident_memory_bytes{job="stockade"}`, "{{instance}}"), nil},
				memoryLimitPanel(),
				{"Live heap", "Size of each process's heap after its last garbage collection. Unlike resident memory, it omits the memory that Go has not released yet, so steady growth means more data or a leak.", Graph, Bytes,
					singleQuery(`go_gc_heap_live_bytes{job="stockade"}`, "{{instance}}"), nil},
				{"Open files", "Open file descriptors of each process, as a percentage of its limit.", Graph, Ratio,
					singleQuery(`process_open_fds{job="stockade"} / process_max_fds{job="stockade"}`, "{{instance}}"), redThreshold(0.8)},
				{"Disk usage", "Used space on the file system that contains each node's data directory. A node exits if its disk fills up.", Graph, Ratio,
					singleQuery(`1 - stockade_data_free_bytes / stockade_data_size_bytes`, "{{instance}}"), redThreshold(1 - diagnose.MinDiskFreeRatio)},
				{"Goroutines", "Goroutines in each process. The number grows with open connections and waiting requests.", Graph, Count, singleQuery(`go_goroutines{job="stockade"}`, "{{instance}}"), nil},
			}},
			{"Network and clocks", []Panel{
				{"Round-trip time", "Round-trip time of a small status request from one node to another.", Graph, Seconds, singleQuery(withNodeID(`stockade_peer_round_trip_seconds`), "{{node}} to {{peer}}"), nil},
				{"Round trip to a quorum", "Round-trip time within which each node reaches a majority of the nodes. Every write waits for this round trip. A node has no value while it lacks a quorum or is the only node. See docs/operations/sizing.md for the supported limits.", Graph, Seconds,
					singleQuery(`stockade_majority_round_trip_seconds > 0`, "{{instance}}"), redThreshold(diagnose.MaxRoundTrip.Seconds())},
				{"Clock offset", "Difference between the wall clocks of two nodes. Clock skew cannot cause overselling, but it can shift reservation expiry and sale windows.", Graph, Seconds,
					singleQuery(withNodeID(`abs(stockade_peer_clock_offset_seconds)`), "{{node}} to {{peer}}"), redThreshold(diagnose.MaxClockSkew.Seconds())},
				{"Shard time lag", "How far each shard's time is behind the clocks of a majority of the nodes. Sales open and end late by this much. See docs/runbooks/StockadeShardTimeLags.md.", Graph, Seconds,
					shardQuery(`max by (shard) (stockade_shard_time_lag_seconds)`), redThreshold(diagnose.MaxShardTimeLag.Seconds())},
				{"Peers that cannot be dialed", "Connected nodes to which each node cannot open connections of its own. See docs/runbooks/StockadeCannotConnect.md.", Graph, Count,
					singleQuery(`sum by (instance) (stockade_peer_undialable)`, "{{instance}}"), redThreshold(1)},
				{"Unresponsive gossip members", "Number of nodes and routers that each process considers dead because they do not respond to gossip.", Graph, Count,
					singleQuery(`sum by (instance) (stockade_gossip_members{state="dead"})`, "{{instance}}"), redThreshold(1)},
				{"Broken peer connections", "Connections from each process to nodes that have just broken.", Graph, Count,
					queryOrZero(whileInstanceScraped(`sum by (instance) `+exactIncrease(`stockade_rpc_connects_total{result="broken"}`, zoomWindow)), "instance", "none"), nil},
			}},
		},
	}
}
