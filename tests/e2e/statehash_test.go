package e2e

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// checkReplicasAgree waits until all replicas of each shard have applied the same number of commands, and compares
// their state hashes. The test must not write meanwhile.
func checkReplicasAgree(t *testing.T, nodes []*proctest.Process) {
	t.Helper()
	var view api.Cluster
	deadline := time.Now().Add(clitest.Timeout)
	for {
		apitest.MustCall(t, http.StatusOK, http.MethodGet, nodes[0].Ops, "/v1/cluster", "", nil).Decode(t, &view)
		err := checkAppliedCountsEqual(&view)
		if err == nil {
			break
		}
		if time.Now().After(deadline) {
			t.Errorf("the replicas did not converge within %v: %v", clitest.Timeout, err)
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	for _, s := range view.Shards {
		for _, r := range s.Replicas[1:] {
			if first := s.Replicas[0]; r.Hash != first.Hash {
				t.Errorf("shard %d after %d commands: node %s has hash %s, node %s %s", s.Shard, r.Applied, first.Node, first.Hash, r.Node, r.Hash)
			}
		}
	}
}

// checkAppliedCountsEqual returns an error if a replica is missing or has applied a different number of commands.
func checkAppliedCountsEqual(view *api.Cluster) error {
	for _, s := range view.Shards {
		if len(s.Replicas) != replicasPerShard {
			return fmt.Errorf("shard %d: %d of %d replicas respond", s.Shard, len(s.Replicas), replicasPerShard)
		}
		for _, r := range s.Replicas[1:] {
			if first := s.Replicas[0]; r.Applied != first.Applied {
				return fmt.Errorf("shard %d: node %s has applied %d commands, node %s %d", s.Shard, first.Node, first.Applied, r.Node, r.Applied)
			}
		}
	}
	return nil
}
