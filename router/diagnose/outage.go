package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"stockade/router/api"
)

// startNodeCommand starts a node that was installed as docs/guides/deploy.md describes.
const startNodeCommand = "systemctl start stockade@node"

// TolerableVoterFailures returns how many more voters of a shard can fail before it loses its quorum. The result is
// negative if the shard has no quorum.
func TolerableVoterFailures(cluster *api.Cluster, s *api.Shard) int {
	spare := -quorumSize(s)
	for i := range cluster.Nodes {
		if hasDurableData(&cluster.Nodes[i]) && slices.Contains(s.Voters, cluster.Nodes[i].ID) {
			spare++
		}
	}
	return spare
}

func quorumSize(s *api.Shard) int { return len(s.Voters)/2 + 1 }

func isLeader(s *api.Shard, node string) bool { return s.Leader != nil && *s.Leader == node }

// FailureTolerance returns how many more nodes can fail before a shard stops working or loses its event history.
// Operators wait for it between replacements, which would otherwise delete the last complete history.
func FailureTolerance(cluster *api.Cluster) int {
	least := len(cluster.Nodes)
	for i := range cluster.Shards {
		s := &cluster.Shards[i]
		if IsInactiveWithoutQuorum(cluster, s) {
			continue
		}
		least = min(least, len(workingVoters(cluster, s))-quorumSize(s), completeHistories(cluster, s)-1)
	}
	return max(least, 0)
}

// workingVoters returns the reachable voters of a shard. It omits a voter whose replica is not up to date, or whose
// disk is too slow for an election.
func workingVoters(cluster *api.Cluster, s *api.Shard) []string {
	return matchingNodeIDs(cluster, func(n *api.Node) bool {
		return hasDurableData(n) && slices.Contains(s.Voters, n.ID) && isUpToDate(s, n.ID) && FsyncLatency(n) <= MaxFsync
	})
}

// isUpToDate reports whether a node's replica could help to commit a write now. A node that starts reports no replica
// until it has loaded its snapshots.
func isUpToDate(s *api.Shard, node string) bool {
	return slices.ContainsFunc(s.Replicas, func(r api.Replica) bool {
		return r.Node == node && !r.Rebuilding && Lag(s.CommitIndex, r.AppliedIndex) <= MaxReplicaLag
	})
}

// completeHistories counts the reachable voters of a shard that have its whole event history.
func completeHistories(cluster *api.Cluster, s *api.Shard) (count int) {
	for i := range cluster.Nodes {
		n := &cluster.Nodes[i]
		lacksEvents := slices.ContainsFunc(s.Replicas, func(r api.Replica) bool {
			return r.Node == n.ID && (r.EventHistoryPercent != nil || r.EventHistoryShortened)
		})
		if hasDurableData(n) && slices.Contains(s.Voters, n.ID) && !lacksEvents {
			count++
		}
	}
	return count
}

// ActiveShards returns the active shards, which always come first in the list.
func ActiveShards(cluster *api.Cluster) []api.Shard {
	idle := slices.IndexFunc(cluster.Shards, func(s api.Shard) bool { return s.Idle })
	if idle < 0 {
		return cluster.Shards
	}
	return cluster.Shards[:idle]
}

// OutageFinding returns one finding that names the nodes that are down, the shards without a leader, and the effect on
// buyers. One finding is enough, because shards that lack a leader at the same time do so for the same reason. It
// returns nil if there is no outage.
func OutageFinding(cluster *api.Cluster) *api.Trouble {
	return describeIfFound(cluster, outageFinding(cluster))
}

func outageFinding(cluster *api.Cluster) *finding {
	down, f := downNodesAndNewFinding(cluster)
	leaderless := leaderlessShards(cluster)
	if len(down)+len(leaderless) == 0 {
		return nil
	}
	active := ActiveShards(cluster)
	activeLeaderless := 0 // The number of active shards without a leader.
	since := api.Time(0)
	for _, s := range leaderless {
		since = earlierKnownTime(since, s.LeaderSince)
		if !s.Idle {
			activeLeaderless++
		}
	}
	// Prefer the loss of a leader, because a node may have been down long before.
	if since != 0 {
		f.Since = since
	}
	f.Severe = activeLeaderless > 0
	f.Causes = api.SalesUnavailable
	f.Condition = describeOutage(cluster, down, leaderless)
	f.Runbook = "StockadeDown"
	if len(leaderless) > 0 {
		f.Runbook = "StockadeShardWithoutLeader"
	}
	addOutageAdvice(f, cluster, down, leaderless)
	if zones := silentZones(cluster); zones != nil && f.Command == startNodeCommand {
		f.Do = "First check for an outage of " + zoneList(zones) + ". Nodes catch up automatically when they return. " + f.Do
	}
	if activeLeaderless > 0 && activeLeaderless < len(active) {
		f.Do += " The other active shards can still take orders, so turn off checkout in your application if you must recover or restore the cluster."
	}
	return f
}

