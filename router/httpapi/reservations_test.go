package httpapi

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/problems"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

const reserveOneDemo = `{"sku":"demo","quantity":1}`

// TestReserve checks the response to a reserve request, and the command that reaches the shard.
func TestReserve(t *testing.T) {
	h := newHarness(t)
	body := `{"ttl_seconds":90, "lines":[{"quantity":2,"sku":"demo"},{"sku":"n\u0065w","quantity":1000000000},{"sku":"demo","quantity":3}],
		"buyer_id":"b-é","reference":"a \"quoted\" order \u2028","wait_ms":1500}`
	h.createSKU("new", 1_000_000_000)
	a := h.do("POST", "/v1/reservations", body, `Idempotency-Key: "k-1"`)
	r := a.wantReservation(http.StatusCreated)
	got := h.lastCommand().(*allocator.Reserve)
	want := []allocator.Line{{SKU: "demo", Quantity: 5}, {SKU: "new", Quantity: 1_000_000_000}}
	if got.BuyerID != "b-é" || got.Reference != "a \"quoted\" order \u2028" || got.TTL != 90_000 || !slices.Equal(got.Lines, want) {
		t.Errorf("the shard received %+v, want the request's buyer, reference and TTL, and the lines %v", got, want)
	}
	if a.Header.Get("Location") != "/v1/reservations/"+r.ID || a.Header.Get(headerReplayed) != "" {
		t.Errorf("the headers are %v, want the reservation's Location and no replay header", a.Header)
	}
	if r.Status != api.StatusReserved || r.BuyerID != got.BuyerID || r.Reference != got.Reference ||
		r.CreatedAt != api.Time(fakeNow) || r.ExpiresAt != api.Time(fakeNow+90_000) || r.EndedAt != 0 {
		t.Errorf("got %+v, want an open reservation with the request's buyer and reference that expires in 90 s", r)
	}
	if !strings.Contains(string(a.body), `"created_at":"2026-09-21T14:13:20.123Z"`) {
		t.Errorf("times are not RFC 3339 in UTC with milliseconds: %s", a.body)
	}
	if got := h.do("GET", a.Header.Get("Location"), "").wantReservation(http.StatusOK); !reflect.DeepEqual(got, r) {
		t.Errorf("read back %+v, want %+v", got, r)
	}
}

// TestReplay checks that a retry is replayed, and that the bare and quoted forms of a key are the same key.
func TestReplay(t *testing.T) {
	h := newHarness(t)
	first := h.do("POST", "/v1/reservations", reserveOneDemo, "Idempotency-Key: k").wantReservation(http.StatusCreated)
	a := h.do("POST", "/v1/reservations", reserveOneDemo, `Idempotency-Key: "k"`)
	if again := a.wantReservation(http.StatusCreated); again.ID != first.ID || again.StatusNow != api.StatusReserved || a.Header.Get(headerReplayed) != "true" || a.Header.Get("Location") == "" {
		t.Errorf("the retry returned %+v with headers %v, want a replay of the first reservation", again, a.Header)
	}
	h.do("POST", "/v1/reservations/"+first.ID+"/cancel", "")
	again := h.do("POST", "/v1/reservations", reserveOneDemo, "Idempotency-Key: k").wantReservation(http.StatusCreated)
	if again.Status != api.StatusReserved || again.StatusNow != api.StatusCanceled {
		t.Errorf("a retry after the cancellation returned %+v, want status reserved and status_now canceled", again)
	}
	h.do("POST", "/v1/reservations", `{"sku":"demo","quantity":2}`, "Idempotency-Key: k").
		wantProblem(http.StatusUnprocessableEntity, "idempotency-key-reused")
}

// TestReserveRejections checks the fields and details of rejections.
func TestReserveRejections(t *testing.T) {
	h := newHarness(t)
	p := h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":11}`).wantProblem(http.StatusConflict, "insufficient-stock")
	if p.SKU != "mug" || *p.Requested != 11 || *p.Available != 10 || p.Limit != nil || p.Retryable {
		t.Errorf("got %+v, want a final rejection for mug with 11 requested and 10 available", p)
	}
	if !strings.Contains(p.Detail, "mug: 11 requested, 10 available") {
		t.Errorf("the detail is %q, want it to give both quantities", p.Detail)
	}
	p = h.do("POST", "/v1/reservations", `{"sku":"none","quantity":1}`).wantProblem(http.StatusNotFound, "sku-not-found")
	if p.SKU != "none" || p.Requested != nil {
		t.Errorf("got %+v, want the SKU none and no quantities", p)
	}
}

