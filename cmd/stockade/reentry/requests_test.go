package reentry

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/problems"
)

func TestBatchesAreBounded(t *testing.T) {
	orders := make([]api.ReenterOrder, maxBatchItems+3)
	orders[maxBatchItems+1].Lines = make([]api.Line, maxBatchLines)
	orders[maxBatchItems+2].Lines = make([]api.Line, 1)
	var sizes []int
	for _, batch := range reenterRoute.split(orders) {
		sizes = append(sizes, len(batch))
	}
	if want := []int{maxBatchItems, 2, 1}; !slices.Equal(sizes, want) {
		t.Errorf("the batches have %v items, want %v", sizes, want)
	}
}

// TestNoBatchIsEmpty checks that a run sends no batch that the API would reject as a whole.
func TestNoBatchIsEmpty(t *testing.T) {
	oversized := api.ReenterOrder{Lines: make([]api.Line, maxBatchLines+1)}
	for _, orders := range [][]api.ReenterOrder{nil, {oversized}} {
		if batches := reenterRoute.split(orders); len(batches) != len(orders) {
			t.Errorf("%d orders have the batches %v, want one for each order", len(orders), batches)
		}
	}
}

func TestIsRejection(t *testing.T) {
	for _, c := range []struct {
		problem api.Problem
		want    bool
	}{
		{api.Problem{Status: http.StatusBadRequest}, true},
		{api.Problem{Status: http.StatusNotFound}, true},
		{api.Problem{Status: http.StatusGone}, true},
		{api.Problem{Status: http.StatusUnprocessableEntity}, true},
		{api.Problem{Status: http.StatusConflict, Retryable: true}, false},
		{api.Problem{Status: http.StatusNotFound, Code: problems.PathNotFound}, false},
	} {
		if got := isRejection(&c.problem); got != c.want {
			t.Errorf("isRejection(%+v) returned %t, want %t", c.problem, got, c.want)
		}
	}
}

func TestOnlySentWriteHasUnknownOutcome(t *testing.T) {
	for _, c := range []struct {
		failure error
		isRead  bool
		want    error
	}{
		{errConnectionBroke, true, errUnavailable},
		{errConnectionBroke, false, errOutcomeUnknown},
		{&net.OpError{Op: "dial", Err: errors.ErrUnsupported}, false, errUnavailable},
		{&admin.Problem{Problem: api.Problem{Kind: api.KindUnknown}}, false, errOutcomeUnknown},
	} {
		if got := classifyFailure(c.failure, c.isRead); !errors.Is(got, c.want) {
			t.Errorf("classifyFailure(%v, %t) returned %v, want %v", c.failure, c.isRead, got, c.want)
		}
	}
}

func TestInterruptedRetryFails(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := retry(ctx, func() error { return errUnavailable }); !errors.Is(err, context.Canceled) {
		t.Errorf("retry returned %v, want %v", err, context.Canceled)
	}
}

// TestRequestsExtendTheirTimeout checks that a whole batch has more time than the default for one reservation.
func TestRequestsExtendTheirTimeout(t *testing.T) {
	s := soldOutDrop()
	s.intercept = func(r admin.Request, apply func() ([]byte, error)) ([]byte, error) {
		if got := r.Header["X-Timeout-Ms"]; got != requestTimeoutMs {
			t.Errorf("the request to %s has the timeout %q, want %s", r.Path, got, requestTimeoutMs)
		}
		return apply()
	}
	s.mustApply(t)
}

func TestIncompleteBatchResponseIsRetried(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s := newScenario(map[string]int64{"tee": 1})
		s.order("a", "", one("tee"))
		s.respondFirst(reenterRoute.path, api.BatchAnswer{})
		s.mustApply(t)
		expectLines(t, "the cluster", s.describe(), "new-a: confirmed", "tee: 1 on hand, paused=false")
	})
}

// TestSlowBatchOutlastsTheRetryLimit has a cluster that completes only one item in each request's time.
func TestSlowBatchOutlastsTheRetryLimit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s := newScenario(nil)
		s.intercept = func(r admin.Request, _ func() ([]byte, error)) ([]byte, error) {
			time.Sleep(maxOutage / 2)
			late := api.ReenterResult{Problem: &api.Problem{Status: http.StatusServiceUnavailable, Retryable: true, Kind: api.KindTemporary}}
			results := slices.Repeat([]api.ReenterResult{late}, len(r.Body.(api.ReenterErasuresRequest).Erasures))
			results[0].Problem = nil
			return json.Marshal(api.ReenterAnswer{Results: results})
		}
		done := 0
		err := erasuresRoute.sendAll(t.Context(), s, make([]api.EraseBuyerRequest, 5), func(int, *itemResult) { done++ })
		if err != nil || done != 5 {
			t.Errorf("sendAll returned %v after %d items, want all 5", err, done)
		}
	})
}

func TestFailedItemsOfBatchStayPending(t *testing.T) {
	s := newScenario(nil)
	s.respondFirst(reenterRoute.path, api.BatchAnswer{Results: []api.BatchResult{
		{Problem: &api.Problem{Status: http.StatusGatewayTimeout, Retryable: true, Kind: api.KindUnknown}},
		{Problem: conflict("rejected")},
		{Problem: &api.Problem{Status: http.StatusServiceUnavailable, Retryable: true, Kind: api.KindTemporary}},
	}})
	pending, err := reenterRoute.sendBatch(t.Context(), s, make([]api.ReenterOrder, 3), []int{0, 1, 2}, func(int, *itemResult) {})
	if want := []int{0, 2}; !slices.Equal(pending, want) || !errors.Is(err, errOutcomeUnknown) {
		t.Errorf("sendBatch returned %v and %v, want %v and %v", pending, err, want, errOutcomeUnknown)
	}
}
