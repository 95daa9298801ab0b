package client

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
)

// TestLargestEvent reads an event in which every list has the maximum number of lines.
func TestLargestEvent(t *testing.T) {
	cart := cartOf(2000)
	line, err := json.Marshal(api.Event{Cursor: "c1", Type: api.EventShipmentCanceled, Data: api.EventData{
		Reservation: &api.Reservation{Lines: cart, Shipped: cart, Returned: cart, Backordered: cart},
		Receipt:     &api.Receipt{Lines: cart, Shipped: cart, Returned: cart, Backordered: cart},
	}})
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeNodes{reply: failFirst(fakeReply{status: http.StatusOK, body: string(line) + "\n"})}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		for e, err := range c.Watch(t.Context(), "c0") {
			if err != nil || len(e.Data.Receipt.Backordered) != len(cart) {
				t.Errorf("Watch yielded the error %v or too few lines, want %d lines", err, len(cart))
			}
			break
		}
	})
}

// TestOversizedEventEndsStream checks that the client does not reconnect forever to a line that it cannot read.
func TestOversizedEventEndsStream(t *testing.T) {
	stream := `{"cursor":"c1"}` + "\n" + strings.Repeat(" ", maxEventBytes+1) + "\n"
	f := &fakeNodes{reply: failFirst(fakeReply{status: http.StatusOK, body: stream})}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		for _, err := range c.Watch(t.Context(), "c0") {
			if !errors.Is(err, errEventTooLarge) {
				t.Errorf("Watch yielded the error %v, want %v", err, errEventTooLarge)
			}
		}
	})
}

// TestEventsFromOlderNode checks that the client omits the parameter full for a node that rejects it, and sends it
// again on the next connection, because the node may have been upgraded.
func TestEventsFromOlderNode(t *testing.T) {
	rejection := api.Problem{Status: 400, Code: "invalid-request", Errors: []api.FieldError{{Parameter: "full"}}}
	f := &fakeNodes{reply: failFirst(
		fakeReply{status: http.StatusBadRequest, body: rejection},
		fakeReply{status: http.StatusOK, body: `{"cursor":"c1"}` + "\n"},
		fakeReply{status: http.StatusOK, body: `{"cursor":"c2"}` + "\n"},
	)}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		for e, err := range c.Events(t.Context(), "c0") {
			if err != nil {
				t.Fatal(err)
			}
			if e.Cursor == "c2" {
				break
			}
		}
		var got []string
		for _, q := range f.requests() {
			got = append(got, q.path)
		}
		want := []string{"/v1/events?after=c0&full=true", "/v1/events?after=c0", "/v1/events?after=c1&full=true"}
		if !slices.Equal(got, want) {
			t.Errorf("the client requested %q, want %q", got, want)
		}
	})
}
