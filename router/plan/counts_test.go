package plan

import (
	"testing"

	"stockade/allocator"
)

// TestTimedCountEndsDoubtAboutUntimedCount has a movement without a time, shortly after two counts.
func TestTimedCountEndsDoubtAboutUntimedCount(t *testing.T) {
	const now = 1_800_000_000_000
	for counts, want := range map[allocator.CountState]bool{
		{TimedAt: now - 2000, UntimedAt: now - 1000}: true,
		{TimedAt: now - 1000, UntimedAt: now - 2000}: false,
	} {
		if got := countNotes(0, counts, now).MayBeUntimed; got != want {
			t.Errorf("after the counts %+v, MayBeUntimed is %t, want %t", counts, got, want)
		}
	}
}
