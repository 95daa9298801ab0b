package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/problems"
	"stockade/shard/shardrpc"
)

// healthyClusterJSON is the response to GET /v1/cluster for three healthy nodes.
const healthyClusterJSON = `{"cluster_id": "c", "failure_tolerance": 1, "nodes": [
	{"id": "a", "http": "10.0.0.1:8400", "ops": "10.0.0.1:8401", "peer": "10.0.0.1:8402", "alive": true, "version": "1.0.0",
		"disk_free_bytes": 40000000000, "disk_total_bytes": 100000000000, "round_trip_ms": 1},
	{"id": "b", "http": "10.0.0.2:8400", "ops": "10.0.0.2:8401", "peer": "10.0.0.2:8402", "alive": true, "version": "1.0.0",
		"disk_free_bytes": 40000000000, "disk_total_bytes": 100000000000, "round_trip_ms": 1},
	{"id": "c", "http": "10.0.0.3:8400", "ops": "10.0.0.3:8401", "peer": "10.0.0.3:8402", "alive": true, "version": "1.0.0",
		"disk_free_bytes": 40000000000, "disk_total_bytes": 100000000000, "round_trip_ms": 1}],
	"shards": [
	{"shard": 0, "leader": "a", "voters": ["a", "b", "c"], "commit_index": 9000, "time_lag_seconds": 0.1, "replicas": [
		{"node": "a", "applied_index": 9000, "applied": 8000, "hash": "01"}, {"node": "b", "applied_index": 9000, "applied": 8000, "hash": "01"},
		{"node": "c", "applied_index": 8999, "applied": 7999, "hash": "02"}]},
	{"shard": 1, "leader": "b", "voters": ["a", "b", "c"], "commit_index": 7, "time_lag_seconds": 0, "replicas": [{"node": "a"}, {"node": "b"}, {"node": "c"}]}]}`

// healthyMetrics is an excerpt from the /metrics of a healthy node.
const healthyMetrics = `
# TYPE process_open_fds gauge
process_open_fds 60
# TYPE process_max_fds gauge
process_max_fds 65536
# TYPE process_start_time_seconds gauge
process_start_time_seconds 1e+09
# TYPE stockade_certificate_end_timestamp_seconds gauge
stockade_certificate_end_timestamp_seconds 4e+09
# TYPE stockade_backup_timestamp_seconds gauge
stockade_backup_timestamp_seconds 4e+09
# TYPE go_gc_gomemlimit_bytes gauge
go_gc_gomemlimit_bytes 4e+09
# TYPE stockade_shard_time_lag_seconds gauge
stockade_shard_time_lag_seconds{shard="0"} 0.1
# TYPE stockade_memory_used_ratio gauge
stockade_memory_used_ratio 0.5
# TYPE stockade_invariant_violations_total counter
stockade_invariant_violations_total{shard="0"} 0
stockade_invariant_violations_total{shard="1"} 0
# TYPE stockade_peer_clock_offset_seconds gauge
stockade_peer_clock_offset_seconds{peer="a"} 0.001
stockade_peer_clock_offset_seconds{peer="c"} 0.002
# TYPE stockade_log_write_seconds histogram
stockade_log_write_seconds_bucket{le="0.01"} 4000
stockade_log_write_seconds_bucket{le="0.1"} 4990
stockade_log_write_seconds_bucket{le="+Inf"} 5000
stockade_log_write_seconds_sum 10
stockade_log_write_seconds_count 5000
`

// healthyObservations returns the observations of a healthy three-node cluster.
func healthyObservations(t *testing.T) *observations {
	t.Helper()
	o := new(observations)
	read := func(into *api.Cluster) {
		if err := json.Unmarshal([]byte(healthyClusterJSON), into); err != nil {
			t.Fatal(err)
		}
	}
	read(&o.cluster)
	for _, n := range o.cluster.Nodes {
		report := nodeReport{Node: n, readiness: api.Readiness{Shards: []api.ShardReadiness{{Shard: 0, Ready: true}, {Shard: 1, Ready: true}}}}
		read(&report.clusterView)
		report.metrics = readMetrics(t, healthyMetrics)
		o.nodes = append(o.nodes, report)
	}
	return o
}

