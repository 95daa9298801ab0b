package history

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"testing/quick"
	"time"
)

// TestRowsAsJSON holds what is written and read against encoding/json, with which earlier releases read and write.
func TestRowsAsJSON(t *testing.T) {
	same := func(rows []Row) bool {
		want, err := json.Marshal(rows)
		var got, read []Row
		return err == nil && bytes.Equal(appendRows(nil, rows), want) &&
			unmarshal(want, &got) == nil && json.Unmarshal(want, &read) == nil && reflect.DeepEqual(got, read) &&
			bytes.Equal(appendRows(nil, got), want)
	}
	if err := quick.Check(same, nil); err != nil { // it fills each field, also one that is added later
		t.Error(err)
	}
	for _, row := range []Row{
		{}, {At: 1, Came: -1}, {Stock: &Stock{}}, {Stock: &Stock{Sold: 2}}, {Answers: Answers{}}, {Answers: Answers{"no": 1}},
		{Answers: Answers{codeOK: 0}}, {Answers: Answers{codeOK: 9}}, {Answers: Answers{codeOK: 10}}, {Answers: Answers{codeOK: -1}}, {Answers: Answers{codeOK: 1, Gone: 2}},
	} {
		if !same([]Row{row, row}) {
			t.Errorf("%+v is written as %s", row, appendRows(nil, []Row{row}))
		}
	}
}

// TestRequestRoundTrip has what the two libraries for JSON read differently by default.
func TestRequestRoundTrip(t *testing.T) {
	sent := request{
		Keep: &Memo{Notes: []Note{{Before: json.RawMessage(`null`), After: json.RawMessage(`{"a":1,"a":"` + "\xff" + `"}`)}}},
		Rows: &Span{SKU: "hat", Step: time.Minute}, Notes: &Notes{Before: MarkAt(7)},
	}
	var got request
	if err := decode(encode(sent), &got); err != nil || !reflect.DeepEqual(got, sent) {
		t.Errorf("%+v, %v", got, err)
	}
}
