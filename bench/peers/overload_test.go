package peers

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

var peakDuration = secondsFromEnv("PEERS_SECONDS", 10*time.Second)

const (
	// loadFactor is the crowd's rate as a multiple of the capacity. A higher load would not reach the cluster. All
	// workers are already busy, and the generator cannot drive the Go clients much faster.
	loadFactor = 3
	// Sales are stopped stopSalesLead before the end of the peak.
	stopSalesLead = 5 * time.Second
)

// dropSetup is the deployment that a crowd meets. Its value is the name of a subtest.
type dropSetup string

const (
	directToNodes dropSetup = "direct"
	behindHAProxy dropSetup = "haproxy"
	behindRouter  dropSetup = "router"
	leaderKilled  dropSetup = "failover"
	// followerKilled is the control for leaderKilled. The cluster loses as much CPU time, but needs no failover.
	followerKilled dropSetup = "follower"
)

// dropCrowd is the application through which a crowd reaches the cluster. Its value is the name of a subtest.
type dropCrowd string

const (
	goClients      dropCrowd = "client" // The command's eight clients stand for about 100 application processes.
	scaledWorkers  dropCrowd = "workers"
	extremeWorkers dropCrowd = "extreme"
)

// The benchmark stands for a shop with shopWorkers workers, whose nodes have shopNodeCores cores each. A handshake
// costs a small node as much CPU time as a large one, so the workers must shrink with the nodes.
const (
	shopWorkers   = 3000
	shopNodeCores = 2
	// extremeShopWorkers is far more than a shop should connect to three nodes without a load balancer.
	extremeShopWorkers = 40_000
)

// workers returns the size of a crowd of workers, in proportion to the CPU time of a node.
func (c dropCrowd) workers() int {
	inShop := shopWorkers
	if c == extremeWorkers {
		inShop = extremeShopWorkers
	}
	return inShop * int(overloadQuota.Microseconds()) / int(shopNodeCores*cpuPeriod.Microseconds())
}

// flags returns the flags of stockade bench crowd that select the application.
func (c dropCrowd) flags() []string {
	if c == goClients {
		return []string{"--client"}
	}
	return []string{"--connections", strconv.Itoa(c.workers())}
}

// dropSale is the way in which a sale admits its buyers. Its value is the name of a subtest.
type dropSale string

const (
	withDraw   dropSale = "draw"
	withTokens dropSale = "tokens" // The sale opens for everyone at once, and a waiting room requests purchase tokens.
)

// flags returns the flags of stockade bench crowd that select the sale. A draw lasts for the whole peak, as in the
// rehearsal of docs/guides/flash-sale.md.
func (s dropSale) flags() []string {
	if s == withDraw {
		return []string{"--draw", peakDuration.String()}
	}
	return nil
}

// operation returns the name of the calls that admit one buyer each.
func (s dropSale) operation() string {
	if s == withDraw {
		return "turn"
	}
	return "token"
}

// dropCase is one case of the overload benchmark.
type dropCase struct {
	setup dropSetup
	crowd dropCrowd
	sale  dropSale
}

func (d dropCase) String() string {
	return fmt.Sprintf("%s/%s/%s", d.setup, d.crowd, d.sale)
}

// publishedDropCases contains the cases of the performance page.
var publishedDropCases = []dropCase{
	{leaderKilled, goClients, withDraw},
	{directToNodes, goClients, withTokens},
	{behindRouter, extremeWorkers, withDraw},
}

// otherDropCases contains further cases for work on the overload protection.
var otherDropCases = []dropCase{
	{directToNodes, goClients, withDraw},
	{behindHAProxy, goClients, withDraw},
	{behindHAProxy, goClients, withTokens},
	{followerKilled, goClients, withDraw},
	{behindRouter, scaledWorkers, withDraw},
	{leaderKilled, scaledWorkers, withDraw},
	{followerKilled, scaledWorkers, withDraw},
}

