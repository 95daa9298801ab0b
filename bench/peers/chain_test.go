package peers

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	// smallChainStores is the size of the chain with which the cost of one store's count is compared.
	smallChainStores = 10
	// countsPerRound is the number of single counts of each kind in a round. A garbage collection or a snapshot falls into
	// some of them.
	countsPerRound = 3
)

var chainStores = intFromEnv("PEERS_STORES", 300)

// chainRun is a chain of stores on a cluster of its own, with the measurements of its work.
type chainRun struct {
	*chain
	name    string
	buyers  *chainBuyers
	titles  []string // The keys of results, in the order of the table.
	results map[string]*chainResult
}

// chainResult describes all repetitions of one kind of work.
type chainResult struct {
	seconds, cpuSeconds samples
	checkouts           checkoutTally
}

// measureChain runs a chain of stores, and a small chain for comparison, on each build.
func (b *benchmark) measureChain() {
	var rows []string
	for _, binary := range b.builds {
		rows = append(rows, b.compareChains(binary)...)
	}
	headings := []string{"chain", "work", "seconds", "nodes' CPU time, s", "checkouts", "failed", "p50, ms", "p99, ms", "slowest, ms"}
	fmt.Printf("\n| %s |\n%s|\n%s\n", strings.Join(headings, " | "), strings.Repeat("|---", len(headings)), strings.Join(rows, "\n"))
}

// compareChains measures each kind of work in both chains, and returns the rows of the table.
func (b *benchmark) compareChains(binary build) []string {
	small := b.startChain(binary, smallChainStores)
	defer small.stop()
	large := b.startChain(binary, chainStores)
	defer large.stop()

	small.importFirstFile()
	large.importFirstFile()
	compareCounts(small, large, "One store's count", (*chain).countStore)
	compareCounts(small, large, "One store's count with a new product", func(shop *chain, store int) {
		shop.addProduct(store)
		shop.countStore(store)
	})
	for _, run := range []*chainRun{small, large} {
		run.measureAllStores("All stores' counts", run.countStore)
		run.measureAllStores("A day's till sales", run.reportTillSales)
		b.record(float64(b.liveMemory(run.Servers))/1e6, "%s: a node's live heap and stacks, MB", run.name)
		b.record(float64(b.peakMemory(run.processes))/1e6, "%s: the highest resident memory of a node, MB", run.name)
		run.verifyStock(run.buyers.total)
	}
	return slices.Concat(small.rows(), large.rows())
}

// compareCounts alternates between the chains, because the machine's speed varies by more than the difference between them.
func compareCounts(small, large *chainRun, title string, count func(shop *chain, store int)) {
	var ratios samples
	for i := range rounds * countsPerRound {
		smallSeconds := small.measure(title, func() { count(small.chain, i%len(small.shelves)) })
		largeSeconds := large.measure(title, func() { count(large.chain, i%len(large.shelves)) })
		ratios = append(ratios, largeSeconds/smallSeconds)
		large.record(largeSeconds/smallSeconds, "%s ÷ %s: %s", large.name, small.name, title)
	}
	large.Logf("%s ÷ %s: %s: %s", large.name, small.name, title, ratios)
}

func (b *benchmark) startChain(binary build, stores int) *chainRun {
	c := b.startCluster(binary, 1)
	c.awaitStableLeaders()
	return &chainRun{
		chain:   newChain(c, binary.program, stores),
		name:    fmt.Sprintf("%s%d stores", binary.label, stores),
		buyers:  newChainBuyers(c),
		results: make(map[string]*chainResult),
	}
}

func (r *chainRun) stop() {
	r.buyers.client.Close()
	r.kill()
}

func (r *chainRun) importFirstFile() {
	path := r.writeCatalogFile()
	r.measure("First import", func() { r.importCatalog(path) })
	r.buyers.skus = r.stockedSKUs()
	r.flushSalesHistory() // The history of the import would otherwise be written during the first counts.
}

func (r *chainRun) measureAllStores(title string, work func(store int)) {
	r.measure(title, func() {
		for store := range r.shelves {
			work(store)
		}
	})
}

// measure adds one repetition of some work to the results, and returns its duration.
func (r *chainRun) measure(title string, work func()) (seconds float64) {
	if r.results[title] == nil {
		r.titles = append(r.titles, title)
		r.results[title] = new(chainResult)
	}
	result := r.results[title]
	result.checkouts.add(r.buyers.buyDuring(func() {
		began, usedBefore := time.Now(), r.cpuTime(r.processes...)
		work()
		seconds = time.Since(began).Seconds()
		result.seconds = append(result.seconds, seconds)
		result.cpuSeconds = append(result.cpuSeconds, (r.cpuTime(r.processes...) - usedBefore).Seconds())
	}))
	r.Logf("%s, %s: %.2f s", r.name, title, seconds)
	return seconds
}

func (r *chainRun) rows() (rows []string) {
	for _, title := range r.titles {
		result := r.results[title]
		rows = append(rows, fmt.Sprintf("| %s | %s | %s | %s | %s |", r.name, title, result.seconds, result.cpuSeconds, result.checkouts))
	}
	return rows
}

// peakMemory returns the most bytes that one of the processes has had resident.
func (b *benchmark) peakMemory(processes []*process) (peak int) {
	for _, p := range processes {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
		b.must(err)
		peak = max(peak, procField(status, "VmHWM")*1024)
	}
	return peak
}
