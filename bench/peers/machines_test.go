package peers

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// limitedCluster is a cluster in which each node runs in its own control group, which simulates a machine.
type limitedCluster struct {
	*cluster
	groups   []cgroup
	expected map[string]expectedUnits // by SKU prefix
}

// expectedUnits counts the units of acknowledged reservations, and of requests with an unknown outcome.
type expectedUnits struct{ acknowledged, unknown int }

// startLimitedCluster starts a cluster, waits until its leaders have settled, and warms it up. The caller must close
// it.
func (b *benchmark) startLimitedCluster(l layout) *limitedCluster {
	m := &limitedCluster{cluster: b.startCluster(l.build, l.nodes, l.activeShards()), expected: make(map[string]expectedUnits)}
	b.Cleanup(m.close) // This removes the control groups if the test fails.
	m.moveNodesToCgroups()
	m.awaitStableLeaders()
	m.runWorkload(hotWorkload, turnDuration)
	m.awaitQuiet()
	return m
}

func (m *limitedCluster) moveNodesToCgroups() {
	for i, p := range m.processes {
		g, err := newCgroup(nodeName(i))
		m.must(err)
		m.groups = append(m.groups, g)
		m.must(g.add(p.cmd.Process.Pid))
	}
}

func (m *limitedCluster) close() {
	m.kill()
	for _, g := range m.groups {
		if err := g.remove(); err != nil {
			m.Error(err)
		}
	}
	m.groups = nil
}

// runWithCPULimit enforces the CPU quota while f runs. It returns the fraction of the quota that the machines used
// on average, and that the busiest machine used.
func (m *limitedCluster) runWithCPULimit(f func()) (mean, busiest float64) {
	before := make([]time.Duration, len(m.groups))
	for i, g := range m.groups {
		m.must(g.setLimited(true))
		before[i] = m.cpuTime(m.processes[i])
	}
	began := time.Now()
	f()
	for i, g := range m.groups {
		part := fractionOfQuota(m.cpuTime(m.processes[i])-before[i], time.Since(began))
		mean += part / float64(len(m.groups))
		busiest = max(busiest, part)
		m.must(g.setLimited(false))
	}
	return mean, busiest
}

func fractionOfQuota(used, within time.Duration) float64 {
	return used.Seconds() / (within.Seconds() * cpuQuota.Seconds() / cpuPeriod.Seconds())
}

// recommendedNodes returns the data ports of the nodes that should receive requests. These are all live nodes except
// the fallback nodes, which a build without that feature never reports.
func (m *limitedCluster) recommendedNodes() []string {
	var status struct {
		Nodes []struct {
			HTTP            string
			Alive, Fallback bool
		}
	}
	m.must(m.getAdmin(m.Context(), "/v1/cluster", &status))
	var addrs []string
	for _, node := range status.Nodes {
		if node.Alive && !node.Fallback {
			addrs = append(addrs, node.HTTP)
		}
	}
	if len(addrs) == 0 {
		m.Fatalf("the cluster recommends none of its nodes: %+v", status.Nodes)
	}
	return addrs
}

// limitedRun is the result of a workload on machines that are held to their CPU quota.
type limitedRun struct {
	loadResult
	receivers     int     // number of nodes that received requests
	used, busiest float64 // share of the quota that the machines used on average, and that the busiest one used
	transfers     float64 // between shards, per reservation
	elections     float64
}

// runWorkload runs a workload under the CPU quota, and records its reservations for verifyStock. The total number
// of connections depends on the size of the cluster, not on how many of its nodes receive requests.
func (m *limitedCluster) runWorkload(d workload, duration time.Duration) limitedRun {
	const electionsWon = "stockade_shard_elections_won_total"
	addrs := m.recommendedNodes()
	c, err := d.connect(d.connectionsPerMachine*len(m.processes)/len(addrs), nil, addrs...)
	m.must(err)
	defer c.close()

	run := limitedRun{receivers: len(addrs)}
	transfers, elections := m.transferCount(), m.sumMetric(electionsWon)
	run.used, run.busiest = m.runWithCPULimit(func() { run.loadResult, err = c.saturate(duration) })
	m.must(err)
	run.transfers = (m.transferCount() - transfers) / float64(run.accepted)
	run.elections = m.sumMetric(electionsWon) - elections

	p := m.expected[d.prefix()]
	p.acknowledged += run.accepted * d.lines
	p.unknown += run.unknown * d.lines
	m.expected[d.prefix()] = p
	return run
}

// measure restocks the cluster, runs a workload, and checks the stock afterward. It also returns the CPU time that
// the machines then need to write the remaining sales history, as a share of their quota for the run.
func (m *limitedCluster) measure(d workload, duration time.Duration) (run limitedRun, history float64) {
	if d.stock != nil {
		restockClusters(d.stock, m.cluster)
	}
	run = m.runWorkload(d, duration)
	before := m.totalCPUTime()
	m.flushSalesHistory()
	history = fractionOfQuota(m.totalCPUTime()-before, run.duration) / float64(len(m.processes))
	m.verifyStock(d.prefix())
	fmt.Printf("  %-15s %6.0f reservations/s on %d nodes, %d rejected, %d failed, %.0f elections, stock balanced\n",
		d.name, run.rate(), run.receivers, run.rejected, run.failed(), run.elections)
	return run, history
}

// measureIdleQuota returns the fraction of their quota that the machines use in a second without requests.
func (m *limitedCluster) measureIdleQuota() float64 {
	used, _ := m.runWithCPULimit(func() { <-time.After(time.Second) })
	return used
}

// auditInterval makes verifyStock reconcile the stock of every 1,000th SKU.
const auditInterval = 1000

// verifyStock checks that the reserved units of the SKUs with a prefix match the responses. It also runs a stock
// reconciliation on a sample of these SKUs.
func (m *limitedCluster) verifyStock(prefix string) {
	// Retry the check, because units may still be in transit between shards.
	m.must(m.await(m.Context(), func(ctx context.Context) error {
		levels, err := m.stockLevels(ctx, prefix)
		if err != nil || len(levels) == 0 {
			return errors.Join(err, errUnexpectedResponse)
		}
		reserved := 0
		for i, level := range levels {
			reserved += level.OnHand - level.Available
			if i%auditInterval != 0 {
				continue
			}
			var audit struct{ Balanced bool }
			if err := m.getAdmin(ctx, "/v1/skus/"+level.SKU+"/audit", &audit); err != nil || !audit.Balanced {
				return errors.Join(err, fmt.Errorf("the audit of %s does not balance", level.SKU))
			}
		}
		if p := m.expected[prefix]; reserved < p.acknowledged || reserved > p.acknowledged+p.unknown {
			return fmt.Errorf("%d units of %s… are reserved, want the %d acknowledged units and up to %d with an unknown outcome",
				reserved, prefix, p.acknowledged, p.unknown)
		}
		return nil
	}))
}
