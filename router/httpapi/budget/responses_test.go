package budget

import (
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

const (
	forRead  = true
	forWrite = false
)

// responseClaims creates claims in a budget with 16 MiB for responses.
type responseClaims struct {
	t      *testing.T
	budget *Budget
	all    []*ResponseClaim // The claims that have fit.
}

func newResponseClaims(t *testing.T) *responseClaims {
	return &responseClaims{t: t, budget: New(128 << 20)}
}

func (r *responseClaims) add(isRead bool, mebibytes int64, want bool) {
	r.t.Helper()
	c := r.budget.NewResponseClaim(isRead)
	if got := c.Resize(mebibytes << 20); got != want {
		r.t.Fatalf("a claim of %d MiB (read: %t) returned %t, want %t", mebibytes, isRead, got, want)
	}
	if want {
		r.all = append(r.all, c)
	}
}

func (r *responseClaims) wantRevoked(want ...int) {
	r.t.Helper()
	var got []int
	for i, c := range r.all {
		if c.Context().Err() != nil {
			got = append(got, i)
		}
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("the claims %v are revoked, want %v", got, want)
	}
}

func TestResponsesOfReadsGiveWayFirst(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newResponseClaims(t)
		r.add(forWrite, 4, true)
		r.add(forRead, 4, true)
		r.add(forRead, 2, false)
		for range 4 {
			r.add(forRead, 1, true)
		}
		r.add(forRead, 1, false)
		r.add(forWrite, 4, true)
		r.wantRevoked()
		r.add(forWrite, 5, true)
		r.wantRevoked(1, 2)
		r.add(forWrite, 7, true)
		r.wantRevoked(0, 1, 2, 3, 4, 5)
		if r.all[1].Resize(1) {
			t.Error("a revoked claim could be resized, want it to stay empty")
		}

		request := r.budget.NewClaim()
		if !request.Resize(maxMediumClaim) {
			t.Error("a request did not fit while responses used their pool, want it to fit")
		}
		request.Release()
		for _, c := range r.all {
			c.Release()
		}
		if peak, next := r.budget.TakePeakBytes(), r.budget.TakePeakBytes(); peak != 24<<20 || next != 0 {
			t.Errorf("the peaks are %d and %d, want %d and 0", peak, next, 24<<20)
		}
	})
}

func TestStalledResponseMakesRoomForRead(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newResponseClaims(t)
		r.add(forRead, 100, true) // It is alone.
		r.add(forRead, 1, false)
		time.Sleep(stalledAfter)
		r.wantRevoked()
		r.add(forRead, 1, true)
		r.wantRevoked(0)
	})
}

func TestReadNeverAbortsResponseOfWrite(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newResponseClaims(t)
		r.add(forWrite, 16, true)
		time.Sleep(stalledAfter)
		r.add(forRead, 1, false)
		r.wantRevoked()
	})
}
