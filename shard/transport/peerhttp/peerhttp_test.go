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

// requests is a port for requests alone.
type requests struct{ net.Listener }

// Accept implements net.Listener.
func (l requests) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		_, _ = io.ReadFull(c, make([]byte, len(Magic))) // the server notices that it is broken
	}
	return c, err
}

// TestEndOfRequests looks at the server when a caller leaves, gives up, or sends too much.
func TestEndOfRequests(t *testing.T) {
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
		go server.Serve(requests{port}) //nolint:errcheck // it ends with the test
		client := NewClient(func(ctx context.Context) (net.Conn, error) { return host.Dial(ctx, "", "b") })
		defer client.CloseIdleConnections()

		leaves, leave := context.WithCancel(t.Context())
		time.AfterFunc(2*readTimeout, leave) // a request may wait longer than it may take to arrive
		go func() { _, _ = Call[string](leaves, client, "/wait", "") }()
		began := time.Now()
		if err, took := <-ended, time.Since(began); !errors.Is(err, context.Canceled) || took < 2*readTimeout {
			t.Errorf("after its caller has left: %v, %v", err, took)
		}

		silent, err := host.Dial(t.Context(), "", "b")
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		go fmt.Fprintf(silent, Magic+"POST /wait HTTP/1.1\r\nHost: b\r\n%s: 1s\r\nContent-Length: 2\r\n\r\n\"\"", timeoutHeader)
		if err := <-ended; !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after the deadline: %v", err)
		}

		long, answer := strings.NewReader(`"`+strings.Repeat("x", maxRequestSize)+`"`), httptest.NewRecorder()
		if mux.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/wait", long)); answer.Code != http.StatusBadRequest {
			t.Errorf("too long a request: %d", answer.Code)
		}
	})
}
