package budget

import (
	"errors"
	"testing"
)

// TestSizesDoNotCrowdEachOtherOut fills both pools of a budget, and checks which claims still fit.
func TestSizesDoNotCrowdEachOtherOut(t *testing.T) {
	b := New(128 << 20) // Each pool has 16 MiB.
	claim := func(bytes int64, want bool) *Claim {
		t.Helper()
		c := b.NewClaim()
		if got := c.Resize(bytes); got != want {
			t.Fatalf("Resize(%d) returned %t, want %t", bytes, got, want)
		}
		return &c
	}
	oversized := claim(1<<30, true)
	claim(maxMediumClaim+1, false)
	first, second := claim(maxMediumClaim, true), claim(maxMediumClaim, true)
	claim(maxSmallClaim+1, false)
	claim(maxSmallClaim, true)

	if first.Resize(maxMediumClaim+1) || first.IsCounted() {
		t.Error("a claim that grew into the full pool was accepted or kept its memory, want an empty claim")
	}
	oversized.Release()
	oversized.Release()
	if !second.Resize(1 << 30) {
		t.Error("a claim could not grow into the empty pool")
	}
	second.Release()
	if b.medium.usedBytes != 0 || b.large.usedBytes != 0 {
		t.Errorf("after all releases, the pools are %+v and %+v, want both empty", b.medium, b.large)
	}
}

// TestClaimGrowsOnlyIntoSpareMemory checks that a claim exceeds its pool only if it is alone and the data leaves room.
func TestClaimGrowsOnlyIntoSpareMemory(t *testing.T) {
	const pool = 16 << 20
	b := New(8 * pool)
	b.SetSpareBytes(pool)
	first, second := b.NewClaim(), b.NewClaim()
	if err := first.Grow(2 * pool); err != nil {
		t.Errorf("growing into the spare memory returned %v, want success", err)
	}
	if err := first.Grow(2*pool + 1); !errors.Is(err, ErrTooLarge) {
		t.Errorf("growing beyond the spare memory returned %v, want %v", err, ErrTooLarge)
	}
	if err := second.Grow(pool); !errors.Is(err, ErrInUse) {
		t.Errorf("growing a second claim returned %v, want %v", err, ErrInUse)
	}
	first.Release()
	if peak, next := b.TakePeakBytes(), b.TakePeakBytes(); peak != 2*pool || next != 0 {
		t.Errorf("the peaks are %d and %d, want %d and 0", peak, next, 2*pool)
	}
}
