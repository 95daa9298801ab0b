package diagnose

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"stockade/router/api"
)

// healthyCluster is the response of GET /v1/cluster for three healthy nodes.
const healthyCluster = `{"cluster_id": "c", "failure_tolerance": 1, "format": 4, "nodes": [
	{"id": "a", "alive": true, "version": "1.0", "format": 4}, {"id": "b", "alive": true, "version": "1.0", "format": 4}, {"id": "c", "alive": true, "version": "1.0", "format": 4}],
	"shards": [
	{"shard": 0, "leader": "a", "voters": ["a", "b", "c"], "commit_index": 9000, "replicas": [
		{"node": "a", "applied_index": 9000, "applied": 8000, "hash": "01"}, {"node": "b", "applied_index": 9000, "applied": 8000, "hash": "01"},
		{"node": "c", "applied_index": 8999, "applied": 7999, "hash": "02"}]},
	{"shard": 1, "leader": "b", "voters": ["a", "b", "c"], "commit_index": 7, "replicas": [{"node": "a"}, {"node": "b"}, {"node": "c"}]}]}`

// TestFindings applies one problem at a time to a healthy cluster and checks the findings.
func TestFindings(t *testing.T) {
	down := func(cluster *api.Cluster, ids string) {
		for i := range cluster.Nodes {
			if strings.Contains(ids, cluster.Nodes[i].ID) {
				cluster.Nodes[i].Alive, cluster.FailureTolerance = false, 0
				cluster.Nodes[i].Seen = api.Time(100 - i)
			}
		}
	}
	leaderless := func(cluster *api.Cluster, shards ...int) {
		for _, i := range shards {
			cluster.Shards[i].Leader = nil
		}
	}
	for name, c := range map[string]struct {
		change func(*api.Cluster)
		// The severity, the check and the start of the description of each finding.
		want []string
	}{
		"healthy": {func(*api.Cluster) {}, nil},
		"a single-node cluster": {func(cluster *api.Cluster) {
			cluster.Nodes, cluster.Shards, cluster.FailureTolerance = cluster.Nodes[:1], nil, 0
		}, nil},
		"a node is down":                 {func(cluster *api.Cluster) { down(cluster, "b") }, []string{"warning nodes Sales continue, but node b is down."}},
		"an election":                    {func(cluster *api.Cluster) { leaderless(cluster, 0) }, []string{"severe shards Sales are unavailable on 1 of 2 active shards: shard 0 has no leader."}},
		"a node is down and led a shard": {func(cluster *api.Cluster) { down(cluster, "b"); leaderless(cluster, 1) }, []string{"severe nodes Sales are unavailable on 1 of 2 active shards: node b is down, and shard 1 has no leader."}},
		"majority lost":                  {func(cluster *api.Cluster) { down(cluster, "bc"); leaderless(cluster, 0, 1) }, []string{"severe nodes All sales are unavailable: nodes b and c are down."}},
		"idle shard without a leader": {func(cluster *api.Cluster) { cluster.Shards[1].Idle = true; leaderless(cluster, 1) },
			[]string{"warning shards Sales continue, but shard 1 has no leader."}},
		"two nodes have no room for the event history": {func(cluster *api.Cluster) {
			cluster.Shards[1].Replicas[1].EventHistoryShortened = true
			cluster.Shards[1].Replicas[2].EventHistoryShortened = true
			cluster.FailureTolerance = 0
		}, []string{"warning shards Sales continue, but the loss of a node could lose events: low disk space"}},
		"a replica is being rebuilt": {func(cluster *api.Cluster) { cluster.FailureTolerance = 0 }, []string{"warning shards Sales continue, but no node may fail"}},
		"a replica lags": {func(cluster *api.Cluster) { cluster.Shards[0].Replicas[1].AppliedIndex = 9000 - MaxReplicaLag - 1 },
			[]string{"warning replicas Sales continue, but node b is too far behind to take over from another node: it has 513 unapplied log entries in shard 0."}},
		"a replica lags a little": {func(cluster *api.Cluster) { cluster.Shards[0].Replicas[1].AppliedIndex = 9000 - MaxReplicaLag }, nil},
		"replicas differ": {func(cluster *api.Cluster) { cluster.Shards[0].Replicas[0].Hash = "03" },
			[]string{"severe invariants Responses may be incorrect: the replicas of shard 0 on a and b have different states"}},
		"a node exited with a fault": {func(cluster *api.Cluster) { cluster.Nodes[1].Fault = &api.Fault{Reason: "shard 3: it is damaged"} },
			[]string{"severe invariants Node b exited to avoid returning incorrect results: shard 3: it is damaged."}},
		"a disk is damaged": {func(cluster *api.Cluster) {
			down(cluster, "b")
			cluster.Nodes[1].Fault = &api.Fault{Reason: "it is damaged", Data: true}
		},
			[]string{"severe nodes Node b exited to avoid returning incorrect results: it is damaged.", "warning nodes Sales continue, but node b is down."}},
		"memory fills":      {func(cluster *api.Cluster) { cluster.Nodes[0].MemoryUsed = 0.8 }, []string{"warning memory Sales continue, but node a is using 80% of the memory that is available for its data."}},
		"memory is full":    {func(cluster *api.Cluster) { cluster.Nodes[0].MemoryUsed = 1 }, []string{"severe memory New reservations are rejected: node a has reached its memory limit."}},
		"a node is drained": {func(cluster *api.Cluster) { cluster.Nodes[2].State = "drained" }, []string{"warning nodes Sales continue, but node c is drained and leads no shards."}},
		"a drained node still leads": {func(cluster *api.Cluster) { cluster.Nodes[1].State = "drained" },
			[]string{"warning nodes Sales continue, but node b is drained and still leads 1 shard."}},
		"an upgrade": {func(cluster *api.Cluster) { cluster.Nodes[2].Version, cluster.Nodes[2].Format = "1.1", 5 },
			[]string{"warning versions Sales continue, and an upgrade is in progress: 1.0 runs on a, b; 1.1 runs on c; the cluster stays on format 4 until all nodes support format 5 (waiting for a; b)."}},
		"an upgrade that can be finished": {func(cluster *api.Cluster) { cluster.Format, cluster.Nodes[0].MemoryUsed = 3, 0.8 },
			[]string{"warning memory", "note versions Sales continue, and the upgrade is ready to finalize"}},
		"a node is down meanwhile": {func(cluster *api.Cluster) { cluster.Format = 3; down(cluster, "b") },
			[]string{"warning nodes", "warning versions Sales continue, and an upgrade is in progress: the cluster stays on format 3 until all nodes support format 4 (waiting for b, which is unreachable)."}},
		"two replicas in a zone": {func(cluster *api.Cluster) {
			cluster.Nodes[0].Zone, cluster.Nodes[1].Zone, cluster.Nodes[2].Zone = "x", "y", "y"
		},
			[]string{"warning zones Sales continue, but the cluster would not survive the loss of zone y: shards 0-1 would lose quorum."}},
		"no zone": {func(cluster *api.Cluster) { cluster.Nodes[1].Zone = "x" }, []string{"warning zones Sales continue, but the cluster may not survive the loss of a zone. Some nodes have a zone, but these do not: a, c."}},
		"a follower's disk is slow": {func(cluster *api.Cluster) { cluster.Nodes[2].FsyncMS = 300 },
			[]string{"warning disks Sales continue, but a disk is slow: an fsync takes 300 ms on node c."}},
		"a follower's disk is too slow to take over": {func(cluster *api.Cluster) { cluster.Nodes[2].FsyncMS, cluster.FailureTolerance = 1500, 0 },
			[]string{"warning disks Sales continue, but a disk is slow: an fsync takes 1.5 s on node c."}},
		"a leader's disk is slow": {func(cluster *api.Cluster) { cluster.Nodes[0].FsyncMS = 50 },
			[]string{"warning disks Sales are slow: an fsync takes 50 ms on node a."}},
		"a slow disk is needed for a quorum": {func(cluster *api.Cluster) {
			cluster.Shards[1].Leader = cluster.Shards[0].Leader
			down(cluster, "b")
			cluster.Nodes[2].FsyncMS = 1500
		}, []string{"severe disks Sales are slow and may time out: an fsync takes 1.5 s on node c.", "warning nodes Node b is down."}},
		"slow disks during an election": {func(cluster *api.Cluster) {
			leaderless(cluster, 0, 1)
			cluster.Nodes[0].FsyncMS, cluster.Nodes[1].FsyncMS = 60, 70
		}, []string{"severe shards All sales are unavailable", "warning disks Slow disks delay elections: an fsync takes 60 ms on node a and 70 ms on node b."}},
		"a disk is fast again": {func(cluster *api.Cluster) { cluster.Nodes[2].FsyncMS, cluster.Nodes[2].SlowDisk = 2, true },
			[]string{"note disks The disk of node c was slow, but an fsync now takes 2 ms."}},
		"a disk fills": {func(cluster *api.Cluster) {
			cluster.Nodes[0].DiskFreeBytes, cluster.Nodes[0].DiskTotalBytes = 5e8, 1e10
		},
			[]string{"warning disks Sales continue, but the disk of node a is almost full: 500 MB of 10.0 GB free."}},
		"a running node's disk is full": {func(cluster *api.Cluster) { cluster.Nodes[0].DiskTotalBytes = 1e10 },
			[]string{"severe disks Sales continue, but the disk of node a is full"}},
		"a node exited with a full disk": {func(cluster *api.Cluster) {
			down(cluster, "c")
			cluster.Nodes[2].Fault = &api.Fault{Data: true, DiskFull: true}
		}, []string{"severe disks Node c exited because its disk is full.", "warning nodes Sales continue, but node c (disk full) is down."}},
		"a node is distant": {func(cluster *api.Cluster) { cluster.Nodes[0].RoundTripMS, cluster.Nodes[2].RoundTripMS = 1, 15 },
			[]string{"warning network Sales continue, but the network is slow: a round trip to the other nodes takes 15 ms from node c."}},
		"a link is poor": {func(cluster *api.Cluster) { cluster.Nodes[2].PoorLink = true },
			[]string{"warning network Sales continue, but the network link of node c has recently lost packets"}},
		"all links are poor": {func(cluster *api.Cluster) {
			for i := range cluster.Nodes {
				cluster.Nodes[i].PoorLink = true
			}
		}, []string{"warning network Sales continue, but the network links of nodes a, b and c have recently lost packets"}},
		"one active shard allows longer round trips": {func(cluster *api.Cluster) { cluster.Shards[1].Idle, cluster.Nodes[2].RoundTripMS = true, 15 }, nil},
		"a router is down":                           {func(cluster *api.Cluster) { cluster.Routers = []api.Router{{ID: "r1"}} }, []string{"warning routers Router r1 is down."}},
		"a router was not upgraded": {func(cluster *api.Cluster) { cluster.Routers = []api.Router{{ID: "r1", Alive: true, Version: "0.9"}} },
			[]string{"warning versions Sales continue, and an upgrade is in progress: 0.9 runs on router r1; 1.0 runs on a, b, c."}},
		"a node has lost its files": {func(cluster *api.Cluster) {
			cluster.Nodes[2].LostFiles = "x was removed"
			cluster.FailureTolerance = 0
		}, []string{"severe data-files Sales continue, but node c has lost data files (x was removed)."}},
		"a majority has lost its files": {func(cluster *api.Cluster) {
			cluster.Nodes[0].LostFiles, cluster.Nodes[1].LostFiles = "x was removed", "y was replaced"
			leaderless(cluster, 0, 1)
		}, []string{"severe data-files The last copy of some orders may be in memory: nodes a and b have lost", "severe shards All sales are unavailable"}},
		"a node cannot connect": {func(cluster *api.Cluster) { cluster.Nodes[1].CannotConnect = true },
			[]string{"severe nodes Sales continue, but node b cannot open connections"}},
		"the status of a node that cannot connect": {func(cluster *api.Cluster) {
			cluster.Nodes[1].CannotConnect = true
			down(cluster, "ac")
			leaderless(cluster, 0, 1)
		}, []string{"severe nodes The state of the cluster is unknown: node b, which reported this status, cannot open connections"}},
		"a node cannot connect, and memory is full": {func(cluster *api.Cluster) {
			cluster.Nodes[1].CannotConnect, cluster.Nodes[2].MemoryUsed = true, 1
		}, []string{"severe memory New reservations are rejected", "severe nodes"}},
		"shard time lags a little": {func(cluster *api.Cluster) { cluster.Shards[0].TimeLagSeconds = new(10.0) }, nil},
		"shard time is wrong": {func(cluster *api.Cluster) {
			cluster.Shards[0].TimeLagSeconds, cluster.Shards[1].TimeLagSeconds = new(11.0), new(-3600.0)
		}, []string{
			"warning shard-time Sales open and end late: the time of shard 0 is up to 11s behind",
			"warning shard-time Sales may open and end early: the time of shard 1 is up to 1h0m0s ahead",
		}},
		"the worst first": {func(cluster *api.Cluster) { cluster.Nodes[0].MemoryUsed, cluster.Nodes[1].MemoryUsed = 0.9, 1 },
			[]string{"severe memory New reservations are rejected", "warning memory Node a is using 90%"}},
	} {
		var cluster api.Cluster
		if err := json.Unmarshal([]byte(healthyCluster), &cluster); err != nil {
			t.Fatal(err)
		}
		c.change(&cluster)
		findings := Findings(&cluster)
		if len(findings) != len(c.want) {
			t.Errorf("%s: the findings are %+v, want %q", name, findings, c.want)
			continue
		}
		for i, f := range findings {
			level := "warning"
			switch {
			case f.Severe:
				level = "severe"
			case f.Note:
				level = "note"
			}
			if got := level + " " + f.Check + " " + f.What; !strings.HasPrefix(got, c.want[i]) || f.Do == "" || f.Command == "" {
				t.Errorf("%s: got %q with the advice %q and the command %q, want %q with both set", name, got, f.Do, f.Command, c.want[i])
			}
			if _, err := os.Stat("../../docs/runbooks/" + f.Runbook + ".md"); f.Runbook != "" && err != nil {
				t.Errorf("%s: looking for the runbook returned %v, want the file to exist", name, err)
			}
		}
	}
}

