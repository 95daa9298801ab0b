package bench

import "time"

// windowLength is the interval at which a run's statistics are sampled.
const windowLength = time.Second

// windowCollector drains a recorder once per window, and reports the progress. Its goroutine runs until
// stop is called.
type windowCollector struct {
	recorder      *recorder
	startedAt     time.Time
	onProgress    func(Progress)
	phase         string
	phaseDuration time.Duration
	windows       []Window
	total         histogramSet
	windowStart   time.Duration
	stopRequested chan struct{}
	stopped       chan struct{}
}

func (r *benchmarkRun) startWindowCollector(rec *recorder, startedAt time.Time, phase string, length time.Duration) *windowCollector {
	w := &windowCollector{
		recorder:      rec,
		startedAt:     startedAt,
		onProgress:    r.onProgress,
		phase:         phase,
		phaseDuration: length,
		stopRequested: make(chan struct{}),
		stopped:       make(chan struct{}),
	}
	go w.run()
	return w
}

func (w *windowCollector) run() {
	defer close(w.stopped)
	tick := time.NewTicker(windowLength)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			w.finishWindow()
		case <-w.stopRequested:
			w.finishWindow()
			return
		}
	}
}

// finishWindow ends the current window, stores its statistics, and reports the progress.
func (w *windowCollector) finishWindow() {
	now := time.Since(w.startedAt)
	set := w.recorder.drain()
	w.total.merge(set)
	window := summarizeWindow(set, w.windowStart, now-w.windowStart)
	w.windowStart = now
	w.windows = append(w.windows, window)
	w.onProgress(Progress{Phase: w.phase, Elapsed: now, PhaseDuration: w.phaseDuration, Window: window})
}

// stop ends the last window and waits for the goroutine to exit.
func (w *windowCollector) stop() {
	close(w.stopRequested)
	<-w.stopped
}
