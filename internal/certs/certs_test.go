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
	"strings"
	"sync"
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

// newCluster makes an authority with certificates for nodes a and b, and a router r.
func newCluster(t *testing.T) *Authority {
	t.Helper()
	a, err := OpenAuthority(filepath.Join(t.TempDir(), "certs"))
	check(t, err)
	for _, m := range []Member{{Name: "a"}, {Name: "b"}, {Name: "r", Router: true}, {Name: AnyNode}} {
		_, err := a.Make(m, year)
		check(t, err)
	}
	return a
}

func open(t *testing.T, a *Authority, member string) *Certs {
	t.Helper()
	c, err := Open(filepath.Join(a.dir, member), false)
	check(t, err)
	return c
}

// port is a listener that serves connections until the test ends, and knows why others were refused.
type port struct {
	net     *memnet.Network
	mu      sync.Mutex
	refused []error
	came    chan net.Conn
}

// listen opens the port "b" with certificates.
func listen(t *testing.T, c *Certs, k Kind) (p *port, shut func()) {
	t.Helper()
	p = &port{net: memnet.New(), came: make(chan net.Conn, 1)}
	below, err := p.net.Host("b").Listen("b")
	check(t, err)
	l := c.Listen(below, k, func(_ net.Addr, why error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.refused = append(p.refused, why)
	})
	var done sync.WaitGroup
	done.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			p.came <- c
		}
	})
	return p, func() { check(t, l.Close()); done.Wait() }
}

func (p *port) dial(t *testing.T) net.Conn {
	t.Helper()
	c, err := p.net.Host("x").Dial(t.Context(), "", "b")
	check(t, err)
	return c
}

// meets connects to the port as a member, and gives both ends, or the first error of one side.
func (p *port) meets(t *testing.T, from *Certs, node string) (near, far net.Conn, err error) {
	t.Helper()
	if near, err = from.Secure(t.Context(), p.dial(t), node); err != nil {
		return nil, nil, err
	}
	refused := make(chan error, 1)
	go func(near net.Conn) { // the server's refusal comes after the client's handshake
		_, err := io.ReadFull(near, make([]byte, 1))
		refused <- err
	}(near)
	select {
	case far = <-p.came:
		_, err = far.Write([]byte{1})
		return near, far, errors.Join(err, <-refused)
	case err = <-refused:
		return nil, nil, err
	}
}

// TestWhoIsLetIn has members connect to the peer port of node b, for a name.
func TestWhoIsLetIn(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ours, others := newCluster(t), newCluster(t)
		short, err := ours.Make(Member{Name: "short"}, time.Hour)
		check(t, err)
		ended, err := Open(short, false)
		check(t, err)
		time.Sleep(2 * time.Hour)
		p, shut := listen(t, open(t, ours, "b"), Peers)
		defer shut()
		for _, tt := range []struct {
			who   string
			from  *Certs
			to    string
			is    string // as what it may greet
			isNot string
			wrong string // what the error says
		}{
			{who: "a node", from: open(t, ours, "a"), to: "b", is: "a", isNot: "b"},
			{who: "a router", from: open(t, ours, "r"), to: "b", isNot: "r"},
			{who: "a member of a set", from: open(t, ours, anyNodeDir), to: "b", is: "c", isNot: ""},
			{who: "a node that looks for another one", from: open(t, ours, "a"), to: "c", wrong: "is node c"},
			{who: "a node that looks for a router", from: open(t, ours, "a"), to: "r", wrong: "is node r"},
			{who: "a node of another cluster", from: open(t, others, "a"), to: "b", wrong: "unknown authority"},
			{who: "an ended certificate", from: ended, to: "b", wrong: "expired certificate"},
		} {
			near, far, err := p.meets(t, tt.from, tt.to)
			if tt.wrong != "" {
				if err == nil || !strings.Contains(err.Error(), tt.wrong) {
					t.Errorf("%s: %v, want %q", tt.who, err, tt.wrong)
				}
				continue
			}
			if err != nil {
				t.Errorf("%s: %v", tt.who, err)
				continue
			}
			if tt.is != "" && CheckNode(far, tt.is) != nil || CheckNode(far, tt.isNot) == nil {
				t.Errorf("%s: as %q: %v, as %q: %v", tt.who, tt.is, CheckNode(far, tt.is), tt.isNot, CheckNode(far, tt.isNot))
			}
			_ = near.Close()
			_ = far.Close()
		}
	})
}

