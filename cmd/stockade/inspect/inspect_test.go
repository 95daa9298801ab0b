package inspect

import (
	"testing"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/wal"
)

func TestMovedReplicaIsNotRebuilding(t *testing.T) {
	for name, c := range map[string]struct {
		node           Node
		withheld, want bool
	}{
		"rebuilding":    {Node{ID: "a"}, true, false},
		"about to move": {Node{ID: "d"}, false, false},
		"moved":         {Node{ID: "d"}, true, true},
		"removed node":  {Node{ID: "a", RemovalReason: "removed"}, true, true},
	} {
		contents := Contents{Node: &c.node, Shards: []Shard{{ShardSummary: wal.ShardSummary{VotesWithheld: c.withheld}}}}
		contents.markMovedReplicas(&clusterconfig.Cluster{Hosts: [][]string{{"a", "b", "c"}}})
		if got := contents.Shards[0].MovedAway; got != c.want {
			t.Errorf("%s: MovedAway is %t, want %t", name, got, c.want)
		}
	}
}
