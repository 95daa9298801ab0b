package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
)

// TestForeignCredentialsDoNotEndAnOrder sends a purchase token and a reservation ID that this cluster cannot have issued.
func TestForeignCredentialsDoNotEndAnOrder(t *testing.T) {
	h := newDropHarness(t)
	const foreignToken = "pt_AZtk3x9AAQIDBAUGBwgJCgsMDQ4PEBESExQVFhcY"
	if p := h.reserveWithKey("ann", foreignToken, "shoe-41").wantProblem(http.StatusForbidden, tokenRequired); p.Kind != api.KindInvalid {
		t.Errorf("a token with another signature has the kind %q, want invalid", p.Kind)
	}
	if p := h.reserveWithKey("ann", "no-token", "shoe-41").wantProblem(http.StatusForbidden, tokenRequired); p.Kind != api.KindRejected {
		t.Errorf("a request without a token has the kind %q, want rejected", p.Kind)
	}
	id := h.router.IDSalt().Format(allocator.ReservationID{Shard: shardCount, Seq: 1})
	p := h.do("POST", "/v1/reservations/"+id+"/confirm", "").wantProblem(http.StatusNotFound, "reservation-not-found")
	if p.Kind != api.KindInvalid {
		t.Errorf("an ID of a shard that does not exist has the kind %q, want invalid", p.Kind)
	}
}

func TestMistypedTokenGroupDoesNotEndAnOrder(t *testing.T) {
	h := newDropHarness(t)
	token := h.purchaseToken("ann", `"limit_group":"shoes"`)
	for _, cart := range []string{"shoe-41", "postage shoe-41", "shoe-41|shoe-42"} {
		p := h.reserveWithKey("ann", token, cart).wantProblem(http.StatusForbidden, tokenRequired)
		if p.Kind != api.KindInvalid || !strings.Contains(p.Detail, `"shoes"`) {
			t.Errorf("the cart %q got the kind %q and %q, want invalid and the token's group", cart, p.Kind, p.Detail)
		}
	}
}

func TestTokenOfAnotherBuyerBlamesNoUnprotectedSKU(t *testing.T) {
	h := newDropHarness(t)
	p := h.reserveWithKey("bob", h.purchaseToken("ann", shoeToken), "postage shoe-41").wantProblem(http.StatusForbidden, tokenRequired)
	if p.SKU != "" || strings.Contains(p.Detail, "postage") || !strings.Contains(p.Detail, "another buyer") {
		t.Errorf("got the SKU %q and %q, want no SKU, and the buyer as a cause", p.SKU, p.Detail)
	}
}

// TestStoredPauseIsNotTemporary retries a change with its key, as a caller does after a temporary error. The shard
// replays the rejection even after sales resume, so the caller must stop retrying.
func TestStoredPauseIsNotTemporary(t *testing.T) {
	h := newHarness(t)
	id := h.reserveWithKey("ann", "order", "demo").wantReservation(http.StatusCreated).ID
	change := func(key string) *testResponse {
		return h.do("POST", "/v1/reservations/"+id+"/change", `{"lines":`+oneOfEach("mug")+`}`, "Idempotency-Key: "+key)
	}
	h.do("POST", "/v1/skus/mug/pause", "").wantStatus(http.StatusOK)
	first := change("first").wantProblem(http.StatusConflict, "sku-paused")
	h.do("POST", "/v1/skus/mug/resume", "").wantStatus(http.StatusOK)
	replay := change("first").wantProblem(http.StatusConflict, "sku-paused")
	if first.Kind != api.KindTemporary || replay.Kind != api.KindRejected {
		t.Errorf("the pause has the kind %q and its replay %q, want temporary and rejected", first.Kind, replay.Kind)
	}
	change("second").wantStatus(http.StatusOK)
}
