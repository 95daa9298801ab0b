package exporter

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// cartEvent returns the event of a reservation with the given number of lines.
func cartEvent(lines int) api.Event {
	r := &api.Reservation{ID: "r1", Status: api.StatusReserved}
	for i := range lines {
		r.Lines = append(r.Lines, api.Line{SKU: fmt.Sprintf("ARTICLE-%012d", i), Quantity: 1})
	}
	return api.Event{Type: api.EventReserved, Data: api.EventData{Reservation: r}}
}

// TestBatchesAreBounded lets the reader run as far ahead as it can before each batch.
func TestBatchesAreBounded(t *testing.T) {
	for lines, wantEvents := range map[int]int{1: maxBatchEvents, 33: 1883, 2000: 41} {
		simtime.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			buffer := newEventBuffer()
			event := cartEvent(lines)
			go func() {
				for buffer.add(ctx, &event) == nil {
				}
			}()
			for range 3 {
				synctest.Wait()
				first := <-buffer.events
				if batch := buffer.collectBatch(&first, maxBatchEvents).events; len(batch) != wantEvents {
					t.Errorf("with %d lines per event, a batch has %d events, want %d", lines, len(batch), wantEvents)
				}
			}
		})
	}
}

func TestLargeEventsCountMoreTowardTheRetryLimit(t *testing.T) {
	for lines, want := range map[int]int{1: 1, 16: 1, 2000: 52} {
		event := cartEvent(lines)
		if got := eventWeight(&event); got != want {
			t.Errorf("an event with %d lines has the weight %d, want %d", lines, got, want)
		}
	}
}
