package server

import (
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestSpareCPUDoesNotOscillate simulates a leader whose usage depends on whether clients prefer it.
func TestSpareCPUDoesNotOscillate(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const cores = 0.5
		var used time.Duration
		m := &cpuMonitor{cpuTime: func() time.Duration { return used }, cores: func() float64 { return cores }, sampledAt: time.Now()}
		for _, phase := range []struct {
			name                        string
			duration                    time.Duration
			sharePreferred, shareSpread float64
			wantSpare                   bool
		}{
			{"ordinary load", time.Minute, 0.5, 0.3, true},
			{"start of a sale", minCPUSamplePeriod, 1, 1, false},
			{"sale", time.Hour, 0.7, 0.25, false},
			{"lull", quietPeriod - minCPUSamplePeriod, 0.1, 0.1, false},
			{"after the sale", time.Hour, 0.5, 0.19, true},
		} {
			for step := range int(phase.duration / minCPUSamplePeriod) {
				share := phase.shareSpread
				if m.hasSpareCPU() {
					share = phase.sharePreferred
				}
				used += time.Duration(share * cores * float64(minCPUSamplePeriod))
				time.Sleep(minCPUSamplePeriod)
				if got := m.hasSpareCPU(); got != phase.wantSpare {
					t.Fatalf("%s, sample %d: hasSpareCPU returned %v, want %v", phase.name, step, got, phase.wantSpare)
				}
			}
		}
	})
}

func TestSaturationCountsAllCores(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const cores = 8
		var used time.Duration
		m := &cpuMonitor{cpuTime: func() time.Duration { return used }, cores: func() float64 { return cores }, sampledAt: time.Now()}
		for _, phase := range []struct {
			duration  time.Duration
			usedCores int
			want      bool
		}{{time.Second, cores / 2, false}, {time.Second, cores, true}, {time.Second, 0, true}, {saturationMemory, 0, false}} {
			used += time.Duration(phase.usedCores) * phase.duration
			time.Sleep(phase.duration)
			if got := m.isSaturated(); got != phase.want {
				t.Errorf("%+v: isSaturated returned %v", phase, got)
			}
		}
	})
}
