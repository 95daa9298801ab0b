package client

import (
	"fmt"
	"net/http/httptrace"
	"slices"
	"testing"
	"time"

	"stockade/router/api"
)

// Tracing libraries rely on the hooks that the transport of net/http calls.
func TestTransportReportsConnectionsToTheCallersTrace(t *testing.T) {
	new(slowTLSNode).run(t, func(t *testing.T, c *Client) {
		var got []string
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
			TLSHandshakeStart: func() { got = append(got, "handshake") },
			GetConn:           func(address string) { got = append(got, "get "+address) },
			GotConn: func(info httptrace.GotConnInfo) {
				got = append(got, fmt.Sprintf("got %v, reused: %t, idle: %t for %v", info.Conn.RemoteAddr(), info.Reused, info.WasIdle, info.IdleTime))
			},
		})
		for range 2 {
			_, _ = c.Reserve(ctx, "", api.ReserveRequest{SKU: "mug", Quantity: 1}) // The node is sold out.
			time.Sleep(time.Second)
		}
		want := []string{
			"get example.com:1", "handshake", "got example.com:1, reused: false, idle: false for 0s",
			"get example.com:1", "got example.com:1, reused: true, idle: true for 1s",
		}
		if !slices.Equal(got, want) {
			t.Errorf("the trace has %q, want %q", got, want)
		}
	})
}

func TestConnectionThatGoesStraightToAWaiterWasNotIdle(t *testing.T) {
	node := &slowTLSNode{latency: 10 * time.Millisecond}
	node.run(t, func(t *testing.T, c *Client) {
		_, _ = c.Reservation(t.Context(), "r-1") // It leaves one idle connection.
		node.handshakeDelay.Store(int64(time.Second))
		go func() { _, _ = c.Reservation(t.Context(), "r-2") }()
		time.Sleep(node.latency / 2)

		var got httptrace.GotConnInfo
		hooks := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { got = info }}
		_, _ = c.Reservation(httptrace.WithClientTrace(t.Context(), hooks), "r-3")
		if !got.Reused || got.WasIdle {
			t.Errorf("the trace has %+v, want a reused connection that was not idle", got)
		}
	})
}

func TestDialAddressHasThePortOfItsScheme(t *testing.T) {
	for scheme, want := range map[string]string{"http": "example.com:80", "https": "example.com:443"} {
		if got := (endpoint{scheme: scheme, host: "example.com"}).dialAddress(); got != want {
			t.Errorf("the address for %s is %q, want %q", scheme, got, want)
		}
	}
}
