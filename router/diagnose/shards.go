package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"stockade/router/api"
)

// IsInactiveWithoutQuorum reports whether a shard is inactive, and cannot elect a leader. That can be permanent, because
// a stored placement of an earlier release can have inactive shards apart from shard 0. Only a split needs such a shard.
func IsInactiveWithoutQuorum(cluster *api.Cluster, s *api.Shard) bool {
	return s.Idle && (TolerableVoterFailures(cluster, s) < 0 || s.Leader == nil && nodesBlockingElection([]*api.Shard{s}) != nil)
}

// inactiveShardFindings reports inactive shards that lack a quorum although all nodes are up and have their files.
func inactiveShardFindings(cluster *api.Cluster) []finding {
	var shards []int
	for i := range cluster.Shards {
		if IsInactiveWithoutQuorum(cluster, &cluster.Shards[i]) {
			shards = append(shards, i)
		}
	}
	if len(shards) == 0 || len(nodesWithLostFiles(cluster)) > 0 {
		return nil
	}
	return []finding{{
		Check: checkNameShards, Note: true, Command: "stockade cluster status",
		Condition: fmt.Sprintf("too many replicas of the inactive %s are lost to elect a leader", api.ShardList(shards)),
		Do:        "Only a split needs inactive shards. Before a split, take a backup and restore it into a new cluster.",
	}}
}

// HasLostFailureTolerance reports whether no node may fail. It returns false for clusters of one or two nodes, which can
// never tolerate a failure.
func HasLostFailureTolerance(cluster *api.Cluster) bool {
	return cluster.FailureTolerance == 0 && len(cluster.Nodes) >= 3
}

// failureToleranceFindings reports that one node failure would interrupt sales or lose events although all nodes are
// up. If the cause is a slow disk or lost data files, another finding reports it instead.
func failureToleranceFindings(cluster *api.Cluster) []finding {
	hasKnownCause := len(nodesWithFsyncAbove(cluster, MaxFsync)) > 0 || len(nodesWithLostFiles(cluster)) > 0
	if !HasLostFailureTolerance(cluster) || hasKnownCause {
		return nil
	}
	f := finding{
		Check: checkNameShards, Command: "stockade cluster status", Runbook: "StockadeNoneMayFail",
		Condition: "no node may fail: a shard has too few voting replicas that are up to date",
		Do:        "Do not restart any node until the replicas have caught up.",
	}
	lacksVoters := func(s api.Shard) bool { return len(workingVoters(cluster, &s)) <= quorumSize(&s) }
	lacksHistories := func(s api.Shard) bool { return completeHistories(cluster, &s) <= 1 }
	if slices.ContainsFunc(cluster.Shards, lacksHistories) && !slices.ContainsFunc(cluster.Shards, lacksVoters) {
		f.Condition = "the loss of a node could lose events: several replicas are still copying the event history"
		f.Do = "Do not replace any node until the copy has finished."
		if nodes := nodesWithShortenedHistory(cluster); len(nodes) > 0 {
			f.Condition = "the loss of a node could lose events: low disk space has shortened the event history"
			f.Do = "Free up disk space on " + strings.Join(nodes, ", ") + ". Do not replace any node until the events are copied back."
		}
	}
	return []finding{f}
}

// nodesWithShortenedHistory returns the sorted IDs of the nodes that have no room for their whole event history.
func nodesWithShortenedHistory(cluster *api.Cluster) (nodes []string) {
	for i := range cluster.Shards {
		for _, r := range cluster.Shards[i].Replicas {
			if r.EventHistoryShortened {
				nodes = append(nodes, r.Node)
			}
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// Lag returns how many committed entries a replica still has to apply.
func Lag(committed, applied uint64) uint64 { return committed - min(applied, committed) }

// lagFindings reports the shards in which a node's replica is more than MaxReplicaLag entries behind. It skips
// closed shards, whose new replicas receive nothing until the restore ends.
func lagFindings(cluster *api.Cluster, node string) []finding {
	var behind []int
	totalLag := uint64(0)
	for i := range cluster.Shards {
		s := &cluster.Shards[i]
		for _, r := range s.Replicas {
			if lag := Lag(s.CommitIndex, r.AppliedIndex); r.Node == node && s.Leader != nil && !s.Restoring && lag > MaxReplicaLag {
				behind = append(behind, s.Shard)
				totalLag += lag
			}
		}
	}
	if len(behind) == 0 {
		return nil
	}
	return []finding{{
		Check: checkNameReplicas, Nodes: []string{node}, Command: "stockade doctor --data-dir /var/lib/stockade", Runbook: "StockadeFollowerBehind",
		Condition: fmt.Sprintf("node %s is too far behind to take over from another node: it has %d unapplied log entries in %s", node, totalLag, api.ShardList(behind)),
		Do:        "The node normally catches up automatically. If the lag grows, check its disk and network.",
	}}
}

// divergenceFindings reports replicas that have different state hashes after applying the same commands.
func divergenceFindings(cluster *api.Cluster) (findings []finding) {
	for i := range cluster.Shards {
		s := &cluster.Shards[i]
		first := make(map[uint64]*api.Replica) // The key is the number of applied commands.
		for j := range s.Replicas {
			r := &s.Replicas[j]
			other := first[r.Applied]
			if other == nil {
				first[r.Applied] = r
				continue
			}
			if other.Hash == r.Hash {
				continue
			}
			// Suggest replacing a follower, because clients have seen the leader's state.
			suspect := r.Node
			if isLeader(s, suspect) {
				suspect = other.Node
			}
			findings = append(findings, finding{
				Check: checkNameInvariants, Severe: true, Command: "stockade cluster replace " + suspect, Runbook: "StockadeInvariantViolated",
				Link:      linkNone,
				Condition: fmt.Sprintf("responses may be incorrect: the replicas of shard %d on %s and %s have different states after applying the same commands", s.Shard, other.Node, r.Node),
				Do:        "The cause is a bug or disk corruption. Preserve both data directories, and replace the node that is not the shard's leader.",
			})
		}
	}
	return findings
}
