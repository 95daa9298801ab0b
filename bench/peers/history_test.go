package peers

import (
	"context"
	"errors"
	"slices"
	"time"

	"stockade/router/client"
)

const (
	// historyRequestRate is the fixed rate of the latency measurements, in requests per second.
	historyRequestRate = 6000
	// eventsPerRead is the number of events that a consumer reads from one cursor.
	eventsPerRead = 50_000
	// batchesToFillBuffer is a number of batch requests whose events exceed a node's event buffer.
	batchesToFillBuffer = 1400
)

// buildWithoutHistory returns the BEFORE build if there is one. Otherwise, it returns this build with the event history
// turned off.
func (b *benchmark) buildWithoutHistory() build {
	if len(b.builds) > 1 {
		return b.builds[1]
	}
	return build{program: b.builds[0].program, label: "no history: ", flag: "--event-history-size 0"}
}

// startHistoryPair starts a cluster with an event history and a cluster without one.
func (b *benchmark) startHistoryPair() (with, without *system, stop func()) {
	with = b.stockadeSystem(b.builds[0], withoutTLS)
	without = b.stockadeSystem(b.buildWithoutHistory(), withoutTLS)
	return with, without, b.startAll(with, without)
}

// measureHistoryCost compares sales with and without an event history. Each round has new clusters.
func (b *benchmark) measureHistoryCost() {
	for range rounds {
		with, without, stop := b.startHistoryPair()
		b.warmUpAll(with, without)
		ours, baseline := &sale{system: with}, &sale{system: without}
		b.measureSales(ours, baseline)
		b.recordSaleRatios("with history ÷ without", ours, baseline)
		stop()
	}
}

// compareOldAndRecentEvents compares a consumer that reads events from disk with one that reads them from the memory
// of a cluster without history. It also measures how each consumer affects a sale.
func (b *benchmark) compareOldAndRecentEvents() {
	with, without, stop := b.startHistoryPair()
	defer stop()
	old, evicted := b.newConsumer(with), b.newConsumer(without)
	b.fillEventBuffer(with)
	b.fillEventBuffer(without)
	if err := evicted.read(b.Context()); !errors.Is(err, client.EventsCompacted) {
		b.Fatalf("reading old events without a history returned %v, expected %s", err, client.EventsCompacted)
	}
	for range rounds {
		recent := b.newConsumer(without)
		b.sendRequests(with, reserveRequest, connectionCounts[0], eventsPerRead) // The ledgers stay equally large.
		rates := b.interleave(b.readMeasurement(old), b.readMeasurement(recent))
		b.record(atLeast(1), rates[0]/rates[1], "events/s: old events ÷ recent events without history")
		b.record(noTarget, rates[0], "old events/s")
		b.record(noTarget, rates[1], "recent events/s without history")

		withOld, withAlone := &sale{system: with, consumer: old}, &sale{system: with}
		withoutRecent, withoutAlone := &sale{system: without, consumer: recent}, &sale{system: without}
		b.measureSales(withOld, withAlone, withoutRecent, withoutAlone)
		b.recordSaleRatios("a consumer of old events ÷ no consumer", withOld, withAlone)
		b.recordSaleRatios("a consumer of old events ÷ one of recent events without history", withOld, withoutRecent)
		b.record(noTarget, withoutRecent.rate/withoutAlone.rate, "without history, a consumer of recent events ÷ no consumer: throughput")
		b.record(noTarget, withoutRecent.p99/withoutAlone.p99, "without history, a consumer of recent events ÷ no consumer: p99 latency")
	}
}

// fillEventBuffer evicts all earlier events from the memory of the nodes.
func (b *benchmark) fillEventBuffer(s *system) {
	b.sendRequests(s, batchRequest, 4, batchesToFillBuffer)
}

func (b *benchmark) sendRequests(s *system, request requestTemplate, connections, count int) {
	c, err := request.connect(connections, nil, s.addr)
	b.must(err)
	defer c.close()
	_, err = c.sendCount(count)
	b.must(err)
}