// measureOverload runs stockade bench crowd above the capacity of a cluster. It prints each run when it ends, and then
// a table of all rounds. Each round runs every case, so that a slow phase of the machine affects all cases alike.
// The builds take turns at running first.
func (b *benchmark) measureOverload(cases []dropCase) {
	// Catch signals, so that the control groups are always removed.
	ctx, stop := signal.NotifyContext(b.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	results := make(dropTable)
	defer results.print(cases, b.builds)
	for round := range rounds {
		for i, d := range cases {
			b.subtest(d.String(), func(b *benchmark) {
				for turn := range b.builds {
					binary := b.builds[(round+i+turn)%len(b.builds)]
					result := b.measureDrop(ctx, binary, d)
					fmt.Printf("\n%s%v, peak of %v, round %d of %d\n\n", binary.label, d, peakDuration, round+1, rounds)
					result.print()
					results.add(binary, d, result)
				}
			})
			b.must(ctx.Err())
		}
	}
}

// measureDrop starts a cluster, measures its capacity, and then runs one case on it.
func (b *benchmark) measureDrop(ctx context.Context, binary build, d dropCase) *dropResult {
	c := new(dropCluster)
	c.cluster = &cluster{benchmark: b, Servers: startTestServers(b, 0)}
	defer c.close()
	c.start(ctx, binary, d.setup)

	// The SKU is sold out for nearly all of a long peak, so the capacity is measured in that state.
	r := &dropResult{capacity: c.runCrowd(ctx, "--stock", "1", "--warmup", "1s", "--duration", "5s").Crowd.UsefulRate}
	elections := c.watchSeries("stockade_shard_elections_won_total", "")
	activeShardElections := c.watchSeries("stockade_shard_elections_won_total", `shard="0"`)
	overloaded := c.watchSeries("stockade_http_requests_total", `code="overloaded"`)
	overloadedItems := c.watchSeries("stockade_http_batch_items_total", `code="overloaded"`)
	failedHandshakes := c.watchSeries("stockade_tls_refused_total", "")

	c.runDrop(ctx, d, r)

	c.setQuota(noQuota, cpuPeriod)
	r.elections = elections()
	r.activeShardElections = activeShardElections()
	r.overloadedResponses = overloaded()
	r.overloadedItems = overloadedItems()
	r.failedHandshakes = failedHandshakes()
	for i, p := range c.processes {
		if p.hasExited() && i != c.victim {
			r.exitedProcesses++
		}
	}
	return r
}

// runDrop runs the crowd, the probes and the interventions at the same time, and stores their figures in r.
func (c *dropCluster) runDrop(ctx context.Context, d dropCase, r *dropResult) {
	var observers sync.WaitGroup
	defer observers.Wait()
	crowdRunning, cancel := context.WithCancel(ctx)
	defer cancel()

	probed := slices.Clone(c.StockadeAdminURLs)
	if c.victim != noVictim {
		probed = slices.Delete(probed, c.victim, c.victim+1)
	}
	observers.Go(func() { r.slowestProbe, r.failedProbes = c.probeLiveness(crowdRunning, probed) })
	observers.Go(func() {
		if err := c.intervene(crowdRunning, r); err != nil {
			c.Error(err)
		}
	})
	flags := []string{"--rate", fmt.Sprint(loadFactor * r.capacity), "--duration", peakDuration.String(), "--warmup", "3s"}
	flags = append(flags, "--capacity-duration", "0") // That load would add to the counters and the probes.
	r.crowdResult = c.runCrowd(ctx, slices.Concat(flags, d.crowd.flags(), d.sale.flags())...)
}

// intervene kills a node if the case requires it, and stops and resumes sales near the end of the peak.
func (c *dropCluster) intervene(ctx context.Context, r *dropResult) error {
	sku, peakStart, err := c.awaitScheduledSale(ctx, time.Now())
	if err != nil {
		return err
	}
	if c.victim != noVictim && sleep(ctx, time.Until(peakStart)) {
		if err := c.awaitHalfSold(ctx, sku); err != nil {
			return err
		}
		if err := c.processes[c.victim].cmd.Process.Kill(); err != nil {
			return err
		}
	}
	stopAt := peakStart.Add(peakDuration - min(stopSalesLead, peakDuration/4))
	if !sleep(ctx, time.Until(stopAt)) {
		return ctx.Err()
	}
	r.stopSales = c.timeCommand(ctx, "cluster", "stop-sales")
	// Without the flag, the command would pause a SKU whose draw is running, and the crowd could not buy the remaining units.
	r.resumeSales = c.timeCommand(ctx, "cluster", "resume-sales", "--allow", "interrupted-draw")
	return nil
}

// timeCommand runs a command, and logs any failure.
func (c *dropCluster) timeCommand(ctx context.Context, args ...string) commandResult {
	began := time.Now()
	_, err := c.command(ctx, args...)
	if err != nil {
		c.Log(err)
	}
	return commandResult{took: time.Since(began), failed: err != nil}
}