// TestReservationLifecycle covers confirm, cancel, extend and return.
func TestReservationLifecycle(t *testing.T) {
	h := newHarness(t)
	id := h.do("POST", "/v1/reservations", reserveOneDemo).wantReservation(http.StatusCreated).ID
	at := "/v1/reservations/" + id
	if r := h.do("POST", at+"/extend", `{"ttl_seconds":3600}`).wantReservation(http.StatusOK); r.ExpiresAt != api.Time(fakeNow+3_600_000) {
		t.Errorf("the reservation expires at %s, want an hour from now", r.ExpiresAt)
	}
	h.do("PATCH", "/v1/skus/demo", `{"max_ttl_seconds":3600}`).wantStatus(http.StatusOK)
	p := h.do("POST", at+"/extend", `{"ttl_seconds":90000}`).wantProblem(http.StatusBadRequest, "ttl-limit-exceeded")
	if got := errorLocations(t, trimFinalPeriods(p.Errors)); len(got) != 1 || got[0] != "/ttl_seconds" {
		t.Errorf("got errors at %q, want one at /ttl_seconds", got)
	}
	h.do("POST", at+"/return", "").wantProblem(http.StatusConflict, "reservation-not-confirmed")
	for _, body := range []string{`{"lines":[{"sku":"demo","quantity":1}]}`, "", "{}"} {
		if r := h.do("POST", at+"/confirm", body).wantReservation(http.StatusOK); r.Status != api.StatusConfirmed || r.EndedAt == 0 {
			t.Errorf("confirming with the body %q returned %+v, want a confirmed reservation with ended_at", body, r)
		}
	}
	if p := h.do("POST", at+"/cancel", "").wantProblem(http.StatusConflict, "reservation-confirmed"); p.Reservation == nil || p.Reservation.ID != id {
		t.Errorf("the problem does not show the reservation: %+v", p)
	}
	h.do("POST", at+"/return", `{"lines":[{"sku":"demo","quantity":1}]}`, "Idempotency-Key: r-1").wantReservation(http.StatusOK)

	other := h.do("POST", "/v1/reservations", reserveOneDemo).wantReservation(http.StatusCreated).ID
	for _, body := range []string{"", "{}"} {
		if r := h.do("POST", "/v1/reservations/"+other+"/cancel", body).wantReservation(http.StatusOK); r.Status != api.StatusCanceled {
			t.Errorf("the cancellation returned %+v, want status canceled", r)
		}
	}
	h.do("POST", "/v1/reservations/"+other+"/confirm", "").wantProblem(http.StatusConflict, "reservation-canceled")
}

// trimFinalPeriods removes the final period from each error detail.
func trimFinalPeriods(errs []api.FieldError) []api.FieldError {
	for i := range errs {
		errs[i].Detail = strings.TrimSuffix(errs[i].Detail, ".")
	}
	return errs
}

// TestPurgedReservation checks the advice for a valid reservation ID whose record no longer exists.
func TestPurgedReservation(t *testing.T) {
	h := newHarness(t)
	at := "/v1/reservations/" + unknownReservationID
	for step, advice := range map[string]string{
		"/confirm": "Create a new reservation, or refund the payment", "/cancel": "It no longer reserves any units", "/return": "retry with its lines, an Idempotency-Key",
	} {
		p := h.do("POST", at+step, "").wantProblem(http.StatusNotFound, "reservation-not-found")
		if !strings.Contains(p.Detail, "The reservation ID is valid") || !strings.Contains(p.Detail, advice) {
			t.Errorf("%s returned the detail %q, want it to call the ID valid and contain %q", step, p.Detail, advice)
		}
		if !strings.Contains(p.Detail, "restored") {
			t.Errorf("%s returned the detail %q, want a restore as a possible cause", step, p.Detail)
		}
	}
}