// TestClients has programs with and without certificates use an HTTP port.
func TestClients(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ours, others := newCluster(t), newCluster(t)
		short, err := ours.Make(Member{Name: "short"}, time.Hour)
		check(t, err)
		time.Sleep(2 * time.Hour)
		p, shut := listen(t, open(t, ours, "b"), HTTP)
		defer shut()
		ended, err := ForClient(short)
		check(t, err)
		onlyAuthority, err := ForClient(ours.dir) // a directory without a certificate
		check(t, err)
		member, err := ForClient(filepath.Join(ours.dir, "r"))
		check(t, err)
		foreign, err := ForClient(filepath.Join(others.dir, "a"))
		check(t, err)
		mixed := foreign.Clone() // trusts the port, which does not know its certificate
		mixed.RootCAs = onlyAuthority.RootCAs
		mixed.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &foreign.Certificates[0], nil }
		for _, tt := range []struct {
			who      string
			with     *tls.Config
			works    bool
			verified int
		}{{"with the authority", onlyAuthority, true, 0}, {"a member", member, true, 1}, {"without the authority", foreign, false, 0}, {"with a foreign certificate", mixed, false, 0}, {"with an ended certificate", ended, false, 0}} {
			with := tt.with.Clone()
			with.ServerName = "localhost"
			c := tls.Client(p.dial(t), with)
			err := c.HandshakeContext(t.Context())
			if err == nil && !tt.works {
				_, err = c.Read(make([]byte, 1))
			}
			if (err == nil) != tt.works {
				t.Errorf("%s: %v", tt.who, err)
			}
			if tt.works {
				far := (<-p.came).(*tls.Conn)
				if n := len(far.ConnectionState().VerifiedChains); n != tt.verified {
					t.Errorf("%s: %d verified chains", tt.who, n)
				}
				_ = far.Close()
			}
			_ = c.Close()
		}
	})
}

// TestStrangersKeepNobodyOut: thousands of connections say nothing, and one speaks no TLS. When there are too
// many, the next ones are closed at once.
func TestStrangersKeepNobodyOut(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		a := newCluster(t)
		p, shut := listen(t, open(t, a, "b"), HTTP)
		defer shut()
		var strangers []net.Conn
		for range maxPendingHandshakes - 1 {
			strangers = append(strangers, p.dial(t))
		}
		began := time.Now()
		near, far, err := p.meets(t, open(t, a, "a"), "b")
		check(t, err)
		if d := time.Since(began); d != 0 {
			t.Errorf("a node was let in after %v", d)
		}
		_, _ = far.(*tls.Conn).NetConn().Close(), near.Close() // nobody would read a goodbye
		plain := p.dial(t)
		go func() { _, _ = io.WriteString(plain, "GET / HTTP/1.1\r\nHost: b\r\n\r\n") }()
		answer, err := http.ReadResponse(bufio.NewReader(plain), nil)
		check(t, err)
		if answer.StatusCode != http.StatusBadRequest {
			t.Errorf("plain HTTP is answered with %s", answer.Status)
		}
		synctest.Wait() // until its place is free
		strangers = append(strangers, p.dial(t), p.dial(t))
		for _, c := range strangers {
			_, _ = io.Copy(io.Discard, c) // until it is closed
		}
		if d := time.Since(began); d != handshakeTimeout {
			t.Errorf("the silent ones were closed after %v", d)
		}
		synctest.Wait() // until all are counted
		p.mu.Lock()
		defer p.mu.Unlock()
		count := make(map[error]int)
		for _, why := range p.refused {
			count[why]++
		}
		if count[ErrSilent] != maxPendingHandshakes || count[ErrBusy] != 1 || len(p.refused) != maxPendingHandshakes+2 {
			t.Errorf("%d refused, %d for silence, %d because of too many", len(p.refused), count[ErrSilent], count[ErrBusy])
		}
	})
}

// taped is a connection that keeps what was sent.
type taped struct {
	net.Conn
	sent bytes.Buffer
}

// Write implements net.Conn.
func (c *taped) Write(b []byte) (int, error) {
	c.sent.Write(b)
	return c.Conn.Write(b)
}

