package peerhttp

import (
	"bufio"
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

// startServer serves h on a simulated network until the test ends. It returns a function that connects to the server.
func startServer(t *testing.T, h http.Handler) (dial func(context.Context) (net.Conn, error)) {
	t.Helper()
	host := memnet.New().Host("b")
	port, err := host.Listen("b")
	if err != nil {
		t.Fatal(err)
	}
	server := NewServer(h, slog.New(slog.DiscardHandler))
	t.Cleanup(func() { _ = server.Close() })
	go server.Serve(magicStrippingListener{port}) //nolint:errcheck // it ends with the test
	return func(ctx context.Context) (net.Conn, error) { return host.Dial(ctx, "", "b") }
}

// TestFirstRequestTimeouts checks that a new connection works for as long as a client may keep it unused, and that the
// body of a request must nevertheless arrive promptly.
func TestFirstRequestTimeouts(t *testing.T) {
	for _, tc := range []struct {
		name                    string
		headersDelay, bodyDelay time.Duration
		wantStatus              int
	}{
		{"late request", idleTimeout, time.Second, http.StatusOK},
		{"late body", 0, readTimeout + time.Second, http.StatusBadRequest},
	} {
		t.Run(tc.name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				mux := http.NewServeMux()
				Handle(mux, "/echo", func(_ context.Context, s string) (string, error) { return s, nil })
				conn, err := dialWithMagic(t.Context(), startServer(t, mux))
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()

				time.Sleep(tc.headersDelay)
				if _, err := io.WriteString(conn, "POST /echo HTTP/1.1\r\nHost: b\r\nContent-Length: 2\r\n\r\n"); err != nil {
					t.Fatal(err)
				}
				sendBody := time.AfterFunc(tc.bodyDelay, func() { _, _ = io.WriteString(conn, `""`) })
				defer sendBody.Stop()

				response, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if err != nil {
					t.Fatal(err)
				}
				defer response.Body.Close()
				if response.StatusCode != tc.wantStatus {
					t.Errorf("the status is %d, want %d", response.StatusCode, tc.wantStatus)
				}
				time.Sleep(time.Second) // After an incomplete body, net/http waits before it closes the connection.
			})
		})
	}
}

func TestServerClosesASilentConnection(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		conn, err := dialWithMagic(t.Context(), startServer(t, http.NewServeMux()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetReadDeadline(time.Now().Add(serverIdleTimeout + time.Second))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("the read returned %v, want EOF", err)
		}
	})
}

// TestRequestCancellationAndLimits checks the server when a client disconnects, its deadline passes, or its request
// is too large.
func TestRequestCancellationAndLimits(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ended := make(chan error)
		mux := http.NewServeMux()
		Handle(mux, "/wait", func(ctx context.Context, _ string) (string, error) {
			<-ctx.Done()
			ended <- ctx.Err()
			return "", ctx.Err()
		})
		dial := startServer(t, mux)
		client := NewTransport(dial)
		defer client.CloseIdleConnections()

		leaves, leave := context.WithCancel(t.Context())
		time.AfterFunc(2*readTimeout, leave) // A handler may run for longer than readTimeout.
		go func() { _, _ = Call[string](leaves, client, "/wait", "") }()
		began := time.Now()
		if err, took := <-ended, time.Since(began); !errors.Is(err, context.Canceled) || took < 2*readTimeout {
			t.Errorf("the handler ended with %v after %v, want Canceled when the client disconnects", err, took)
		}

		silent, err := dial(t.Context())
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
