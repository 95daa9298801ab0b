package httpapi

import (
	"encoding/json/v2"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"stockade/allocator"
	"stockade/internal/testutil/testseed"
	"stockade/router"
	"stockade/router/api"
)

// sampleReservation is a newly created reservation.
var sampleReservation = allocator.Reservation{
	ID: allocator.ReservationID{Shard: 3, Seq: 77}, Status: allocator.StatusReserved,
	Lines: []allocator.Line{{SKU: "demo", Quantity: 1}}, Created: 1, Expires: fakeNow,
}

// TestAppendReservation checks for random reservations that the handwritten encoder matches the json package.
func TestAppendReservation(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		r := rapid.Make[allocator.Reservation]().Draw(t, "reservation")
		r.Status, r.CurrentStatus, r.Created = 1+r.Status%4, r.CurrentStatus%5, r.Created|1
		for _, lines := range [][]allocator.Line{r.Lines, r.Shipped, r.Returned, r.Unshipped, r.Backordered} {
			for i := range lines {
				lines[i].SKU += "-"
			}
		}
		checkMatchesJSONPackage(t, appendReservation(nil, testIDCodec, &r, ""), router.ReservationDocument(testIDCodec, &r))
	})
}

// TestAppendProblem checks for random problems that the handwritten encoder matches the json package.
func TestAppendProblem(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		p := rapid.Make[api.Problem]().Draw(t, "problem")
		checkMatchesJSONPackage(t, appendProblem(nil, &p), p)
	})
}

// TestAppendAvailability checks for random availabilities that the handwritten encoder matches the json package.
func TestAppendAvailability(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		a := rapid.Make[api.Availability]().Draw(t, "availability")
		checkMatchesJSONPackage(t, appendAvailability(nil, &a), a)
		a.Shards = nil
		checkMatchesJSONPackage(t, appendAvailability(nil, &a), a)
	})
}

// TestAppendAvailabilityList does the same for the response to a product page.
func TestAppendAvailabilityList(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		list := rapid.Make[api.AvailabilityList]().Draw(t, "list")
		checkMatchesJSONPackage(t, appendAvailabilityList(nil, &list), list)
	})
}

// checkMatchesJSONPackage fails unless got equals the json package's encoding of document.
func checkMatchesJSONPackage[T any](t *rapid.T, got []byte, document T) {
	want, err := json.Marshal(&document)
	if err != nil || string(got) != string(want) {
		t.Fatalf("got  %s\nwant %s, %v", got, want, err)
	}
}

// TestAppendLateReturn checks that a purged reservation, which has no times, is encoded as an api.LateReturn.
func TestAppendLateReturn(t *testing.T) {
	r := allocator.Reservation{ID: sampleReservation.ID, Status: allocator.StatusConfirmed}
	want, err := json.Marshal(api.LateReturn{ID: testIDCodec.Format(r.ID), Status: api.StatusConfirmed, Lines: []api.Line{}})
	if err != nil {
		t.Fatal(err)
	}
	if got := appendReservation(nil, testIDCodec, &r, ""); string(got) != string(want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// TestAPIReservationHasAllFields checks that router.ReservationDocument can fill every field of api.Reservation.
func TestAPIReservationHasAllFields(t *testing.T) {
	full := sampleReservation
	full.BuyerID = "b"
	full.Reference = "r"
	full.Ended = fakeNow
	full.WaitlistPosition = 1
	full.NeverOffered = true
	full.Revision = 2
	full.CurrentStatus = allocator.StatusExpired
	full.Shipped = full.Lines
	full.Returned = full.Lines
	full.Unshipped, full.UnshippedKnown = full.Lines, true
	full.Untracked = []allocator.SKU{"demo"}
	full.Backordered = full.Lines
	full.PreorderFilledAt = fakeNow
	converted := router.ReservationDocument(testIDCodec, &full)
	converted.Truncated = true // Only the response to a batch sets this field.
	converted.Warning = "w"    // Only the response to an action sets this field.
	document := reflect.ValueOf(converted)
	for i := range document.NumField() {
		if document.Field(i).IsZero() {
			t.Errorf("field %s is zero, want a value", document.Type().Field(i).Name)
		}
	}
}
