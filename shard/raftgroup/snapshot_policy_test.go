package raftgroup

import (
	"testing"
	"time"
)

func TestSnapshotIsDue(t *testing.T) {
	const large = 900 << 20
	for name, tc := range map[string]struct {
		growth          logGrowth
		adaptive, fixed bool
	}{
		"few entries":       {logGrowth{entries: 999, bytes: large, elapsed: time.Hour}, false, false},
		"first snapshot":    {logGrowth{entries: 1000, bytes: 1}, true, true},
		"little change":     {logGrowth{entries: 999_999, bytes: large/6 - 1, elapsed: 44 * time.Minute, snapshotBytes: large}, false, true},
		"a sixth":           {logGrowth{entries: 1000, bytes: large / 6, snapshotBytes: large}, true, true},
		"a million entries": {logGrowth{entries: 1_000_000, snapshotBytes: large}, true, true},
		"old snapshot":      {logGrowth{entries: 1000, elapsed: 45 * time.Minute, snapshotBytes: large}, true, true},
		"restore":           {logGrowth{entries: 5, hasRestore: true}, true, false},
	} {
		for adaptive, want := range map[bool]bool{true: tc.adaptive, false: tc.fixed} {
			policy := SnapshotPolicy{Entries: 1000, Adaptive: adaptive}
			if got := policy.isDue(tc.growth); got != want {
				t.Errorf("%s: isDue of %+v returned %v, want %v", name, policy, got, want)
			}
		}
	}
}