// TestFailureTolerance checks that a node counts only if it could take over from another.
func TestFailureTolerance(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*api.Cluster)
		want   int
	}{
		"a disk that is slow but supported": {func(cluster *api.Cluster) { cluster.Nodes[2].FsyncMS = 500 }, 1},
		"a disk that is too slow":           {func(cluster *api.Cluster) { cluster.Nodes[2].FsyncMS = 501 }, 0},
		"a node that has lost its files":    {func(cluster *api.Cluster) { cluster.Nodes[2].LostFiles = "x was removed" }, 0},
		"a voter that is being rebuilt":     {func(cluster *api.Cluster) { cluster.Shards[1].Replicas[2].Rebuilding = true }, 0},
		"one replica lacks the event history": {func(cluster *api.Cluster) {
			cluster.Shards[1].Replicas[2].EventHistoryPercent = new(40)
		}, 1},
		"only one replica has room for the event history": {func(cluster *api.Cluster) {
			cluster.Shards[1].Replicas[1].EventHistoryShortened = true
			cluster.Shards[1].Replicas[2].EventHistoryShortened = true
		}, 0},
		"only one replica has the event history": {func(cluster *api.Cluster) {
			cluster.Shards[1].Replicas[1].EventHistoryPercent = new(90)
			cluster.Shards[1].Replicas[2].EventHistoryPercent = new(40)
		}, 0},
	} {
		var cluster api.Cluster
		if err := json.Unmarshal([]byte(healthyCluster), &cluster); err != nil {
			t.Fatal(err)
		}
		c.change(&cluster)
		if got := FailureTolerance(&cluster); got != c.want {
			t.Errorf("%s: FailureTolerance returned %d, want %d", name, got, c.want)
		}
	}
}

