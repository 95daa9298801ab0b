package bulk

import (
	"bytes"
	"compress/flate"
	"encoding/json/v2"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/plan"
)

// TestStoredNames pins the JSON names of stored data, which other releases must be able to read.
func TestStoredNames(t *testing.T) {
	e := jobEntry{
		AttemptID: "a", SKUs: []string{"mug"}, StartsUndo: true,
		Header: &jobHeader{
			Fingerprint: "f", Allow: "none", HasDatedUndo: true,
			Action: Action{Paused: new(true), Rules: `{"low_at":1}`, Delta: 2, SoldBefore: 3, Delete: true, Import: true, Reference: "r"},
		},
		Steps: []step{
			{SKUIndex: 1, State: stepPlanned, PlanVersion: 2, Incarnation: 3, Before: `{"low_at":null}`, After: `{"low_at":1}`, At: 4},
			{State: stepRejected, Code: "c", Detail: "d"}, {State: stepChanged}, {State: stepUnchanged},
			{State: stepReverted, Shortfall: 1}, {State: stepPending},
			{Row: importedRow{
				Creates: true, InitialUnits: 1, Kept: true, Delivered: 2, DeliveryRevision: 3, DeliveredAt: 9, Counts: true,
				CountsBefore: allocator.CountState{Chain: 4, Correction: 5, TimedAt: 6, UntimedAt: 7, PreviousTimedAt: 8},
			}},
		},
	}
	const wantEntry = `{"attempt":"a","skus":["mug"],"header":{"fingerprint":"f","paused":true,"rules":{"low_at":1},` +
		`"delta":2,"sold_before":"1970-01-01T00:00:00.003Z","delete":true,"import":true,"reference":"r","allow":"none","dated_undo":true},` +
		`"steps":[{"i":1,"state":"planned",` +
		`"version":2,"born":3,"before":{"low_at":null},"after":{"low_at":1},"at":"1970-01-01T00:00:00.004Z"},` +
		`{"i":0,"state":"rejected","code":"c","detail":"d"},{"i":0,"state":"changed"},{"i":0,"state":"same"},` +
		`{"i":0,"state":"reverted","shortfall":1},{"i":0},{"i":0,"row":{"creates":true,"initial":1,"kept":true,"delivered":2,` +
		`"revision":3,"delivered_at":"1970-01-01T00:00:00.009Z","counts":true,` +
		`"counts_before":{"Chain":4,"Correction":5,"Timed":6,"Untimed":7,"Previous":8}}}],` +
		`"undo":true}` + "\n"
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

// TestJobOfAnEarlierReleaseMeetsNoObjection matters because such a job may continue after an upgrade.
func TestJobOfAnEarlierReleaseMeetsNoObjection(t *testing.T) {
	for allow, want := range map[string]bool{"": true, plan.Allowed{}.String(): false, api.ObjectionSoldUnits: true} {
		header := jobHeader{Allow: allow}
		if got := header.allowed().Has(api.ObjectionSoldUnits); got != want {
			t.Errorf("a job that has stored %q overrides sold-units: %t, want %t", allow, got, want)
		}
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

// TestLargestStepsFitInAnEntry uses counted rows with random numbers and incompressible metadata.
func TestLargestStepsFitInAnEntry(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, textLen := range []int{0, maxTextBytesPerEntry / skusPerRound / 4, allocator.MaxMetadataLen / 2} {
		j := &job{steps: make([]step, skusPerRound)}
		var tasks []*skuTask
		for i := range j.steps {
			text := make([]byte, 2*textLen)
			for n := range text {
				text[n] = byte('#' + random.IntN('['-'#'))
			}
			anyTime := func() allocator.Millis { return allocator.Millis(random.Int64N(1 << 41)) }
			values := api.MergePatch(`{"metadata":{"a":"` + string(text) + `"}}`)
			s := step{SKUIndex: i, State: stepChanged, Incarnation: anyTime(), After: values, At: api.Time(anyTime())}
			s.Row.CountsBefore = allocator.CountState{Chain: random.Uint64(), TimedAt: anyTime(), UntimedAt: anyTime(), PreviousTimedAt: anyTime()}
			tasks = append(tasks, &skuTask{index: i, step: s})
		}
		if got := len(j.entryWithNewSteps(tasks, j.steps).encode()); got > allocator.MaxBulkEntryLen {
			t.Errorf("steps with %d bytes of text need %d bytes, want at most %d", 2*textLen, got, allocator.MaxBulkEntryLen)
		}
	}
}

func TestLargeImportCannotBeUndone(t *testing.T) {
	values := api.MergePatch(strings.Repeat("x", allocator.MaxMetadataLen))
	task := &skuTask{step: step{Before: values, After: values}}
	im := &ImportJob{tasks: slices.Repeat([]*skuTask{task}, 3000)}
	if id, err := im.Start(t.Context(), "key", ""); id != "" || err != nil || !strings.Contains(im.CannotUndo(), "too much data") {
		t.Errorf("Start returned %q and %v, and the reason is %q, want no ID, no error, and the size as the reason", id, err, im.CannotUndo())
	}
}
