package httpapi

import (
	"reflect"
	"testing"

	"github.com/go-json-experiment/json"
	"pgregory.net/rapid"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// sampleReservation is one that has just been made.
var sampleReservation = allocator.Reservation{
	ID: allocator.ReservationID{Shard: 3, Seq: 77}, Status: allocator.StatusReserved,
	Lines: []allocator.Line{{SKU: "demo", Quantity: 1}}, Created: 1, Expires: fakeNow,
}

// TestAppendReservation: what is written by hand is what the json package makes of the type of
// package api, whatever the reservation.
func TestAppendReservation(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := rapid.Make[allocator.Reservation]().Draw(t, "reservation")
		r.Status, r.StatusNow, r.Created = 1+r.Status%4, r.StatusNow%5, r.Created|1
		for _, lines := range [][]allocator.Line{r.Lines, r.Shipped, r.Returned, r.Backordered} {
			for i := range lines {
				lines[i].SKU += "-"
			}
		}
		checkMatchesJSONPackage(t, appendReservation(nil, testIDCodec, &r), router.Document(testIDCodec, &r))
	})
}

// TestAppendProblem: the same for problems.
func TestAppendProblem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := rapid.Make[api.Problem]().Draw(t, "problem")
		checkMatchesJSONPackage(t, appendProblem(nil, &p), p)
	})
}

// checkMatchesJSONPackage compares with what the json package writes.
func checkMatchesJSONPackage[T any](t *rapid.T, got []byte, document T) {
	want, err := json.Marshal(&document)
	if err != nil || string(got) != string(want) {
		t.Fatalf("got  %s\nwant %s, %v", got, want, err)
	}
}

// TestAppendLateReturn: a reservation without a time is what is left of one.
func TestAppendLateReturn(t *testing.T) {
	r := allocator.Reservation{ID: sampleReservation.ID, Status: allocator.StatusConfirmed}
	want, err := json.Marshal(api.LateReturn{ID: testIDCodec.Format(r.ID), Status: api.StatusConfirmed, Lines: []api.Line{}})
	if err != nil {
		t.Fatal(err)
	}
	if got := appendReservation(nil, testIDCodec, &r); string(got) != string(want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// TestAPIReservationHasAllFields: a reservation that has everything shows all its fields.
func TestAPIReservationHasAllFields(t *testing.T) {
	full := sampleReservation
	full.BuyerID, full.Reference, full.Ended, full.Place, full.Revision, full.StatusNow = "b", "r", fakeNow, 1, 2, allocator.StatusExpired
	full.Shipped, full.Returned, full.Backordered, full.Ready = full.Lines, full.Lines, full.Lines, fakeNow
	document := reflect.ValueOf(router.Document(testIDCodec, &full))
	for i := range document.NumField() {
		if document.Field(i).IsZero() {
			t.Errorf("%s is not shown", document.Type().Field(i).Name)
		}
	}
}