// addOutageAdvice fills in the check, the affected nodes, the command and the advice of an outage finding.
func addOutageAdvice(f *finding, cluster *api.Cluster, down []string, leaderless []*api.Shard) {
	if len(leaderless) > 0 && len(nodesWithLostFiles(cluster)) > 0 {
		addLostFilesOutageAdvice(f, cluster)
		return
	}
	if empty := nodesBlockingElection(leaderless); empty != nil {
		f.Check = checkNameShards
		f.Nodes = empty
		f.Command = "ls /var/lib/stockade"
		f.Do = "Too many replicas have lost their logs to elect a leader that could rebuild them. Stop these nodes, put back the directories that were moved away, and start the nodes. If those directories are lost, recover from the surviving disks."
		return
	}
	if len(down) == 0 {
		f.Check = checkNameShards
		f.Nodes = leaderless[0].Voters
		f.Command = "journalctl -u stockade@node -n 100"
		f.Do = describeElectionTime(cluster) + " If this persists, check the node logs."
		return
	}
	f.Check = checkNameNodes
	f.Nodes = down
	f.Command = startNodeCommand
	// A node with a full disk or damaged data would exit again after a start.
	if slices.ContainsFunc(cluster.Nodes, func(n api.Node) bool { return !n.Alive && exitedWithFullDisk(&n) }) {
		f.Command = "df -h"
		f.Runbook = "StockadeDiskFull"
	} else if slices.ContainsFunc(cluster.Nodes, func(n api.Node) bool { return !n.Alive && n.Fault != nil && n.Fault.Data }) {
		f.Command = "journalctl -u stockade@node -n 100"
	}
	switch {
	case slices.ContainsFunc(leaderless, func(s *api.Shard) bool { return TolerableVoterFailures(cluster, s) < 0 }):
		f.Do = "Start the nodes that are down. If they are already running, the network is partitioned, and the other side may still be serving sales. If their disks are lost, follow the runbook."
		return
	case len(leaderless) > 0:
		f.Do = "The remaining nodes take over if they can reach each other. " + describeElectionTime(cluster)
	case cluster.FailureTolerance == 0:
		f.Do = "One more node failure will interrupt sales."
	default:
		f.Do = fmt.Sprintf("Additional node failures that can be tolerated: %d.", cluster.FailureTolerance)
	}
	if f.Command == startNodeCommand {
		f.Do += " If a node is reported down but is running, check its network."
	}
}

// describeElectionTime returns a sentence about how long an election takes with the nodes' current disks.
func describeElectionTime(cluster *api.Cluster) string {
	switch {
	case len(nodesWithFsyncAbove(cluster, MaxFsync)) > 0:
		return "Elections can fail while an fsync takes longer than " + FormatLatency(MaxFsync) + "."
	case len(nodesWithFsyncAbove(cluster, SlowFsync)) > 0:
		return "An election can take 30 seconds while disks are slow."
	}
	return "A new leader is normally elected within two seconds."
}

// nodesBlockingElection finds a shard in which so many replicas have lost their logs that no leader can be elected
// to rebuild them. It returns the nodes of those replicas, or nil.
func nodesBlockingElection(leaderless []*api.Shard) []string {
	for _, s := range leaderless {
		var empty []string
		for _, r := range s.Replicas {
			if r.Rebuilding {
				empty = append(empty, r.Node)
			}
		}
		if len(empty) > 0 && 2*len(empty) >= max(len(s.Voters), len(s.Replicas)) {
			return empty
		}
	}
	return nil
}

// downNodesAndNewFinding returns the nodes that do not respond, and a new finding that is dated to the earliest of
// their failures.
func downNodesAndNewFinding(cluster *api.Cluster) (down []string, f *finding) {
	f = new(finding)
	for i := range cluster.Nodes {
		if n := &cluster.Nodes[i]; !n.Alive {
			down = append(down, n.ID)
			f.Since = earlierKnownTime(f.Since, n.Seen)
		}
	}
	return down, f
}

// leaderlessShards returns the shards without a leader. It omits inactive shards without a quorum, which are no outage.
func leaderlessShards(cluster *api.Cluster) (leaderless []*api.Shard) {
	for i := range cluster.Shards {
		if s := &cluster.Shards[i]; s.Leader == nil && !IsInactiveWithoutQuorum(cluster, s) {
			leaderless = append(leaderless, s)
		}
	}
	return leaderless
}

// describeOutage names the nodes and zones that are down, and the shards without a leader. It omits the shards if
// nodes are down and no shard has a leader.
func describeOutage(cluster *api.Cluster, down []string, leaderless []*api.Shard) string {
	var clauses []string
	var names []string
	for i := range cluster.Nodes {
		switch n := &cluster.Nodes[i]; {
		case n.Alive:
		case exitedWithFullDisk(n):
			names = append(names, n.ID+" (disk full)")
		default:
			names = append(names, n.ID)
		}
	}
	if len(names) == 1 {
		clauses = append(clauses, "node "+names[0]+" is down")
	} else if len(names) > 1 {
		clauses = append(clauses, "nodes "+JoinWithAnd(names)+" are down")
	}
	if zones := silentZones(cluster); zones != nil {
		clauses = append(clauses, "no node in "+zoneList(zones)+" responds")
	}
	anyHasLeader := slices.ContainsFunc(cluster.Shards, func(s api.Shard) bool { return s.Leader != nil })
	if n := len(leaderless); n > 0 && (len(down) == 0 || anyHasLeader) {
		ids := make([]int, n)
		for i, s := range leaderless {
			ids[i] = s.Shard
		}
		has := " has no leader"
		if n > 1 {
			has = " have no leader"
		}
		clauses = append(clauses, api.ShardList(ids)+has)
	}
	return strings.Join(clauses, ", and ")
}

// earlierKnownTime returns the earlier of two times. It ignores a time of 0, which means unknown.
func earlierKnownTime(a, b api.Time) api.Time {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
