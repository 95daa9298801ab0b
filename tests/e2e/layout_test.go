package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	initialNodes     = 3
	replicasPerShard = 3
)

// layout describes the processes and the active shards of a test's cluster.
type layout struct {
	name         string
	activeShards int
	routerCount  int
	addedNodes   int // If nodes are added, the cluster starts with one active shard, and a split activates the others.
}

var (
	oneShardLayout = layout{name: "one shard", activeShards: 1}
	sixShardLayout = layout{name: "six shards", activeShards: proctest.ActiveShardCount}

	// grownLayout is the layout that the manual advises for a large sale.
	grownLayout = layout{name: "grown", activeShards: 2, routerCount: 2, addedNodes: 3}
)

func (l layout) grows() bool { return l.addedNodes > 0 }

// initialShards returns the number of shards that are active when the cluster forms.
func (l layout) initialShards() int {
	if l.grows() {
		return 1
	}
	return l.activeShards
}

// testCluster is the processes of a layout.
type testCluster struct {
	layout
	nodes      []*proctest.Process // the current members
	spareNodes []*proctest.Process // the nodes that have not joined yet
	routers    []*proctest.Process

	// A cluster with TLS replaces these settings for requests and commands.
	asAdmin    *http.Client
	scheme     string
	adminFlags []string
}

// newTestCluster prepares all processes of a layout. The flags are for the nodes, and must set the active shards.
func newTestCluster(t *testing.T, l layout, flags ...string) *testCluster {
	t.Helper()
	c := &testCluster{layout: l, asAdmin: apitest.PatientClient, scheme: "http"}
	dir, network := t.TempDir(), clitest.RandomLoopbackPrefix()
	var gossipAddresses []string
	for n := 1; n <= initialNodes; n++ {
		c.nodes = append(c.nodes, proctest.NewNode(dir, network, strconv.Itoa(n), flags...))
		gossipAddresses = append(gossipAddresses, fmt.Sprintf("%s%d:8403", network, n))
	}
	for n := 1; n <= l.addedNodes; n++ {
		c.spareNodes = append(c.spareNodes, proctest.NewNode(dir, network, strconv.Itoa(initialNodes+n), flags...))
	}
	for n := 1; n <= l.routerCount; n++ {
		c.routers = append(c.routers, proctest.NewRouter(t, fmt.Sprint("r", n), "--join", strings.Join(gossipAddresses, ",")))
	}
	return c
}

// startTestCluster starts a cluster with the default settings. The cluster has not grown yet.
func startTestCluster(t *testing.T, l layout) *testCluster {
	t.Helper()
	c := newTestCluster(t, l, "--in-use", strconv.Itoa(l.initialShards()))
	c.start(t)
	return c
}

// start starts the initial nodes and the routers. A test can then create data before it calls grow.
func (c *testCluster) start(t *testing.T) {
	t.Helper()
	startTogether(t, c.nodes)
	startTogether(t, c.routers)
}

// startTogether starts processes that run until the test ends, and waits until all are ready.
func startTogether(t *testing.T, all []*proctest.Process) {
	t.Helper()
	for _, p := range all {
		p.StartWithCleanup(t)
	}
	for _, p := range all {
		p.WaitUntilReady(t)
	}
}

// processes returns the routers and the nodes, including the spare nodes.
func (c *testCluster) processes() []*proctest.Process {
	return slices.Concat(c.routers, c.nodes, c.spareNodes)
}

// targets returns the processes to which applications and operators send their requests.
func (c *testCluster) targets() []*proctest.Process {
	if c.grows() {
		return c.routers
	}
	return c.nodes
}

// grow adds the spare nodes and splits the cluster, as docs/operations/shards.md describes. It does nothing if the
// layout does not grow.
func (c *testCluster) grow(t *testing.T) {
	t.Helper()
	if !c.grows() {
		return
	}
	c.addNodes(t)
	c.runCommand(t, "cluster", "split", "--to", strconv.Itoa(c.activeShards), "--yes")
	c.waitForPlacement(t, c.activeShards)
}

// addNodes lets the spare nodes join, and waits for the placement.
func (c *testCluster) addNodes(t *testing.T) {
	t.Helper()
	c.joinSpareNodes(t)
	c.waitForPlacement(t, c.initialShards())
}

func (c *testCluster) joinSpareNodes(t *testing.T) {
	t.Helper()
	startTogether(t, c.spareNodes)
	c.nodes = slices.Concat(c.nodes, c.spareNodes)
	c.spareNodes = nil
}

// shrink removes the added nodes one at a time.
func (c *testCluster) shrink(t *testing.T) {
	t.Helper()
	for _, node := range c.nodes[initialNodes:] {
		c.runCommand(t, "cluster", "remove", node.ID, "--yes", "--wait")
		node.Wait(t)
	}
	c.nodes = c.nodes[:initialNodes]
	c.waitForPlacement(t, c.activeShards)
}

// runCommand runs a command of the current version against the cluster, and returns its output. It must succeed.
func (c *testCluster) runCommand(t *testing.T, args ...string) string {
	t.Helper()
	address := []string{"--ops-url", c.scheme + "://" + c.targets()[0].Ops}
	result := proctest.RunCommand(t, slices.Concat(args, address, c.adminFlags)...)
	if result.ExitCode != clitest.ExitOK {
		t.Fatalf("stockade %v exited with code %d, want 0: %s%s", args, result.ExitCode, result.Stdout, result.Stderr)
	}
	return strings.TrimSpace(result.Stdout)
}

// waitForPlacement waits until the given number of shards are active, their replicas use as many nodes as possible,
// and no replica is moving. It returns the voters of each active shard.
func (c *testCluster) waitForPlacement(t *testing.T, activeShards int) (voters [][]string) {
	t.Helper()
	await.EventuallyWithin(t, "the replicas are in place", 2*clitest.Timeout, func() error {
		var view api.Cluster
		resp, err := apitest.CallWith(c.asAdmin, http.MethodGet, c.targets()[0].Ops, "/v1/cluster", "", nil)
		if err := decodeSuccess(resp, err, &view); err != nil {
			return err
		}
		if len(view.Nodes) != len(c.nodes) || view.FailureTolerance < 1 || slices.ContainsFunc(view.Operations, movesReplica) {
			return fmt.Errorf("want %d healthy nodes and no moves, but the status is %s", len(c.nodes), resp.Body)
		}
		voters = activeVoters(&view)
		hosts := slices.Concat(voters...)
		slices.Sort(hosts)
		wantHosts := min(len(c.nodes), activeShards*replicasPerShard)
		if len(voters) != activeShards || len(slices.Compact(hosts)) != wantHosts {
			return fmt.Errorf("the active shards are on %v, want %d shards on %d nodes", voters, activeShards, wantHosts)
		}
		return nil
	})
	return voters
}

// movesReplica reports whether an operation is more than a transfer of leadership.
func movesReplica(operation api.Operation) bool { return operation.Kind != "leads" }

// activeVoters returns the sorted voters of each active shard.
func activeVoters(view *api.Cluster) (voters [][]string) {
	for _, shard := range view.Shards {
		if !shard.Idle {
			voters = append(voters, slices.Sorted(slices.Values(shard.Voters)))
		}
	}
	return voters
}