// consumer reads the same events repeatedly through the Go client.
type consumer struct {
	client *client.Client
	cursor string
}

// newConsumer makes eventsPerRead reservations, and returns a consumer of their events. The consumer uses the node that
// receives the reservations.
func (b *benchmark) newConsumer(s *system) *consumer {
	api, err := client.New(client.Config{Nodes: []string{s.addr}, FixedNodes: true})
	b.must(err)
	b.Cleanup(api.Close)
	c := &consumer{client: api}
	for checkpoint, err := range api.Events(b.Context(), "") {
		b.must(err)
		c.cursor = checkpoint.Cursor
		break
	}
	b.sendRequests(s, reserveRequest, connectionCounts[0], eventsPerRead)
	return c
}

// read reads eventsPerRead events as fast as possible.
func (c *consumer) read(ctx context.Context) error {
	count := 0
	for _, err := range c.client.Watch(ctx, c.cursor) {
		count++
		if err != nil || count == eventsPerRead {
			return err
		}
	}
	return errors.New("the event stream ended without an error")
}

// readMeasurement returns a measurement of events per second. Each turn is one whole read, however long that takes.
func (b *benchmark) readMeasurement(c *consumer) measurement {
	return func(time.Duration) float64 {
		began := time.Now()
		b.must(c.read(b.Context()))
		return eventsPerRead / time.Since(began).Seconds()
	}
}

// sale is a load on the hot SKU, with its results.
type sale struct {
	*system
	consumer *consumer // If it is not nil, it reads during every turn of the sale.

	rate float64 // The reservations per second at full load.
	p99  float64 // The latency at historyRequestRate, in milliseconds.
}

// measureSales interleaves sales, first at full load and then at a fixed rate.
func (b *benchmark) measureSales(sales ...*sale) {
	for i, result := range b.interleaveSales(sales, connectionCounts[0], (*loadClient).saturate) {
		sales[i].rate = result.rate()
	}
	atFixedRate := func(c *loadClient, d time.Duration) (loadResult, error) { return c.sendAtRate(historyRequestRate, d) }
	for i, result := range b.interleaveSales(sales, latencyConnections, atFixedRate) {
		slices.Sort(result.latencies)
		sales[i].p99 = percentile(result.latencies, 99).Seconds() * 1000
	}
}

// interleaveSales runs a load on each sale in turns, and returns the sum of each sale's turns.
func (b *benchmark) interleaveSales(
	sales []*sale, connections int, load func(*loadClient, time.Duration) (loadResult, error),
) []loadResult {
	results := make([]loadResult, len(sales))
	var turns []measurement
	for i, s := range sales {
		c := b.connect(s.system, connections)
		defer c.close()
		turns = append(turns, func(d time.Duration) float64 {
			if s.consumer != nil {
				defer b.startReading(s.consumer)()
			}
			run, err := load(c, d)
			b.must(err)
			if run.accepted != len(run.latencies) { // Fast rejections would improve the percentiles.
				b.Errorf("%s: %d of %d requests succeeded, expected all", s.name, run.accepted, len(run.latencies))
			}
			results[i].add(run)
			return run.rate()
		})
	}
	b.interleave(turns...)
	return results
}

// startReading keeps a consumer reading until stop is called.
func (b *benchmark) startReading(c *consumer) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			if err := c.read(ctx); err != nil && ctx.Err() == nil {
				b.Errorf("read events during a sale: %v", err)
				return
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// recordSaleRatios records how much slower a sale is than its baseline.
func (b *benchmark) recordSaleRatios(name string, s, baseline *sale) {
	b.record(atLeast(0.95), s.rate/baseline.rate, "%s: throughput", name)
	b.record(atMost(1.1), s.p99/baseline.p99, "%s: p99 latency at %d/s", name, historyRequestRate)
	b.record(noTarget, baseline.rate, "%s: reservations/s of the divisor", name)
	b.record(noTarget, baseline.p99, "%s: p99 latency of the divisor, ms", name)
}
