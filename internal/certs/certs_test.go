package certs

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
)

const year = 365 * 24 * time.Hour

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newTestAuthority creates a CA with certificates for the nodes a and b, the router r, and WildcardNodeName.
func newTestAuthority(t *testing.T) *Authority {
	t.Helper()
	a, err := CreateAuthority(filepath.Join(t.TempDir(), "certs"))
	check(t, err)
	for _, m := range []Member{{Name: "a"}, {Name: "b"}, {Name: "r", IsRouter: true}, {Name: WildcardNodeName}} {
		_, err := a.Issue(m, year)
		check(t, err)
	}
	return a
}

func openMember(t *testing.T, a *Authority, member string) *Certs {
	t.Helper()
	c, err := Open(filepath.Join(a.dir, member), false)
	check(t, err)
	c.cpu = fakeCPU(1, 0, 0)
	return c
}

// testPort is a TLS listener on an in-memory network that records the accepted connections and the rejection
// reasons.
type testPort struct {
	net        *memnet.Network
	mu         sync.Mutex
	rejections []error
	accepted   chan net.Conn
	waited     atomic.Int64
}

func (p *testPort) ConnectionRejected(_ net.Addr, reason error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rejections = append(p.rejections, reason)
}

func (p *testPort) HandshakeWaited(wait time.Duration) { p.waited.Add(int64(wait)) }

func (p *testPort) rejectionReasons() []error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.rejections)
}

// listen opens a port at the address "b" that uses the certificates c.
func listen(t *testing.T, c *Certs, k PortKind) (p *testPort, shut func()) {
	t.Helper()
	p = &testPort{net: memnet.New(), accepted: make(chan net.Conn, 1)}
	below, err := p.net.Host("b").Listen("b")
	check(t, err)
	l := c.Listen(below, k, p)
	var done sync.WaitGroup
	done.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			p.accepted <- c
		}
	})
	return p, func() { check(t, l.Close()); done.Wait() }
}

func (p *testPort) dial(t *testing.T) net.Conn {
	t.Helper()
	c, err := p.net.Host("x").Dial(t.Context(), "", "b")
	check(t, err)
	return c
}

// connect dials the port with the certificates from, and expects the given node there. It returns both ends of the
// connection, or the first error of either side.
func (p *testPort) connect(t *testing.T, from *Certs, node string) (near, far net.Conn, err error) {
	t.Helper()
	if near, err = from.ClientHandshake(t.Context(), p.dial(t), node); err != nil {
		return nil, nil, err
	}
	readErr := make(chan error, 1)
	go func(near net.Conn) { // The server's rejection arrives only after the client's handshake.
		_, err := io.ReadFull(near, make([]byte, 1))
		readErr <- err
	}(near)
	select {
	case far = <-p.accepted:
		_, err = far.Write([]byte{1})
		return near, far, errors.Join(err, <-readErr)
	case err = <-readErr:
		return nil, nil, err
	}
}

// TestPeerPortAuthentication connects to the peer port of node b with various certificates and expected node names.
func TestPeerPortAuthentication(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ours, others := newTestAuthority(t), newTestAuthority(t)
		short, err := ours.Issue(Member{Name: "short"}, time.Hour)
		check(t, err)
		expired, err := Open(short, false)
		check(t, err)
		time.Sleep(2 * time.Hour)
		p, shut := listen(t, openMember(t, ours, "b"), PeerPort)
		defer shut()
		for _, tt := range []struct {
			who   string
			from  *Certs
			to    string
			is    string // a node name that VerifyPeerIsNode must accept
			isNot string
			wrong string // expected substring of the error
		}{
			{who: "a node", from: openMember(t, ours, "a"), to: "b", is: "a", isNot: "b"},
			{who: "a router", from: openMember(t, ours, "r"), to: "b", isNot: "r"},
			{who: "a node with the wildcard certificate", from: openMember(t, ours, wildcardNodeDir), to: "b", is: "c", isNot: ""},
			{who: "a node that expects a different node", from: openMember(t, ours, "a"), to: "c", wrong: "is node c"},
			{who: "a node that expects a router's name", from: openMember(t, ours, "a"), to: "r", wrong: "is node r"},
			{who: "a node of another cluster", from: openMember(t, others, "a"), to: "b", wrong: "unknown authority"},
			{who: "an expired certificate", from: expired, to: "b", wrong: "expired certificate"},
		} {
			near, far, err := p.connect(t, tt.from, tt.to)
			if tt.wrong != "" {
				if err == nil || !strings.Contains(err.Error(), tt.wrong) {
					t.Errorf("%s: connect returned %v, want an error containing %q", tt.who, err, tt.wrong)
				}
				continue
			}
			if err != nil {
				t.Errorf("%s: connect returned %v, want success", tt.who, err)
				continue
			}
			if tt.is != "" && VerifyPeerIsNode(far, tt.is) != nil || VerifyPeerIsNode(far, tt.isNot) == nil {
				t.Errorf("%s: CheckNode(%q) returned %v, want nil; CheckNode(%q) returned %v, want an error",
					tt.who, tt.is, VerifyPeerIsNode(far, tt.is), tt.isNot, VerifyPeerIsNode(far, tt.isNot))
			}
			_ = near.Close()
			_ = far.Close()
		}
	})
}

