package router

import (
	"slices"
	"testing"
	"time"

	"stockade/allocator"
)

// TestSearchReservations pages through open reservations, and searches by buyer, key and age.
func TestSearchReservations(t *testing.T) {
	c := newFakeCluster(t, 3)
	r := c.router(t)
	mustCreateSKU(t, r, "a", 100)
	mustCreateSKU(t, r, "b", 100)
	for i := range 9 {
		q := singleRequest("a", 1, string(rune('a'+i)))
		if i%3 == 0 {
			q.BuyerID = "ann"
		}
		mustReserve(t, r, q)
	}
	mustReserve(t, r, singleRequest("b", 1, "other"))
	seen := make(map[string]bool)
	pages := 0
	for ask := (ReservationQuery{SKU: "a", Limit: 4}); pages == 0 || ask.Cursor != ""; pages++ {
		page, err := r.SearchReservations(t.Context(), ask)
		if err != nil {
			t.Fatal(err)
		}
		for _, held := range page.Reservations {
			seen[r.IDSalt().Format(held.ID)] = true
		}
		ask.Cursor = page.NextCursor
	}
	if len(seen) != 9 || pages != 3 {
		t.Errorf("got %d reservations on %d pages, want 9 on 3", len(seen), pages)
	}
	for name, c := range map[string]struct {
		ask  ReservationQuery
		want int
	}{
		"buyer":            {ReservationQuery{BuyerID: "ann"}, 3},
		"key":              {ReservationQuery{Key: "b"}, 1},
		"key of a buyer":   {ReservationQuery{Key: "a", BuyerID: "ann"}, 1},
		"key, buyer wrong": {ReservationQuery{Key: "a"}, 0},
		"age":              {ReservationQuery{MinAge: time.Hour}, 0},
	} {
		c.ask.SKU, c.ask.Limit = "a", 10
		if page, err := r.SearchReservations(t.Context(), c.ask); err != nil || len(page.Reservations) != c.want {
			t.Errorf("the search by %s found %d reservations (error %v), want %d", name, len(page.Reservations), err, c.want)
		}
	}
	if _, err := r.SearchReservations(t.Context(), ReservationQuery{SKU: "a", Limit: 1, Cursor: "?"}); err == nil {
		t.Error("an invalid cursor was accepted, want an error")
	}
}

// TestPageLength checks that a page of reservations is bounded by its lines as well as by its limit.
func TestPageLength(t *testing.T) {
	for _, tc := range []struct {
		reservations, lines, limit int
		want                       int
		wantFull                   bool
	}{
		{reservations: 3, lines: 1, limit: 3, want: 3},
		{reservations: 4, lines: 1, limit: 3, want: 3, wantFull: true},
		{reservations: 249, lines: 32, limit: 249, want: 249},
		{reservations: 4, lines: 2000, limit: 100, want: 4},
		{reservations: 5, lines: 2000, limit: 100, want: 5, wantFull: true}, // The shard may have more.
		{reservations: 9, lines: 2000, limit: 100, want: 5, wantFull: true},
	} {
		cart := allocator.Reservation{Lines: make([]allocator.Line, tc.lines)}
		got, isFull := pageLength(slices.Repeat([]allocator.Reservation{cart}, tc.reservations), tc.limit)
		if got != tc.want || isFull != tc.wantFull {
			t.Errorf("%+v: got a page of %d reservations, and isFull is %t", tc, got, isFull)
		}
	}
}
