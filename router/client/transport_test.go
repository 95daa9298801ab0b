package client

import (
	"fmt"
	"net/http/httptrace"
	"slices"
	"testing"

	"stockade/router/api"
)

// Tracing libraries rely on the hooks that the transport of net/http calls.
func TestTransportReportsConnectionsToTheCallersTrace(t *testing.T) {
	new(slowTLSNode).run(t, func(t *testing.T, c *Client) {
		var got []string
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
			GetConn: func(address string) { got = append(got, "get "+address) },
			GotConn: func(info httptrace.GotConnInfo) {
				got = append(got, fmt.Sprintf("got %v, reused: %t", info.Conn.RemoteAddr(), info.Reused))
			},
		})
		for range 2 {
			_, _ = c.Reserve(ctx, "", api.ReserveRequest{SKU: "mug", Quantity: 1}) // The node is sold out.
		}
		want := []string{
			"get example.com:1", "got example.com:1, reused: false",
			"get example.com:1", "got example.com:1, reused: true",
		}
		if !slices.Equal(got, want) {
			t.Errorf("the trace has %q, want %q", got, want)
		}
	})
}
