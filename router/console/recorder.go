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
	// History is how long samples are kept.
	History = 5 * time.Minute
	// watchTimeout is how long after a request for samples a console counts as open.
	watchTimeout = 30 * time.Second
)

// Source is where the figures of a process come from.
type Source struct {
	Requests  func() Outcomes        // since the process started
	Durations func() Durations       // of reservations, since the process started
	Busy      func() []allocator.SKU // those that sell and that this process is to look at; nil: none
	Stock     func(ctx context.Context, sku string, strong bool) (router.Stock, error)
}

// Recorder keeps what a process has seen, second by second. It is safe for concurrent use.
type Recorder struct {
	// sampling is held while a sample is taken or completed. It guards skus, and is locked before mu.
	sampling sync.Mutex
	skus     *skuSampler // It is nil until Run starts, and in a process that samples no SKUs.

	mu           sync.Mutex
	samples      []Sample // the oldest first
	watchedUntil time.Time
}

// Since returns the samples after a second as JSON, for the Watch of any process. It makes the recorder take full
// samples for the next watchTimeout.
func (r *Recorder) Since(after int64) []byte {
	if r.isWatched() {
		r.markWatched()
	} else {
		r.startWatching()
	}
	r.mu.Lock()
	from, _ := slices.BinarySearchFunc(r.samples, after+1, func(s Sample, at int64) int { return int(s.At - at) })
	samples := slices.Clone(r.samples[from:])
	r.mu.Unlock()
	text, err := json.Marshal(samples)
	if err != nil {
		panic(err) // numbers and names always have a text
	}
	return text
}

// isWatched reports whether a console is open anywhere in the cluster.
func (r *Recorder) isWatched() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Now().Before(r.watchedUntil)
}

func (r *Recorder) markWatched() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watchedUntil = time.Now().Add(watchTimeout)
}

// startWatching switches to full samples. It also completes the last sample, so that the first response to a console
// that was just opened lists all busy SKUs.
func (r *Recorder) startWatching() {
	r.sampling.Lock()
	defer r.sampling.Unlock()
	// Only the holder of sampling changes the samples, so reading them does not need mu.
	last := len(r.samples) - 1
	if last >= 0 && r.samples[last].Partial {
		skus, _ := r.skus.sample(time.Now(), true)
		r.mu.Lock()
		r.samples[last].SKUs = skus
		r.samples[last].Partial = false
		r.mu.Unlock()
	}
	r.markWatched()
}

// Run records until stop is closed. It needs no processor time to speak of unless something sells.
func (r *Recorder) Run(s Source, stop <-chan struct{}) {
	last := counterSnapshot{requests: s.Requests(), durations: s.Durations()}
	if s.Busy != nil {
		r.sampling.Lock()
		r.skus = &skuSampler{source: &s}
		r.sampling.Unlock()
	}
	timer := time.NewTimer(untilNextSecond(0))
	defer timer.Stop()
	for {
		select {
		case now := <-timer.C:
			r.record(last.nextSample(&s, now), now)
		case <-stop:
			return
		}
		timer.Reset(untilNextSecond(0))
	}
}

// untilNextSecond is the time until the clock is so much after a full second. The samples of all
// nodes so begin together.
func untilNextSecond(after time.Duration) time.Duration {
	now := time.Now()
	next := now.Add(-after).Truncate(time.Second).Add(time.Second + after)
	return next.Sub(now)
}

// record adds the busiest SKUs to a sample, and stores it.
func (r *Recorder) record(sample Sample, now time.Time) {
	r.sampling.Lock()
	defer r.sampling.Unlock()
	if r.skus != nil {
		sample.SKUs, sample.Partial = r.skus.sample(now, r.isWatched())
	}
	r.appendSample(sample)
}

// appendSample adds a sample, and forgets those that are too old.
func (r *Recorder) appendSample(s Sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples, s)
	if n := len(r.samples) - int(History/time.Second); n > 0 {
		r.samples = slices.Delete(r.samples, 0, n)
	}
}

// counterSnapshot is the state of the counters at the last sample.
type counterSnapshot struct {
	requests  Outcomes
	durations Durations
}

// nextSample makes the sample of the second that has just ended.
func (c *counterSnapshot) nextSample(s *Source, now time.Time) Sample {
	requests, durations := s.Requests(), s.Durations()
	sample := Sample{At: now.Round(time.Second).Unix(), Durations: durations.since(c.durations), Requests: Outcomes{
		Reserved: requests.Reserved - c.requests.Reserved, SoldOut: requests.SoldOut - c.requests.SoldOut,
		Refused: requests.Refused - c.requests.Refused, Failed: requests.Failed - c.requests.Failed,
	}}
	c.requests, c.durations = requests, durations
	return sample
}
