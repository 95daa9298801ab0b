package bench

import (
	"context"
	"crypto/tls"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/internal/platform"
)

// crowdBottleneckLagMillis is the p99 lag above which the generator did not keep up with a crowd. It is higher than for
// the other workloads, because latencies under overload are too.
const crowdBottleneckLagMillis = 100

// crowdGCPercent makes garbage collections rare. Each one scans the stacks of all calls in progress, which delays the
// arrivals.
const crowdGCPercent = 300

// runCrowd prepares and runs all phases of the crowd workload, and stores their statistics in the result.
func (r *benchmarkRun) runCrowd(ctx context.Context) error {
	defer debug.SetGCPercent(debug.SetGCPercent(crowdGCPercent))
	if err := r.createSKUs(ctx, r.skus[dropSKU+1:], unlimitedStock); err != nil {
		return fmt.Errorf("create the benchmark SKUs: %w", err)
	}
	shopperApp, err := newClientPool(&r.cfg, 1)
	if err != nil {
		return err
	}
	defer shopperApp.close()
	if err := shopperApp.checkTarget(ctx, r.namePrefix+"-absent"); err != nil {
		return err
	}
	var handshakes atomic.Int64
	crowdApp, err := r.newCrowdApplication(&handshakes)
	if err != nil {
		return err
	}
	defer crowdApp.close()
	phases, err := r.scheduleDrop(ctx)
	if err != nil {
		return fmt.Errorf("create the SKU of the drop: %w", err)
	}
	c := &crowd{
		crowdPhases: phases,
		cfg:         &r.cfg,
		skus:        r.skus,
		buyerPrefix: r.namePrefix + "-buyer-",
		accounts:    r.accounts,
		stats:       newCrowdStats(phases),
		crowdApp:    crowdApp,
		shopperApp:  shopperApp,
	}
	r.measureCrowd(ctx, c)
	r.result.Crowd.Handshakes = handshakes.Load()
	return nil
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
		workers.connect(r.skus[dropSKU+1])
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
	err := r.admin.createDropSKU(ctx, r.skus[dropSKU], r.initialUnitsPerSKU, saleStart, saleEnd)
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

	warmUp := r.startWindowCollector(recorder, time.Now(), "warm-up", r.cfg.Warmup)
	sleepUntil(ctx, c.peakStart)
	warmUp.stop()

	started, cpuBefore := time.Now(), platform.CPUTime()
	collector := r.startWindowCollector(recorder, started, "run", c.end.Sub(c.peakStart))
	peak := r.cfg.Duration
	if !sleepUntil(ctx, c.peakEnd) {
		peak = max(time.Since(started), time.Millisecond)
	}
	cpu := platform.CPUTime() - cpuBefore
	running.Wait()
	collector.stop()

	r.result.Started = started.UTC()
	r.result.Seconds = peak.Seconds()
	r.result.Interrupted = ctx.Err() != nil
	r.result.Windows = collector.windows
	r.result.Operations = summarizeOperations(&c.stats.peakCalls)
	r.result.Crowd = c.stats.summarize(peak)
	r.computeRates(recorder, &c.stats.peakCalls)
	r.result.Driver = summarizeDriverUsage(recorder, cpu.Seconds()/peak.Seconds(), 1)
	r.result.Driver.detectBottleneck(crowdBottleneckLagMillis)
	hasUnsentCalls := slices.ContainsFunc(r.result.Crowd.Groups, func(g CallGroup) bool { return g.NotSent > 0 })
	if r.cfg.UseGoClient && hasUnsentCalls && r.result.Driver.Bottleneck == "" {
		r.result.Driver.Bottleneck = "it had too many calls in progress to start more; lower --rate or run several generators"
	}
}
