package peers

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"stockade/bench/peers/internal/slowclock"
)

// nodesPerShard is the number of replicas of a shard. Each node of a layout has one replica.
const nodesPerShard = 3

// layout describes a cluster of machines with one core. The machines that are not nodes are standalone routers.
type layout struct {
	machines, shards int
	extraLeaderCores int  // Each leader has this many further cores.
	isBefore         bool // If true, the cluster runs the BEFORE build.
}

func (l layout) nodes() int { return nodesPerShard * l.shards }

func (l layout) coresPerLeader() int { return 1 + l.extraLeaderCores }

func (l layout) cores() int { return l.machines + l.shards*l.extraLeaderCores }

func (l layout) String() string {
	text := fmt.Sprintf("%d machines with %s", l.machines, formatShards(l.shards))
	if l.extraLeaderCores > 0 {
		text += fmt.Sprintf(" and %d cores per leader", l.coresPerLeader())
	}
	if l.isBefore {
		return text + " (before)"
	}
	return text
}

func formatShards(shards int) string {
	if shards == 1 {
		return "1 shard"
	}
	return fmt.Sprint(shards, " shards")
}

// machinesCoreShare is the share of a host's core that all simulated machines together may use.
const machinesCoreShare = 0.75

// slowdownFor returns the factor by which the given number of simulated cores must be slowed to fit on one core of the host.
func slowdownFor(cores int) int { return int(math.Ceil(float64(cores) / machinesCoreShare)) }

// These durations are in simulated time.
const (
	// machineQuota is the CPU time that a machine gets at once. Linux allows no smaller quota.
	machineQuota = time.Millisecond
	// timerSlack is the default of --timer-slack.
	timerSlack = time.Millisecond
	// warmUpTime fills the caches and buffers of all machines.
	warmUpTime = 500 * time.Millisecond
)

// warmUpSlowdown lets three nodes run at their full simulated speed. Further machines get the rest of the host's core.
const warmUpSlowdown = 4

// simulatedCluster is a cluster in which each process simulates a machine. A machine that is slowed by a factor of n has
// 1/n of the host's core for each of its own, and a clock that runs n times slower.
type simulatedCluster struct {
	limitedCluster
	layout
	clock    *slowclock.Clock
	slowdown int
	balancer *balancer
}

// newSimulatedCluster prepares a cluster that is removed when the test ends. Its data is in memory, because real machines
// would not share a disk.
func (b *benchmark) newSimulatedCluster(l layout) *simulatedCluster {
	dir, err := os.MkdirTemp("/dev/shm", "stockade-growth")
	b.must(err)
	c := &simulatedCluster{layout: l, slowdown: 1}
	c.cluster = &cluster{benchmark: b, Servers: &Servers{dir: dir, routers: l.machines - l.nodes(), withGossip: true}}
	b.Cleanup(c.close)
	c.clock, err = slowclock.New(filepath.Join(dir, "clock"))
	b.must(err)
	b.Cleanup(func() { _ = c.clock.Close() })
	c.env = []string{c.clock.Env(), "GOMAXPROCS=1", "GOGC="} // A GOGC that is meant for the compiler must not reach the servers.
	return c
}

// start starts the machines at full speed.
func (c *simulatedCluster) start(ctx context.Context, program string) error {
	shards := strconv.Itoa(c.shards)
	return c.startNodes(ctx, program, c.nodes(), "--shards", shards, "--in-use", shards)
}

// createStock creates the SKUs that the traffic needs.
func (c *cluster) createStock(ctx context.Context, w traffic) {
	c.mustCreateSKU("gone", 1) // flushSalesHistory needs this SKU.
	for _, stock := range w.stock {
		c.createCatalog(stock)
	}
	if !slices.Contains(w.stock, soldOutSKUs) {
		return
	}
	for sku := range soldOutSKUs.skus {
		body := fmt.Sprintf(`{"sku":%q,"quantity":%d,"ttl_seconds":3600}`, soldOutSKUs.skuName(sku), soldOutSKUs.units(sku))
		url := "http://" + c.StockadeAddrs[0] + "/v1/reservations"
		status, response, err := sendHTTP(ctx, http.DefaultClient, http.MethodPost, url, soldOutSKUs.skuName(sku), body)
		c.must(err)
		if status != http.StatusCreated {
			c.Fatalf("the reservation %s returned %d %s, want status 201", body, status, response)
		}
	}
}

