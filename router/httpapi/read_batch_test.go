package httpapi

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
)

// itemStatuses returns the statuses in the response to a batch.
func itemStatuses(r *testResponse) (statuses []int) {
	var batch struct {
		Results []struct {
			Status                       int
			Availability, Token, Problem json.RawMessage
		}
	}
	r.wantStatus(http.StatusOK).decode(&batch)
	for _, result := range batch.Results {
		statuses = append(statuses, result.Status)
	}
	return statuses
}

func TestBatchOfTurnsMatchesSingleReads(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/shoe", `{"on_hand":5,"sale_starts_at":"2100-01-01T00:00:00Z","draw_seconds":600}`).wantStatus(http.StatusCreated)
	var batch api.TurnBatchResponse
	h.do("POST", "/v1/turns/batch", `{"turns":[{"sku":"shoe","buyer_id":"ann"},{"sku":"shoe","buyer_id":"bob"}]}`).
		wantStatus(http.StatusOK).decode(&batch)
	for i, buyer := range []string{"ann", "bob"} {
		var want api.Availability
		h.do("GET", "/v1/skus/shoe/availability?buyer_id="+buyer, "").wantStatus(http.StatusOK).decode(&want)
		if got := batch.Results[i].Availability; got.OpensAt != want.OpensAt || got.Status != want.Status {
			t.Errorf("the batch has %+v for %s, want %+v", got, buyer, want)
		}
	}
	if turn := batch.Results[0].Availability.OpensAt; turn == batch.Results[1].Availability.OpensAt {
		t.Errorf("both buyers have the turn %v, want different turns", turn)
	}
}

func TestEqualItemsGetTokensThatEachReserve(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/shoe", `{"on_hand":5,"require_token":true}`).wantStatus(http.StatusCreated)
	var batch api.PurchaseTokenBatchResponse
	h.do("POST", "/v1/tokens/batch", `{"tokens":[{"sku":"shoe"},{"sku":"shoe"}]}`).wantStatus(http.StatusOK).decode(&batch)
	ids := make(map[string]bool)
	for _, result := range batch.Results {
		key := "Idempotency-Key: " + result.Token.Token
		ids[h.do("POST", "/v1/reservations", `{"sku":"shoe","quantity":1}`, key).wantReservation(http.StatusCreated).ID] = true
	}
	if len(ids) != 2 {
		t.Errorf("the tokens created the reservations %v, want two", ids)
	}
}

func TestItemsOfReadBatchesFailSeparately(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	h.do("PUT", "/v1/skus/gone", `{"on_hand":0}`, headers["boss"]).wantStatus(http.StatusCreated)
	const (
		turns  = `{"turns":[{"sku":"demo","buyer_id":"a"},{"sku":"none","buyer_id":"a"},{"sku":"demo"},{"sku":"gone","buyer_id":"a"}]}`
		tokens = `{"tokens":[{"sku":"demo"},{"sku":"none"},{},{"sku":"gone"},{"sku":"gone"},{"limit_group":"demo"}]}`
	)
	for _, row := range []struct {
		token, path, body string
		want              []int
	}{
		{"seller", "/v1/turns/batch", turns, []int{200, 404, 400, 200}},
		{"own", "/v1/turns/batch", turns, []int{200, 403, 400, 403}},
		{"seller", "/v1/tokens/batch", tokens, []int{201, 404, 400, 409, 409, 201}},
		{"own", "/v1/tokens/batch", tokens, []int{201, 403, 400, 403, 403, 403}},
		{"own", "/v1/tokens/batch", `{"tokens":[{}]}`, []int{400}},
	} {
		if got := itemStatuses(h.do("POST", row.path, row.body, headers[row.token])); !slices.Equal(got, row.want) {
			t.Errorf("token %s: %s returned the statuses %v, want %v", row.token, row.path, got, row.want)
		}
		if !serveOnLoop(h.data.(*portHandler), httptest.NewRecorder(), newRequest("POST", row.path, `{}`, headers[row.token])) {
			t.Errorf("token %s: %s was left to net/http, want it served on the loop", row.token, row.path)
		}
	}
	metrics := h.do("GET", "/metrics", "", headers["boss"]).wantStatus(http.StatusOK).body
	for _, want := range []string{
		`stockade_http_batch_items_total{code="ok",operation="turns_batch"} 3`,
		`stockade_http_batch_items_total{code="forbidden",operation="turns_batch"} 2`,
		`stockade_http_batch_items_total{code="ok",operation="tokens_batch"} 3`,
		`stockade_http_batch_items_total{code="insufficient-stock",operation="tokens_batch"} 2`,
	} {
		if !strings.Contains(string(metrics), want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

func TestItemsOfReadBatchesCountTowardTheRateLimit(t *testing.T) {
	for path, list := range map[string]string{"/v1/turns/batch": "turns", "/v1/tokens/batch": "tokens"} {
		h, headers := newHarnessWithTokens(t)
		cluster := *h.members.cluster
		cluster.Tokens = slices.Clone(cluster.Tokens)
		cluster.Tokens[0].RateLimit = 10 // This is the token "boss". The batch uses up the quota of 100 seconds.
		h.members.cluster = &cluster
		h.do("POST", path, `{"`+list+`":[{}`+strings.Repeat(",{}", 999)+`]}`, headers["boss"]).wantStatus(http.StatusOK)
		h.do("GET", "/v1/skus/demo/availability", "", headers["boss"]).wantStatus(http.StatusTooManyRequests)
	}
}