// TestHTTPPortClients connects to an HTTP port with and without client certificates.
func TestHTTPPortClients(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ours, others := newTestAuthority(t), newTestAuthority(t)
		short, err := ours.Issue(Member{Name: "short"}, time.Hour)
		check(t, err)
		time.Sleep(2 * time.Hour)
		p, shut := listen(t, openMember(t, ours, "b"), HTTPPort)
		defer shut()
		expired, err := ClientTLSConfig(short)
		check(t, err)
		onlyAuthority, err := ClientTLSConfig(ours.dir) // a directory without a certificate
		check(t, err)
		member, err := ClientTLSConfig(filepath.Join(ours.dir, "r"))
		check(t, err)
		foreign, err := ClientTLSConfig(filepath.Join(others.dir, "a"))
		check(t, err)
		mixed := foreign.Clone() // trusts the server, but has a certificate from another CA
		mixed.RootCAs = onlyAuthority.RootCAs
		mixed.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &foreign.Certificates[0], nil }
		for _, tt := range []struct {
			who      string
			with     *tls.Config
			works    bool
			verified int
		}{
			{"only the CA", onlyAuthority, true, 0},
			{"a member", member, true, 1},
			{"without the CA", foreign, false, 0},
			{"a certificate from another CA", mixed, false, 0},
			{"an expired certificate", expired, false, 0},
		} {
			with := tt.with.Clone()
			with.ServerName = "localhost"
			c := tls.Client(p.dial(t), with)
			err := c.HandshakeContext(t.Context())
			if err == nil && !tt.works {
				_, err = c.Read(make([]byte, 1))
			}
			if (err == nil) != tt.works {
				t.Errorf("%s: the connection returned %v, want success = %v", tt.who, err, tt.works)
			}
			if tt.works {
				far := (<-p.accepted).(*tls.Conn)
				if n := len(far.ConnectionState().VerifiedChains); n != tt.verified {
					t.Errorf("%s: got %d verified chains, want %d", tt.who, n, tt.verified)
				}
				_ = far.Close()
			}
			_ = c.Close()
		}
	})
}

// TestIdleClientsDoNotBlockOthers opens thousands of idle connections and one without TLS, and checks that a node
// can still connect. At the handshake limit, the node takes the slot of an idle connection.
func TestIdleClientsDoNotBlockOthers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		a := newTestAuthority(t)
		p, shut := listen(t, openMember(t, a, "b"), HTTPPort)
		defer shut()
		var idleConns []net.Conn
		for range maxPendingHandshakes - 1 {
			idleConns = append(idleConns, p.dial(t))
		}
		began := time.Now()
		near, far, err := p.connect(t, openMember(t, a, "a"), "b")
		check(t, err)
		if d := time.Since(began); d != 0 {
			t.Errorf("a node connected after %v, want no delay", d)
		}
		// Skip the TLS close alert, which the other end would not read.
		_, _ = far.(*tls.Conn).NetConn().Close(), near.Close()
		plain := p.dial(t)
		go func() { _, _ = io.WriteString(plain, "GET / HTTP/1.1\r\nHost: b\r\n\r\n") }()
		response, err := http.ReadResponse(bufio.NewReader(plain), nil)
		check(t, err)
		if response.StatusCode != http.StatusBadRequest {
			t.Errorf("plain HTTP returned %s, want 400", response.Status)
		}
		synctest.Wait() // until its handshake slot is free
		idleConns = append(idleConns, p.dial(t))
		_, _, err = p.connect(t, openMember(t, a, "a"), "b")
		if d := time.Since(began); err != nil || d != minSilenceBeforeEviction {
			t.Errorf("at the limit, connect returned %v after %v, want success after %v", err, d, minSilenceBeforeEviction)
		}
		for _, c := range idleConns {
			_, _ = io.Copy(io.Discard, c) // until it is closed
		}
		if d := time.Since(began); d != handshakeTimeout {
			t.Errorf("the idle connections were closed after %v, want %v", d, handshakeTimeout)
		}
		synctest.Wait() // until all are counted
		p.mu.Lock()
		defer p.mu.Unlock()
		count := make(map[error]int)
		for _, why := range p.rejections {
			count[why]++
		}
		if count[ErrNoHandshake] != maxPendingHandshakes || len(p.rejections) != maxPendingHandshakes+1 {
			t.Errorf("got %d rejections, %d as idle, want %d and %d",
				len(p.rejections), count[ErrNoHandshake], maxPendingHandshakes+1, maxPendingHandshakes)
		}
	})
}

