package dashboards

// These constants are the delays, in seconds, from which more capacity helps. Both delays stay near 0 until a process
// approaches its limit, and rise steeply beyond it. A slower machine reaches the thresholds somewhat earlier. CPU usage
// cannot serve as the sign, because a process works in smaller batches at a lower load, and is fully busy at a third of
// its capacity. docs/operations/scaling.md has the measurements.
const (
	httpDelayThreshold   = 0.0005
	leaderDelayThreshold = 0.003
)

// diskAndNetworkDelay is the part of a commit that more CPU time cannot shorten. A commit needs one fsync and one round
// trip, and can wait as long again behind the barrier of a read. The medians leave out a busy leader, which notices the
// end of its fsyncs late.
func diskAndNetworkDelay() string {
	fsync := whileInstanceScraped(meanDuration("stockade_log_sync_seconds", "instance"))
	return `2 * (quantile(0.5, ` + fsync + `) + quantile(0.5, stockade_majority_round_trip_seconds))`
}

// httpDelay is the average time that a request waits for the CPU time of the process that receives it.
func httpDelay() string {
	waited := `sum by (instance) (rate(stockade_http_queue_wait_seconds_total[$__rate_interval]))`
	return waited + ` / (sum by (instance) (rate(stockade_http_requests_total[$__rate_interval])) > 0)`
}

// leaderDelay is the part of each shard's average commit that the disks and the network do not explain.
func leaderDelay() string {
	commit := meanDuration("stockade_raft_commit_seconds", "shard")
	excess := `clamp_min(` + commit + ` - on () group_left () ` + diskAndNetworkDelay() + `, 0)`
	return excess + ` and on (shard) stockade_shard_ready == 1`
}

// meanDuration returns an expression for the average of a histogram, for each value of a label that has observations.
func meanDuration(histogram, label string) string {
	sum := func(suffix string) string { return `sum by (` + label + `) (` + rate(histogram+suffix) + `)` }
	return sum("_sum") + ` / (` + sum("_count") + ` > 0)`
}

// bottleneckRow returns the panels that show which machines to add, in the order in which to add them.
func bottleneckRow() Row {
	return Row{"Bottleneck", []Panel{
		{"HTTP delay", "Average time that a request waits for the CPU time of the node or router that receives it. If a line stays above the red threshold, add standalone routers. See docs/operations/scaling.md.", Graph, Seconds,
			instanceRateQuery(httpDelay()), redThreshold(httpDelayThreshold)},
		{"Leader delay", "Average time that a commit takes beyond the disk and network delay. If a line stays above the red threshold, first move HTTP requests from the leader to routers, then give the nodes more cores, and only then activate more shards. See docs/operations/scaling.md.", Graph, Seconds,
			shardQuery(leaderDelay()), redThreshold(leaderDelayThreshold)},
		{"Disk and network delay", "Time that a commit can wait for disks and the network, which is two fsyncs and two round trips. If it exceeds the other two delays, only faster disks or a shorter round trip make writes much faster.", Graph, Seconds,
			singleQuery(diskAndNetworkDelay(), "disks and network"), nil},
	}}
}
