package peerhttp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
)

// magicStrippingListener removes Magic from each connection, as the peer port does.
type magicStrippingListener struct{ net.Listener }

// Accept implements net.Listener.
func (l magicStrippingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		_, _ = io.ReadFull(c, make([]byte, len(Magic))) // The server will notice a broken connection itself.
	}
	return c, err
}

// TestRequestCancellationAndLimits checks the server when a client disconnects, its deadline passes, or its request
// is too large.
func TestRequestCancellationAndLimits(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		host := memnet.New().Host("b")
		port, err := host.Listen("b")
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error)
		mux := http.NewServeMux()
		Handle(mux, "/wait", func(ctx context.Context, _ string) (string, error) {
			<-ctx.Done()
			ended <- ctx.Err()
			return "", ctx.Err()
		})
		server := NewServer(mux, slog.New(slog.DiscardHandler))
		defer server.Close()
		go server.Serve(magicStrippingListener{port}) //nolint:errcheck // it ends with the test
		client := NewTransport(func(ctx context.Context) (net.Conn, error) { return host.Dial(ctx, "", "b") })
		defer client.CloseIdleConnections()

		leaves, leave := context.WithCancel(t.Context())
		time.AfterFunc(2*readTimeout, leave) // A handler may run for longer than readTimeout.
		go func() { _, _ = Call[string](leaves, client, "/wait", "") }()
		began := time.Now()
		if err, took := <-ended, time.Since(began); !errors.Is(err, context.Canceled) || took < 2*readTimeout {
			t.Errorf("the handler ended with %v after %v, want Canceled when the client disconnects", err, took)
		}

		silent, err := host.Dial(t.Context(), "", "b")
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		go fmt.Fprintf(silent, Magic+"POST /wait HTTP/1.1\r\nHost: b\r\n%s: 1s\r\nContent-Length: 2\r\n\r\n\"\"", timeoutHeader)
		if err := <-ended; !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the handler ended with %v, want DeadlineExceeded", err)
		}

		oversized := strings.NewReader(`"` + strings.Repeat("x", maxRequestSize) + `"`)
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/wait", oversized))
		if response.Code != http.StatusBadRequest {
			t.Errorf("an oversized request returned %d, want 400", response.Code)
		}
	})
}