// TestMistypedID checks that malformed IDs and IDs with a wrong checksum get status 404 without reaching a shard.
func TestMistypedID(t *testing.T) {
	for _, id := range []string{"x", "r-", unknownReservationID[:len(unknownReservationID)-1], strings.Replace(unknownReservationID, "2", "3", 1) + "x", "r-zzzzzzzzzzzzzzzz", "%00"} {
		h := newHarness(t)
		for _, target := range []string{"", "/confirm", "/cancel", "/extend", "/return"} {
			method, body := "POST", ""
			switch target {
			case "":
				method = "GET"
			case "/extend":
				body = `{"ttl_seconds":1}`
			}
			h.do(method, "/v1/reservations/"+id+target, body).wantProblem(http.StatusNotFound, "reservation-not-found")
		}
		if n := h.shardRequestCount(); n > 2 { // The harness itself has created two SKUs.
			t.Errorf("%q reached a shard", id)
		}
	}
}

// TestExpiredReservationStatus checks that reservation-expired has status 410, except for a return, where it has
// 409.
func TestExpiredReservationStatus(t *testing.T) {
	h := newHarness(t)
	h.injectedErr = &router.Rejection{
		Code: allocator.CodeReservationExpired, SKU: "demo", Requested: 2, Available: 1,
		Reservation: allocator.Reservation{
			ID: allocator.ReservationID{Shard: 1, Seq: 1}, Status: allocator.StatusExpired, Created: 1, Expires: fakeNow,
			Lines: []allocator.Line{{SKU: "demo", Quantity: 2}},
		},
	}
	at := "/v1/reservations/" + unknownReservationID
	p := h.do("POST", at+"/confirm", "").wantProblem(http.StatusGone, "reservation-expired")
	if p.Reservation == nil || *p.Available != 1 || !strings.Contains(p.Detail, "expired at 2026-09-21T14:13:20.123Z, and SKU demo no longer has enough stock: 2 needed, 1 available") {
		t.Errorf("got %+v, want the reservation, its expiry time and both quantities", p)
	}
	h.do("POST", at+"/extend", `{"ttl_seconds":1}`).wantProblem(http.StatusGone, "reservation-expired")
	h.do("POST", at+"/return", "").wantProblem(http.StatusConflict, "reservation-expired")
}

// TestLinesExceedReservationPointers checks the error pointer of a rejection, in a single request and in a batch.
func TestLinesExceedReservationPointers(t *testing.T) {
	h := newHarness(t)
	id := h.do("POST", "/v1/reservations", reserveOneDemo).wantReservation(http.StatusCreated).ID
	p := h.do("POST", "/v1/reservations/"+id+"/confirm", `{"lines":[{"sku":"demo","quantity":3}]}`).wantProblem(http.StatusBadRequest, "lines-exceed-reservation")
	if got := errorLocations(t, trimFinalPeriods(p.Errors)); got[0] != "/lines" || *p.Requested != 3 {
		t.Errorf("got errors at %q in %+v, want /lines and 3 requested", got, p)
	}
	var b api.BatchAnswer
	h.do("POST", "/v1/actions/batch", `{"actions":[{"op":"confirm","id":"`+id+`","lines":[{"sku":"demo","quantity":3}]}]}`).wantStatus(http.StatusOK).decode(&b)
	if got := errorLocations(t, trimFinalPeriods(b.Results[0].Problem.Errors)); got[0] != "/actions/0/lines" {
		t.Errorf("got errors at %q, want /actions/0/lines", got)
	}
}

// TestAvailability covers default and linearizable reads.
func TestAvailability(t *testing.T) {
	h := newHarness(t)
	for _, query := range []string{"", "?consistency=strong"} {
		var a api.Availability
		h.do("GET", "/v1/skus/demo/availability"+query, "").wantStatus(http.StatusOK).decode(&a)
		if a.SKU != "demo" || a.Available != 1000 || a.SoldOut || a.AsOf == 0 || len(a.Shards) != map[string]int{"": 0, "?consistency=strong": shardCount}[query] {
			t.Errorf("the query %q returned %+v, want 1000 available, and shards only for a strong read", query, a)
		}
	}
	rec := httptest.NewRecorder()
	if h.admin.ServeHTTP(rec, newRequest("GET", "/v1/skus/demo/availability", "")); rec.Code != http.StatusOK {
		t.Errorf("the admin port returned status %d, want 200: %s", rec.Code, rec.Body)
	}
	h.do("GET", "/v1/skus/none/availability", "").wantProblem(http.StatusNotFound, "sku-not-found")
}

