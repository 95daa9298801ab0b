package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"golang.org/x/net/idna"
)

// This file opens one connection. handshakes.go decides when.

const (
	dialTimeout = time.Second
	// handshakeTimeout is longer than a busy node lets a handshake wait.
	handshakeTimeout = 6 * time.Second
)

// dialer opens HTTP/1.1 connections. It is safe for concurrent use.
type dialer struct {
	transport *http.Transport // It keeps no connections.
	dialTCP   func(ctx context.Context, network, address string) (net.Conn, error)
	lookUp    func(ctx context.Context, host string) (addresses []string, err error)
	proxyFor  func(*http.Request) (*url.URL, error)
}

// newDialer returns a dialer with the given TLS configuration, which may be nil.
func newDialer(config *tls.Config) *dialer {
	tcp := net.Dialer{Timeout: dialTimeout}
	d := &dialer{dialTCP: tcp.DialContext, lookUp: net.DefaultResolver.LookupHost, proxyFor: http.ProxyFromEnvironment}
	d.transport = &http.Transport{
		// NewClientConn would ask without the port, which NO_PROXY can name.
		Proxy: func(r *http.Request) (*url.URL, error) {
			to := dialRequestOf(r.Context()).to
			return d.proxyFor(&http.Request{URL: &url.URL{Scheme: to.scheme, Host: to.dialAddress()}})
		},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := d.dialAnyAddress(ctx, network, address)
			dialRequestOf(ctx).socket = conn
			return conn, err
		},
		DialTLSContext:  d.dialTLS,
		TLSClientConfig: offerOnlyHTTP1(config), // net/http performs the handshake itself in a proxy's tunnel.
	}
	return d
}

// dialRequest has the arguments of open for the functions that net/http calls, and receives their socket.
type dialRequest struct {
	to     endpoint
	hints  []string
	socket net.Conn // http.ClientConn does not expose it. With a proxy, it is the connection to the proxy.
}

type dialRequestKey struct{}

func dialRequestOf(ctx context.Context) *dialRequest {
	return ctx.Value(dialRequestKey{}).(*dialRequest)
}

// open returns a new connection, which belongs to no pool yet. Its TLS handshake offers the given hints.
func (d *dialer) open(ctx context.Context, to endpoint, hints []string) (*connection, error) {
	request := &dialRequest{to: to, hints: hints}
	ctx = context.WithValue(ctx, dialRequestKey{}, request)
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	opened, err := d.transport.NewClientConn(ctx, to.scheme, to.dialAddress())
	if err != nil {
		return nil, err
	}
	return &connection{ClientConn: opened, socket: request.socket}, nil
}

// dialAnyAddress connects to HOST:PORT. net.Dialer gives a silent address all of dialTimeout, and its error does not say which
// addresses it has tried. After a failure, dialAnyAddress therefore tries all addresses of the host at once.
func (d *dialer) dialAnyAddress(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.dialTCP(ctx, network, address)
	if _, isUnknownHost := errors.AsType[*net.DNSError](err); err == nil || isUnknownHost {
		return conn, err
	}
	host, port, _ := net.SplitHostPort(address) // A malformed address has no host to look up.
	ips, _ := d.lookUp(ctx, host)               // The error of the dial says more.
	if len(ips) < 2 {
		return nil, err
	}
	if conn := d.dialFastest(ctx, network, ips, port); conn != nil {
		return conn, nil
	}
	return nil, err
}

// dialFastest returns a connection to the address that accepts first, or nil if none does.
func (d *dialer) dialFastest(ctx context.Context, network string, ips []string, port string) (fastest net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan net.Conn)
	for _, ip := range ips {
		go func() {
			conn, _ := d.dialTCP(ctx, network, net.JoinHostPort(ip, port))
			results <- conn
		}()
	}
	for range ips {
		switch conn := <-results; {
		case conn == nil:
		case fastest == nil:
			fastest = conn
			cancel()
		default:
			_ = conn.Close()
		}
	}
	return fastest
}

func (d *dialer) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.dialAnyAddress(ctx, network, address)
	if err != nil {
		return nil, err
	}
	config := d.transport.TLSClientConfig.Clone()
	config.NextProtos = slices.Concat(config.NextProtos, dialRequestOf(ctx).hints)
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address) // The dial has validated the address.
	}
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err // net/http recognizes a node without TLS only by the unwrapped error.
	}
	dialRequestOf(ctx).socket = secure
	return secure, nil
}

// endpoint is the scheme, host and port of a URL. The port may be empty.
type endpoint struct{ scheme, host, port string }

// dialAddress returns HOST:PORT, with an international host name in its ASCII form.
func (e endpoint) dialAddress() string {
	host, err := idna.ToASCII(e.host)
	if err != nil {
		host = e.host // The dial reports the error.
	}
	defaultPort := "80"
	if e.scheme == "https" {
		defaultPort = "443"
	}
	return net.JoinHostPort(host, cmp.Or(e.port, defaultPort))
}

// offerOnlyHTTP1 returns a copy of a TLS configuration, which may be nil, that does not offer HTTP/2. Nodes serve
// HTTP/1.1 faster, and the default transport supports no other protocol.
func offerOnlyHTTP1(original *tls.Config) *tls.Config {
	config := new(tls.Config)
	if original != nil {
		config = original.Clone()
	}
	config.NextProtos = []string{"http/1.1"}
	return config
}