// recordingConn is a connection that records the data written to it.
type recordingConn struct {
	net.Conn
	sent bytes.Buffer
}

// Write implements net.Conn.
func (c *recordingConn) Write(b []byte) (int, error) {
	c.sent.Write(b)
	return c.Conn.Write(b)
}

// TestInvalidHandshakesAreRejected checks that malformed handshakes, and the replay of a valid one, are rejected
// and reported.
func TestInvalidHandshakesAreRejected(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		a := newTestAuthority(t)
		for _, kind := range []PortKind{PeerPort, HTTPPort} {
			p, shut := listen(t, openMember(t, a, "b"), kind)
			tape := &recordingConn{Conn: p.dial(t)}
			good, err := openMember(t, a, "a").ClientHandshake(t.Context(), tape, "b")
			check(t, err)
			far := <-p.accepted
			go func() { _, _ = io.WriteString(good, "sell me one") }()
			_, err = far.Read(make([]byte, 64))
			check(t, err)
			_, _ = far.Close(), good.Close()
			for i, sent := range [][]byte{
				[]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
				{tlsHandshakeByte, 3, 1, 0xff, 0xff, 1, 0xff, 0xff, 0xff},                                             // a record of 65,535 bytes
				{tlsHandshakeByte, 3, 1, 0, 4, 1, 0xff, 0xff, 0xff},                                                   // a hello of 16 MiB
				{tlsHandshakeByte, 3, 1, 0, 8, 1, 0, 0, 4, 0xff, 0xff, 0xff, 0xff},                                    // a hello of noise
				append([]byte{tlsHandshakeByte, 3, 1, 0x40, 0, 1, 0, 0xff, 0xff}, make([]byte, maxHandshakeBytes)...), // a hello of 64 KiB, without its end
				tape.sent.Bytes(),
			} {
				c := p.dial(t)
				go func() { _, _ = c.Write(sent) }()
				_, _ = io.Copy(io.Discard, c) // until it is closed
				_ = c.Close()
				synctest.Wait() // The port closes the connection before it reports the rejection.
				p.mu.Lock()
				if len(p.rejections) != i+1 || errors.Is(p.rejections[i], ErrNoHandshake) {
					t.Errorf("port %d, %q: got rejections %v, want %d, the last for an invalid handshake", kind, sent[:9], p.rejections, i+1)
				}
				p.mu.Unlock()
			}
			shut()
		}
	})
}

