package admin

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/cmd/stockade/settings"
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

// The server may use a request's whole deadline. If the command gives up earlier, the outcome is unknown.
func TestRequestOutlastsPauseOfNode(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		links := memnet.NewLinks(func() time.Duration { return time.Millisecond }, nil)
		t.Cleanup(links.WaitConnsClosed)
		network := memnet.NewWithLinks(links)
		listener, err := network.Host("node:80").Listen("node:80")
		if err != nil {
			t.Fatal(err)
		}
		var http2 http.Protocols
		http2.SetUnencryptedHTTP2(true)
		server := &http.Server{Protocols: &http2, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			links.BlockDirection("node:80", "command", true)
			time.Sleep(requestTimeout - time.Second)
			links.BlockDirection("node:80", "command", false)
			w.WriteHeader(http.StatusNoContent)
		})}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()

		client, err := NewHTTPClient(settings.Values{"certs": {}, "token": {}})
		if err != nil {
			t.Fatal(err)
		}
		transport := client.Transport.(*http.Transport)
		transport.Proxy = nil
		transport.Protocols = &http2
		transport.DialContext = func(ctx context.Context, _, addr string) (net.Conn, error) {
			return network.Host("command").Dial(ctx, "", addr)
		}
		if _, err := New("http://node", client).Do(t.Context(), Request{Method: http.MethodPost, Path: "/"}); err != nil {
			t.Errorf("the request failed with %v, want the node's response", err)
		}
		time.Sleep(requestTimeout) // After a failure, the handler is still running.
	})
}
