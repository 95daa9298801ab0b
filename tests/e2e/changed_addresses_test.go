package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestAllNodesRestartElsewhere stops all nodes, and starts them at new addresses. Both routers must sell again without a
// restart. Their --join lists the future addresses too, as a host name would.
func TestAllNodesRestartElsewhere(t *testing.T) {
	t.Parallel()
	nodes := proctest.StartCluster(t)
	afterStop, afterKill := clitest.RandomLoopbackPrefix(), clitest.RandomLoopbackPrefix()
	seeds := nodes[0].Gossip + "," + afterStop + "1:8403," + afterKill + "1:8403"
	routers := []*proctest.Process{proctest.StartRouter(t, "r1", "--join", seeds), proctest.StartRouter(t, "r2", "--join", seeds)}
	proctest.CreateSKU(t, nodes[0], "cap", 10)
	restartAt := func(network string, stop func(*proctest.Process, *testing.T)) {
		for _, p := range nodes {
			awaitLiveRouters(t, p, len(routers))
		}
		for _, p := range nodes {
			stop(p, t)
		}
		for _, p := range nodes {
			changeHost(p, network+strings.TrimPrefix(p.ID, "n"), nodes)
		}
		proctest.StartAll(t, nodes)
		for _, r := range routers {
			awaitAllNodes(t, r, nodes)
			apitest.ReserveOne(t, r.HTTP, "cap", r.ID+"-"+network)
		}
	}
	restartAt(afterStop, (*proctest.Process).Stop)
	restartAt(afterKill, (*proctest.Process).Kill)
}

// TestNodesJoinAfterAllHaveMoved moves one node at a time, until no stored address works. Nodes must then join, replace
// another node and restart with the address of any one member.
func TestNodesJoinAfterAllHaveMoved(t *testing.T) {
	t.Parallel()
	nodes := proctest.StartCluster(t)
	router := proctest.StartRouter(t, "r1", "--join", nodes[0].Gossip)
	network := clitest.RandomLoopbackPrefix()
	for _, p := range nodes {
		p.Stop(t)
		host := network + strings.TrimPrefix(p.ID, "n")
		changeHost(p, host, nodes)
		removeFlag(p, "--join") // The last node finds the others only through its updated --initial-cluster.
		p.Args = append(p.Args, "--gossip", host+":8403")
		p.StartVersion(t, "")
		awaitAllNodes(t, router, nodes)
	}

	added := proctest.NewNode(t.TempDir(), network, "4")
	joinOnlyThrough(added, router)
	added.StartWithCleanup(t)
	added.WaitUntilReady(t)
	awaitAllNodes(t, router, append(nodes, added))

	nodes[1].Kill(t)
	runCommandWithRetries(t, "cluster", "replace", "n2", "--ops-url", "http://"+router.Ops)
	replacement := proctest.NewNode(t.TempDir(), clitest.RandomLoopbackPrefix(), "2")
	joinOnlyThrough(replacement, added)
	replacement.StartWithCleanup(t)
	replacement.WaitUntilReady(t)
	nodes = []*proctest.Process{nodes[0], replacement, nodes[2], added}

	added.Restart(t)
	for _, p := range append(nodes, router) {
		awaitAllNodes(t, p, nodes)
	}
	proctest.CreateSKU(t, added, "cap", 10)
	apitest.ReserveOne(t, router.HTTP, "cap", "through-the-router")
}

// changeHost gives a stopped node a new IP address, and updates the arguments of all nodes for their next start.
func changeHost(moved *proctest.Process, host string, nodes []*proctest.Process) {
	old, _, _ := strings.Cut(moved.Peer, ":")
	for _, p := range nodes {
		for i := range p.Args {
			p.Args[i] = strings.ReplaceAll(p.Args[i], old+":", host+":")
		}
	}
	moved.Addresses = proctest.Addresses{}
}

// removeFlag deletes a flag and its value from the arguments of p.
func removeFlag(p *proctest.Process, flag string) {
	i := slices.Index(p.Args, flag)
	p.Args = slices.Delete(p.Args, i, i+2)
}

// joinOnlyThrough makes member the only process whose address a new node knows.
func joinOnlyThrough(node, member *proctest.Process) {
	removeFlag(node, "--initial-cluster")
	removeFlag(node, "--join")
	node.Args = append(node.Args, "--join", member.Gossip)
}

// awaitClusterStatus waits until check accepts the cluster status that p reports.
func awaitClusterStatus(t *testing.T, p *proctest.Process, what string, check func(*api.Cluster) error) {
	t.Helper()
	await.Eventually(t, p.ID+" "+what, func() error {
		resp, err := apitest.Call(http.MethodGet, p.Ops, "/v1/cluster", "", nil)
		if err != nil {
			return err
		}
		var c api.Cluster
		resp.Decode(t, &c)
		return check(&c)
	})
}

// awaitAllNodes waits until p reaches each of the nodes at its current address.
func awaitAllNodes(t *testing.T, p *proctest.Process, nodes []*proctest.Process) {
	t.Helper()
	awaitClusterStatus(t, p, "finds all nodes", func(c *api.Cluster) error {
		for _, want := range nodes {
			isFound := func(n api.Node) bool { return n.ID == want.ID && n.Alive && n.Peer == want.Peer && n.HTTP == want.HTTP }
			if !slices.ContainsFunc(c.Nodes, isFound) {
				return fmt.Errorf("the node list is %+v", c.Nodes)
			}
		}
		return nil
	})
}

// awaitLiveRouters waits until p sees the given number of live routers.
func awaitLiveRouters(t *testing.T, p *proctest.Process, want int) {
	t.Helper()
	awaitClusterStatus(t, p, "finds all routers", func(c *api.Cluster) error {
		if live := slices.DeleteFunc(c.Routers, func(r api.Router) bool { return !r.Alive }); len(live) != want {
			return fmt.Errorf("the live routers are %+v", live)
		}
		return nil
	})
}
