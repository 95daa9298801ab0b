package server

import (
	"context"
	"os"
	"runtime"
	"time"

	"stockade/internal/platform"
)

const (
	// cpuSampleInterval is how often CPU usage is measured. It is also how long a burst of load may be limited to
	// one core.
	cpuSampleInterval = 100 * time.Millisecond
	// allCoresThresholdCPUPercent is the CPU usage, in percent of one core, at which the process switches to all cores.
	allCoresThresholdCPUPercent = 90
	// returnToOneCoreDelay is how long CPU usage must stay below allCoresThresholdCPUPercent before the process returns
	// to one core.
	returnToOneCoreDelay = time.Second
)

// tuneGOMAXPROCS sets GOMAXPROCS to 1 while one core is enough, and to the default otherwise, until ctx is
// canceled. It does nothing if the user has set GOMAXPROCS.
//
// A commit passes through a chain of goroutines that wake each other, and for each wakeup the Go scheduler also
// wakes an idle core that finds no work. Avoiding that increased the throughput of three nodes on two cores by a
// quarter.
func tuneGOMAXPROCS(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") != "" || runtime.GOMAXPROCS(0) == 1 {
		return
	}
	tick := time.NewTicker(cpuSampleInterval)
	defer tick.Stop()
	defer runtime.SetDefaultGOMAXPROCS()
	tuner := procsTuner{useAllCores: true}
	lastSample := time.Now()
	lastCPUTime := platform.CPUTime()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		now, cpuTime := time.Now(), platform.CPUTime()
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

// procsTuner decides from the measured CPU usage whether the process should use one core or all cores.
type procsTuner struct {
	useAllCores bool
	lowLoadFor  time.Duration // How long one core has been enough.
}

// update records the CPU time that was used during elapsed, and reports whether useAllCores has changed.
func (t *procsTuner) update(used, elapsed time.Duration) bool {
	if used >= elapsed*allCoresThresholdCPUPercent/100 {
		t.lowLoadFor = 0
	} else {
		t.lowLoadFor += elapsed
	}
	all := t.lowLoadFor == 0 || t.useAllCores && t.lowLoadFor < returnToOneCoreDelay
	changed := all != t.useAllCores
	t.useAllCores = all
	return changed
}
