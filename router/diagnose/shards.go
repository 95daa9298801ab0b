package diagnose

import (
	"fmt"

	"stockade/router/api"
)

// spare looks whether one more failure would stop sales while all nodes answer. A cluster of one or two can never spare
// any.
func spare(v *api.Cluster) []api.Trouble {
	if v.FailureTolerance > 0 || len(v.Nodes) < 3 {
		return nil
	}
	return []api.Trouble{{
		Check: shards, Command: "stockade cluster status", Runbook: "StockadeNoneMayFail",
		What: "Sales continue, but any node failure would interrupt them: a shard has too few voting replicas.",
		Do:   "Do not restart any node until the replicas have caught up.",
	}}
}

// Lag is how many committed entries a replica still has to apply.
func Lag(committed, applied uint64) uint64 { return committed - min(applied, committed) }

// lagging looks for shards of which a node lacks much.
func lagging(v *api.Cluster, node string) []api.Trouble {
	var behind []int
	lacks := uint64(0)
	for i := range v.Shards {
		s := &v.Shards[i]
		for _, r := range s.Replicas {
			if lag := Lag(s.CommitIndex, r.AppliedIndex); r.Node == node && s.Leader != nil && lag > FarBehind {
				behind, lacks = append(behind, s.Shard), lacks+lag
			}
		}
	}
	if len(behind) == 0 {
		return nil
	}
	return []api.Trouble{{
		Check: replicas, Nodes: []string{node}, Command: "stockade doctor --data-dir /var/lib/stockade", Runbook: "StockadeFollowerBehind",
		What: fmt.Sprintf("Sales continue, but node %s is too far behind to take over from another node: it has %d unapplied log entries in %s.", node, lacks, api.ShardList(behind)),
		Do:   "The node normally catches up automatically. If the lag grows, check its disk and network.",
	}}
}

// differing looks for replicas that have applied the same commands with another result.
func differing(v *api.Cluster) (found []api.Trouble) {
	for i := range v.Shards {
		s := &v.Shards[i]
		first := make(map[uint64]*api.Replica) // by commands applied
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
			wrong := r.Node // more likely: who leads is what buyers are told
			if s.Leader != nil && *s.Leader == wrong {
				wrong = other.Node
			}
			found = append(found, api.Trouble{
				Check: invariants, Severe: true, Command: "stockade cluster replace " + wrong, Runbook: "StockadeInvariantViolated",
				What: fmt.Sprintf("Responses may be incorrect: the replicas of shard %d on %s and %s have different states after applying the same commands.", s.Shard, other.Node, r.Node),
				Do:   "The cause is a bug or disk corruption. Preserve both data directories, and replace the node that is not the shard's leader.",
			})
		}
	}
	return found
}
