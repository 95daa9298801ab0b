package e2e

import (
	"fmt"
	"reflect"
	"slices"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/proctest"
)

// replicaHosts returns the nodes that have the given replica, from 0 to 2, of any active shard. When those nodes
// change their version, every active shard has replicas of both versions.
func (u *upgradeRun) replicaHosts(replica int) (hosts []*proctest.Process) {
	for _, node := range u.nodes {
		if slices.ContainsFunc(u.voters, func(voters []string) bool { return voters[replica] == node.ID }) {
			hosts = append(hosts, node)
		}
	}
	return hosts
}

// expectActiveReplicasUnmoved checks that the active shards are where the release put them, and that no move is pending.
func (u *upgradeRun) expectActiveReplicasUnmoved() {
	u.t.Helper()
	await.Eventually(u.t, "every active shard has a leader that reports its voters", func() error {
		view := getCluster(u.t, u.nodes[0])
		for _, shard := range view.Shards[:u.activeShards] {
			if shard.Leader == nil || len(shard.Voters) == 0 {
				return fmt.Errorf("the status of a shard is %+v", shard)
			}
		}
		if got := activeVoters(&view); !reflect.DeepEqual(got, u.voters) {
			u.t.Fatalf("the active shards are on %v, want them to stay on %v", got, u.voters)
		}
		for _, op := range view.Operations {
			if op.Shard != nil && *op.Shard < u.activeShards && !slices.Contains(u.voters[*op.Shard], op.Node) {
				u.t.Fatalf("shard %d has the operation %q on %s, want it to stay on %v", *op.Shard, op.Kind, op.Node, u.voters[*op.Shard])
			}
		}
		return nil
	})
}

// waitForInactiveShards waits until the inactive shards are on the nodes of shard 0.
func (u *upgradeRun) waitForInactiveShards() {
	u.t.Helper()
	await.EventuallyWithin(u.t, "the inactive shards follow shard 0", 2*clitest.Timeout, func() error {
		for _, shard := range getCluster(u.t, u.nodes[0]).Shards[u.activeShards:] {
			slices.Sort(shard.Voters)
			if !slices.Equal(shard.Voters, u.voters[0]) {
				return fmt.Errorf("shard %d is on %v, want %v", shard.Shard, shard.Voters, u.voters[0])
			}
		}
		return nil
	})
}