// TestGarbage: what is no handshake is refused, and counted, and so is a good one that was recorded.
func TestGarbage(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		a := newCluster(t)
		for _, kind := range []Kind{Peers, HTTP} {
			p, shut := listen(t, open(t, a, "b"), kind)
			tape := &taped{Conn: p.dial(t)}
			good, err := open(t, a, "a").Secure(t.Context(), tape, "b")
			check(t, err)
			far := <-p.came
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
				p.mu.Lock()
				if len(p.refused) != i+1 || errors.Is(p.refused[i], ErrSilent) {
					t.Errorf("port %d, %q: %v", kind, sent[:9], p.refused)
				}
				p.mu.Unlock()
			}
			shut()
		}
	})
}

// TestAuthorityChanges changes the authority in the three steps of an operator, while node a, whose files
// come last, goes on.
func TestAuthorityChanges(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ca := newCluster(t)
		a, b := open(t, ca, "a"), open(t, ca, "b")
		first := open(t, ca, "a") // never read again
		p, shut := listen(t, b, Peers)
		defer shut()
		works := func(from *Certs) bool {
			near, far, err := p.meets(t, from, "b")
			if err == nil {
				_, _ = near.Close(), far.Close()
			}
			return err == nil
		}
		if err := ca.Renew(); err != nil || ca.Forget() == nil {
			t.Errorf("renewed: %v; the old authority could be forgotten while it is in use", err)
		}
		for _, step := range []func() error{
			func() error { return nil },
			func() error {
				members, err := ca.Members()
				for _, dir := range members {
					err = errors.Join(err, ca.MakeAgain(dir, year))
				}
				return err
			},
			ca.Forget,
		} {
			check(t, step())
			for _, c := range []*Certs{b, a} {
				if changed, err := c.Reload(); err != nil || !changed {
					t.Errorf("read again: %v, %v", changed, err)
				}
				if !works(a) {
					t.Error("a does not reach b")
				}
			}
		}
		if works(first) {
			t.Error("the old authority is still trusted")
		}
		if changed, err := a.Reload(); changed || err != nil {
			t.Errorf("read again without a change: %v, %v", changed, err)
		}
	})
}

// TestHalfWritten: files that don't fit change nothing.
func TestHalfWritten(t *testing.T) {
	ca := newCluster(t)
	a, dir := open(t, ca, "a"), filepath.Join(ca.dir, "a")
	ends := a.Ends()
	key, err := os.ReadFile(filepath.Join(ca.dir, "b", keyFile))
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, keyFile), key, 0o600))
	if changed, err := a.Reload(); changed || err == nil || a.Ends() != ends {
		t.Errorf("with the key of b: %v, %v", changed, err)
	}
	check(t, os.Chmod(filepath.Join(dir, keyFile), 0o644))
	if _, err := Open(dir, false); !errors.Is(err, errWorldReadable) {
		t.Errorf("with a key that everybody can read: %v", err)
	}
	if _, err := Open(ca.dir, false); err == nil || !strings.Contains(err.Error(), certFile+" is missing") {
		t.Errorf("with the directory of the authority: %v", err)
	}
	check(t, os.Remove(filepath.Join(ca.dir, authorityKeyFile)))
	if _, err := OpenAuthority(ca.dir); err == nil {
		t.Error("without its key, the authority was replaced")
	}
}

// TestBoth: while a cluster changes, a port takes connections with and without TLS, and a node without it
// is told from one that has the wrong certificate.
func TestBoth(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ca := newCluster(t)
		both, err := Open(filepath.Join(ca.dir, "b"), true)
		check(t, err)
		p, shut := listen(t, both, Peers)
		defer shut()
		near, far, err := p.meets(t, open(t, ca, "a"), "b")
		check(t, err)
		if Unproven(far) {
			t.Error("a node with a certificate has proven nothing")
		}
		_, _ = near.Close(), far.Close()
		plain := p.dial(t)
		go func() { _, _ = io.WriteString(plain, "STKD") }()
		far = <-p.came
		got := make([]byte, 4)
		if _, err := io.ReadFull(far, got); err != nil || string(got) != "STKD" || CheckNode(far, "a") != nil || !Unproven(far) {
			t.Errorf("without TLS: %q, %v, %v", got, err, CheckNode(far, "a"))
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
		if _, err := both.Secure(t.Context(), c, "old"); !errors.Is(err, ErrPlain) {
			t.Errorf("a node without TLS: %v", err)
		}
		if _, _, err := p.meets(t, both, "c"); err == nil || errors.Is(err, ErrPlain) {
			t.Errorf("a node with another name: %v", err)
		}
	})
}
