package peerport

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

var (
	clusterA   = strings.Repeat("a1", 16)
	discardLog = slog.New(slog.DiscardHandler)
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openTestPort opens the port of a node in a cluster.
func openTestPort(t *testing.T, n *memnet.Network, name string) *Port {
	t.Helper()
	p, err := Open(Config{Network: n.Host(name), ListenAddress: name, Log: discardLog})
	check(t, err)
	p.AttachClusterEndpoint(clusterA, peernet.New(peernet.Config{
		Cluster: clusterA, Self: name, Format: func() format.Version { return format.Newest }, NewestFormat: format.Newest, Log: discardLog,
	}))
	return p
}

// rejectionCount returns the value of the rejection metric for a reason.
func rejectionCount(t *testing.T, p *Port, why string) (n float64) {
	t.Helper()
	synctest.Wait() // A connection is closed before its rejection is counted.
	r := prometheus.NewRegistry()
	r.MustRegister(p.rejections)
	families, err := r.Gather()
	check(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if m.GetLabel()[0].GetValue() == why {
				n += m.GetCounter().GetValue()
			}
		}
	}
	return n
}

// dialTo opens a raw connection to addr and sends b.
func dialTo(t *testing.T, n *memnet.Network, addr string, b []byte) net.Conn {
	t.Helper()
	c, err := n.Host("stranger").Dial(context.Background(), "", addr)
	check(t, err)
	if len(b) > 0 {
		_, err = c.Write(b)
		check(t, err)
	}
	return c
}

// waitClosed waits until the other side has closed c.
func waitClosed(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, c); err != nil && !strings.Contains(err.Error(), "closed pipe") {
		t.Fatal(err)
	}
	_ = c.Close()
}

// A node rejects peernet connections until its cluster has formed.
func TestPeernetIsRejectedBeforeClusterHasFormed(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		p, err := Open(Config{Network: n.Host("b"), ListenAddress: "b", Log: discardLog})
		check(t, err)
		defer p.Close()
		waitClosed(t, dialTo(t, n, "b", []byte(peernet.Magic)))
		if got := rejectionCount(t, p, "greeting"); got != 1 {
			t.Errorf("counted %v handshake rejections, want 1", got)
		}
	})
}

// Connections with an unknown protocol, no data or an incomplete handshake are closed and counted.
func TestInvalidConnectionsAreClosed(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		p := openTestPort(t, n, "b")
		defer p.Close()
		waitClosed(t, dialTo(t, n, "b", []byte("POST")))        // A web page could make a browser send this.
		waitClosed(t, dialTo(t, n, "b", []byte{0x16, 3, 1, 2})) // TLS
		if got := rejectionCount(t, p, "unknown"); got != 2 {
			t.Errorf("counted %v unknown protocols, want 2", got)
		}
		began := time.Now()
		waitClosed(t, dialTo(t, n, "b", nil))
		waitClosed(t, dialTo(t, n, "b", []byte(peernet.Magic+"\x01")))
		if d := time.Since(began); d != 2*peernet.HandshakeTimeout {
			t.Errorf("two silent connections took %v, want %v", d, 2*peernet.HandshakeTimeout)
		}
		if got := rejectionCount(t, p, "silent"); got != 2 {
			t.Errorf("counted %v silent connections, want 2", got)
		}
	})
}

// The number of idle connections that wait in the handshake is limited.
func TestHandshakesAreBounded(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		p := openTestPort(t, n, "b")
		defer p.Close()
		var open []net.Conn
		for range maxPendingHandshakes {
			open = append(open, dialTo(t, n, "b", nil))
		}
		waitClosed(t, dialTo(t, n, "b", nil))
		if got := rejectionCount(t, p, "busy"); got != 1 {
			t.Errorf("counted %v connections over the limit, want 1", got)
		}
		for _, c := range open {
			check(t, c.Close())
		}
	})
}

// A client that opens thousands of HTTP connections does not lock others out, because the newest connection is
// always served.
func TestHTTPConnectionsAreBounded(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		p := openTestPort(t, n, "b")
		defer p.Close()
		var newest net.Conn
		for range maxHTTPConns + 10 {
			dialTo(t, n, "b", []byte(peerhttp.Magic))
			var err error
			newest, err = p.httpQueue.Accept()
			check(t, err)
		}
		open := len(p.conns.open)
		if _, served := p.conns.open[newest.(*httpConn).trackedConn]; open != maxHTTPConns || !served || rejectionCount(t, p, "busy") != 10 {
			t.Errorf("got %d open connections, newest served = %v and %v evictions, want %d, true and 10",
				open, served, rejectionCount(t, p, "busy"), maxHTTPConns)
		}
	})
}

// Invalid HTTP requests after the magic are counted as rejections.
func TestInvalidHTTPRequestsAreCounted(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		p := openTestPort(t, n, "b")
		defer p.Close()
		mux := http.NewServeMux()
		peerhttp.Handle(mux, "/known", func(context.Context, int) (int, error) { return 1, nil })
		server := peerhttp.NewServer(mux, discardLog)
		defer server.Close()
		go server.Serve(p.httpQueue) //nolint:errcheck // it ends with the port
		const rest = " HTTP/1.1\r\nHost: b\r\nConnection: close\r\nContent-Length: 1\r\n\r\n"
		for i, sent := range []string{"garbage\r\n\r\n", "POST /unknown" + rest + "1", "GET /known" + rest + "1", "POST /known" + rest + "{", "POST /known" + rest + "1"} {
			c := dialTo(t, n, "b", []byte(peerhttp.Magic))
			go func() { _, _ = io.WriteString(c, sent) }()
			waitClosed(t, c)
			if got := rejectionCount(t, p, "request"); got != float64(min(i+1, 4)) {
				t.Errorf("after %q, counted %v invalid requests, want %d", sent, got, min(i+1, 4))
			}
		}
	})
}

// The HTTP server gets its connection without the magic.
func TestRequestsAreRouted(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		p := openTestPort(t, n, "b")
		defer p.Close()
		const preface = "POST /status HTTP/1.1\r\n\r\n"
		out := dialTo(t, n, "b", []byte(peerhttp.Magic))
		go func() { _, _ = out.Write([]byte(preface)) }()
		in, err := p.httpQueue.Accept()
		check(t, err)
		got := make([]byte, len(preface))
		if _, err := io.ReadFull(in, got); err != nil || string(got) != preface {
			t.Fatalf("the server read %q, %v, want %q", got, err, preface)
		}
		p.Close()
		waitClosed(t, out)
	})
}

// TestConcurrentCloseWaitsForEndpoint closes the port from two goroutines, as a node does after a fatal error. If one
// waited for a mutex, virtual time would stop, and the test would hang.
func TestConcurrentCloseWaitsForEndpoint(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		p := openTestPort(t, memnet.New(), "a")
		hasEnded := false
		check(t, p.membership.Load().endpoint.Go(func(context.Context) {
			<-time.After(time.Second)
			hasEnded = true
		}))
		go p.Close()
		synctest.Wait()
		p.Close()
		if !hasEnded {
			t.Error("the second Close returned before the endpoint's goroutine ended, want it to wait")
		}
	})
}
