package peers

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// limitedCluster is a cluster in which each node runs in its own control group, which simulates a machine.
type machines struct {
	*cluster
	groups   []cgroup
	promised map[string]promises // by SKU prefix
}

// expectedUnits counts the units of acknowledged reservations, and of requests with an unknown outcome.
type promises struct{ sure, unknown int }

// startMachines starts a cluster, waits until its leaders have settled, and warms it up. The caller must close it.
func (b *bench) startMachines(l layout) *machines {
	m := &machines{cluster: b.cluster(l.build, l.nodes, l.activeShards()), promised: make(map[string]promises)}
	b.Cleanup(m.close) // This removes the control groups if the test fails.
	m.confine()
	m.settle()
	m.sell(hotDemand, turn)
	m.awaitQuiet()
	return m
}

func (m *machines) confine() {
	for i, p := range m.processes {
		g, err := newCgroup(nodeName(i))
		m.must(err)
		m.groups = append(m.groups, g)
		m.must(g.add(p.cmd.Process.Pid))
	}
}

func (m *machines) close() {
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
func (m *machines) limited(f func()) (mean, most float64) {
	before := make([]time.Duration, len(m.groups))
	for i, g := range m.groups {
		m.must(g.limit(true))
		before[i] = m.cpuTime(m.processes[i])
	}
	began := time.Now()
	f()
	for i, g := range m.groups {
		part := partOfQuota(m.cpuTime(m.processes[i])-before[i], time.Since(began))
		mean += part / float64(len(m.groups))
		most = max(most, part)
		m.must(g.limit(false))
	}
	return mean, most
}

func partOfQuota(used, within time.Duration) float64 {
	return used.Seconds() / (within.Seconds() * quota.Seconds() / period.Seconds())
}

// recommendedNodes returns the data ports of the nodes that should receive requests. These are all live nodes except
// the fallback nodes, which a build without that feature never reports.
func (m *machines) recommendedNodes() []string {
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
	tally
	receivers     int     // number of nodes that received requests
	used, busiest float64 // share of the quota that the machines used on average, and that the busiest one used
	transfers     float64 // between shards, per reservation
	elections     float64
}

// runWorkload runs a workload under the CPU quota, and records its reservations for verifyStock. The total number
// of connections depends on the size of the cluster, not on how many of its nodes receive requests.
func (m *machines) sell(d demand, duration time.Duration) limitedRun {
	const electionsWon = "stockade_shard_elections_won_total"
	addrs := m.recommendedNodes()
	c, err := d.connect(d.buyers*len(m.processes)/len(addrs), nil, addrs...)
	m.must(err)
	defer c.close()

	run := limitedRun{receivers: len(addrs)}
	transfers, elections := m.transfers(), m.metric(electionsWon)
	run.used, run.busiest = m.limited(func() { run.tally, err = c.saturate(duration) })
	m.must(err)
	run.transfers = (m.transfers() - transfers) / float64(run.made)
	run.elections = m.metric(electionsWon) - elections

	p := m.promised[d.prefix()]
	p.sure += run.made * d.lines
	p.unknown += run.unknown * d.lines
	m.promised[d.prefix()] = p
	return run
}

// measure restocks the cluster, runs a workload, and checks the stock afterward. It also returns the CPU time that
// the machines then need to write the remaining sales history, as a share of their quota for the run.
func (m *machines) measure(d demand, duration time.Duration) (run limitedRun, history float64) {
	if d.stock != nil {
		prepare(d.stock, m.cluster)
	}
	run = m.sell(d, duration)
	before := m.processor()
	m.writeHistory()
	history = partOfQuota(m.processor()-before, run.lasted) / float64(len(m.processes))
	m.checkBooks(d.prefix())
	fmt.Printf("  %-15s %6.0f reservations/s on %d nodes, %d rejected, %d failed, %.0f elections, stock balanced\n",
		d.name, run.rate(), run.receivers, run.rejected, run.failed(), run.elections)
	return run, history
}

// measureIdleQuota returns the fraction of their quota that the machines use in a second without requests.
func (m *machines) rest() float64 {
	used, _ := m.limited(func() { <-time.After(time.Second) })
	return used
}

// auditInterval makes verifyStock reconcile the stock of every 1,000th SKU.
const auditInterval = 1000

// verifyStock checks that the reserved units of the SKUs with a prefix match the responses. It also runs a stock
// reconciliation on a sample of these SKUs.
func (m *machines) checkBooks(prefix string) {
	// Retry the check, because units may still be in transit between shards.
	m.must(m.await(m.Context(), func(ctx context.Context) error {
		levels, err := m.stockLevels(ctx, prefix)
		if err != nil || len(levels) == 0 {
			return errors.Join(err, errAnswer)
		}
		held := 0
		for i, level := range levels {
			held += level.OnHand - level.Available
			if i%auditInterval != 0 {
				continue
			}
			var audit struct{ Balanced bool }
			if err := m.getAdmin(ctx, "/v1/skus/"+level.SKU+"/audit", &audit); err != nil || !audit.Balanced {
				return errors.Join(err, fmt.Errorf("the audit of %s does not balance", level.SKU))
			}
		}
		if p := m.promised[prefix]; held < p.sure || held > p.sure+p.unknown {
			return fmt.Errorf("%d units of %s… are reserved, want the %d acknowledged units and up to %d with an unknown outcome",
				held, prefix, p.sure, p.unknown)
		}
		return nil
	}))
}
