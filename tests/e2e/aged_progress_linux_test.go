package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/tests/harness/proctest"
)

// maxLagWhenReady exceeds the product's limit, because a node compares its progress with a commit index that took some
// time to arrive.
const maxLagWhenReady = 2 * diagnose.MaxReplicaLag

// startAndCheckReadiness starts a node, waits until it reports that it is ready, and checks that it has caught up.
// A peer's progress is read before that report and the node's own progress after it, so a delay in the test can only
// reduce the measured lag.
func (c *agedCluster) startAndCheckReadiness(t *testing.T, p *proctest.Process) {
	peer := c.runningNodes()[0]
	beforeReady := [][]api.Replica{c.replicasOf(t, peer)}
	p.Start(t)
	checkReady := func() error { return checkReportedReady(t, p) }
	await.EventuallyWithin(t, p.ID+" is ready", c.waitTimeout, func() error {
		if replicas := c.replicasOf(t, peer); checkReady() != nil {
			beforeReady = append(beforeReady, replicas)
		}
		return await.Poll(agedPollInterval, checkReady)
	})
	for shard, replica := range c.replicasOf(t, p) {
		// An applied index can include entries that are only queued, but the count of applied commands is exact.
		reached := replica.AppliedIndex
		for _, earlier := range beforeReady {
			if earlier[shard].Applied > replica.Applied {
				reached = min(reached, earlier[shard].AppliedIndex)
			}
		}
		required := beforeReady[len(beforeReady)-1][shard].AppliedIndex
		if lag := diagnose.Lag(required, reached); lag > maxLagWhenReady {
			t.Errorf("%s was ready while %d entries behind in shard %d, want at most %d", p.ID, lag, shard, maxLagWhenReady)
		}
	}
}

// checkReportedReady returns nil if a node has written its address file, which signals strict readiness.
func checkReportedReady(t *testing.T, p *proctest.Process) error {
	requireRunning(t, p)
	_, err := os.Stat(filepath.Join(p.Dir, "addrs.json"))
	return err
}

// replicasOf returns a node's replicas of the active shards.
func (c *agedCluster) replicasOf(t *testing.T, p *proctest.Process) []api.Replica {
	replicas := make([]api.Replica, c.activeShards)
	c.waitFor(t, p.ID+" reports its replicas", func() error {
		for i, shard := range clusterStatusAt(t, p).Shards[:c.activeShards] {
			own := slices.IndexFunc(shard.Replicas, func(r api.Replica) bool { return r.Node == p.ID })
			if own < 0 {
				return fmt.Errorf("the replicas of shard %d are %+v", i, shard.Replicas)
			}
			replicas[i] = shard.Replicas[own]
		}
		return nil
	})
	return replicas
}

// appliedIndexes returns the highest index that any running node has applied, for each active shard.
func (c *agedCluster) appliedIndexes(t *testing.T) []uint64 {
	indexes := make([]uint64, c.activeShards)
	for _, p := range c.runningNodes() {
		for shard, replica := range c.replicasOf(t, p) {
			indexes[shard] = max(indexes[shard], replica.AppliedIndex)
		}
	}
	return indexes
}

// waitUntilReplicasAgree waits until all running nodes have the same state hashes, which needs an idle cluster.
func (c *agedCluster) waitUntilReplicasAgree(t *testing.T) {
	c.waitFor(t, "the replicas have the same state hashes", func() error {
		running := c.runningNodes()
		for _, shard := range clusterStatusAt(t, running[0]).Shards {
			differs := func(r api.Replica) bool { return r.Hash != shard.Replicas[0].Hash }
			if len(shard.Replicas) < len(running) || slices.ContainsFunc(shard.Replicas, differs) {
				return fmt.Errorf("the replicas of shard %d are %+v", shard.Shard, shard.Replicas)
			}
		}
		return nil
	})
}
