package peers

import "time"

// hot compares single reservations of one SKU with Redis and Valkey that make the same promise, and one request at a time with
// its unavoidable parts. All builds and peers take turns.
func (b *bench) hot() {
	var clusters []*cluster
	for _, of := range b.builds {
		c := b.cluster(of, 3)
		defer c.Close()
		clusters = append(clusters, c)
	}
	for _, c := range clusters {
		c.settle()
		c.warmUp(reserve)
	}
	b.alone(clusters)
	b.besidePeers(replicated, func(redis, valkey string) {
		for _, n := range []int{64, 256, 1024} {
			loads, costs := []load{b.load(scripts(1, true), redis, n), b.load(scripts(1, true), valkey, n)}, make([]cost, len(clusters))
			for i, c := range clusters {
				loads = append(loads, costs[i].of(c, n))
			}
			rates := b.inTurns(loads...)
			peer, ours := max(rates[0], rates[1]), rates[2:]
			for i, of := range b.builds {
				b.note(atLeast(2.5), ours[i]/peer, "%shot SKU ÷ the faster of Redis and Valkey, replicated, %d connections", of.label, n)
				b.note(atMost(16), costs[i].each(costs[i].taker), "%sCPU time per reservation on the receiving node, %d connections, µs", of.label, n)
				b.note(none, costs[i].each(costs[i].all), "%sCPU time per reservation on all nodes, %d connections, µs", of.label, n)
				b.note(none, ours[i], "%shot SKU: reservations/s, %d connections", of.label, n)
			}
			if len(ours) > 1 {
				b.note(none, ours[0]/ours[1], "hot SKU: this build ÷ the BEFORE build, %d connections", n)
			}
			b.note(none, rates[0], "Redis, replicated: reservations/s, %d connections", n)
			b.note(none, rates[1], "Valkey, replicated: reservations/s, %d connections", n)
		}
	})
}

// alone measures how long one client waits.
func (b *bench) alone(clusters []*cluster) {
	var loads []load
	for _, c := range clusters {
		loads = append(loads, func(d time.Duration) float64 {
			sale, err := reserve.load(1, d, c.addr)
			b.must(err)
			return sale.p50().Seconds()
		})
	}
	waits := b.inTurns(append(loads, func(time.Duration) float64 { return (b.sync() + b.roundTrip()).Seconds() })...)
	least := waits[len(clusters)]
	for i, of := range b.builds {
		b.note(atMost(2), waits[i]/least, "%ssingle-client latency ÷ (one fsync + one round trip)", of.label)
		b.note(none, waits[i]*1000, "%ssingle-client latency, ms", of.label)
	}
	b.note(none, least*1000, "one fsync + one round trip, ms")
}

// cost is the processor time that some reservations took.
type cost struct {
	made       int
	taker, all time.Duration // at the node that takes the requests, which does not lead; at all nodes
}

// of is a load on the first node of a cluster, whose cost is added up.
func (k *cost) of(c *cluster, connections int) load {
	return func(d time.Duration) float64 {
		taker, all := c.processorOf(0), c.processor()
		sale, err := reserve.load(connections, d, c.addr)
		c.must(err)
		k.made, k.taker, k.all = k.made+sale.made, k.taker+c.processorOf(0)-taker, k.all+c.processor()-all
		return sale.rate()
	}
}

// each is the part of one reservation, in microseconds.
func (k *cost) each(used time.Duration) float64 { return used.Seconds() * 1e6 / float64(k.made) }
