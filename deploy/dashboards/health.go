package dashboards

// These PromQL expressions select the signs of an outage. They return no series while the cluster is healthy.
const (
	// shardsWithoutScrapedLeader includes shards whose replicas are all down, because every process reports which shards
	// it reaches.
	shardsWithoutScrapedLeader = `(max by (shard) (stockade_shard_ready) or 0 * max by (shard) (stockade_shard_reachable)) == 0`
	// leaderlessShards omits a shard if all its scraped replicas reach a leader.
	leaderlessShards = shardsWithoutScrapedLeader +
		` unless min by (shard) (stockade_shard_reachable and on (instance, shard) stockade_shard_ready) == 1`
	// shardsCutOffFromRouters selects the shards that no standalone router can reach. A router has no replica and no data
	// directory.
	shardsCutOffFromRouters = `max by (shard) (stockade_shard_reachable unless on (instance) (stockade_shard_ready or stockade_data_size_bytes)) == 0`
	// degradations selects problems that do not stop sales.
	degradations = `stockade_failure_tolerance == 0 or stockade_node_fault == 1` +
		` or stockade_node_data_files_lost == 1 or stockade_peer_undialable == 1 or ` + failedMeasurements + ` or ` + stoppedProcesses
	// failedMeasurements selects the gauges that are NaN, which is the only value that differs from itself.
	failedMeasurements = `stockade_failure_tolerance != stockade_failure_tolerance or stockade_data_size_bytes != stockade_data_size_bytes`
	// stoppedProcesses selects the nodes and routers that Prometheus cannot scrape, as long as it can scrape another.
	stoppedProcesses = `(up{job="stockade"} == 0 and on () ` + anyProcess + `)`
)

// anyProcess is a PromQL expression that returns 1 while Prometheus can scrape a node or router, and otherwise nothing.
const anyProcess = `group(stockade_shard_reachable)`

// activeOnly removes inactive shards from the result of an expression.
func activeOnly(shards string) string {
	return `(` + shards + `) unless on (shard) min by (shard) (stockade_shard_idle) == 1`
}

// whileShardsHaveLeaders hides a total while an active shard has no scraped leader. Only leaders report stock, so a
// partial total would look like a sellout.
func whileShardsHaveLeaders(total string) string {
	return `(` + total + `) and on () stockade_shard_ready == 1 unless on () (` + activeOnly(shardsWithoutScrapedLeader) + `)`
}

// whileScraped hides a rate while no node or router responds. The rate would otherwise keep its last value for the
// length of its range.
func whileScraped(rate string) string { return `(` + rate + `) and on () ` + anyProcess }

// whileInstanceScraped hides the rate of each process that does not respond, for the same reason as whileScraped.
func whileInstanceScraped(rate string) string {
	return `(` + rate + `) and on (instance) stockade_build_info`
}

// whileAnyShardHasLeader hides a rate of commits while no shard can commit.
func whileAnyShardHasLeader(rate string) string {
	return `(` + rate + `) and on () stockade_shard_ready == 1`
}

// healthPanel returns the tile that starts every dashboard. Its query returns the first state that applies.
func healthPanel() Panel {
	return Panel{
		Title: "Health",
		Description: "Unreachable: Prometheus cannot scrape any node or router. Outage: an active shard has no reachable leader. " +
			"Degraded: sales continue, but a process has failed, is cut off or has lost data files, a measurement is failing, or the cluster cannot tolerate another node failure. " +
			"For details, run stockade doctor.",
		Kind: SingleStat,
		Unit: Exact,
		Queries: singleQuery(`1 * group(`+activeOnly(leaderlessShards+` or `+shardsCutOffFromRouters)+`)`+
			` or 2 * group(`+degradations+` or `+activeOnly(`stockade_shard_reachable == 0`)+`) or 3 * `+anyProcess+` or vector(0)`, ""),
		Thresholds: []Threshold{{0, red, "Unreachable"}, {1, red, "Outage"}, {2, orange, "Degraded"}, {3, green, "Healthy"}},
	}
}
