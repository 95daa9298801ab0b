package bulk

import (
	"bytes"
	"compress/flate"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/go-json-experiment/json"

	"stockade/allocator"
)

// TestStoredNames pins the JSON names of stored data, which other releases must be able to read.
func TestStoredNames(t *testing.T) {
	e := jobEntry{
		AttemptID: "a", SKUs: []string{"mug"}, StartsUndo: true,
		Header: &jobHeader{"f", Action{Paused: new(true), Rules: `{"low_at":1}`, Delta: 2, SoldBefore: 3, Reference: "r"}},
		Steps: []step{
			{SKUIndex: 1, State: stepPlanned, PlanVersion: 2, Incarnation: 3, Before: `{"low_at":null}`, After: `{"low_at":1}`, At: 4},
			{State: stepRejected, Code: "c", Detail: "d"}, {State: stepChanged}, {State: stepUnchanged}, {State: stepReverted}, {State: stepPending},
		},
	}
	const wantEntry = `{"attempt":"a","skus":["mug"],"header":{"fingerprint":"f","paused":true,"rules":{"low_at":1},` +
		`"delta":2,"sold_before":"1970-01-01T00:00:00.003Z","reference":"r"},"steps":[{"i":1,"state":"planned",` +
		`"version":2,"born":3,"before":{"low_at":null},"after":{"low_at":1},"at":"1970-01-01T00:00:00.004Z"},` +
		`{"i":0,"state":"rejected","code":"c","detail":"d"},{"i":0,"state":"changed"},{"i":0,"state":"same"},` +
		`{"i":0,"state":"reverted"},{"i":0}],"undo":true}` + "\n"
	if got, err := io.ReadAll(flate.NewReader(bytes.NewReader(e.encode()))); string(got) != wantEntry {
		t.Errorf("the entry is stored as\n%s(%v), want\n%s", got, err, wantEntry)
	}

	p := undoChunk{
		Paused: new(true), Rules: `{"low_at":1}`, Delta: 2, Fingerprint: "f", At: 4, Undone: true, SKUs: []string{"a&b"},
		undoData: undoData{Before: `{"low_at":null}`, Version: 3},
	}
	const wantChunk = `{"paused":true,"rules":{"low_at":1},"delta":2,"sum":"f","was":{"low_at":null},"version":3,` +
		`"at":"1970-01-01T00:00:00.004Z","undone":true,"skus":["a&b"]}`
	if got, err := json.Marshal(&p); string(got) != wantChunk {
		t.Errorf("the format 5 undo chunk is stored as\n%s (%v), want\n%s", got, err, wantChunk)
	}
}

func TestLongestNamesFitInAnEntry(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var e jobEntry
	for range skusPerRound {
		name := make([]byte, allocator.MaxSKULen)
		for i := range name {
			name[i] = byte(' ' + random.IntN('~'-' '))
		}
		e.SKUs = append(e.SKUs, string(name))
	}
	if got := len(e.encode()); got > allocator.MaxBulkEntryLen {
		t.Errorf("a round of incompressible names needs %d bytes, want at most %d", got, allocator.MaxBulkEntryLen)
	}
}
