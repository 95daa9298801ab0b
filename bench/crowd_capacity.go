package bench

import (
	"context"
	"sync"
	"time"
)

// capacityCallers is the number of concurrent calls with which a rehearsal measures the capacity. It allows for 500,000
// calls per second at a latency of 2 ms.
const capacityCallers = 1024

// capacitySKU returns the name of the SKU without stock, on which a rehearsal measures the capacity. A drop is sold out
// for most of its peak, so that state decides how many calls the cluster can serve.
func (r *benchmarkRun) capacitySKU() string { return r.namePrefix + "-capacity" }

// measureCapacity runs a closed loop through the application that the crowd has used. It must follow the drop, whose
// connections would otherwise be warm.
func (r *benchmarkRun) measureCapacity(ctx context.Context, app application) *Capacity {
	length := r.cfg.CapacityDuration
	r.announce("measuring the capacity for %v", length)
	now := time.Now()
	sku := dropPolicy{sku: r.capacitySKU(), start: now, end: now.Add(length + saleEndDelayAfterRun), draw: r.cfg.Draw}
	if err := r.admin.createDropSKU(context.WithoutCancel(ctx), sku); err != nil {
		return &Capacity{FailureReason: err.Error()}
	}
	callers := capacityCallers
	if !r.cfg.UseGoClient {
		callers = min(callers, r.cfg.Connections)
	}
	openConnections(app, callers, sku.sku)

	start := time.Now()
	c := r.newCrowd(crowdPhases{peakStart: start, peakEnd: start.Add(length), end: start.Add(length)}, []string{sku.sku}, app)
	c.accounts = newStockAccounts(1)
	if c.turns != nil {
		c.turns.closeAt(start)
	}
	cpu := startCPUMeasurement()
	c.startClosedLoop(ctx, callers)
	isComplete := sleepUntil(ctx, c.end)
	usage := cpu.finish()
	c.calls.Wait()
	r.result.Crowd.MissedDemand += c.stats.soldOutCalls
	r.result.Proof.Oversold += c.accounts.skus[dropSKU].acceptedUnits.Load() // The SKU has no stock.
	if !isComplete {
		return &Capacity{FailureReason: "the run was interrupted"}
	}
	usage.detectBottleneck(crowdBottleneckLagMillis)
	return &Capacity{UsefulRate: float64(c.stats.usefulInPeak) / length.Seconds(), Limit: usage.describeLimit()}
}

// openConnections reads a SKU in the given number of slots at once, so that the handshakes precede a measurement.
func openConnections(app application, slots int, sku string) {
	senders := make([]sendFunc, slots)
	for i := range senders {
		senders[i] = app.acquire()
	}
	var reads sync.WaitGroup
	for _, send := range senders {
		reads.Go(func() { send(call{op: opAvailability, sku: sku}) })
	}
	reads.Wait()
}
