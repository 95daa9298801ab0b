package dashboards

import (
	"fmt"
	"strings"
)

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

// These constants are the values of the health tile, from the worst state to the best.
const (
	unreachable = iota
	outage
	failing
	salesStopped
	criticalAlert
	degraded
	healthy
)

// firingAlerts selects Stockade's firing alerts whose severity matches a pattern.
func firingAlerts(severity string) string {
	return `ALERTS{alertname=~"Stockade.+",alertstate="firing",severity=~"` + severity + `"}`
}

// failingReservations returns an expression that has a result while more than 5% of the reservation requests fail. The
// alerts are not enough, because they wait before they fire, and because successful page views dilute their ratios.
func failingReservations() string {
	lastMinute := func(counter string) string { return `rate(` + counter + `[1m])` }
	return reservationRequests.shareWithCodes(serverErrorCodes+"|overloaded", lastMinute) + ` > 0.05`
}

// healthPanel returns the tile that starts every dashboard. Its query returns the first state that applies.
func healthPanel() Panel {
	state := func(value int, signs ...string) string {
		return fmt.Sprintf("%d * group(%s)", value, strings.Join(signs, " or "))
	}
	states := []string{
		state(outage, activeOnly(leaderlessShards+` or `+shardsCutOffFromRouters)),
		state(failing, failingReservations()),
		// Only leaders count, because a replica that is cut off does not learn that sales have resumed.
		state(salesStopped, `stockade_shard_sales_stopped == 1 and stockade_shard_ready == 1`),
		state(criticalAlert, firingAlerts("critical")),
		state(degraded, firingAlerts(".+"), degradations, activeOnly(`stockade_shard_reachable == 0`)),
		state(healthy, anyProcess),
	}
	return Panel{
		Title: "Health",
		Description: "The tile shows the first state that applies. Unreachable: Prometheus cannot scrape any node or router. " +
			"Outage: an active shard has no leader, or no standalone router can reach its leader. " +
			"Failing: more than 5% of the last minute's reservation requests got a server error or were rejected because of overload. " +
			"Sales stopped: an operator has stopped all sales. Critical alert: see the firing alerts. " +
			"Degraded: a warning is firing, a process has failed or is cut off, a node has lost data files, " +
			"a measurement is failing, or the cluster cannot tolerate another node failure. " +
			"For details, run stockade doctor.",
		Kind:    SingleStat,
		Unit:    Exact,
		Queries: singleQuery(fmt.Sprintf("%s or vector(%d)", whileScraped(strings.Join(states, " or ")), unreachable), ""),
		Thresholds: []Threshold{
			{unreachable, red, "Unreachable"},
			{outage, red, "Outage"},
			{failing, red, "Failing"},
			{salesStopped, red, "Sales stopped"},
			{criticalAlert, red, "Critical alert"},
			{degraded, orange, "Degraded"},
			{healthy, green, "Healthy"},
		},
	}
}

// alertsPanel returns the table beside the health tile. The series of an alert lacks its annotations, so the query
// derives the runbook from the alert's name.
func alertsPanel() Panel {
	alerts := `group by (alertname, severity, instance, node, shard) (` + firingAlerts(".+") + `)`
	withRunbooks := `label_replace(` + alerts + `, "runbook", "docs/runbooks/$1.md", "alertname", "(.+)")`
	return Panel{
		Title:       "Firing alerts",
		Description: "Alerts that are firing now, with the critical ones first. The manual in the console contains the runbooks.",
		Kind:        Table,
		Unit:        Exact,
		Queries:     singleQuery(withRunbooks+` or on () label_replace(`+anyProcess+`, "alertname", "none", "", "")`, ""),
	}
}
