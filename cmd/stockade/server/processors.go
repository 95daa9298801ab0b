package server

import (
	"context"
	"os"
	"runtime"
	"time"

	"stockade/internal/platform"
)

const (
	// useInterval is how often the CPU time used is measured, and so how long a burst may be
	// limited to one processor.
	useInterval = 100 * time.Millisecond
	// mostOfOne is the load, in percent of one processor, from which all are used.
	mostOfOne = 90
	// calmTime is how long the load must stay below that to return to one.
	calmTime = time.Second
)

// fitProcessors sets GOMAXPROCS to 1 while one processor is enough, and back to all otherwise,
// until ctx ends. A commit is a chain of goroutines that wake each other, and for each one Go also
// wakes an idle processor for nothing: three nodes on two processors sold a quarter more without that. It
// respects a GOMAXPROCS set by the user.
func fitProcessors(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") != "" || runtime.GOMAXPROCS(0) == 1 {
		return
	}
	tick := time.NewTicker(useInterval)
	defer tick.Stop()
	defer runtime.SetDefaultGOMAXPROCS()
	fit, last, used := processorFit{all: true}, time.Now(), platform.ProcessorTime()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		now, sum := time.Now(), platform.ProcessorTime()
		if fit.change(sum-used, now.Sub(last)) {
			if fit.all {
				runtime.SetDefaultGOMAXPROCS()
			} else {
				runtime.GOMAXPROCS(1)
			}
		}
		last, used = now, sum
	}
}

// processorFit decides between one processor and all.
type processorFit struct {
	all  bool
	calm time.Duration // how long one processor has been enough
}

// change takes the CPU time used in a period, and reports whether all has changed.
func (f *processorFit) change(used, elapsed time.Duration) bool {
	if used >= elapsed*mostOfOne/100 {
		f.calm = 0
	} else {
		f.calm += elapsed
	}
	all := f.calm == 0 || f.all && f.calm < calmTime
	changed := all != f.all
	f.all = all
	return changed
}
