package peers

import (
	"fmt"
	"os"
	"time"
)

// cpuWorkload is a row of the table of CPU times, on which docs/operations/sizing.md rests.
type cpuWorkload struct {
	title    string
	traffic  string  // The key in trafficByName.
	requests float64 // The number of requests that the row counts. Each item of a batch counts as a request.
}

var (
	mixedSaleWork = cpuWorkload{"Average request of a mixed sale", "mix", 1}
	// singleWorkloads each have one kind of work.
	singleWorkloads = []cpuWorkload{
		{"Page view", "views", 1},
		{"Sold-out rejection", "rejections", 1},
		{"Checkout: a reservation and its confirmation", "checkouts", 2},
		{fmt.Sprint("Reservation in a batch of ", reservationsPerBatch), "batches", 1},
	}
	cpuWorkloads = append([]cpuWorkload{mixedSaleWork}, singleWorkloads...)
)

// routerWarmUp fills the router's caches and buffers.
const routerWarmUp = 2 * time.Second

// measureRouterCPUTime prints the CPU time per request of a standalone router that has a real core to itself.
func (b *benchmark) measureRouterCPUTime() {
	fmt.Println("\n| Work | Router, µs | Requests/s | Router busy, % |\n|---|---|---|---|")
	for _, w := range cpuWorkloads {
		b.subtest(w.traffic, func(b *benchmark) { b.measureRouterRounds(w) })
	}
}

// measureRouterRounds prints the row of one workload.
func (b *benchmark) measureRouterRounds(w cpuWorkload) {
	router, load := b.startPinnedRouter(w.traffic)
	read := func() reading {
		counts, _, err := load.status()
		b.must(err)
		if counts.Wrong > 0 {
			b.Fatalf("the router sent %d wrong responses. The first was:\n%s", counts.Wrong, counts.FirstWrong)
		}
		return reading{counts: counts, cpuTimes: []time.Duration{b.cpuTime(router)}}
	}
	b.must(load.sendTo(load.addrs))
	time.Sleep(routerWarmUp)

	var micros, rates, busyPercents samples
	for range rounds {
		began, from := time.Now(), read()
		time.Sleep(measurementDuration)
		to, seconds := read(), time.Since(began).Seconds()
		used := (to.cpuTimes[0] - from.cpuTimes[0]).Seconds()
		useful := float64(to.counts.Useful - from.counts.Useful)
		micros = append(micros, w.requests*1e6*used/useful)
		rates = append(rates, useful/seconds)
		busyPercents = append(busyPercents, 100*used/seconds)
	}
	fmt.Printf("| %s | %v | %v | %v |\n", w.title, micros, rates, busyPercents)
}

// startPinnedRouter starts a standalone router on one core. Three nodes and a paused load generator share the other core.
// The nodes' data is in memory, so that no disk keeps the router waiting.
func (b *benchmark) startPinnedRouter(trafficName string) (router *process, load *balancer) {
	cores, err := chooseHostCores()
	b.must(err)
	dir, err := os.MkdirTemp("/dev/shm", "stockade-cpu")
	b.must(err)
	c := &cluster{benchmark: b, Servers: &Servers{dir: dir, routers: 1, env: []string{"GOMAXPROCS=1"}}}
	b.Cleanup(c.kill)
	b.must(c.startNodes(b.Context(), b.builds[0].program, nodesPerShard))
	c.awaitStableLeaders()
	c.createStock(b.Context(), trafficByName[trafficName])
	c.awaitQuiet()

	load, err = startBalancer(trafficName, c.routerAddrs, c.StockadeAdminURLs[nodesPerShard:])
	b.must(err)
	b.Cleanup(load.close)
	b.must(load.sendTo(nil)) // The generator responds once it is connected.
	b.must(pinToCore(load.generator.Process.Pid, cores.generators))
	for _, node := range c.processes[:nodesPerShard] {
		b.must(pinToCore(node.cmd.Process.Pid, cores.generators))
	}
	router = c.processes[nodesPerShard]
	b.must(pinToCore(router.cmd.Process.Pid, cores.machines))
	return router, load
}
