package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/memberlist"

	"stockade/internal/peekconn"
)

const (
	// maxPendingConns limits the number of connections that are being identified or are in a handshake.
	maxPendingConns = 64
	// firstBytesTimeout limits how long a new connection may take to send its first bytes or its handshake.
	firstBytesTimeout = 3 * time.Second
	// packetBacklog is how many packets may wait before further ones are dropped.
	packetBacklog = 1024
	// maxPacketBytes limits the size of a packet. memberlist sends at most 1,400 bytes, plus the label and
	// encryption overhead.
	maxPacketBytes = 4096
	// receiveBufferBytes is the requested size of the kernel's UDP receive buffer.
	receiveBufferBytes = 2 << 20
	// errorPause is how long to wait after a failed read or accept.
	errorPause = 50 * time.Millisecond
)

// Port is an open gossip port, which consists of a TCP and a UDP socket with the same port number. It can be opened
// before the cluster is known, to detect an address conflict early. The caller must close it unless Start succeeds.
type Port struct {
	tcp net.Listener
	udp net.PacketConn
}

// maxFreePortAttempts limits the search for a port number that is free for both TCP and UDP.
const maxFreePortAttempts = 10

// Listen opens a gossip port on addr. Port 0 selects a free port.
func Listen(ctx context.Context, addr string) (port *Port, err error) {
	_, number, _ := net.SplitHostPort(addr) // listenOnce reports an invalid address.
	for range maxFreePortAttempts {
		// The system chooses a number that is free for TCP, but another program may use it for UDP.
		port, err = listenOnce(ctx, addr)
		if err == nil || number != "0" {
			break
		}
	}
	return port, err
}

func listenOnce(ctx context.Context, addr string) (*Port, error) {
	var config net.ListenConfig
	tcp, err := config.Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	udp, err := config.ListenPacket(ctx, "udp", tcp.Addr().String())
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	_ = udp.(*net.UDPConn).SetReadBuffer(receiveBufferBytes) // A smaller buffer only loses packets in bursts.
	return &Port{tcp, udp}, nil
}

// Close closes the port.
func (p *Port) Close() error { return errors.Join(p.tcp.Close(), p.udp.Close()) }

func (p *Port) addr() *net.TCPAddr { return p.tcp.Addr().(*net.TCPAddr) }

// transport implements memberlist.Transport on an open port. It drops traffic from networks that are not allowed,
// and separates handshakes (handshake.go) from memberlist's streams.
type transport struct {
	*Port
	allowedNetworks []netip.Prefix
	serveHandshake  func(net.Conn)
	metrics         *metrics

	packets            chan *memberlist.Packet
	streams            chan net.Conn
	pendingConnPermits chan struct{}
	closed             chan struct{}
	once               sync.Once
	running            sync.WaitGroup
}

// newTransport starts to read from the port. For each connection that begins with the handshake magic, it consumes
// the magic and calls serveHandshake, which must close the connection.
func newTransport(cfg *Config, serveHandshake func(net.Conn), m *metrics) *transport {
	t := &transport{
		Port: cfg.Port, allowedNetworks: cfg.AllowedNetworks, serveHandshake: serveHandshake, metrics: m,
		packets: make(chan *memberlist.Packet, packetBacklog), streams: make(chan net.Conn),
		pendingConnPermits: make(chan struct{}, maxPendingConns), closed: make(chan struct{}),
	}
	t.running.Go(t.readPackets)
	t.running.Go(t.accept)
	return t
}

