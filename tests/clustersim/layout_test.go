package clustersim

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/cmd/stockade/server"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// layout is the shape of a simulated cluster.
type layout string

const (
	// threeNodes has three nodes, on which all shards are active from the start. Clients call the nodes.
	threeNodes layout = "three nodes"
	// grown starts with three nodes and one active shard. Under load, it grows to six nodes and splits into two shards.
	// Clients call two standalone routers.
	grown layout = "grown"
	// fiveReplicas is like threeNodes, but has five nodes and five replicas per shard.
	fiveReplicas layout = "five replicas"
)

const (
	grownHosts        = 6
	grownActiveShards = 2
	grownRouters      = 2
)

// useLayout selects the layout of a simulation that has not started.
func (sim *simulation) useLayout(l layout) {
	sim.t.Logf("layout: %s", l)
	sim.layout = l
	switch l {
	case grown:
		sim.prepareGrowth()
	case fiveReplicas:
		sim.baseConfig.Replicas = 5
		sim.addInitialHosts(sim.baseConfig.Replicas - defaultHosts)
	case threeNodes:
	}
}

// prepareGrowth adds the hosts and routers of the grown layout. The hosts join in growAndSplit.
func (sim *simulation) prepareGrowth() {
	sim.baseConfig.InUse = 1
	sim.activeShards.Store(1)
	sim.sendsBuyerIDs = true
	sim.addSpareHosts(grownHosts - defaultHosts)
	sim.addRouters(grownRouters)
}

// addSpareHosts adds hosts that are not members yet, and returns them.
func (c *cluster) addSpareHosts(count int) (spares []*host) {
	for range count {
		h := newHost(c, len(c.hosts))
		h.setNonMember(true)
		c.hosts = append(c.hosts, h)
		spares = append(spares, h)
	}
	return spares
}

// addRouters adds the hosts of standalone routers.
func (c *cluster) addRouters(count int) {
	for number := range count {
		c.routers = append(c.routers, &host{cluster: c, name: fmt.Sprintf("r%d", number+1)})
	}
}

// growAndSplit adds the remaining hosts of the grown layout, and splits the cluster.
func (sim *simulation) growAndSplit() {
	for _, h := range sim.hosts {
		h.setNonMember(false)
	}
	sim.restartStoppedNodes()
	sim.waitForPlacement()
	sim.commitConfigChange(clusterconfig.Change{Op: clusterconfig.Split, SplitTo: grownActiveShards})
	sim.waitForPlacement()
	sim.activeShards.Store(grownActiveShards)
	sim.logf("the cluster has grown and split: %v", sim.hosts[0].runningNode().Cluster().Hosts)
}

// startRouter runs a standalone router on the host, instead of a node.
func (h *host) startRouter() {
	c, registry := h.cluster, prometheus.NewRegistry()
	config := c.hosts[0].runningNode().Cluster()
	h.router = server.ConnectToCluster(c.net.Host(h.name), config, nil, shardrpc.NewMetrics(registry), c.baseConfig.Logger)
	h.history = c.newHostHistory()
	h.history.startOnRouter(h.name, h.router)
	replaceHandlers := func(context.Context) error {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.setHandlers(h.router, h.router.Dispatcher)
		return nil
	}
	_ = replaceHandlers(context.Background())
	h.router.OnHashSecretChange(replaceHandlers)
	h.router.FollowConfig(func() []clusterconfig.Peer { return nil })
}

// randomEntryPoint returns a host that clients may call. Clients of a cluster with routers call no node.
func (c *cluster) randomEntryPoint(rng *rand.Rand) *host {
	if len(c.routers) > 0 {
		return c.routers[rng.IntN(len(c.routers))]
	}
	return c.hosts[rng.IntN(len(c.hosts))]
}
