package dashboards

import (
	"fmt"
	"testing"
)

// clusterDelays describes a cluster with the leader a, the followers b and c, and the router r. Times are in
// milliseconds.
type clusterDelays struct {
	queueWait, commit, leaderFsync, followerFsync, roundTrip float64
}

// series returns the metrics of the cluster, which has 1,000 requests, commits and fsyncs per second.
func (d clusterDelays) series() map[string]string {
	const count = "0+10000x6"
	total := func(millis float64) string { return fmt.Sprintf("0+%gx6", 10*millis) }
	input := map[string]string{
		`stockade_build_info{instance="r"}`:                              alwaysOne,
		`stockade_http_queue_wait_seconds_total{instance="r"}`:           total(d.queueWait),
		`stockade_http_requests_total{instance="r",operation="reserve"}`: count,
		`stockade_shard_ready{instance="a",shard="0"}`:                   alwaysOne,
		`stockade_raft_commit_seconds_sum{instance="a",shard="0"}`:       total(d.commit),
		`stockade_raft_commit_seconds_count{instance="a",shard="0"}`:     count,
		// An inactive shard has a leader, but no commits.
		`stockade_shard_ready{instance="b",shard="1"}`:               alwaysOne,
		`stockade_raft_commit_seconds_sum{instance="b",shard="1"}`:   alwaysZero,
		`stockade_raft_commit_seconds_count{instance="b",shard="1"}`: alwaysZero,
	}
	for node, fsync := range map[string]float64{"a": d.leaderFsync, "b": d.followerFsync, "c": d.followerFsync} {
		labels := fmt.Sprintf("{instance=%q}", node)
		input["stockade_build_info"+labels] = alwaysOne
		input["stockade_log_sync_seconds_sum"+labels] = total(fsync)
		input["stockade_log_sync_seconds_count"+labels] = count
		input["stockade_majority_round_trip_seconds"+labels] = fmt.Sprintf("%gx6", d.roundTrip/1000)
	}
	return input
}

// TestBottleneckPanelsTellCausesApart checks that a delay exceeds its threshold only for its own cause. The cases are
// rounded measurements.
func TestBottleneckPanelsTellCausesApart(t *testing.T) {
	for name, c := range map[string]struct {
		delays                   clusterDelays
		isHTTPHigh, isLeaderHigh bool
		diskAndNetworkMillis     float64
	}{
		"busy leader at 70% of its capacity": {clusterDelays{0, 2.8, 1.9, 1, 0}, false, false, 2},
		"router at its limit":                {clusterDelays{0.6, 1.5, 1.4, 1, 0}, true, false, 2},
		"leader at its limit":                {clusterDelays{0.3, 17, 9, 1, 0}, false, true, 2},
		"slow disks":                         {clusterDelays{0, 22, 10, 10, 0}, false, false, 20},
		"slow network":                       {clusterDelays{0, 17, 1, 1, 10}, false, false, 22},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			isHigh := func(title string) string {
				return fmt.Sprintf("(%s) > bool %g", queryOf(t, title), panelNamed(t, title).Thresholds[0].From)
			}
			asSample := map[bool]float64{true: 1}
			checkQueries(t, c.delays.series(), map[string]samples{
				isHigh("HTTP delay"):   {`{instance="r"}`: asSample[c.isHTTPHigh]},
				isHigh("Leader delay"): {`{shard="0"}`: asSample[c.isLeaderHigh]},
				"round(1000 * " + queryOf(t, "Disk and network delay") + ")": {"{}": c.diskAndNetworkMillis},
			})
		})
	}
}
