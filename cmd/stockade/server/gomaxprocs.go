package server

import (
	"context"
	"os"
	"runtime"
	"time"

	"stockade/internal/platform"
)

const (
	// cpuSampleInterval is how often the CPU time used is measured, and so how long a burst may be
	// limited to one processor.
	cpuSampleInterval = 100 * time.Millisecond
	// busyCPUPercent is the load, in percent of one processor, from which all are used.
	busyCPUPercent = 90
	// scaleDownDelay is how long the load must stay below that to return to one.
	scaleDownDelay = time.Second
)

// tuneGOMAXPROCS sets GOMAXPROCS to 1 while one processor is enough, and back to all otherwise,
// until ctx ends. A commit is a chain of goroutines that wake each other, and for each one Go also
// wakes an idle processor for nothing: three nodes on two processors sold a quarter more without that. It
// respects a GOMAXPROCS set by the user.
func tuneGOMAXPROCS(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") != "" || runtime.GOMAXPROCS(0) == 1 {
		return
	}
	tick := time.NewTicker(cpuSampleInterval)
	defer tick.Stop()
	defer runtime.SetDefaultGOMAXPROCS()
	tuner, lastSample, lastCPUTime := procsTuner{useAllCores: true}, time.Now(), platform.ProcessorTime()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		now, cpuTime := time.Now(), platform.ProcessorTime()
		if tuner.update(cpuTime-lastCPUTime, now.Sub(lastSample)) {
			if tuner.useAllCores {
				runtime.SetDefaultGOMAXPROCS()
			} else {
				runtime.GOMAXPROCS(1)
			}
		}
		lastSample, lastCPUTime = now, cpuTime
	}
}

// procsTuner decides between one processor and all.
type procsTuner struct {
	useAllCores bool
	lowLoadFor  time.Duration // how long one processor has been enough
}

// update takes the CPU time used in a period, and reports whether all has changed.
func (t *procsTuner) update(used, elapsed time.Duration) bool {
	if used >= elapsed*busyCPUPercent/100 {
		t.lowLoadFor = 0
	} else {
		t.lowLoadFor += elapsed
	}
	all := t.lowLoadFor == 0 || t.useAllCores && t.lowLoadFor < scaleDownDelay
	changed := all != t.useAllCores
	t.useAllCores = all
	return changed
}