// TestOutageStartTime checks that an outage dates from the loss of the leader, not from the first node failure.
func TestOutageStartTime(t *testing.T) {
	leader := "a"
	cluster := api.Cluster{Nodes: []api.Node{{ID: "a", Alive: true}, {ID: "b", Seen: 10}, {ID: "c", Seen: 50}}, Shards: []api.Shard{{Voters: []string{"a", "b", "c"}, LeaderSince: 51}}}
	if got := OutageFinding(&cluster).Since; got != 51 {
		t.Errorf("without a leader, the outage starts at %d, want 51", got)
	}
	cluster.Shards[0].Leader = &leader
	if got := OutageFinding(&cluster).Since; got != 10 {
		t.Errorf("with a leader, the outage starts at %d, want 10", got)
	}
}

// TestOutageWithLostLogs checks the advice for a shard in which too many replicas have lost their logs to hold an
// election.
func TestOutageWithLostLogs(t *testing.T) {
	cluster := api.Cluster{Shards: []api.Shard{{Replicas: []api.Replica{{Node: "a"}, {Node: "b", Rebuilding: true}, {Node: "c", Rebuilding: true}}}}}
	if out := OutageFinding(&cluster); !strings.Contains(out.Do, "put back") || len(out.Nodes) != 2 {
		t.Errorf("Outage returned %+v, want advice to put back the directories of 2 nodes", out)
	}
}

// TestOutageMentionsNetwork checks that the advice covers a network partition, which other nodes cannot distinguish
// from a stopped node.
func TestOutageMentionsNetwork(t *testing.T) {
	if out := OutageFinding(&api.Cluster{Nodes: []api.Node{{ID: "a", Alive: true}, {ID: "b"}}}); !strings.Contains(out.Do, "check its network") {
		t.Errorf("Outage returned %+v, want advice to check the network", out)
	}
}

func TestFailureToleranceWaitsForCatchUp(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*api.Shard)
		want   int
	}{
		"caught up": {func(*api.Shard) {}, 1},
		"loading":   {func(s *api.Shard) { s.Replicas = s.Replicas[:2] }, 0},
		"behind":    {func(s *api.Shard) { s.Replicas[2].AppliedIndex = s.CommitIndex - MaxReplicaLag - 1 }, 0},
	} {
		var cluster api.Cluster
		if err := json.Unmarshal([]byte(healthyCluster), &cluster); err != nil {
			t.Fatal(err)
		}
		tc.change(&cluster.Shards[0])
		if got := FailureTolerance(&cluster); got != tc.want {
			t.Errorf("%s: FailureTolerance returned %d, want %d", name, got, tc.want)
		}
	}
}
