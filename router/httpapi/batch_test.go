package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/problems"
	"stockade/tests/harness/fakeshards"
)

// confirmBatchOf returns the body of a batch that confirms the given reservations.
func confirmBatchOf(ids ...string) string {
	var actions []string
	for _, id := range ids {
		actions = append(actions, `{"op":"confirm","id":"`+id+`"}`)
	}
	return `{"actions":[` + strings.Join(actions, ",") + `]}`
}

// TestBatchesRunOnEventLoop checks that an event loop serves both batch routes, also if the token has a SKU prefix.
func TestBatchesRunOnEventLoop(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	for _, token := range []string{"seller", "own"} {
		id := h.do("POST", "/v1/reservations", reserveOneDemo, headers[token]).wantReservation(http.StatusCreated).ID
		for path, body := range map[string]string{
			"/v1/reservations/batch": `{"reservations":[` + reserveOneDemo + `]}`,
			"/v1/actions/batch":      confirmBatchOf(id),
		} {
			if !serveOnLoop(h.data.(*portHandler), httptest.NewRecorder(), newRequest("POST", path, body, headers[token])) {
				t.Errorf("token %s: %s was left to net/http, want it served on the loop", token, path)
			}
		}
	}
}

// TestBatchEndsWhenClientDisconnects checks that every pending item of a batch is abandoned at once, and that the
// shards' late responses leave no reservation behind that has no idempotency key.
func TestBatchEndsWhenClientDisconnects(t *testing.T) {
	for _, token := range []string{"seller", "own"} {
		simtime.Test(t, func(t *testing.T) {
			h, headers := newHarnessWithTokens(t)
			reserve := func() string {
				return h.do("POST", "/v1/reservations", reserveOneDemo, headers[token]).wantReservation(http.StatusCreated).ID
			}
			for path, body := range map[string]string{
				"/v1/reservations/batch": `{"reservations":[` + reserveOneDemo + `,` + reserveOneDemo + `]}`,
				"/v1/actions/batch":      confirmBatchOf(reserve(), reserve()),
			} {
				h.shards.InjectFaults(fakeshards.AlwaysFault(fakeshards.HoldProposal))
				ctx, disconnect := context.WithCancel(t.Context())
				responses := make(chan *testResponse, 1)
				go func() { responses <- h.send(newRequest("POST", path, body, headers[token]).WithContext(ctx)) }()
				synctest.Wait()
				disconnect()
				synctest.Wait()
				if len(responses) == 0 {
					t.Errorf("token %s: %s is still pending, want it to end with the disconnect", token, path)
				}
				h.shards.InjectFaults(nil)
				h.shards.ApplyHeldProposals()
				var got api.BatchAnswer
				(<-responses).wantStatus(http.StatusOK).decode(&got)
				for i, r := range got.Results {
					if r.Problem == nil || r.Problem.Code != problems.UnknownOutcome {
						t.Errorf("token %s: item %d of %s is %+v, want an unknown outcome", token, i, path, r)
					}
				}
			}
			synctest.Wait()
			if reserved := h.shards.TotalReservedUnits("demo"); reserved != 0 {
				t.Errorf("token %s: %d units are reserved, want none", token, reserved)
			}
		})
	}
}

// TestPrefixCheckSendsOneRequestPerShard also checks that each item gets the verdict of its own reservation.
func TestPrefixCheckSendsOneRequestPerShard(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	ids := []string{"malformed", unknownReservationID}
	want := []int{http.StatusNotFound, http.StatusNotFound}
	for i := range 30 {
		body, status := reserveOneDemo, http.StatusOK
		if i%7 == 0 {
			body, status = `{"lines":[{"sku":"demo","quantity":1},{"sku":"mug","quantity":1}]}`, http.StatusForbidden
		}
		key := fmt.Sprint("Idempotency-Key: order-", i)
		ids = append(ids, h.do("POST", "/v1/reservations", body, headers["boss"], key).wantReservation(http.StatusCreated).ID)
		want = append(want, status)
	}
	var got api.BatchAnswer
	h.do("POST", "/v1/actions/batch", confirmBatchOf(ids...), headers["own"]).wantStatus(http.StatusOK).decode(&got)
	for i, status := range want {
		if got.Results[i].Status != status {
			t.Errorf("item %d has the status %d, want %d", i, got.Results[i].Status, status)
		}
	}
	if h.shards.PrefixChecks != shardCount {
		t.Errorf("the batch caused %d checks, want one for each of the %d shards", h.shards.PrefixChecks, shardCount)
	}
}

// TestSlowAuthorizationFailsNoNeighbor uses a token with a SKU prefix, for which each reservation must be checked first.
// A shard without a leader must not use up the time of the actions for other shards.
func TestSlowAuthorizationFailsNoNeighbor(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h, headers := newHarnessWithTokens(t)
		idByShard := make(map[allocator.ShardID]string)
		for i := 0; len(idByShard) < shardCount; i++ {
			key := fmt.Sprint("Idempotency-Key: order-", i)
			id := h.do("POST", "/v1/reservations", reserveOneDemo, headers["own"], key).wantReservation(http.StatusCreated).ID
			parsed, err := testIDCodec.Parse(id)
			if err != nil {
				t.Fatal(err)
			}
			idByShard[parsed.Shard] = id
		}
		h.shards.SetDown(h.shards.Leader(0), true)
		var got api.BatchAnswer
		h.do("POST", "/v1/actions/batch", confirmBatchOf(idByShard[0], idByShard[1]), headers["own"]).
			wantStatus(http.StatusOK).decode(&got)
		if slow, neighbor := got.Results[0].Status, got.Results[1].Status; slow != http.StatusServiceUnavailable || neighbor != http.StatusOK {
			t.Errorf("the items have the statuses %d and %d, want 503 and 200", slow, neighbor)
		}
	})
}
