package peers

import (
	"slices"
	"time"
)

// fixedRates are the requests per second of the latency test. Every system must be able to sustain them.
var fixedRates = []int{2000, 6000}

// latencyConnections limits the requests in flight at a fixed rate.
const latencyConnections = 256

// measureLatency measures every build, Redis and Valkey with TLS: at fixed rates, and with a single client.
func (b *benchmark) measureLatency() {
	var clusters []*system
	for _, binary := range b.builds {
		clusters = append(clusters, b.stockadeSystem(binary, withTLS))
	}
	peers := b.peerSystems(withTLS)
	systems := slices.Concat(clusters, peers)
	stop := b.startAll(systems...)
	defer stop()
	b.warmUpAll(systems...)
	for _, s := range clusters {
		systems = append(systems, s.viaLeader())
	}
	for _, rate := range fixedRates {
		b.measureLatencyAtRate(rate, systems)
	}
	b.measureSingleClientLatency(systems)
	b.measureDelays(clusters[0], peers[0])
}

// measureLatencyAtRate interleaves systems at a fixed rate. Percentiles are taken over all turns of a system.
func (b *benchmark) measureLatencyAtRate(rate int, systems []*system) {
	latencies := make([][]time.Duration, len(systems))
	var loads []measurement
	for i, s := range systems {
		c := b.connect(s, latencyConnections)
		defer c.close()
		loads = append(loads, func(d time.Duration) float64 {
			run, err := c.sendAtRate(rate, d)
			b.must(err)
			if run.accepted != len(run.latencies) { // Fast rejections would improve the percentiles.
				b.Errorf("%s at %d/s: %d of %d requests succeeded, expected all", s.name, rate, run.accepted, len(run.latencies))
			}
			latencies[i] = append(latencies[i], run.latencies...)
			return run.rate()
		})
	}
	b.interleave(loads...)
	for i, s := range systems {
		slices.Sort(latencies[i])
		for _, percent := range []float64{50, 99, 99.9} {
			milliseconds := percentile(latencies[i], percent).Seconds() * 1000
			b.record(milliseconds, "%s: p%v latency at %d/s, ms", s.name, percent, rate)
		}
	}
}

// measureSingleClientLatency records the median latency of one client on each system.
func (b *benchmark) measureSingleClientLatency(systems []*system) {
	var loads []measurement
	for _, s := range systems {
		c := b.connect(s, 1)
		defer c.close()
		loads = append(loads, func(d time.Duration) float64 {
			run, err := c.saturate(d)
			b.must(err)
			return run.p50().Seconds()
		})
	}
	seconds := b.interleave(loads...)
	for i, s := range systems {
		b.record(seconds[i]*1000, "%s: single-client latency, ms", s.name)
	}
}