// confine moves the machines to their core. If that core is overloaded during the warm-up, the nodes go first.
func (c *simulatedCluster) confine(core int) {
	c.createGroups(c.processes)
	for _, g := range c.groups[:c.nodes()] {
		c.must(g.prioritize())
	}
	for _, p := range c.processes {
		c.must(pinToCore(p.cmd.Process.Pid, core))
	}
}

// slowDown slows the clock of all machines. It does not limit their CPU time yet.
func (c *simulatedCluster) slowDown(factor int) {
	c.must(c.clock.SlowDown(factor))
	c.slowdown = factor
	for _, p := range c.processes {
		c.must(setTimerSlack(p.cmd.Process.Pid, c.hostDuration(timerSlack)))
	}
}

// hostDuration converts simulated time to real time.
func (c *simulatedCluster) hostDuration(simulated time.Duration) time.Duration {
	return time.Duration(c.slowdown) * simulated
}

// limitCPU gives each machine the CPU time of its cores, by its own clock.
func (c *simulatedCluster) limitCPU() {
	period := c.hostDuration(machineQuota)
	c.setQuota(machineQuota, period)
	if c.extraLeaderCores == 0 {
		return
	}
	for machine, isLeader := range c.findLeaders() {
		if isLeader {
			c.must(c.groups[machine].setQuota(time.Duration(c.coresPerLeader())*machineQuota, period))
		}
	}
}

func (c *simulatedCluster) liftCPULimit() { c.setQuota(noQuota, cpuPeriod) }

// warmUp starts the load generator, and sends requests to all machines that can get any. It leaves the load paused, and the CPU limit lifted.
func (c *simulatedCluster) warmUp(ctx context.Context, part string, generatorCore int) {
	addrs := slices.Concat(c.StockadeAddrs, c.routerAddrs)
	var err error
	c.balancer, err = startBalancer(part, addrs, c.StockadeAdminURLs)
	c.must(err)
	c.Cleanup(c.balancer.close)
	c.must(c.balancer.sendTo(nil)) // The generator responds once it is connected.
	c.must(pinToCore(c.balancer.generator.Process.Pid, generatorCore))

	c.limitCPU()
	c.must(c.balancer.sendTo(addrs))
	sleep(ctx, c.hostDuration(warmUpTime))
	c.must(ctx.Err())
	c.must(c.balancer.sendTo(nil))
	c.liftCPULimit()
}

// findLeaders reports for each machine whether it leads a shard. It fails the test unless each shard's leader has a machine
// of its own.
func (c *simulatedCluster) findLeaders() []bool {
	isLeader := make([]bool, c.machines)
	leaders := 0
	for i := range c.nodes() {
		isLeader[i] = c.sumSeries(c.StockadeAdminURLs[i:i+1], "stockade_shard_leader", "") > 0
		if isLeader[i] {
			leaders++
		}
	}
	if leaders != c.shards {
		c.Errorf("the results are not valid, because the leaders of the %v were on %d machines", c.layout, leaders)
	}
	return isLeader
}

// countElections returns the number of elections since the cluster started.
func (c *simulatedCluster) countElections() float64 {
	return c.sumSeries(c.StockadeAdminURLs[:c.nodes()], "stockade_shard_elections_won_total", "")
}

// reading contains the totals of a cluster at one time.
type reading struct {
	at       time.Duration // In simulated time.
	counts   responseCounts
	targets  int             // The machines that get requests.
	cpuTimes []time.Duration // For each machine.
}

func (c *simulatedCluster) read(began time.Time) reading {
	counts, targets, err := c.balancer.status()
	c.must(err)
	r := reading{at: time.Since(began) / time.Duration(c.slowdown), counts: counts, targets: targets}
	for _, p := range c.processes {
		r.cpuTimes = append(r.cpuTimes, c.cpuTime(p))
	}
	return r
}
