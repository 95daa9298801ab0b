package gossip

import (
	"bytes"
	"net"
	"testing"

	"github.com/hashicorp/memberlist"
)

// flagDroppingConn drops every outgoing packet that carries the Leaving flag.
type flagDroppingConn struct{ net.PacketConn }

func (c flagDroppingConn) WriteTo(packet []byte, to net.Addr) (int, error) {
	if bytes.Contains(packet, []byte(`"l":true`)) {
		return len(packet), nil
	}
	return c.PacketConn.WriteTo(packet, to)
}

// TestLeavingFlagNeedsNoBroadcast covers a busy member, whose leave message replaces the broadcast of the flag before
// that broadcast is sent.
func TestLeavingFlagNeedsNoBroadcast(t *testing.T) {
	a := startMember(t, nodeConfig("a"))
	cfg := nodeConfig("b", a.Addr())
	cfg.Port = openPort(t, "127.0.0.1:0")
	cfg.Port.udp = flagDroppingConn{cfg.Port.udp}
	b := startMember(t, cfg)
	for _, p := range []*testMember{a, b} {
		p.waitForView("both", exactlyAlive("a", "b"))
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	a.waitForView("that b has left", nodeInState("b", Departed))
}

// TestLateLeavingFlag makes the calls that memberlist makes if metadata arrives after the leave message.
func TestLateLeavingFlag(t *testing.T) {
	process := func(started int64, leaving bool) *memberlist.Node {
		meta := nodeConfig("b").Meta
		meta.Leaving = leaving
		encoded, err := meta.encode()
		if err != nil {
			t.Fatal(err)
		}
		return &memberlist.Node{Name: formatMemberlistName(Node, "b", started), Meta: encoded}
	}
	for name, tt := range map[string]struct {
		late *memberlist.Node
		want State
	}{
		"the flag":                       {process(2, true), Departed},
		"no flag":                        {process(2, false), Dead},
		"the flag of an earlier process": {process(1, true), Dead},
		"the flag of a later process":    {process(3, true), Dead},
	} {
		m := newOfflineMember()
		(*delegate)(m).NotifyLeave(process(2, false))
		if err := (*delegate)(m).NotifyAlive(tt.late); err != nil {
			t.Fatal(err)
		}
		if got, _ := m.View().Member(Node, "b"); got.State != tt.want {
			t.Errorf("after metadata with %s, the state is %q, want %q", name, got.State, tt.want)
		}
	}
}
