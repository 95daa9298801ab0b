package history

import (
	"bytes"
	"encoding/json"
	"math/rand"
	"reflect"
	"testing"
	"testing/quick"
	"time"

	"stockade/internal/testutil/testseed"
)

// TestRowsAsJSON compares the encoding and decoding of rows with encoding/json, which has written stored rows.
func TestRowsAsJSON(t *testing.T) {
	same := func(rows []Row) bool {
		want, err := json.Marshal(rows)
		var got, read []Row
		return err == nil && bytes.Equal(appendRows(nil, rows), want) &&
			unmarshal(want, &got) == nil && json.Unmarshal(want, &read) == nil && reflect.DeepEqual(got, read) &&
			bytes.Equal(appendRows(nil, got), want)
	}
	config := &quick.Config{Rand: rand.New(rand.NewSource(int64(testseed.Seed(t))))}
	if err := quick.Check(same, config); err != nil { // quick fills every field, including future ones.
		t.Error(err)
	}
	for _, row := range []Row{
		{}, {At: 1, OnHandChange: -1}, {Stock: &ShardStock{}}, {Stock: &ShardStock{Committed: 2}}, {Responses: ResponseCounts{}}, {Responses: ResponseCounts{"no": 1}},
		{Responses: ResponseCounts{codeOK: 0}}, {Responses: ResponseCounts{codeOK: 9}}, {Responses: ResponseCounts{codeOK: 10}}, {Responses: ResponseCounts{codeOK: -1}}, {Responses: ResponseCounts{codeOK: 1, CodeInsufficientStock: 2}},
	} {
		if !same([]Row{row, row}) {
			t.Errorf("%+v was encoded as %s, want the same encoding and decoding as with encoding/json", row, appendRows(nil, []Row{row}))
		}
	}
}

// TestRequestRoundTrip uses values that versions 1 and 2 of the JSON package treat differently by default.
func TestRequestRoundTrip(t *testing.T) {
	sent := request{
		Write: &Batch{AuditRecords: []AuditRecord{{Before: json.RawMessage(`null`), After: json.RawMessage(`{"a":1,"a":"` + "\xff" + `"}`)}}},
		Rows:  &RowQuery{SKU: "hat", Step: time.Minute}, AuditLog: &AuditQuery{Before: AuditCursorAt(7)},
	}
	var got request
	if err := decodeMessage(encodeMessage(sent), &got); err != nil || !reflect.DeepEqual(got, sent) {
		t.Errorf("the decoded request is %+v (error %v), want %+v", got, err, sent)
	}
}
