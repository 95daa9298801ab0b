package shardrpc

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
	"stockade/shard/transport/peerhttp"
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

// TestEventsLargerThanOneDocumentArriveWhole sends a page that a few hundred large carts can produce. A reader could
// never get past a page that the protocol cannot carry.
func TestEventsLargerThanOneDocumentArriveWhole(t *testing.T) {
	pages := [][]byte{bytes.Repeat([]byte("0123456"), peerhttp.MaxDocumentSize/7), []byte("next page")}
	node := &fakeNode{status: leaderStatus("n1", 1, 0)}
	node.events = func(_ EventsRequest, consume func([]byte) error) (EventsResponse, error) {
		return EventsResponse{}, errors.Join(consume(pages[0]), consume(pages[1]))
	}
	c := waitConnected(t, startServer(t, node).client(t, "n1"))
	var got [][]byte
	_, err := c.ReadEvents(t.Context(), EventsRequest{}, func(entries []byte) error {
		got = append(got, bytes.Clone(entries))
		return nil
	})
	if err != nil || !slices.EqualFunc(got, pages, bytes.Equal) {
		t.Errorf("received %d pages and the error %v, want both pages unchanged", len(got), err)
	}
}
