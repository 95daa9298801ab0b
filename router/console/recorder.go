package console

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/router"
)

const (
	// SampleRetention is how long samples are kept.
	SampleRetention = 5 * time.Minute
	// openConsoleTimeout is how long a console counts as open after a request for samples.
	openConsoleTimeout = 30 * time.Second
)

// SampleSource provides the measurements that a Recorder samples.
type SampleSource struct {
	Router    string                  // The unique ID of a standalone router's process. It is empty on a node.
	Requests  func() ReserveOutcomes  // Returns the totals since the process started.
	Durations func() LatencyHistogram // Returns the reservation latencies since the process started.
	// BusySKUs returns the SKUs in demand that this process should sample, the busiest first. The field is nil in a
	// process that samples no SKUs.
	BusySKUs func() []allocator.SKU
	Stock    func(ctx context.Context, sku string, strong bool) (router.Stock, error)
}

// Recorder takes a sample of a process every second, and keeps the recent ones. It is safe for concurrent use.
type Recorder struct {
	// samplingMu is held while a sample is taken or completed. It guards skuSampler, and is locked before mu.
	samplingMu sync.Mutex
	skuSampler *skuSampler // It is nil until Run starts, and in a process that samples no SKUs.

	mu               sync.Mutex
	samples          []Sample       // The oldest is first.
	routerSamples    []routerSample // In the order of their arrival.
	consoleOpenUntil time.Time
}

// SamplesSince returns, as JSON, the samples that are newer than a time in Unix seconds. The last one carries the samples
// that routers have sent since then. The Aggregator of any process may call SamplesSince, which makes the recorder take
// full samples for the next openConsoleTimeout.
func (r *Recorder) SamplesSince(after int64) []byte {
	if r.isConsoleOpen() {
		r.markConsoleOpen()
	} else {
		r.startFullSampling()
	}
	r.mu.Lock()
	samples := slices.Clone(r.ownSamplesAfter(after))
	if len(samples) > 0 {
		last := &samples[len(samples)-1]
		last.RouterSamples = r.routerSamplesDue(after, last.At)
	}
	r.mu.Unlock()
	return encodeSamples(samples)
}

// ownSamplesAfter returns the part of r.samples that is newer than a time. The caller holds mu.
func (r *Recorder) ownSamplesAfter(after int64) []Sample {
	from, _ := slices.BinarySearchFunc(r.samples, after+1, func(s Sample, at int64) int { return int(s.At - at) })
	return r.samples[from:]
}

func encodeSamples(samples []Sample) []byte {
	text, err := json.Marshal(samples)
	if err != nil {
		panic(err) // Samples contain only numbers and strings.
	}
	return text
}

// isConsoleOpen reports whether a console is open anywhere in the cluster.
func (r *Recorder) isConsoleOpen() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Now().Before(r.consoleOpenUntil)
}

func (r *Recorder) markConsoleOpen() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.consoleOpenUntil = time.Now().Add(openConsoleTimeout)
}

// startFullSampling switches to full samples. It also completes the last sample, so that the first response to a
// console that was just opened lists all busy SKUs.
func (r *Recorder) startFullSampling() {
	r.samplingMu.Lock()
	defer r.samplingMu.Unlock()
	// Only the holder of samplingMu changes the samples, so reading them does not need mu.
	last := len(r.samples) - 1
	if last >= 0 && r.samples[last].Partial {
		skus, _ := r.skuSampler.sample(time.Now(), true)
		r.mu.Lock()
		r.samples[last].SKUs = skus
		r.samples[last].Partial = false
		r.mu.Unlock()
	}
	r.markConsoleOpen()
}

// Run takes samples until stop is closed. It uses almost no CPU time unless SKUs are selling.
func (r *Recorder) Run(s SampleSource, stop <-chan struct{}) {
	last := counterSnapshot{requests: s.Requests(), durations: s.Durations()}
	if s.BusySKUs != nil {
		r.samplingMu.Lock()
		r.skuSampler = &skuSampler{source: &s}
		r.samplingMu.Unlock()
	}
	timer := time.NewTimer(untilNextSecond(0))
	defer timer.Stop()
	for {
		select {
		case now := <-timer.C:
			r.addSKUsAndStore(last.nextSample(&s, now), now)
		case <-stop:
			return
		}
		timer.Reset(untilNextSecond(0))
	}
}

// untilNextSecond returns the time until the clock is next at the given offset after a full second. Waiting for it
// aligns the samples of all nodes.
func untilNextSecond(after time.Duration) time.Duration {
	now := time.Now()
	next := now.Add(-after).Truncate(time.Second).Add(time.Second + after)
	return next.Sub(now)
}

// addSKUsAndStore adds the busiest SKUs to a sample, and stores it.
func (r *Recorder) addSKUsAndStore(sample Sample, now time.Time) {
	r.samplingMu.Lock()
	defer r.samplingMu.Unlock()
	if r.skuSampler != nil {
		sample.SKUs, sample.Partial = r.skuSampler.sample(now, r.isConsoleOpen())
	}
	r.appendSample(sample)
}

// appendSample adds a sample, and drops those that are older than SampleRetention.
func (r *Recorder) appendSample(s Sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples, s)
	if n := len(r.samples) - int(SampleRetention/time.Second); n > 0 {
		r.samples = slices.Delete(r.samples, 0, n)
	}
	oldest := s.At - int64(SampleRetention/time.Second)
	r.routerSamples = slices.DeleteFunc(r.routerSamples, func(s routerSample) bool { return s.At < oldest })
}

// counterSnapshot holds the values of the cumulative counters at the last sample.
type counterSnapshot struct {
	requests  ReserveOutcomes
	durations LatencyHistogram
}

// nextSample returns the sample for the second that has just ended, and updates the snapshot.
func (c *counterSnapshot) nextSample(s *SampleSource, now time.Time) Sample {
	requests := s.Requests()
	durations := s.Durations()
	sample := Sample{
		At:        now.Round(time.Second).Unix(),
		Router:    s.Router,
		Durations: durations.since(c.durations),
		Requests: ReserveOutcomes{
			Reserved: requests.Reserved - c.requests.Reserved,
			SoldOut:  requests.SoldOut - c.requests.SoldOut,
			Rejected: requests.Rejected - c.requests.Rejected,
			Failed:   requests.Failed - c.requests.Failed,
		},
	}
	c.requests = requests
	c.durations = durations
	return sample
}
