package waitqueue

import (
	"slices"
	"testing"

	"stockade/allocator"
)

// TestAttempts checks that one attempt per key runs at a time, and that its completion returns the waiting
// attempts.
func TestAttempts(t *testing.T) {
	key, other := allocator.Key{1}, allocator.Key{2}
	var all Attempts[string]
	enter := func(key allocator.Key, p string, first bool) {
		t.Helper()
		if got := all.Begin(key, p); got != first {
			t.Errorf("beginning attempt %s returned %v, want %v", p, got, first)
		}
	}
	answered := func(key allocator.Key, want ...string) {
		t.Helper()
		if got := all.Finish(key); !slices.Equal(got, want) {
			t.Errorf("the waiting attempts are %v, want %v", got, want)
		}
	}
	enter(key, "a1", true)
	enter(key, "a2", false)
	enter(key, "a3", false)
	enter(other, "c", true)
	answered(key, "a2", "a3")
	answered(other)
	answered(key)
	enter(key, "a1", true)
	answered(key)
	if len(all.waitingByRunningKey) != 0 {
		t.Errorf("%d keys remain after all attempts finished, want 0", len(all.waitingByRunningKey))
	}
}
