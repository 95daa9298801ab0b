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
	// maxPendingConns limits the connections whose purpose is not known yet.
	maxPendingConns = 64
	// identifyTimeout limits how long they may take to show it.
	identifyTimeout = 3 * time.Second
	// packetBacklog is how many packets may wait before further ones are dropped.
	packetBacklog = 1024
	// maxPacketBytes limits a packet: memberlist's are at most 1400 bytes, plus label and
	// encryption.
	maxPacketBytes = 4096
	// receiveBufferBytes is the requested size of the kernel's buffer for packets.
	receiveBufferBytes = 2 << 20
	// errorPause is the pause after an error of the port.
	errorPause = 50 * time.Millisecond
)

// Port is an open gossip port: TCP and UDP with the same number. It can be opened before
// the cluster is known, to detect early that it is in use. The caller must close it unless
// Start succeeds.
type Port struct {
	tcp net.Listener
	udp net.PacketConn
}

// Listen opens a port; 0 chooses a free one.
func Listen(ctx context.Context, addr string) (*Port, error) {
	var config net.ListenConfig
	tcp, err := config.Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	udp, err := config.ListenPacket(ctx, "udp", tcp.Addr().String())
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	_ = udp.(*net.UDPConn).SetReadBuffer(receiveBufferBytes) // a smaller buffer only loses packets in bursts
	return &Port{tcp, udp}, nil
}

// Close closes the port.
func (p *Port) Close() error { return errors.Join(p.tcp.Close(), p.udp.Close()) }

func (p *Port) addr() *net.TCPAddr { return p.tcp.Addr().(*net.TCPAddr) }

// transport implements memberlist.Transport on an open port. It drops everything from
// networks that are not allowed, and handles greetings (greeting.go).
type transport struct {
	*Port
	allow          []netip.Prefix
	serveHandshake func(net.Conn)
	metrics        *metrics

	packets        chan *memberlist.Packet
	streams        chan net.Conn
	pendingPermits chan struct{}
	closed         chan struct{}
	once           sync.Once
	done           sync.WaitGroup
}

// newTransport starts to read from the port. It calls answer with each connection that
// begins with the greeting's magic, which it has read; answer must close the connection.
func newTransport(cfg *Config, serveHandshake func(net.Conn), m *metrics) *transport {
	t := &transport{
		Port: cfg.Port, allow: cfg.Allow, serveHandshake: serveHandshake, metrics: m,
		packets: make(chan *memberlist.Packet, packetBacklog), streams: make(chan net.Conn),
		pendingPermits: make(chan struct{}, maxPendingConns), closed: make(chan struct{}),
	}
	t.done.Go(t.readPackets)
	t.done.Go(t.accept)
	return t
}

// FinalAdvertiseAddr implements memberlist.Transport. ip and port are as configured, or
// empty.
func (t *transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	at := t.addr()
	switch {
	case ip != "":
		return net.ParseIP(ip), port, nil // validated before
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
		t.done.Wait()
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

// pauseAfterError waits after an error, such as too many open files, and reports whether the port
// is closed.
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

// forwardPacket forwards a copy of a packet.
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

func (t *transport) admitConn(c net.Conn) {
	reason := rejectedBusy
	if !t.isAllowed(c.RemoteAddr()) {
		reason = rejectedNetwork
	} else {
		select {
		case t.pendingPermits <- struct{}{}:
			t.done.Go(func() {
				defer func() { <-t.pendingPermits }()
				t.routeConn(c)
			})
			return
		default:
		}
	}
	t.metrics.rejected.WithLabelValues(reason).Inc()
	_ = c.Close()
}

// routeConn reads the first bytes of a connection to find out its purpose.
func (t *transport) routeConn(c net.Conn) {
	_ = c.SetDeadline(time.Now().Add(identifyTimeout))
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
	case t.streams <- &peekconn.Conn{Conn: c, Head: head[:]}:
	case <-t.closed:
		_ = c.Close()
	}
}

func (t *transport) isAllowed(from net.Addr) bool {
	if len(t.allow) == 0 {
		return true
	}
	addr, err := netip.ParseAddrPort(from.String())
	if err != nil {
		return false
	}
	for _, p := range t.allow {
		if p.Contains(addr.Addr().Unmap()) {
			return true
		}
	}
	return false
}
