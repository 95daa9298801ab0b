// Package memnet is an in-memory network for tests that run nodes in virtual time (testing/synctest). Its
// connections are pipes. No goroutine ever blocks on a socket, so virtual time can advance whenever all goroutines
// are blocked.
//
// A host's name is also its address. A test can isolate or pause hosts, delay packets, and block a link in one
// direction.
package memnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
)

// Network is a simulated network. All methods are safe for concurrent use.
type Network struct {
	links *Links // nil if data is delivered without delay

	mu             sync.Mutex
	listeners      map[string]*listener
	conns          map[*conn]bool
	isolated       map[string]bool // hosts that can neither dial nor be dialed
	dropSizeByHost map[string]int  // by destination host; see DropLargeWrites
}

// New returns a network that delivers data without delay.
func New() *Network { return NewWithLinks(nil) }

// NewWithLinks returns a network whose connections run over the given links.
func NewWithLinks(w *Links) *Network {
	return &Network{
		links:          w,
		listeners:      map[string]*listener{},
		conns:          map[*conn]bool{},
		isolated:       map[string]bool{},
		dropSizeByHost: map[string]int{},
	}
}

// Links returns the network's links, or nil if the network delivers data without delay.
func (n *Network) Links() *Links { return n.links }

// Host returns the named host's view of the network.
func (n *Network) Host(name string) *Host { return &Host{n, name} }

// Isolate disconnects a host from the network and closes its connections. With isolate set to false, it reconnects
// the host.
func (n *Network) Isolate(host string, isolate bool) {
	n.mu.Lock()
	n.isolated[host] = isolate
	var broken []*conn
	for c := range n.conns {
		if isolate && (c.dialingHost == host || c.dialedHost == host) {
			broken = append(broken, c)
		}
	}
	n.mu.Unlock()
	for _, c := range broken {
		_ = c.Close()
	}
}

// DropLargeWrites makes the network silently drop any write of at least limit bytes to host, and all later writes
// on the same connection. A limit of 0 stops this for the connections that are not yet affected.
func (n *Network) DropLargeWrites(host string, limit int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropSizeByHost[host] = limit
}

// BreakConnections closes all connections between two hosts, as a restarting middlebox would.
func (n *Network) BreakConnections(a, b string) {
	n.mu.Lock()
	var broken []*conn
	for c := range n.conns {
		if c.dialingHost == a && c.dialedHost == b || c.dialingHost == b && c.dialedHost == a {
			broken = append(broken, c)
		}
	}
	n.mu.Unlock()
	for _, c := range broken {
		_ = c.Close()
	}
}

// Host is one host's view of a network. It implements peerport.Network.
type Host struct {
	net  *Network
	name string
}

// Listen listens on an address, which is usually the host's own name.
func (h *Host) Listen(addr string) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.net.listeners[addr] != nil {
		return nil, fmt.Errorf("listen %s: address already in use", addr)
	}
	l := &listener{addr: address(addr), net: h.net, queue: make(chan net.Conn), done: make(chan struct{})}
	h.net.listeners[addr] = l
	return l, nil
}

// Dial connects to an address, without verifying which node listens there. If the link between the hosts is blocked in
// either direction, Dial blocks until the link is restored or ctx ends.
func (h *Host) Dial(ctx context.Context, _, addr string) (net.Conn, error) {
	if err := h.net.links.waitConnectable(ctx, h.name, addr); err != nil {
		return nil, fmt.Errorf("dial %s: %w", addr, err)
	}
	h.net.mu.Lock()
	l := h.net.listeners[addr]
	if l == nil || h.net.isolated[h.name] || h.net.isolated[addr] {
		h.net.mu.Unlock()
		return nil, fmt.Errorf("dial %s: connection refused", addr)
	}
	a, b := h.net.links.pipe(h.name, addr)
	near := &conn{Conn: a, net: h.net, dialingHost: h.name, dialedHost: addr, peer: addr}
	far := &conn{Conn: b, net: h.net, dialingHost: h.name, dialedHost: addr, peer: h.name}
	h.net.conns[near], h.net.conns[far] = true, true
	h.net.mu.Unlock()
	select {
	case l.queue <- far:
		return near, nil
	case <-l.done:
	case <-ctx.Done():
	}
	return nil, errors.Join(fmt.Errorf("dial %s: connection refused", addr), near.Close(), far.Close())
}

// address is a net.Addr.
type address string

func (a address) Network() string { return "mem" }
func (a address) String() string  { return string(a) }

// listener is a net.Listener.
type listener struct {
	addr  address
	net   *Network
	queue chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() {
		close(l.done)
		l.net.mu.Lock()
		defer l.net.mu.Unlock()
		delete(l.net.listeners, string(l.addr))
	})
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }

// conn is one end of a connection.
type conn struct {
	net.Conn
	net                     *Network
	dialingHost, dialedHost string // the dialing host and the dialed host
	peer                    string // the host at the other end
	dropsWrites             bool   // All writes are dropped. Guarded by net.mu.
}

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return address(c.peer) }

func (c *conn) Write(b []byte) (int, error) {
	c.net.mu.Lock()
	limit := c.net.dropSizeByHost[c.peer]
	c.dropsWrites = c.dropsWrites || limit > 0 && len(b) >= limit
	lost := c.dropsWrites
	c.net.mu.Unlock()
	if lost {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *conn) Close() error {
	c.net.mu.Lock()
	delete(c.net.conns, c)
	c.net.mu.Unlock()
	return c.Conn.Close()
}
