package peers

import (
	"context"
	"fmt"
	"strconv"
	"time"
)

// limitedCluster is a cluster in which each node runs in its own control group, which simulates a machine.
type limitedCluster struct {
	*cluster
	groups []cgroup // One for each node, in the order of the processes.
	buyers buyers
}

// warmUpSale opens the connections, and lets the clients learn that they may send batches.
var warmUpSale = salePlan{id: "warm",
	requests: 3_000, skus: 1, lines: 1, minStock: 0.9, maxStock: 0.9, callersPerClient: 64, withPageViews: true}

// withLimitedCluster starts a cluster, warms it up, calls f, and then removes the cluster and its control groups. All
// requests go through standalone routers that have no CPU limit.
func (b *benchmark) withLimitedCluster(ctx context.Context, l layout, f func(*limitedCluster)) {
	m := &limitedCluster{cluster: &cluster{benchmark: b, Servers: startTestServers(b, 0)}}
	defer m.close()
	m.routers = l.scale() // A single router would reject the callers beyond its limit of requests in progress.
	shards := strconv.Itoa(l.activeShards)
	b.must(m.startNodes(ctx, l.program, l.nodes, "--shards", shards, "--in-use", shards))
	m.createGroups(m.processes[:l.nodes])
	m.mustCreateSKU("gone", 1) // flushSalesHistory needs this SKU.
	m.buyers = b.connectBuyers(m.routerAddrs, l.nodes)

	warmUp := warmUpSale.scaledBy(l.scale()).generate()
	m.restock(warmUp.stock)
	_, err := m.buyers.buy(ctx, warmUp)
	b.must(err)
	f(m)
}

// createGroups moves each process into a control group of its own.
func (m *limitedCluster) createGroups(processes []*process) {
	for _, p := range processes {
		g, err := newCgroup(nodeName(len(m.groups)))
		m.must(err)
		m.groups = append(m.groups, g)
		m.must(g.add(p.cmd.Process.Pid))
	}
}

func (m *limitedCluster) close() {
	m.buyers.close()
	m.kill()
	for _, g := range m.groups {
		if err := g.remove(); err != nil {
			m.Error(err)
		}
	}
}

// saleResult contains the figures of one sale on one cluster.
type saleResult struct {
	duration time.Duration
	rate     float64 // Accepted and rejected requests per second.

	// These counts are per request.
	rejected, failedCalls, transfers float64

	elections   float64
	busiestNode float64 // The share of its CPU quota that the busiest node used.
	routerCores float64
}

// measure runs a sale under the CPU quota, and then verifies its outcome. The sale's SKUs must have their opening
// stock.
func (m *limitedCluster) measure(ctx context.Context, s *wholeSale) saleResult {
	m.awaitStableLeaders()
	m.awaitQuiet()
	transfers := m.watchCounter("stockade_transfers_total")
	elections := m.watchCounter("stockade_shard_elections_won_total")
	cpuBefore := make([]time.Duration, len(m.processes))
	for i, p := range m.processes {
		cpuBefore[i] = m.cpuTime(p)
	}

	m.setQuota(cpuQuota)
	opened := time.Now()
	decisions, err := m.buyers.buy(ctx, s)
	r := saleResult{duration: time.Since(opened)}
	coresUsedBy := func(i int) float64 {
		return (m.cpuTime(m.processes[i]) - cpuBefore[i]).Seconds() / r.duration.Seconds()
	}
	for i := range m.groups {
		r.busiestNode = max(r.busiestNode, coresUsedBy(i)/coresPerMachine)
	}
	for i := len(m.groups); i < len(m.processes); i++ { // The routers follow the nodes.
		r.routerCores += coresUsedBy(i)
	}
	m.setQuota(noQuota)
	m.must(err)

	requests := float64(len(decisions))
	r.rate = requests / r.duration.Seconds()
	r.transfers = transfers() / requests
	r.elections = elections()
	for _, d := range decisions {
		r.failedCalls += float64(d.failedCalls) / requests
		if !d.accepted {
			r.rejected += 1 / requests
		}
	}
	if err := m.verifySale(ctx, s, decisions); err != nil {
		m.Errorf("%s: %v", s.name, err)
	}
	return r
}

func (m *limitedCluster) setQuota(quota time.Duration) {
	for _, g := range m.groups {
		m.must(g.setQuota(quota))
	}
}

// watchCounter returns a function that reports how much a counter of all processes has grown since this call.
func (m *limitedCluster) watchCounter(name string) func() float64 {
	before := m.sumMetric(name)
	return func() float64 { return m.sumMetric(name) - before }
}

// verifySale checks the decisions of a sale, and that the available units of every SKU match them.
func (m *limitedCluster) verifySale(ctx context.Context, s *wholeSale, decisions []decision) error {
	remaining, err := s.remainingUnits(decisions)
	if err != nil {
		return err
	}
	// Retry the check, because units may still be in transit between shards.
	return m.await(ctx, func(ctx context.Context) error {
		levels, err := m.stockLevels(ctx, s.stock.prefix)
		if err != nil {
			return err
		}
		if len(levels) != len(remaining) {
			return fmt.Errorf("the cluster lists %d SKUs, want %d", len(levels), len(remaining))
		}
		for sku, level := range levels {
			if level.SKU != s.stock.skuName(sku) || level.Available != remaining[sku] {
				return fmt.Errorf("%s has %d available units, want %d of %s", level.SKU, level.Available, remaining[sku], s.stock.skuName(sku))
			}
		}
		return nil
	})
}
