package checker

import (
	"bytes"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/fuzzing"
)

// These constants limit the memory for parsing responses and history files. A response has only a few short fields.
// A call can take just three bytes of input and becomes a struct of about 230 bytes in a growing slice, which was
// measured at 420 bytes per input byte.
const (
	responseAllocPerByte, baseAlloc = 16, 64 << 10
	historyAllocPerByte             = 512
)

var allKinds = []Kind{Reserve, Confirm, Cancel, Read, Extend, Return, Restock, Adjust, Change, Ship, Count}

// FuzzParseAnswer checks that any response gets a valid outcome that is consistent with its HTTP status.
func FuzzParseAnswer(f *testing.F) {
	f.Add(byte(0), http.StatusCreated, []byte(`{"id":"r-1","status":"reserved","expires_at":"2026-01-01T00:00:01Z"}`))
	f.Add(byte(1), http.StatusOK, []byte(`{"id":"r-1","status":"confirmed"}`))
	f.Add(byte(2), http.StatusConflict, []byte(`{"code":"reservation-confirmed"}`))
	f.Add(byte(3), http.StatusNotFound, []byte(`{"code":"reservation-not-found"}`))
	f.Add(byte(0), http.StatusServiceUnavailable, []byte(`{"code":"insufficient-stock"}`))
	f.Add(byte(0), http.StatusOK, []byte(`{"id":"r-`))
	f.Add(byte(0), 0, []byte{})
	f.Add(byte(3), http.StatusOK, []byte(`{"id":"r-1","status":"parked"}`))
	f.Add(byte(5), http.StatusOK, []byte(`{"id":"r-1","status":"confirmed","lines":[{"sku":"s","quantity":0}]}`))
	f.Add(byte(6), http.StatusOK, []byte(`{"sku":"s","version":3}`))
	f.Fuzz(func(t *testing.T, which byte, status int, body []byte) {
		kind := allKinds[int(which)%len(allKinds)]
		var a Response
		fuzzing.CheckAllocationBound(t, body, responseAllocPerByte, baseAlloc, func() { a = ParseResponse(kind, status, body) })
		switch {
		case a.Outcome == Reserved && status >= http.StatusBadRequest,
			a.Outcome == NotExecuted && status != http.StatusServiceUnavailable && status != http.StatusTooManyRequests,
			a.Outcome == Unknown && (a.ID != "" || a.Code != ""),
			!slices.Contains(knownOutcomes, a.Outcome),
			a.Outcome == InvalidResponse && (a.ID != "" || a.Code == ""),
			status/100 == 2 && a.Outcome != InvalidResponse && a.Outcome != Unknown && a.Outcome != StockChanged && !slices.Contains(successOutcomes[kind], a.Outcome):
			t.Errorf("%s with status %d and body %q was parsed as %+v, want an outcome that fits the status", kind, status, body, a)
		}
	})
}

// FuzzParse checks that any history file that Parse accepts has the same calls after it is written and parsed
// again.
func FuzzParse(f *testing.F) {
	var file bytes.Buffer
	call := Call{Client: 1, Server: "a", Kind: Reserve, Key: "k", ID: "r-1", SKU: "s", Units: 2, Span: Span{3, 4}, MaxWait: 5, Expires: 6, Outcome: Reserved, OperationKey: "o", ReservationUnits: 2, TTL: 7, Note: "n"}
	if err := Write(&file, []Call{call, {Kind: Read, Outcome: Unknown}}); err != nil {
		f.Fatal(err)
	}
	f.Add(file.Bytes())
	f.Add([]byte("\n"))
	f.Add([]byte(strings.Repeat("{}\n", 5000)))
	f.Add([]byte(strings.Repeat("x", maxLineBytes+1)))
	f.Fuzz(func(t *testing.T, data []byte) {
		var calls []Call
		var err error
		fuzzing.CheckAllocationBound(t, data, historyAllocPerByte, baseAlloc, func() { calls, err = Parse(bytes.NewReader(data)) })
		if err != nil {
			return
		}
		var file bytes.Buffer
		if err := Write(&file, calls); err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(bytes.Split(file.Bytes(), []byte("\n")), func(line []byte) bool { return len(line) >= maxLineBytes }) {
			return // Escaping has made a line too long.
		}
		if again, err := Parse(&file); err != nil || !reflect.DeepEqual(again, calls) {
			t.Errorf("%q was parsed as %+v, but as %+v (error %v) after a round trip", data, calls, again, err)
		}
	})
}
