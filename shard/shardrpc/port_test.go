package shardrpc

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"stockade/raftfsm/format"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

// testPort serves a node like its peer port: proposals over peernet, reads over HTTP.
type testPort struct {
	net.Listener // Accept returns only the HTTP connections.
	from         net.Listener
	http         chan net.Conn
	server       *http.Server
	peers        *peernet.Endpoint
	metrics      *Metrics
	done         sync.WaitGroup
	resumed      atomic.Pointer[chan struct{}] // see stallWrites
}

func openPort(l net.Listener, node LocalNode) *testPort {
	self, _ := node.Status(context.Background())
	mux := http.NewServeMux()
	RegisterHTTPHandlers(mux, node)
	p := &testPort{Listener: l, from: l, http: make(chan net.Conn), server: peerhttp.NewServer(mux, slog.New(slog.DiscardHandler))}
	p.peers = peernet.New(peernet.Config{Cluster: self.ClusterID, Self: string(self.Node), NewestFormat: format.Newest, Log: slog.New(slog.DiscardHandler)})
	p.metrics = NewMetrics(nil)
	RegisterPeernetHandlers(p.peers, node, p.metrics, nil)
	p.done.Go(func() { _ = p.server.Serve(p) })
	p.done.Go(p.accept)
	return p
}

// accept passes each connection to peernet or to the HTTP server, according to its first bytes.
func (p *testPort) accept() {
	defer close(p.http)
	for {
		c, err := p.from.Accept()
		if err != nil {
			return
		}
		var magic [len(peernet.Magic)]byte
		if _, err := io.ReadFull(c, magic[:]); err != nil {
			_ = c.Close()
			continue
		}
		if string(magic[:]) == peernet.Magic {
			p.done.Go(func() { _ = p.peers.Accept(stallableConn{c, p}) })
			continue
		}
		p.http <- c
	}
}

// Accept implements net.Listener.
func (p *testPort) Accept() (net.Conn, error) {
	if c := <-p.http; c != nil {
		return c, nil
	}
	return nil, net.ErrClosed
}

// stallWrites blocks the writes to the port's peernet connections until resume is called.
func (p *testPort) stallWrites() (resume func()) {
	resumed := make(chan struct{})
	p.resumed.Store(&resumed)
	return func() { close(resumed) }
}

// stallableConn is a connection that obeys stallWrites.
type stallableConn struct {
	net.Conn
	port *testPort
}

func (c stallableConn) Write(b []byte) (int, error) {
	if resumed := c.port.resumed.Load(); resumed != nil {
		<-*resumed
	}
	return c.Conn.Write(b)
}

func (p *testPort) close() {
	_ = p.from.Close()
	p.peers.Close()
	_ = p.server.Close()
	p.done.Wait()
}