// TestReserveBatch covers a batch with successful, rejected and invalid items.
func TestReserveBatch(t *testing.T) {
	h := newHarness(t)
	var b api.BatchAnswer
	h.do("POST", "/v1/reservations/batch", `{"reservations":[
		{"idempotency_key":"k","sku":"demo","quantity":1},
		{"sku":"demo","quantity":0,"x":1},
		{"idempotency_key":"k","sku":"demo","quantity":1},
		{"idempotency_key":"k","sku":"demo","quantity":2},
		{"idempotency_key":"a b","sku":"demo","quantity":2},
		7,
		{"sku":"none","quantity":1},
		{"lines":[{"sku":"demo","quantity":1},{"sku":"mug","quantity":1}]}]}`).wantStatus(http.StatusOK).decode(&b)
	want := []int{201, 400, 201, 422, 400, 400, 404, 201}
	for i, r := range b.Results {
		if r.Status != want[i] || r.Replayed != (i == 2) || (r.Problem != nil) == (r.Reservation != nil) {
			t.Errorf("item %d is %+v, want status %d with either a reservation or a problem", i, r, want[i])
		}
	}
	faults := [][]string{1: {"/reservations/1/quantity", "/reservations/1/x"}, 4: {"/reservations/4/idempotency_key"}, 5: {"/reservations/5"}}
	for i, want := range faults {
		if want != nil && !reflect.DeepEqual(errorLocations(t, b.Results[i].Problem.Errors), want) {
			t.Errorf("item %d has errors at %q, want %q", i, errorLocations(t, b.Results[i].Problem.Errors), want)
		}
	}
}

// TestBatchWithOnlyInvalidItems checks that a batch without valid items reaches no shard.
func TestBatchWithOnlyInvalidItems(t *testing.T) {
	h := newHarness(t)
	var b api.BatchAnswer
	h.do("POST", "/v1/reservations/batch", `{"reservations":[{}]}`).wantStatus(http.StatusOK).decode(&b)
	if len(b.Results) != 1 || b.Results[0].Status != http.StatusBadRequest || h.shardRequestCount() != 2 {
		t.Errorf("got %+v, want one result with status 400 and no shard request", b)
	}
}

// TestBatchFailure covers a batch whose request to the shard is lost. Each batch has one item, because a second
// item might find no leader and fail with a different error.
func TestBatchFailure(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		for item, hint := range map[string]string{
			reserveOneDemo: "may apply it twice",
			`{"idempotency_key":"k","sku":"demo","quantity":1}`: "the same Idempotency-Key",
		} {
			h := newHarness(t)
			h.shards.InjectFaults(fakeshards.AlwaysFault(fakeshards.LostRequest))
			var b api.BatchAnswer
			h.do("POST", "/v1/reservations/batch", `{"reservations":[`+item+`]}`, "X-Timeout-Ms: 50").wantStatus(http.StatusOK).decode(&b)
			p := b.Results[0].Problem
			if b.Results[0].Status != http.StatusGatewayTimeout || p.Code != problems.UnknownOutcome || !strings.Contains(p.Detail, hint) {
				t.Errorf("the item %s returned %+v, want outcome-unknown with %q", item, p, hint)
			}
		}
	})
}

// TestBatchNotAdmitted checks that an overloaded router rejects a batch as a whole.
func TestBatchNotAdmitted(t *testing.T) {
	h := newHarness(t)
	h.injectedErr = &router.Unavailable{Reason: shardrpc.ReasonOverloaded, RejectedByRouter: true}
	for path, body := range map[string]string{
		"/v1/reservations/batch": `{"reservations":[{},` + reserveOneDemo + `]}`,
		"/v1/actions/batch":      `{"actions":[{"op":"cancel","id":"` + unknownReservationID + `"}]}`,
	} {
		a := h.do("POST", path, body)
		if a.wantProblem(http.StatusServiceUnavailable, problems.Overloaded); a.Header.Get("Retry-After") != "1" {
			t.Errorf("%s returned the headers %v, want Retry-After: 1", path, a.Header)
		}
	}
}

