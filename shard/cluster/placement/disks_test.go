package placement

import (
	"testing"
	"time"
)

func TestDiskState(t *testing.T) {
	const ms = time.Millisecond
	type period struct {
		samples int
		sample  DiskSample
	}
	fast := DiskSample{Latency: 2 * ms, Baseline: 2 * ms}
	slow := DiskSample{Latency: 50 * ms, Baseline: 2 * ms}
	allSlow := DiskSample{Latency: 300 * ms, Baseline: 250 * ms}
	tests := []struct {
		name     string
		periods  []period
		wantSlow bool
	}{
		{"slow for three samples", []period{{3, slow}}, true},
		{"short spikes", []period{{2, slow}, {1, fast}, {2, slow}}, false},
		{"slower than the others but fast enough", []period{{60, DiskSample{Latency: 25 * ms, Baseline: ms}}}, false},
		{"all disks are slow", []period{{60, allSlow}}, false},
		{"no quorum without the node", []period{{60, DiskSample{Latency: time.Second, SchedulingDelay: ms}}}, false},
		{"overloaded", []period{{60, DiskSample{Latency: 80 * ms, Baseline: 2 * ms, SchedulingDelay: 40 * ms}}}, false},
		{"overloaded and slow", []period{{3, DiskSample{Latency: time.Second, Baseline: 2 * ms, SchedulingDelay: 40 * ms}}}, true},
		{"briefly fast again", []period{{3, slow}, {9, fast}, {1, slow}, {9, fast}}, true},
		{"recovered", []period{{3, slow}, {10, fast}}, false},
		{"just below the limit", []period{{3, slow}, {600, DiskSample{Latency: 25 * ms, Baseline: 2 * ms}}}, true},
		{"the others become slow too", []period{{3, slow}, {299, allSlow}}, true},
		{"no disk is ever fast", []period{{3, slow}, {300, allSlow}}, false},
	}
	for _, tt := range tests {
		var state DiskState
		for _, p := range tt.periods {
			for range p.samples {
				state = state.Next(p.sample)
			}
		}
		if state.Slow != tt.wantSlow {
			t.Errorf("%s: Slow is %v, want %v", tt.name, state.Slow, tt.wantSlow)
		}
	}
}

func TestQuorumLatency(t *testing.T) {
	for _, tt := range []struct {
		latencies []time.Duration
		replicas  int
		want      time.Duration
	}{
		{[]time.Duration{9, 1}, 3, 9},
		{[]time.Duration{9, 1, 2}, 3, 2},
		{[]time.Duration{9, 3, 1, 2}, 5, 3},
		{[]time.Duration{1}, 2, 0},
		{nil, 1, 0},
	} {
		if got := QuorumLatency(tt.latencies, tt.replicas); got != tt.want {
			t.Errorf("QuorumLatency(%v, %d) is %v, want %v", tt.latencies, tt.replicas, got, tt.want)
		}
	}
}
