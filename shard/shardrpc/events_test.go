package shardrpc

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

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

// TestEventsThatSomeReplicasLack checks the result of a read for each combination of responses, at first and after
// MaxHoleWait.
func TestEventsThatSomeReplicasLack(t *testing.T) {
	const served, unavailable, gone = "served", "unavailable", "not retained"
	holeUntil := func(index uint64) EventsResponse {
		return EventsResponse{NotRetained: true, Next: events.Position{Index: index}}
	}
	has := EventsResponse{Next: events.Position{Index: 6}}
	expired := EventsResponse{NotRetained: true, Expired: true, Next: events.Position{Index: 20}}
	notReady := EventsResponse{Reason: ReasonNotReady}
	noReplica := EventsResponse{Reason: ReasonNoReplica}
	for name, c := range map[string]struct {
		responses    []EventsResponse
		first, later string
		next         uint64
	}{
		"one replica has the events":   {[]EventsResponse{holeUntil(30), notReady, has}, served, served, 6},
		"no replica has the events":    {[]EventsResponse{holeUntil(30), holeUntil(10), holeUntil(20)}, gone, gone, 10},
		"one replica is unavailable":   {[]EventsResponse{holeUntil(30), holeUntil(10), notReady}, unavailable, gone, 10},
		"one node is starting":         {[]EventsResponse{holeUntil(30), holeUntil(10), noReplica}, unavailable, gone, 10},
		"one node is not a host":       {[]EventsResponse{holeUntil(30), holeUntil(10), holeUntil(20), noReplica}, gone, gone, 10},
		"the events have expired":      {[]EventsResponse{expired, expired, expired}, gone, gone, 20},
		"one replica may keep more":    {[]EventsResponse{expired, expired, notReady}, unavailable, gone, 20},
		"all replicas are unavailable": {[]EventsResponse{notReady, notReady, notReady}, unavailable, unavailable, 5},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				ids := []NodeID{"n1", "n2", "n3", "n4"}
				nodes := make(map[NodeID]*fakeNode)
				for i, response := range c.responses {
					respond := func(EventsRequest, func([]byte) error) (EventsResponse, error) { return response, nil }
					nodes[ids[i]] = &fakeNode{events: respond}
				}
				dispatcher := newTestDispatcher(t, nodes)
				dispatcher.Directory().SetHosts(slices.Repeat([][]string{{"n1", "n2", "n3"}}, dispatcher.Directory().Shards()))
				for _, want := range []string{c.first, c.later} {
					next, err := dispatcher.ReadEvents(t.Context(), EventsRequest{From: events.Position{Index: 5}}, nil)
					got := served
					if errors.Is(err, events.ErrNotRetained) {
						got = gone
					} else if err != nil {
						got = unavailable
					}
					if got != want || next.Index != c.next {
						t.Errorf("the events are %s and continue at %d, want %s and %d", got, next.Index, want, c.next)
					}
					<-time.After(MaxHoleWait)
				}
			})
		})
	}
}

// TestOldestEventsNeedNotAllReplicas checks that a consumer can start at the oldest event while a node is down.
func TestOldestEventsNeedNotAllReplicas(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		expired := EventsResponse{NotRetained: true, Expired: true, Next: events.Position{Index: 9}}
		dispatcher := newTestDispatcher(t, map[NodeID]*fakeNode{
			"n1": {events: func(EventsRequest, func([]byte) error) (EventsResponse, error) { return expired, nil }},
			"n2": {events: func(EventsRequest, func([]byte) error) (EventsResponse, error) { return EventsResponse{}, io.EOF }},
		})
		next, err := dispatcher.ReadEvents(t.Context(), EventsRequest{From: events.Position{Index: 1}}, nil)
		if !errors.Is(err, events.ErrNotRetained) || next != expired.Next {
			t.Errorf("ReadEvents returned %v, %v, want %v and ErrNotRetained", next, err, expired.Next)
		}
	})
}

// TestLaterOutageGetsNewWait checks that an outage which has ended does not shorten the wait during the next one.
func TestLaterOutageGetsNewWait(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		hole := EventsResponse{NotRetained: true, Next: events.Position{Index: 9}}
		var other EventsResponse
		dispatcher := newTestDispatcher(t, map[NodeID]*fakeNode{
			"n1": {events: func(EventsRequest, func([]byte) error) (EventsResponse, error) { return hole, nil }},
			"n2": {events: func(EventsRequest, func([]byte) error) (EventsResponse, error) { return other, nil }},
		})
		request := EventsRequest{From: events.Position{Index: 1}}
		for outage, afterward := range []EventsResponse{{Next: hole.Next}, hole, hole} {
			other = EventsResponse{Reason: ReasonNotReady}
			if _, err := dispatcher.ReadEvents(t.Context(), request, nil); err == nil || errors.Is(err, events.ErrNotRetained) {
				t.Errorf("the read during outage %d returned %v, want an *UnavailableError", outage, err)
			}
			other = afterward
			_, _ = dispatcher.ReadEvents(t.Context(), request, nil)
			<-time.After(MaxHoleWait)
		}
	})
}

// TestEventsLargerThanOneDocumentArriveWhole sends a page that a few hundred large carts can produce. A reader could
// never get past a page that the protocol cannot carry.
func TestEventsLargerThanOneDocumentArriveWhole(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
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
	})
}
