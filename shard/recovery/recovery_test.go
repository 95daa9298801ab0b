package recovery

import (
	"testing"

	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
)

// TestRaisedFormatIsKept recovers the directories of nodes that were raised, together with those that were not.
func TestRaisedFormatIsKept(t *testing.T) {
	old := &clusterconfig.Cluster{Revision: 3, Format: format.Version4}
	oldInLog := &clusterconfig.Cluster{Revision: 4, Format: format.Version4}
	for _, order := range [][]*clusterconfig.Cluster{
		{old, old.WithServedFormat(), oldInLog},
		{oldInLog, old.WithServedFormat(), old},
	} {
		var r Recovery
		for _, found := range order {
			r.adoptCluster(found)
		}
		if r.Cluster.Revision != 4 || r.Cluster.Format != format.OldestServed {
			t.Errorf("the recovery has revision %d in format %d, want 4 in format %d", r.Cluster.Revision, r.Cluster.Format, format.OldestServed)
		}
	}
}