// FinalAdvertiseAddr implements memberlist.Transport. ip and port are as configured, or
// empty.
func (t *transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	at := t.addr()
	switch {
	case ip != "":
		return net.ParseIP(ip), port, nil // Config.validate has checked the address.
	case !at.IP.IsUnspecified():
		return at.IP, at.Port, nil
	}
	private, err := sockaddr.GetPrivateIP()
	if err != nil {
		return nil, 0, fmt.Errorf("find an address to advertise for gossip: %w", err)
	}
	if private == "" {
		return nil, 0, errors.New("this machine has no private IP address to advertise for gossip: set --gossip-advertise ADDR")
	}
	return net.ParseIP(private), at.Port, nil
}

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return time.Time{}, err
	}
	_, err = t.udp.WriteTo(b, to)
	return time.Now(), err
}

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	d := net.Dialer{Timeout: timeout}
	return d.Dial("tcp", addr)
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport.
func (t *transport) Shutdown() (err error) {
	t.once.Do(func() {
		close(t.closed)
		err = t.Close()
		t.running.Wait()
	})
	return err
}

// readPackets forwards allowed packets until the port is closed.
func (t *transport) readPackets() {
	buf := make([]byte, maxPacketBytes+1)
	for {
		n, from, err := t.udp.ReadFrom(buf)
		if t.pauseAfterError(err) {
			return
		}
		if err == nil && n > 0 {
			t.forwardPacket(buf[:n], from)
		}
	}
}

// accept forwards allowed connections until the port is closed.
func (t *transport) accept() {
	for {
		c, err := t.tcp.Accept()
		if t.pauseAfterError(err) {
			return
		}
		if err == nil {
			t.admitConn(c)
		}
	}
}

// pauseAfterError waits briefly if err is not nil, for example after too many open files. It reports whether the
// port has been closed.
func (t *transport) pauseAfterError(err error) (closed bool) {
	if err == nil {
		return false
	}
	select {
	case <-t.closed:
		return true
	case <-time.After(errorPause):
		return false
	}
}

// forwardPacket passes a copy of a packet to memberlist. It drops the packet if the sender is not allowed, the
// packet is too large, or the queue is full.
func (t *transport) forwardPacket(b []byte, from net.Addr) {
	if !t.isAllowed(from) {
		t.metrics.rejected.WithLabelValues(rejectedNetwork).Inc()
		return
	}
	if len(b) > maxPacketBytes {
		t.metrics.rejected.WithLabelValues(rejectedOversize).Inc()
		return
	}
	select {
	case t.packets <- &memberlist.Packet{Buf: slices.Clone(b), From: from, Timestamp: time.Now()}:
	default:
		t.metrics.rejected.WithLabelValues(rejectedBusy).Inc()
	}
}

// admitConn starts routeConn for a new connection. It closes the connection instead if the sender is not allowed or
// too many connections are pending.
func (t *transport) admitConn(c net.Conn) {
	reason := rejectedBusy
	if !t.isAllowed(c.RemoteAddr()) {
		reason = rejectedNetwork
	} else {
		select {
		case t.pendingConnPermits <- struct{}{}:
			t.running.Go(func() {
				defer func() { <-t.pendingConnPermits }()
				t.routeConn(c)
			})
			return
		default:
		}
	}
	t.metrics.rejected.WithLabelValues(reason).Inc()
	_ = c.Close()
}

// routeConn reads the first bytes of a connection, and passes it to the handshake handler or to memberlist.
func (t *transport) routeConn(c net.Conn) {
	_ = c.SetDeadline(time.Now().Add(firstBytesTimeout))
	var head [len(handshakeMagic)]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		t.metrics.rejected.WithLabelValues(rejectedSilent).Inc()
		_ = c.Close()
		return
	}
	if string(head[:]) == handshakeMagic {
		t.serveHandshake(c)
		return
	}
	_ = c.SetDeadline(time.Time{})
	select {
	case t.streams <- &peekconn.Conn{Conn: c, Peeked: head[:]}:
	case <-t.closed:
		_ = c.Close()
	}
}

func (t *transport) isAllowed(from net.Addr) bool {
	if len(t.allowedNetworks) == 0 {
		return true
	}
	addr, err := netip.ParseAddrPort(from.String())
	if err != nil {
		return false
	}
	for _, p := range t.allowedNetworks {
		if p.Contains(addr.Addr().Unmap()) {
			return true
		}
	}
	return false
}
