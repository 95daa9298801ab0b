package admin

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
)

// A stream may last longer than the limit, and so may its reader's pauses. Only the node's silence ends it.
func TestStreamEndsWhenNodeHangs(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const maxSilence = 10 * time.Second
		host := memnet.New().Host("node:80")
		listener, err := host.Listen("node:80")
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			for range 8 {
				time.Sleep(maxSilence / 2)
				_, _ = io.WriteString(w, "data: {}\n")
				_ = http.NewResponseController(w).Flush()
			}
			<-r.Context().Done()
		})}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()
		dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return host.Dial(ctx, "", addr) }
		client := New("http://node", &http.Client{Transport: &http.Transport{DialContext: dial}})

		body, err := client.StreamUntilSilent(t.Context(), Request{Method: http.MethodGet, Path: "/console/stream"}, maxSilence)
		if err != nil {
			t.Fatal(err)
		}
		defer body.Close()
		time.Sleep(2 * maxSilence)
		text, err := io.ReadAll(body)
		if lines := strings.Count(string(text), "\n"); lines != 8 || err == nil || !strings.Contains(err.Error(), "no data received for 10s") {
			t.Errorf("the stream ended after %d lines with %v, want 8 lines and an error about the silence", lines, err)
		}
	})
}
