package peers

import (
	"fmt"
	"time"
)

// workload describes the requests of a measurement, and the stock that they need.
type workload struct {
	name string
	requestTemplate
	stock *catalog
}

var (
	catalogWorkload = workload{"catalog", ordinaryCatalog.reserveTemplate(1), ordinaryCatalog}
	cartWorkload    = workload{"three-SKU carts", ordinaryCatalog.reserveTemplate(3), ordinaryCatalog}
	zipfWorkload    = workload{"Zipf catalog", zipfCatalog.reserveTemplate(1), zipfCatalog}
)

// compareCatalogs compares six active shards with one on three nodes, for the hot SKU and the catalog workloads.
func (b *benchmark) compareCatalogs() {
	six := b.startCluster(b.builds[0], defaultShards)
	defer six.kill()
	one := b.startCluster(b.builds[0], 1)
	defer one.kill()
	for _, c := range []*cluster{six, one} {
		c.awaitStableLeaders()
		c.warmUp(reserveRequest)
	}
	for _, n := range connectionCounts {
		rates := b.interleave(b.throughputMeasurement(reserveRequest, six.addr, n), b.throughputMeasurement(reserveRequest, one.addr, n))
		b.record(rates[0]/rates[1], "hot SKU, %d connections: six active shards ÷ one", n)
		b.record(rates[0], "hot SKU, %d connections, six active shards: reservations/s", n)
		b.record(rates[1], "hot SKU, %d connections, one active shard: reservations/s", n)
	}
	for _, n := range connectionCounts {
		b.compareShardCounts(catalogWorkload, n, six, one)
		b.compareShardCounts(cartWorkload, n, six, one)
	}
	b.compareShardCounts(zipfWorkload, connectionCounts[len(connectionCounts)-1], six, one)
}

// compareShardCounts restocks two clusters, and interleaves a workload on both.
func (b *benchmark) compareShardCounts(d workload, connections int, six, one *cluster) {
	restockClusters(d.stock, six, one)
	var onSix, onOne loadResult
	transfers := six.transferCount()
	rates := b.interleave(
		six.loadInto(&onSix, d.requestTemplate, connections),
		one.loadInto(&onOne, d.requestTemplate, connections))
	transfers = six.transferCount() - transfers

	name := fmt.Sprintf("%s, %d connections", d.name, connections)
	b.record(rates[0]/rates[1], "%s: six active shards ÷ one", name)
	b.record(transfers/float64(onSix.accepted), "%s, six active shards: transfers per reservation", name)
	b.recordOutcomes(name+", six active shards", onSix)
	b.recordOutcomes(name+", one active shard", onOne)
}

// loadInto returns a load on the first node that adds its results to total.
func (c *cluster) loadInto(total *loadResult, p requestTemplate, connections int) measurement {
	return func(d time.Duration) float64 {
		run, err := p.runLoad(connections, d, c.addr)
		c.must(err)
		total.add(run)
		return run.rate()
	}
}

// recordOutcomes records the throughput of a run, and the requests that did not succeed.
func (b *benchmark) recordOutcomes(name string, run loadResult) {
	b.record(run.rate(), "%s: reservations/s", name)
	b.record(run.rejectedPercent(), "%s: rejected with 409, %%", name)
	b.record(float64(run.failed()), "%s: 503, 504 and other errors", name)
}
