package shardrpc

import (
	"io"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
)

// TestInterruptedEventsAreNotRepeated breaks a response after its events. Asking the next replica in the same call
// would deliver those events twice.
func TestInterruptedEventsAreNotRepeated(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		interrupted := func(_ EventsRequest, consume func([]byte) error) (EventsResponse, error) {
			_ = consume([]byte("events"))
			return EventsResponse{}, io.ErrUnexpectedEOF
		}
		dispatcher := newTestDispatcher(t, map[NodeID]*fakeNode{"n1": {events: interrupted}, "n2": {events: interrupted}})
		from := events.Position{Index: 5}
		deliveries := 0
		next, err := dispatcher.ReadEvents(t.Context(), EventsRequest{From: from}, func([]byte) error {
			deliveries++
			return nil
		})
		if deliveries != 1 || next != from || err == nil {
			t.Errorf("expected 1 delivery, position %v and an error, got %d, %v and %v", from, deliveries, next, err)
		}
	})
}
