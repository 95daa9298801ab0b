package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/format"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

var fiveReplicaNodeIDs = []string{"n1", "n2", "n3", "n4", "n5"}

func (r *release) fiveReplicaFixturePath() string {
	return filepath.Join("testdata", "releases", r.commit+"-five-replicas.zip")
}

// TestReleaseFixturesWithFiveReplicas opens the data directories of a release's cluster with five replicas, without
// setting the number of replicas. The cluster must return the release's responses, and survive the loss of two nodes.
func TestReleaseFixturesWithFiveReplicas(t *testing.T) {
	suite.Require(t, suite.Full)
	for _, r := range releases {
		if !r.fiveReplicas {
			continue
		}
		t.Run(r.commit, func(t *testing.T) {
			withFixture(t, r.fiveReplicaFixturePath(), func(t *testing.T, dir string, manifest *releaseManifest) {
				network := memnet.New()
				var nodes []*virtualNode
				var addresses []string
				for _, id := range fiveReplicaNodeIDs {
					cfg := restartConfig(t, filepath.Join(dir, id))
					nodes = append(nodes, openInVirtualTime(t, network, cfg))
					addresses = append(addresses, cfg.Listen)
				}
				last := nodes[len(nodes)-1]
				driver := last.serve(t, manifest.Runs)
				expectSameResponses(driver, manifest.Calls, changedFields[r.format])
				if c := last.Cluster(); c.Replicas != 5 || len(c.Hosts[0]) != 5 {
					t.Fatalf("the cluster has %d replicas on %v, want 5", c.Replicas, c.Hosts[0])
				}
				_, err := last.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.UpgradeFormat, Format: format.Newest})
				noError(t, err)
				driver.step()

				network.Isolate(addresses[0], true)
				network.Isolate(addresses[1], true)
				driver.finish()
				driver.retryAll()
			})
		})
	}
}

// restartConfig returns the configuration of a node that restarts with no other setting than its data directory.
func restartConfig(t *testing.T, dataDir string) shard.Config {
	t.Helper()
	found, _, err := clusterconfig.Inspect(dataDir)
	noError(t, err)
	cfg := shard.DefaultConfig()
	cfg.DataDir = dataDir
	cfg.NodeID = found.NodeID
	cfg.Listen = found.PeerAddr
	cfg.Shards = found.Shards
	cfg.InUse = found.Cluster.AnchorShards()
	cfg.Retention = found.Retention
	return cfg
}

// writeFiveReplicaFixture runs the scenarios on five nodes of a release, until one run of each is at each step.
func writeFiveReplicaFixture(t *testing.T, r *release) {
	network := clitest.RandomLoopbackPrefix()
	var members []string
	for i, id := range fiveReplicaNodeIDs {
		members = append(members, fmt.Sprintf("%s=%s%d:8402", id, network, i+1))
	}
	var nodes []*proctest.Process
	for i, id := range fiveReplicaNodeIDs {
		host := fmt.Sprint(network, i+1)
		node := &proctest.Process{ID: id, Dir: t.TempDir(), Program: r.binaryPath(t)}
		node.Args = slices.Concat([]string{
			"node", "--id", id, "--initial-cluster", strings.Join(members, ","), "--replicas", "5",
			"--http", host + ":8400", "--ops", host + ":8401", "--data-dir", node.DataDir(),
		}, r.shardFlags(1, 1))
		nodes = append(nodes, node)
	}
	startTogether(t, nodes)
	driver := &scenarioDriver{t: t, client: apitest.Client, servers: []proctest.Addresses{nodes[0].Addresses}, unsupported: r.unsupportedScenarios}
	for range longestScenario() {
		driver.advance(r.format)
	}
	manifest := releaseManifest{Calls: recordResponses(driver), Runs: driver.runs}
	dir := t.TempDir()
	for _, node := range nodes {
		node.Stop(t)
		noError(t, os.Rename(node.DataDir(), filepath.Join(dir, node.ID)))
	}
	manifest.StoppedAt = time.Now().UTC()
	packFixture(t, r.fiveReplicaFixturePath(), dir, manifest)
}
