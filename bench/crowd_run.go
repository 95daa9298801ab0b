package bench

import (
	"context"
	"crypto/tls"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// crowdBottleneckLagMillis is the p99 lag above which the generator did not keep up with a crowd. It is higher than for
// the other workloads, because latencies under overload are too.
const crowdBottleneckLagMillis = 100

// crowdGCPercent makes garbage collections rare. Each one scans the stacks of all calls in progress, which delays the
// arrivals.
const crowdGCPercent = 300

// runCrowd runs the crowd workload, removes what it has created, and decides the verdict.
func (r *benchmarkRun) runCrowd(ctx context.Context) error {
	defer debug.SetGCPercent(debug.SetGCPercent(crowdGCPercent))
	shopperApp, err := newClientPool(&r.cfg, 1)
	if err != nil {
		return err
	}
	defer shopperApp.close()
	if err := shopperApp.checkTarget(ctx, r.namePrefix+"-absent"); err != nil {
		return err
	}
	orders, err := r.rehearse(ctx, shopperApp)
	cleanup := r.cleanUp(orders)
	if err != nil && cleanup.FailureReason != "" {
		return fmt.Errorf("%w; %s", err, cleanup.DescribeFailure())
	}
	if err != nil {
		return err
	}
	r.result.Crowd.Cleanup = cleanup
	r.result.Crowd.Verdict = decideVerdict(&r.result)
	return nil
}

// rehearse creates the SKUs, runs the drop, verifies the stock and measures the capacity. It returns the IDs of the
// reservations that may be confirmed.
func (r *benchmarkRun) rehearse(ctx context.Context, shopperApp application) (orders []string, err error) {
	// An abandoned request could create its SKUs after the cleanup has looked for them.
	creating := context.WithoutCancel(ctx)
	r.announce("creating the SKUs %s-*", r.namePrefix)
	if err := r.createSKUs(creating, r.skus[dropSKU+1:], unlimitedStock); err != nil {
		return nil, fmt.Errorf("create the benchmark SKUs: %w", err)
	}
	var handshakes atomic.Int64
	crowdApp, err := r.newCrowdApplication(&handshakes)
	if err != nil {
		return nil, err
	}
	defer crowdApp.close()
	phases, err := r.scheduleDrop(creating)
	if err != nil {
		return nil, fmt.Errorf("create the SKU of the drop: %w", err)
	}
	c := r.newCrowd(phases, r.skus, crowdApp)
	c.shopperApp = shopperApp
	r.measureCrowd(ctx, c)
	result := r.result.Crowd
	result.Handshakes = handshakes.Load()
	r.announce("verifying the stock")
	r.verifyStock()
	switch {
	case r.cfg.Arrivals == ClosedLoop:
		result.Capacity = &Capacity{UsefulRate: result.UsefulRate, Limit: r.result.Driver.describeLimit()}
	case r.cfg.CapacityDuration > 0 && ctx.Err() == nil:
		result.Capacity = r.measureCapacity(ctx, crowdApp)
		r.result.Interrupted = ctx.Err() != nil
	}
	return c.orders, nil
}

func (r *benchmarkRun) buyerPrefix() string { return r.namePrefix + "-buyer-" }

// newCrowd returns a crowd without shoppers, which wants the first of the SKUs.
func (r *benchmarkRun) newCrowd(phases crowdPhases, skus []string, app application) *crowd {
	c := &crowd{
		crowdPhases: phases,
		cfg:         &r.cfg,
		skus:        skus,
		buyerPrefix: r.buyerPrefix(),
		buyers:      &r.buyerCount,
		accounts:    r.accounts,
		stats:       newCrowdStats(phases),
		crowdApp:    app,
	}
	if r.cfg.Draw > 0 {
		c.turns = newTurnQueue(phases.peakStart)
	}
	return c
}

// newCrowdApplication returns the application that the crowd uses. It adds its TLS handshakes to the counter.
func (r *benchmarkRun) newCrowdApplication(handshakes *atomic.Int64) (application, error) {
	cfg := r.cfg
	cfg.TLS = withHandshakeCounter(cfg.TLS, handshakes)
	if cfg.UseGoClient {
		return newClientPool(&cfg, CrowdClients)
	}
	// One process makes the handshakes of all workers, so it saves the CPU time of Go's post-quantum key exchange.
	cfg.TLS.CurvePreferences = []tls.CurveID{tls.X25519, tls.CurveP256}
	workers := newWorkerPool(&cfg)
	if cfg.Arrivals == ClosedLoop {
		openConnections(workers, cfg.Connections, r.skus[dropSKU+1])
	}
	return workers, nil
}

// withHandshakeCounter returns a copy of a configuration, which may be nil, that counts the handshakes to which a
// server has responded.
func withHandshakeCounter(original *tls.Config, handshakes *atomic.Int64) *tls.Config {
	if original == nil {
		original = new(tls.Config)
	}
	counting := original.Clone()
	counting.VerifyConnection = func(state tls.ConnectionState) error {
		handshakes.Add(1)
		if original.VerifyConnection == nil {
			return nil
		}
		return original.VerifyConnection(state)
	}
	return counting
}

// scheduleDrop creates the SKU of the drop, whose sale opens with the peak. In a closed loop, the sale opens
// immediately, so that the SKU can sell out during the warm-up.
func (r *benchmarkRun) scheduleDrop(ctx context.Context) (crowdPhases, error) {
	p := crowdPhases{peakStart: time.Now().Add(r.cfg.Warmup)}
	saleStart, quietPhase := p.peakStart, min(r.cfg.Duration, maxQuietPhaseAfterPeak)
	if r.cfg.Arrivals == ClosedLoop {
		saleStart, quietPhase = time.Now(), 0
	}
	saleEnd := p.peakStart.Add(r.cfg.Duration + saleEndDelayAfterRun)
	err := r.admin.createDropSKU(ctx, dropPolicy{sku: r.skus[dropSKU], units: r.initialUnitsPerSKU, start: saleStart, end: saleEnd, draw: r.cfg.Draw})
	if now := time.Now(); now.After(p.peakStart) {
		p.peakStart = now
	}
	p.peakEnd = p.peakStart.Add(r.cfg.Duration)
	p.end = p.peakEnd.Add(quietPhase)
	return p, err
}

// measureCrowd runs the crowd, reports the progress of each phase, and stores the statistics in the result.
func (r *benchmarkRun) measureCrowd(ctx context.Context, c *crowd) {
	var running sync.WaitGroup
	running.Go(func() { c.run(ctx) })
	recorder := c.stats.recorder

	r.announce("warming up for %v", r.cfg.Warmup)
	warmUp := r.startWindowCollector(recorder, time.Now(), "warm-up", r.cfg.Warmup)
	sleepUntil(ctx, c.peakStart)
	warmUp.stop()

	if ctx.Err() == nil {
		r.announce("sending the peak for %v", r.cfg.Duration)
	}
	started, cpu := time.Now(), startCPUMeasurement()
	collector := r.startWindowCollector(recorder, started, "run", c.end.Sub(c.peakStart))
	peak := r.cfg.Duration
	if !sleepUntil(ctx, c.peakEnd) {
		peak = max(time.Since(started), time.Millisecond)
	}
	r.result.Driver = cpu.finish()
	r.announce("waiting for the last calls and payments")
	running.Wait()
	collector.stop()

	r.result.Started = started.UTC()
	r.result.Seconds = peak.Seconds()
	r.result.Interrupted = ctx.Err() != nil
	r.result.Windows = collector.windows
	r.result.Operations = summarizeOperations(&c.stats.peak.latencies)
	r.result.Crowd = c.stats.summarize(peak)
	r.computeRates(recorder, &c.stats.peak.latencies)
	r.result.Driver.addDelays(recorder, 1)
	r.result.Driver.detectBottleneck(crowdBottleneckLagMillis)
	if r.result.Driver.Bottleneck == "" {
		r.result.Driver.Bottleneck = r.describeExhaustedResource()
	}
}

// describeExhaustedResource says what the load generator lacked to send all calls. It returns an empty string if it
// lacked nothing.
func (r *benchmarkRun) describeExhaustedResource() string {
	for _, g := range r.result.Crowd.Groups {
		for _, f := range g.Failures {
			switch {
			case f.Cause == causeGeneratorSockets:
				return "it could not open enough connections"
			case f.Cause == causeGeneratorBehind && r.cfg.UseGoClient:
				return "it had too many calls in progress to start more"
			}
		}
	}
	return ""
}
