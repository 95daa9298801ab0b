package client

import (
	"encoding/json/v2"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"stockade/router/api"
)

// plainResults returns results that scanPlainResult must accept: one with the fewest fields, and one with the most.
func plainResults(t testing.TB) []string {
	t.Helper()
	lines := []api.Line{{SKU: "shoe", Quantity: 1}, {SKU: "größe 9", Quantity: 120}}
	held := api.Reservation{ID: "r-1", Status: api.StatusReserved, Lines: lines[:1], CreatedAt: 1e12, ExpiresAt: 1e12 + 600_123}
	sold := held
	sold.Status, sold.StatusNow, sold.Revision, sold.EndedAt = api.StatusConfirmed, api.StatusCanceled, 2, 1e12+1
	sold.Lines, sold.Unshipped, sold.BuyerID, sold.Reference = lines, lines[1:], "buyer", "order 7"
	return []string{
		string(mustMarshal(t, api.BatchResult{Status: http.StatusCreated, Reservation: &held})),
		string(mustMarshal(t, api.BatchResult{Status: http.StatusOK, Reservation: &sold})),
	}
}

// checkPlainResult checks that scanPlainResult either agrees with the JSON library or declines. It reports whether the
// text was accepted.
func checkPlainResult(t *testing.T, text string) bool {
	t.Helper()
	var got, want itemResult
	rest, isAccepted := scanPlainResult([]byte(text), &got)
	if isAccepted {
		if err := json.Unmarshal([]byte(strings.TrimSuffix(text, string(rest))), &want); err != nil {
			t.Fatalf("%q was accepted, want the error %v", text, err)
		}
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%q was read as %+v with %+v, want %+v with %+v", text, got, got.Reservation, want, want.Reservation)
	}
	return isAccepted
}

func TestPlainResultsMatchJSONLibrary(t *testing.T) {
	for _, valid := range plainResults(t) {
		if !checkPlainResult(t, valid) {
			t.Errorf("%s was declined, want it accepted", valid)
		}
		for i := range len(valid) {
			checkPlainResult(t, valid[:i])
			checkPlainResult(t, valid[:i]+valid[i+1:])
			for _, damage := range []string{" ", ",", `"`, `\n`, "\n", "\xff", "0", "-", ".5", "99999999999999999999"} {
				checkPlainResult(t, valid[:i]+damage+valid[i:])
			}
		}
	}
}

func FuzzPlainResult(f *testing.F) {
	for _, valid := range plainResults(f) {
		f.Add(valid)
	}
	f.Fuzz(func(t *testing.T, text string) { checkPlainResult(t, text) })
}
