package keepalive

import (
	"context"
	"net"
	"net/http"
	"testing"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
)

// Requests that time out leave their HTTP/2 connection open, so only a ping can reveal that it is dead.
func TestTransportReplacesSilentHTTP2Connection(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		network := memnet.New()
		listener, err := network.Host("receiver:80").Listen("receiver:80")
		if err != nil {
			t.Fatal(err)
		}
		var http2 http.Protocols
		http2.SetUnencryptedHTTP2(true)
		server := &http.Server{Handler: http.NotFoundHandler(), Protocols: &http2}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()

		transport := NewTransport(time.Second, Timeout)
		transport.Proxy = nil
		transport.Protocols = &http2
		transport.DialContext = func(ctx context.Context, _, addr string) (net.Conn, error) {
			return network.Host("sender").Dial(ctx, "", addr)
		}
		client := &http.Client{Transport: transport, Timeout: time.Second}
		get := func() error {
			response, err := client.Get("http://receiver/")
			if err != nil {
				return err
			}
			return response.Body.Close()
		}
		if err := get(); err != nil {
			t.Fatal(err)
		}

		silentSince := time.Now()
		network.DropLargeWrites("receiver:80", 1)
		if get() == nil {
			t.Fatal("a request on the silent connection succeeded, want a timeout")
		}
		network.DropLargeWrites("receiver:80", 0) // New connections work.
		for err := get(); err != nil; err = get() {
			if time.Since(silentSince) > Timeout+time.Second {
				t.Fatalf("requests still fail after %v with %v, want a new connection after %v", time.Since(silentSince), err, Timeout)
			}
		}
	})
}
