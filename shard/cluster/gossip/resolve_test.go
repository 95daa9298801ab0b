package gossip

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"stockade/internal/sleep"
)

// testNameServer resolves all host names in this test process.
var testNameServer nameServer

// TestMain configures the name server before anything resolves a name.
func TestMain(m *testing.M) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	testNameServer.conn = conn
	testNameServer.address.Store(&[4]byte{127, 0, 0, 9})
	go testNameServer.serve()
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", conn.LocalAddr().String())
	}}
	m.Run()
}

// nameServer is a DNS server that resolves names under stockade.test to its current IPv4 address. Other queries get
// an empty response.
type nameServer struct {
	conn    net.PacketConn
	address atomic.Pointer[[4]byte]
	queries atomic.Int64
}

func (s *nameServer) serve() {
	b := make([]byte, 1500)
	for {
		n, from, err := s.conn.ReadFrom(b)
		if err != nil {
			return
		}
		var question dnsmessage.Message
		if question.Unpack(b[:n]) != nil || len(question.Questions) != 1 {
			continue
		}
		s.queries.Add(1)
		answer := dnsmessage.Message{
			Header:    dnsmessage.Header{ID: question.ID, Response: true, Authoritative: true},
			Questions: question.Questions,
		}
		if q := question.Questions[0]; q.Type == dnsmessage.TypeA && strings.HasSuffix(q.Name.String(), ".stockade.test.") {
			answer.Answers = []dnsmessage.Resource{{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: dnsmessage.ClassINET},
				Body:   &dnsmessage.AResource{A: *s.address.Load()},
			}}
		}
		if packed, err := answer.Pack(); err == nil {
			_, _ = s.conn.WriteTo(packed, from)
		}
	}
}

// TestNamesAreLookedUpAgain checks that a seed is found after its DNS record has changed.
func TestNamesAreLookedUpAgain(t *testing.T) {
	testNameServer.address.Store(&[4]byte{127, 0, 0, 9}) // No member is at this address.
	a := startMember(t, nodeConfig("a"))
	_, port, err := net.SplitHostPort(a.Addr())
	if err != nil {
		t.Fatal(err)
	}
	b := startMember(t, nodeConfig("b", net.JoinHostPort("members.stockade.test", port)))
	b.waitForView("itself", exactlyAlive("b"))
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	// Wait for the second attempt.
	for before := testNameServer.queries.Load(); testNameServer.queries.Load() < before+4; {
		if !sleep.For(ctx, testTiming.GossipInterval) {
			t.Fatalf("the name was not looked up again, want a second attempt; the log is:\n%s", b.log)
		}
	}
	if !exactlyAlive("b")(b.View()) {
		t.Fatalf("b sees %+v, want only itself", b.View())
	}
	testNameServer.address.Store(&[4]byte{127, 0, 0, 1})
	b.waitForView("a", exactlyAlive("a", "b"))
	a.waitForView("b", exactlyAlive("a", "b"))
}
