package server

import (
	"testing"
	"time"
)

func TestProcsTunerFollowsLoad(t *testing.T) {
	f := procsTuner{useAllCores: true}
	for i, step := range []struct {
		used, elapsed time.Duration
		all           bool
	}{
		{90 * time.Millisecond, 100 * time.Millisecond, true},
		{10 * time.Millisecond, returnToOneCoreDelay / 2, true}, // The load has not been low for long enough.
		{90 * time.Millisecond, 100 * time.Millisecond, true},
		{10 * time.Millisecond, returnToOneCoreDelay / 2, true},
		{10 * time.Millisecond, returnToOneCoreDelay / 2, false},
		{80 * time.Millisecond, 100 * time.Millisecond, false},
		{95 * time.Millisecond, 100 * time.Millisecond, true}, // High load takes effect immediately.
		{10 * time.Millisecond, 100 * time.Millisecond, true},
	} {
		before := f.useAllCores
		if changed := f.update(step.used, step.elapsed); f.useAllCores != step.all || changed != (before != step.all) {
			t.Errorf("step %d: useAllCores is %v and changed is %v, want %v and %v", i, f.useAllCores, changed, step.all, before != step.all)
		}
	}
}