// TestActions covers a batch of actions.
func TestActions(t *testing.T) {
	h := newHarness(t)
	var ids [4]string
	for i := range ids {
		ids[i] = h.do("POST", "/v1/reservations", reserveOneDemo).wantReservation(http.StatusCreated).ID
	}
	one, two := ids[0], ids[1]
	three, sold := ids[2], ids[3]
	h.do("POST", "/v1/reservations/"+sold+"/confirm", "").wantStatus(http.StatusOK)
	var b api.BatchAnswer
	h.do("POST", "/v1/actions/batch", `{"actions":[
		{"op":"confirm","id":"`+one+`","lines":[{"sku":"demo","quantity":1}]},
		{"op":"cancel","id":"`+two+`"},
		{"op":"extend","id":"`+three+`","ttl_seconds":5},
		{"op":"return","id":"`+sold+`","idempotency_key":"k"},
		{"op":"cancel","id":"r-mistyped"},
		{"op":"sell","id":"`+one+`"},
		{"op":"extend","id":"`+one+`"},
		{"op":"cancel","id":"`+one+`","ttl_seconds":5,"lines":[{"sku":"demo","quantity":1}],"idempotency_key":"k"},
		{"id":5},
		{"op":"cancel","id":"`+sold+`"}]}`).wantStatus(http.StatusOK).decode(&b)
	want := []int{200, 200, 200, 200, 404, 400, 400, 400, 400, 409}
	for i, r := range b.Results {
		if r.Status != want[i] {
			t.Errorf("action %d returned %+v with problem %+v, want status %d", i, r, r.Problem, want[i])
		}
	}
	faults := [][]string{
		5: {"/actions/5/op"}, 6: {"/actions/6/ttl_seconds"},
		7: {"/actions/7/ttl_seconds", "/actions/7/lines", "/actions/7/idempotency_key"},
		8: {"/actions/8/id", "/actions/8/op"},
	}
	for i, want := range faults {
		if want != nil && !reflect.DeepEqual(errorLocations(t, b.Results[i].Problem.Errors), want) {
			t.Errorf("action %d has errors at %q, want %q", i, errorLocations(t, b.Results[i].Problem.Errors), want)
		}
	}
}

// TestIDFromAnotherCluster checks that an ID from another cluster matches no reservation, even if its shard and
// sequence number do.
func TestIDFromAnotherCluster(t *testing.T) {
	h := newHarness(t)
	var made api.Reservation
	h.do("POST", "/v1/reservations", `{"sku":"demo","quantity":1}`).wantStatus(http.StatusCreated).decode(&made)
	id, err := testIDCodec.Parse(made.ID)
	if err != nil {
		t.Fatal(err)
	}
	foreign := (testIDCodec + 1).Format(id)
	asked := h.shardRequestCount()
	p := h.do("POST", "/v1/reservations/"+foreign+"/cancel", "").wantProblem(http.StatusNotFound, "reservation-not-found")
	if !strings.Contains(p.Detail, foreign) || !strings.Contains(p.Detail, "another cluster") {
		t.Errorf("the detail is %q, want it to contain the ID and mention another cluster", p.Detail)
	}
	p = h.do("GET", "/v1/reservations/"+foreign, "").wantProblem(http.StatusNotFound, "reservation-not-found")
	// The command "stockade events" relies on this error.
	if got := errorLocations(t, p.Errors); !slices.Equal(got, []string{"parameter id"}) {
		t.Errorf("got errors at %q, want one at the parameter id", got)
	}
	var batch api.BatchAnswer
	h.do("POST", "/v1/actions/batch", `{"actions":[{"op":"cancel","id":"`+foreign+`"}]}`).wantStatus(http.StatusOK).decode(&batch)
	if len(batch.Results) != 1 || batch.Results[0].Status != http.StatusNotFound {
		t.Errorf("the batch returned %+v, want one result with status 404", batch.Results)
	}
	if n := h.shardRequestCount() - asked; n != 0 {
		t.Errorf("the shards received %d requests, want 0", n)
	}
	id.Seq += 100
	p = h.do("GET", "/v1/reservations/"+testIDCodec.Format(id), "").wantProblem(http.StatusNotFound, "reservation-not-found")
	if p.Errors != nil {
		t.Error("a valid ID of a purged reservation is reported as mistyped")
	}
}
