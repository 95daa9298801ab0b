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
	clusterA = strings.Repeat("a1", 16)
	quiet    = slog.New(slog.DiscardHandler)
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
	p, err := Open(Config{Network: n.Host(name), Listen: name, Log: quiet})
	check(t, err)
	p.Admit(clusterA, peernet.New(peernet.Config{
		Cluster: clusterA, Self: name, Format: func() format.Version { return format.Newest }, Newest: format.Newest, Log: quiet,
	}))
	return p
}

// refusals is how many connections were refused for a reason.
func refusals(t *testing.T, p *Port, why string) (n float64) {
	t.Helper()
	synctest.Wait() // a stranger is closed before it is counted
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

// dialTo connects to a host as a stranger and sends b.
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

// isClosed waits until the other side has closed c.
func isClosed(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, c); err != nil && !strings.Contains(err.Error(), "closed pipe") {
		t.Fatal(err)
	}
	_ = c.Close()
}

// A node that has not formed its cluster yet lets no stream in.
func TestNoStreamsBeforeTheClusterHasFormed(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		p, err := Open(Config{Network: n.Host("b"), Listen: "b", Log: quiet})
		check(t, err)
		defer p.Close()
		isClosed(t, dialTo(t, n, "b", []byte(peernet.Magic)))
		if got := refusals(t, p, "greeting"); got != 1 {
			t.Errorf("refused: %v", got)
		}
	})
}

// Strangers are closed and counted: noise, silence, half a greeting.
func TestStrangersAreClosed(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		p := openTestPort(t, n, "b")
		defer p.Close()
		isClosed(t, dialTo(t, n, "b", []byte("POST")))        // as a web page can have a browser send it
		isClosed(t, dialTo(t, n, "b", []byte{0x16, 3, 1, 2})) // TLS
		if got := refusals(t, p, "unknown"); got != 2 {
			t.Errorf("unknown: %v", got)
		}
		began := time.Now()
		isClosed(t, dialTo(t, n, "b", nil))
		isClosed(t, dialTo(t, n, "b", []byte(peernet.Magic+"\x01")))
		if d := time.Since(began); d != 2*peernet.HandshakeTimeout {
			t.Errorf("two silent connections took %v", d)
		}
		if got := refusals(t, p, "silent"); got != 2 {
			t.Errorf("silent: %v", got)
		}
	})
}

// Strangers that say nothing take a bounded number of slots.
func TestHandshakesAreBounded(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		p := openTestPort(t, n, "b")
		defer p.Close()
		var open []net.Conn
		for range maxHandshakes {
			open = append(open, dialTo(t, n, "b", nil))
		}
		isClosed(t, dialTo(t, n, "b", nil))
		if got := refusals(t, p, "busy"); got != 1 {
			t.Errorf("busy: %v", got)
		}
		for _, c := range open {
			check(t, c.Close())
		}
	})
}

// Who opens thousands of connections for requests shuts nobody out: the newest is served.
func TestRequestsAreBounded(t *testing.T) {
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
		if _, served := p.conns.open[newest.(*httpConn).trackedConn]; open != maxHTTPConns || !served || refusals(t, p, "busy") != 10 {
			t.Errorf("%d are open, the newest: %v; %v refused", open, served, refusals(t, p, "busy"))
		}
	})
}

// Garbage after the magic is counted like other strangers.
func TestRequestsOfNoNode(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		p := openTestPort(t, n, "b")
		defer p.Close()
		mux := http.NewServeMux()
		peerhttp.Handle(mux, "/known", func(context.Context, int) (int, error) { return 1, nil })
		server := peerhttp.NewServer(mux, quiet)
		defer server.Close()
		go server.Serve(p.httpQueue) //nolint:errcheck // it ends with the port
		const rest = " HTTP/1.1\r\nHost: b\r\nConnection: close\r\nContent-Length: 1\r\n\r\n"
		for i, sent := range []string{"garbage\r\n\r\n", "POST /unknown" + rest + "1", "GET /known" + rest + "1", "POST /known" + rest + "{", "POST /known" + rest + "1"} {
			c := dialTo(t, n, "b", []byte(peerhttp.Magic))
			go func() { _, _ = io.WriteString(c, sent) }()
			isClosed(t, c)
			if got := refusals(t, p, "request"); got != float64(min(i+1, 4)) {
				t.Errorf("%q: %v refused", sent, got)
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
			t.Fatalf("%v: %q", err, got)
		}
		p.Close()
		isClosed(t, out)
	})
}