// TestCARotation replaces the CA in the three steps that an operator takes. Node a reloads its files last in each
// step, and must be able to connect throughout.
func TestCARotation(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ca := newTestAuthority(t)
		a, b := openMember(t, ca, "a"), openMember(t, ca, "b")
		first := openMember(t, ca, "a") // never reloaded
		p, shut := listen(t, b, PeerPort)
		defer shut()
		works := func(from *Certs) bool {
			near, far, err := p.connect(t, from, "b")
			if err == nil {
				_, _ = near.Close(), far.Close()
			}
			return err == nil
		}
		if err := ca.RotateCA(); err != nil || ca.DistrustOldCAs() == nil {
			t.Errorf("Renew returned %v, want nil and then an error from distrusting the old CA, which is in use", err)
		}
		for _, step := range []func() error{
			func() error { return nil },
			func() error {
				members, err := ca.MemberDirs()
				for _, dir := range members {
					err = errors.Join(err, ca.Reissue(dir, year))
				}
				return err
			},
			ca.DistrustOldCAs,
		} {
			check(t, step())
			for _, c := range []*Certs{b, a} {
				if changed, err := c.Reload(); err != nil || !changed {
					t.Errorf("Reload returned %v, %v, want true, nil", changed, err)
				}
				if !works(a) {
					t.Error("a cannot connect to b during the rotation")
				}
			}
		}
		if works(first) {
			t.Error("the old authority is still trusted")
		}
		if changed, err := a.Reload(); changed || err != nil {
			t.Errorf("Reload of unchanged files returned %v, %v, want false, nil", changed, err)
		}
	})
}

// TestInvalidFilesAreRejected checks that inconsistent or unsafe files cause errors, and do not replace the loaded
// certificates.
func TestInvalidFilesAreRejected(t *testing.T) {
	ca := newTestAuthority(t)
	a, dir := openMember(t, ca, "a"), filepath.Join(ca.dir, "a")
	ends := a.EarliestExpiry()
	key, err := os.ReadFile(filepath.Join(ca.dir, "b", keyFile))
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, keyFile), key, 0o600))
	if changed, err := a.Reload(); changed || err == nil || a.EarliestExpiry() != ends {
		t.Errorf("Reload with the key of b returned %v, %v, want an error and no change", changed, err)
	}
	check(t, os.Chmod(filepath.Join(dir, keyFile), 0o644))
	if _, err := Open(dir, false); !errors.Is(err, errWorldReadable) {
		t.Errorf("Open with a world-readable key returned %v, want errWorldReadable", err)
	}
	if _, err := Open(ca.dir, false); err == nil || !strings.Contains(err.Error(), certFile+" is missing") {
		t.Errorf("Open of the CA's directory returned %v, want an error about the missing certificate", err)
	}
	check(t, os.Remove(filepath.Join(ca.dir, authorityKeyFile)))
	if _, err := OpenAuthority(ca.dir); err == nil {
		t.Error("OpenAuthority succeeded without the CA's key, want an error")
	}
}

// TestMigrationToTLS checks that a port that allows plaintext accepts connections with and without TLS. It also
// checks that a dialer distinguishes a node without TLS from a node with the wrong certificate.
func TestMigrationToTLS(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ca := newTestAuthority(t)
		both, err := Open(filepath.Join(ca.dir, "b"), true)
		check(t, err)
		p, shut := listen(t, both, PeerPort)
		defer shut()
		near, far, err := p.connect(t, openMember(t, ca, "a"), "b")
		check(t, err)
		if IsPlaintextOnTLSPort(far) {
			t.Error("a node with a certificate counts as unauthenticated")
		}
		_, _ = near.Close(), far.Close()
		plain := p.dial(t)
		go func() { _, _ = io.WriteString(plain, "STKD") }()
		far = <-p.accepted
		got := make([]byte, 4)
		if _, err := io.ReadFull(far, got); err != nil || string(got) != "STKD" || VerifyPeerIsNode(far, "a") != nil || !IsPlaintextOnTLSPort(far) {
			t.Errorf("without TLS: read %q, %v and CheckNode returned %v, want STKD on an unauthenticated connection", got, err, VerifyPeerIsNode(far, "a"))
		}
		_, _ = plain.Close(), far.Close()

		old, err := p.net.Host("old").Listen("old")
		check(t, err)
		defer old.Close()
		go func() {
			c, _ := old.Accept()
			_, _ = c.Read(make([]byte, 64<<10))
			_ = c.Close()
		}()
		c, err := p.net.Host("b").Dial(context.Background(), "old", "old")
		check(t, err)
		if _, err := both.ClientHandshake(t.Context(), c, "old"); !errors.Is(err, ErrPeerWithoutTLS) {
			t.Errorf("the handshake with a node without TLS returned %v, want %v", err, ErrPeerWithoutTLS)
		}
		if _, _, err := p.connect(t, both, "c"); err == nil || errors.Is(err, ErrPeerWithoutTLS) {
			t.Errorf("the handshake with the wrong node returned %v, want a verification error", err)
		}
	})
}