func readMetrics(t *testing.T, text string) metrics {
	t.Helper()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	m, err := parser.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// leadShards replaces the shards of a healthy cluster with one shard for each given leader.
func leadShards(o *observations, leaders ...string) {
	o.cluster.Shards = nil
	for i, leader := range leaders {
		o.cluster.Shards = append(o.cluster.Shards, api.Shard{Shard: i, Leader: &leader, Voters: []string{"a", "b", "c"}})
	}
}

// TestStartingNodeCannotTakeOver checks that doctor does not count on a node that is still loading its data. An
// operator might otherwise restart the next node.
func TestStartingNodeCannotTakeOver(t *testing.T) {
	o := healthyObservations(t)
	o.cluster.Nodes[2].Alive = false
	o.nodes[0].clusterView.Nodes[2].Alive = false
	o.nodes[1].clusterView.Nodes[2].Alive = false
	starting := new(admin.Problem)
	starting.Code = problems.NotReady
	o.nodes[2] = nodeReport{Node: o.cluster.Nodes[2], adminPortErr: starting}
	o.mergeNodeViews()
	if !o.cluster.Nodes[2].Alive || o.cluster.FailureTolerance != 0 {
		t.Errorf("the cluster is %+v, want node c to be alive and no failure to be tolerated", o.cluster)
	}
}

// TestChecks introduces one problem at a time into a healthy cluster, and checks the findings.
func TestChecks(t *testing.T) {
	refused := errors.New("connection refused")
	metric := func(node int, was, is string) func(*observations) {
		return func(o *observations) {
			if !strings.Contains(healthyMetrics, was) {
				t.Fatalf("healthyMetrics does not contain %s", was)
			}
			o.nodes[node].metrics = readMetrics(t, strings.Replace(healthyMetrics, was, is, 1))
		}
	}
	router := func(change func(*routerReport)) func(*observations) {
		return func(o *observations) {
			o.cluster.Routers = []api.Router{{ID: "r1", Alive: true, Version: "1.0.0"}}
			o.routers = []routerReport{{Router: o.cluster.Routers[0], metrics: readMetrics(t, healthyMetrics)}}
			change(&o.routers[0])
		}
	}
	tokenExpiresIn := func(perNode ...time.Duration) func(*observations) {
		return func(o *observations) {
			const series = "# TYPE stockade_token_expiry_timestamp_seconds gauge\nstockade_token_expiry_timestamp_seconds{token=\"shop\"} %d\n"
			for i, remaining := range perNode {
				o.nodes[i].metrics = readMetrics(t, healthyMetrics+fmt.Sprintf(series, time.Now().Add(remaining).Unix()))
			}
		}
	}
	for name, tc := range map[string]struct {
		change func(*observations)
		// The level, the check and the start of the message of each finding that is not ok.
		want []string
	}{
		"nothing": {func(*observations) {}, nil},
		"node down": {func(o *observations) {
			o.nodes[2].adminPortErr, o.nodes[2].Alive, o.cluster.Nodes[2].Alive, o.cluster.FailureTolerance = refused, false, false, 0
		}, []string{"problem nodes Sales continue, but node c is down (c: connection refused)"}},
		"node starting": {func(o *observations) {
			o.nodes[2].adminPortErr, o.nodes[2].Alive = &admin.Problem{Problem: api.Problem{Code: problems.NotReady}}, false
		}, []string{"warning nodes node c is starting"}},
		"port closed here": {func(o *observations) { o.nodes[2].adminPortErr = refused }, []string{"warning nodes node c is running, but its admin port"}},
		"port closed between two": {func(o *observations) { o.nodes[0].clusterView.Nodes[1].Alive = false },
			[]string{"problem nodes node b is running, but its peer port 10.0.0.2:8402 is unreachable from a"}},
		"cut between two, seen from one": {func(o *observations) {
			o.cluster.Nodes[1].Alive, o.nodes[1].Alive, o.nodes[1].adminPortErr, o.cluster.FailureTolerance = false, false, refused, 0
			o.nodes[0].clusterView.Nodes[1].Alive, o.cluster.Shards[1].Leader, o.nodes[1].clusterView = false, nil, api.Cluster{}
			o.mergeNodeViews()
		}, []string{"problem nodes node b is running but is unreachable from a and from this machine"}},
		"data port closed": {func(o *observations) { o.nodes[1].dataPortErr = refused }, []string{"warning nodes the data port of node b"}},
		"lag": {func(o *observations) { o.cluster.Shards[0].Replicas[1].AppliedIndex = 100 },
			[]string{"warning replicas Sales continue, but node b is too far behind to take over from another node: it has 8900 unapplied log entries"}},
		"rebuilt": {func(o *observations) {
			o.nodes[2].readiness.Shards[0] = api.ShardReadiness{Shard: 0, Missing: "it is being rebuilt", Since: 1}
		},
			[]string{"warning replicas the replica of shard 0 on node c is not ready: it is being rebuilt"}},
		"one leads all": {func(o *observations) { o.cluster.Shards[1].Leader = o.cluster.Shards[0].Leader },
			[]string{"warning shards shard leadership is unbalanced: a leads 2, b leads 0, c leads 0"}},
		"invariant":    {metric(1, `violations_total{shard="1"} 0`, `violations_total{shard="1"} 1`), []string{"problem invariants node b detected an invariant violation"}},
		"clock ahead":  {metric(1, `{peer="c"} 0.002`, `{peer="c"} 0.8`), []string{"warning clocks the clock on node c is 0.8 s ahead of the clock on node b"}},
		"clock behind": {metric(1, `{peer="c"} 0.002`, `{peer="c"} -7`), []string{"warning clocks the clock on node b is 7.0 s ahead of the clock on node c"}},
		"disk full": {func(o *observations) { o.cluster.Nodes[0].DiskFreeBytes = 4e9 },
			[]string{"warning disks Sales continue, but the disk of node a is almost full: 4.00 GB of 100 GB free"}},
		"disk slow":             {func(o *observations) { o.cluster.Nodes[2].FsyncMS = 60 }, []string{"warning disks Sales continue, but a disk is slow"}},
		"disk slow in the past": {metric(0, "4990", "4000"), nil},
		"pinned leaders": {func(o *observations) {
			leadShards(o, "a", "a")
			o.cluster.Shards[0].PinnedLeader, o.cluster.Shards[1].PinnedLeader = "a", "a"
		}, nil},
		"pinned leaders that are balanced": {func(o *observations) {
			leadShards(o, "a", "a", "b", "b", "c", "c")
			o.cluster.Shards[0].PinnedLeader, o.cluster.Shards[1].PinnedLeader = "a", "a"
		}, nil},
		"a pinned leader beside one that could move": {func(o *observations) {
			leadShards(o, "a", "a", "b")
			o.cluster.Shards[0].PinnedLeader = "a"
		}, []string{"warning shards shard leadership is unbalanced: a leads 2, b leads 1, c leads 0"}},
		"sales stopped":      {func(o *observations) { o.cluster.SalesStopped = &api.Sales{Stopped: true} }, []string{"warning sales all sales are stopped"}},
		"healthy router":     {router(func(*routerReport) {}), nil},
		"router unreachable": {router(func(r *routerReport) { r.adminPortErr = refused }), []string{"warning routers the admin port of router r1"}},
		"router cut off": {router(func(r *routerReport) { r.readiness.Shards = []api.ShardReadiness{{Shard: 1}} }),
			[]string{"problem routers requests through router r1 fail: it cannot reach the leader of shard 1"}},
		"router memory": {router(func(r *routerReport) {
			r.metrics = readMetrics(t, "# TYPE go_gc_gomemlimit_bytes gauge\ngo_gc_gomemlimit_bytes 1e9\n"+
				"# TYPE process_resident_memory_bytes gauge\nprocess_resident_memory_bytes 9.5e8\n")
		}), []string{"warning routers router r1 is using 950 MB of its memory limit of 1.00 GB"}},
		"router certificate": {router(func(r *routerReport) {
			r.metrics = readMetrics(t, strings.Replace(healthyMetrics, "4e+09", "1e+09", 1))
		}),
			[]string{"problem certs a certificate used by router r1"}},
		"data directory without space": {func(o *observations) { o.machine = machineInfo{dataDir: "/data", dataDirErr: syscall.ENOSPC} },
			[]string{"problem data-dir the disk for /data is full"}},
		"few files":                        {metric(0, "65536", "1024"), []string{"warning files node a has 60 open files, and its limit is 1024"}},
		"certificate":                      {metric(0, "4e+09", "1e+09"), []string{"problem certs a certificate used by node a is valid only until 2001-09-09"}},
		"token expires soon":               {tokenExpiresIn(time.Hour), []string{"warning tokens the API token shop expires at "}},
		"token has expired":                {tokenExpiresIn(-time.Hour), []string{"warning tokens the API token shop expired at "}},
		"token renewed, but one node lags": {tokenExpiresIn(time.Hour, 90*24*time.Hour), nil},
		"old backup": {func(o *observations) {
			for i, at := range []string{"1.1e+09", "1.2e+09", "0"} {
				o.nodes[i].metrics = readMetrics(t, strings.Replace(healthyMetrics, "backup_timestamp_seconds 4e+09", "backup_timestamp_seconds "+at, 1))
			}
		}, []string{"warning backups the last backup was taken "}},
		"no backup": {func(o *observations) {
			for i := range o.nodes {
				o.nodes[i].metrics = readMetrics(t, strings.Replace(healthyMetrics, "backup_timestamp_seconds 4e+09", "backup_timestamp_seconds 0", 1))
			}
		}, []string{"warning backups no backup has been taken"}},
		"many files": {metric(0, "open_fds 60", "open_fds 60000"), []string{"warning files node a has 60000 open files"}},
		"little memory": {func(o *observations) { o.machine = machineInfo{memoryBytes: 16e9, freeMemoryBytes: 1e9} },
			[]string{"warning machine this machine has 1.00 GB of 16.0 GB of memory available"}},
		"memory of the machine not measured": {func(o *observations) { o.machine.memoryErr = os.ErrPermission },
			[]string{"warning machine cannot measure the memory of this machine: permission denied"}},
		"disk not measured": {func(o *observations) { o.cluster.Nodes[1].DiskError = "input/output error" },
			[]string{"warning disks Sales continue, but node b cannot measure the disk of its data directory: input/output error"}},
		"open files not measured": {metric(0, "process_open_fds 60", ""), []string{"warning files a measurement failed on node a"}},
		"no memory limit": {metric(0, "gomemlimit_bytes 4e+09", "gomemlimit_bytes 9.223372036854776e+18"),
			[]string{"warning memory a measurement failed on node a: its memory limit is unknown"}},
		"lost files": {func(o *observations) { o.cluster.Nodes[2].LostFiles = "the log was removed" },
			[]string{"problem data-files Sales continue, but node c has lost data files (the log was removed)"}},
		"directory removed": {func(o *observations) {
			o.cluster.Nodes[2].LostFiles, o.cluster.Nodes[2].DiskError = "it was removed", "no such directory"
			leadShards(o, "a", "a", "b", "b") // The node cannot lead, so leadership is not unbalanced.
		}, []string{"problem data-files Sales continue, but node c", "warning disks Sales continue, but node c cannot measure"}},
		"shard time lags": {func(o *observations) { o.cluster.Shards[1].TimeLagSeconds = new(90.0) },
			[]string{"warning shard-time Sales open and end late: the time of shard 1 is up to 1m30s behind"}},
		"shard time not measured": {metric(0, `lag_seconds{shard="0"} 0.1`, `lag_seconds{shard="0"} NaN`),
			[]string{"warning shard-time a measurement failed on node a"}},
		"clocks not measured": {func(o *observations) { delete(o.nodes[1].metrics, "stockade_peer_clock_offset_seconds") },
			[]string{"warning clocks a measurement failed on node b"}},
		"round trip not measured": {func(o *observations) { o.cluster.Nodes[1].RoundTripMS = 0 },
			[]string{"warning network a measurement failed on node b"}},
		"peers not measured yet": {func(o *observations) {
			delete(o.nodes[1].metrics, "stockade_peer_clock_offset_seconds")
			o.cluster.Nodes[1].StartedAt, o.cluster.Nodes[1].RoundTripMS = api.TimeOf(time.Now()), 0
		}, nil},
		"interrupted restore": {func(o *observations) {
			o.cluster.Shards[0].Restoring = true
			o.cluster.Shards[0].CommitIndex += 9000
			o.cluster.Shards[0].Replicas[0].AppliedIndex += 9000
			o.nodes[0].readiness.Shards = []api.ShardReadiness{{Missing: "a restore is in progress"}}
		}, []string{"problem shards Sales are unavailable: a restore is in progress or was interrupted"}},
		"data directory": {func(o *observations) { o.machine = machineInfo{dataDir: "/data", dataDirErr: os.ErrPermission} },
			[]string{"problem data-dir cannot write to /data: permission denied"}},
		"data directory of a node that had to end": {func(o *observations) {
			o.machine = machineInfo{dataDir: "/data", recordedNodeFault: &shardrpc.Fault{Reason: "it is damaged"}}
		}, []string{"problem data-dir the node that uses /data exited with a fatal error: it is damaged"}},
		"data directory full": {func(o *observations) { o.machine = machineInfo{dataDir: "/data", diskBytes: 50e9, freeDiskBytes: 2e9} },
			[]string{"warning data-dir the disk for /data is almost full"}},
		"slow sync": {func(o *observations) {
			o.machine = machineInfo{dataDir: "/data", diskBytes: 50e9, freeDiskBytes: 20e9, fsyncLatency: 300 * time.Millisecond}
		}, []string{"warning data-dir /data has 20.0 GB free, and a write with fsync takes 300 ms"}},
	} {
		t.Run(name, func(t *testing.T) {
			o := healthyObservations(t)
			tc.change(o)
			var wrong []Finding
			for _, f := range o.runChecks() {
				if f.Level != levelOK {
					wrong = append(wrong, f)
				}
			}
			if len(wrong) != len(tc.want) {
				t.Fatalf("got the findings %+v, want %q", wrong, tc.want)
			}
			for i, f := range wrong {
				if got := f.Level + " " + f.Check + " " + f.Message; !strings.HasPrefix(got, tc.want[i]) || f.Action == "" {
					t.Errorf("got the finding %q, want %q with an action", got, tc.want[i])
				}
			}
		})
	}
}

// TestChecksHaveDistinctNames checks that the name in a row of the output identifies its check.
func TestRemedyForStoppedSales(t *testing.T) {
	for awaitsReentry, want := range map[bool]string{false: "stockade cluster resume-sales", true: "stockade reenter BACKUP FILE..."} {
		o := healthyObservations(t)
		o.cluster.SalesStopped = &api.Sales{Stopped: true, AwaitsReentry: awaitsReentry}
		if found := checkSalesStopped(o); len(found) != 1 || found[0].Command != want {
			t.Errorf("the stop %+v has the findings %+v, want the command %q", o.cluster.SalesStopped, found, want)
		}
	}
}

func TestChecksHaveDistinctNames(t *testing.T) {
	seen := make(map[string]bool)
	for _, c := range append(healthyObservations(t).clusterChecks(), machineChecks...) {
		if seen[c.name] {
			t.Errorf("two checks are named %q", c.name)
		}
		seen[c.name] = true
	}
}

// TestDoctorWhileNodesHang examines one URL that never responds and one where nothing listens.
func TestDoctorWhileNodesHang(t *testing.T) {
	hangs := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer hangs.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	found := Examine(ctx, http.DefaultClient, []string{hangs.URL, "http://127.0.0.1:1"}, "")
	if len(found) < 2 || found[0].Level != LevelProblem || !strings.Contains(found[0].Message, hangs.URL+": no response within") || found[1].Level != LevelProblem {
		t.Errorf("Examine returned %+v, want a problem for each URL, starting with the timeout", found)
	}
}

func TestShardsDoNotPassWithLostFiles(t *testing.T) {
	o := healthyObservations(t)
	o.cluster.Nodes[2].LostFiles = "the log was removed"
	o.mergeNodeViews()
	if message, passed := passedChecks(o)["shards"]; passed {
		t.Errorf("the check passes with %q, although no node may fail", message)
	}
	if first := o.runChecks()[0]; !strings.Contains(first.Action, "One more node failure will interrupt sales") {
		t.Errorf("the first finding is %+v, want it to say that no node may fail", first)
	}
}
