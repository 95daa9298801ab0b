package client

import (
	"encoding/json/v2"
	"errors"
	"net/http"
	"slices"
	"testing"

	"stockade/router/api"
)

func tillSales(skus ...string) (movements []api.Movement) {
	for _, sku := range skus {
		movements = append(movements, api.Movement{Op: api.MovementAdjust, SKU: sku, HappenedAt: 1, Delta: -1, Reason: "till"})
	}
	return movements
}

func failedMovement(status int, code string) api.MovementResult {
	return api.MovementResult{Status: status, Problem: &api.Problem{Status: status, Code: code}}
}

func movementsReply(results ...api.MovementResult) fakeReply {
	return fakeReply{status: http.StatusOK, body: api.MovementsAnswer{Results: results}}
}

// TestMovementsAreRetriedSeparately checks that a retry has only the unfinished movements, with their first keys.
func TestMovementsAreRetriedSeparately(t *testing.T) {
	replies := []fakeReply{
		{err: errBrokenConnection},
		movementsReply(api.MovementResult{Status: http.StatusOK}), // Two results are missing.
		movementsReply(
			api.MovementResult{Status: http.StatusOK, Replayed: true},
			failedMovement(http.StatusNotFound, "sku-not-found"),
			failedMovement(http.StatusGatewayTimeout, "outcome-unknown"),
		),
		movementsReply(api.MovementResult{Status: http.StatusOK, Warning: "counted"}),
	}
	f := &fakeNodes{reply: func(q *fakeRequest) fakeReply { return replies[q.sequence] }}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		movements := tillSales("mug", "none", "cup")
		movements[0].IdempotencyKey = "receipt-1"
		got := (&Stock{c}).RecordMovements(t.Context(), movements)
		if want := (MovementResult{Key: "receipt-1", Replayed: true}); got[0] != want {
			t.Errorf("the replayed movement has the result %+v, want %+v", got[0], want)
		}
		if e, _ := errors.AsType[*Error](got[1].Err); !errors.Is(got[1].Err, SKUNotFound) || !e.Final || e.Attempts != 3 {
			t.Errorf("the rejected movement has the error %#v, want a final sku-not-found after 3 attempts", got[1].Err)
		}
		if got[2].Err != nil || got[2].Warning != "counted" || got[2].Key == "" {
			t.Errorf("the retried movement has the result %+v, want a success with a warning and a key", got[2])
		}
		if movements[2].IdempotencyKey != "" {
			t.Errorf("the caller's movement has the key %q, want it unchanged", movements[2].IdempotencyKey)
		}
		all := []string{got[0].Key, got[1].Key, got[2].Key}
		for i, want := range [][]string{all, all, all, all[2:]} {
			var sent api.MovementsRequest
			if err := json.Unmarshal(f.requests()[i].body, &sent); err != nil {
				t.Fatal(err)
			}
			var keys []string
			for _, m := range sent.Movements {
				keys = append(keys, m.IdempotencyKey)
			}
			if !slices.Equal(keys, want) {
				t.Errorf("request %d has the keys %q, want %q", i, keys, want)
			}
		}
	})
}

// TestUnfinishedMovementsKeepTheirOutcomes checks that an unknown outcome affects only its own movement.
func TestUnfinishedMovementsKeepTheirOutcomes(t *testing.T) {
	unavailable := failedMovement(http.StatusServiceUnavailable, "shard-unavailable")
	f := &fakeNodes{reply: func(q *fakeRequest) fakeReply {
		if q.sequence == 0 {
			return movementsReply(failedMovement(http.StatusGatewayTimeout, "outcome-unknown"), unavailable)
		}
		return movementsReply(unavailable, unavailable)
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		got := (&Stock{c}).RecordMovements(t.Context(), tillSales("mug", "cup"))
		for i, want := range []error{ErrUnknown, ErrNothingDone} {
			if e, _ := errors.AsType[*Error](got[i].Err); !errors.Is(got[i].Err, want) || e.Key != got[i].Key {
				t.Errorf("movement %d has the error %v, want %v with the key %q", i, got[i].Err, want, got[i].Key)
			}
		}
	})
}
