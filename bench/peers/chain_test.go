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

// measureChain runs a chain of stores, and a small chain for comparison, on each build.
func (b *benchmark) measureChain() {
	var rows []string
	for _, binary := range b.builds {
		for _, stores := range slices.Compact([]int{smallChainStores, chainStores}) {
			rows = append(rows, b.runChain(binary, stores)...)
		}
	}
	headings := []string{"chain", "work", "seconds", "nodes' CPU time, s", "checkouts", "failed", "p50, ms", "p99, ms", "slowest, ms"}
	fmt.Printf("\n| %s |\n%s|\n%s\n", strings.Join(headings, " | "), strings.Repeat("|---", len(headings)), strings.Join(rows, "\n"))
}

// runChain measures each kind of work on a new cluster, records the memory, and verifies the stock. It returns the rows of the table.
func (b *benchmark) runChain(binary build, stores int) (rows []string) {
	c := b.startCluster(binary, 1)
	defer c.kill()
	c.awaitStableLeaders()
	shop := newChain(c, binary.program, stores)
	buyers := newChainBuyers(c)
	defer buyers.client.Close()
	name := fmt.Sprintf("%s%d stores", binary.label, stores)

	measure := func(title string, repetitions int, work func(repetition int)) {
		var seconds, cpuSeconds samples
		checkouts := buyers.buyDuring(func() {
			for repetition := range repetitions {
				began, usedBefore := time.Now(), b.cpuTime(c.processes...)
				work(repetition)
				seconds = append(seconds, time.Since(began).Seconds())
				cpuSeconds = append(cpuSeconds, (b.cpuTime(c.processes...) - usedBefore).Seconds())
			}
		})
		rows = append(rows, fmt.Sprintf("| %s | %s | %s | %s | %s |", name, title, seconds, cpuSeconds, checkouts))
		b.Logf("%s, %s: %s s", name, title, seconds)
	}
	catalogFile := shop.writeCatalogFile()
	measure("First import", 1, func(int) { shop.importCatalog(catalogFile) })
	buyers.skus = shop.stockedSKUs()
	c.flushSalesHistory() // The history of the import would otherwise be written during the first counts.
	measure("One store's count", rounds*countsPerRound, func(i int) { shop.countStore(i % stores) })
	measure("One store's count with a new product", rounds*countsPerRound, func(i int) {
		shop.addProduct(i % stores)
		shop.countStore(i % stores)
	})
	measure("All stores' counts", 1, func(int) {
		for store := range stores {
			shop.countStore(store)
		}
	})
	measure("A day's till sales", 1, func(int) {
		for store := range stores {
			shop.reportTillSales(store)
		}
	})

	b.record(float64(b.liveMemory(c.Servers))/1e6, "%s: a node's live heap and stacks, MB", name)
	b.record(float64(b.peakMemory(c.processes))/1e6, "%s: the highest resident memory of a node, MB", name)
	shop.verifyStock(buyers.total)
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
