package peernet

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/fuzzing"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
)

func TestHandshakeValidation(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		b := openNode(t, n, "b")
		defer b.shutdown()
		tests := []struct {
			g    handshake
			want string
		}{
			{handshake{cluster: testCluster, target: "b"}, ""},
			{handshake{format: format.OldestServed - 1, cluster: testCluster, target: "b"}, ""}, // a router of the previous release
			{handshake{format: format.OldestServed - 2, cluster: testCluster, target: "b"}, "does not support the format"},
			{handshake{format: format.OldestReleased, cluster: testCluster, target: "b"}, "does not support the format"},
			{handshake{format: format.OldestServed, cluster: testCluster, target: "b", sender: "a.1"}, ""},
			{handshake{format: format.OldestServed - 1, cluster: testCluster, target: "b", sender: "a.1"}, "does not support the format"},
			{handshake{format: format.OldestServed - 1, purpose: PurposeSnapshot, cluster: testCluster, target: "b", sender: "a.1"}, "does not support the format"},
			{handshake{format: format.Newest + 1, cluster: testCluster, target: "b"}, "does not support the format"},
			{handshake{cluster: testCluster, target: "b", sender: "a.1"}, ""},
			{handshake{cluster: strings.Repeat("b2", clusterIDLen), target: "b"}, "another cluster"},
			{handshake{cluster: testCluster, target: "c"}, "a different node responds"},
			{handshake{cluster: testCluster, target: "b.2"}, "a different node responds"},
		}
		for _, tt := range tests {
			if tt.g.format == 0 {
				tt.g.format = format.Newest
			}
			c := dialTo(t, n, "b")
			_, err := clientHandshake(c, tt.g, time.Now().Add(time.Second))
			if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("handshake %+v returned %v, want error text %q", tt.g, err, tt.want)
			}
			check(t, c.Close())
		}
	})
}

func TestHandshakeFixtures(t *testing.T) {
	want := handshake{format: format.Newest, purpose: PurposeSnapshot, shard: 3, cluster: testCluster, target: "n1.12345678", sender: "n2"}
	write := func() []byte {
		b, err := want.encode()
		check(t, err)
		return b
	}
	formattest.ForEachVersionFixture(t, "greeting", write, func(t *testing.T, written format.Version, b []byte) {
		want.format = written
		if got, err := readHandshake(bytes.NewReader(b[len(Magic):])); err != nil || got != want {
			t.Errorf("readHandshake returned %+v, %v, want %+v", got, err, want)
		}
	})
}

// dialTo opens a raw connection to addr, without a handshake.
func dialTo(t *testing.T, n *memnet.Network, addr string) net.Conn {
	t.Helper()
	c, err := n.Host("stranger").Dial(context.Background(), "", addr)
	check(t, err)
	return c
}

func FuzzHandshake(f *testing.F) {
	good, _ := handshake{shard: 3, cluster: testCluster, target: "n1.12345678", sender: "n2"}.encode()
	f.Add(good)
	f.Add(good[:20])
	f.Fuzz(func(t *testing.T, b []byte) {
		if !bytes.HasPrefix(b, []byte(Magic)) {
			return
		}
		var g handshake
		var err error
		// A handshake has two names of at most 255 bytes.
		fuzzing.CheckAllocationBound(t, b, 0, 32<<10, func() { g, err = readHandshake(bytes.NewReader(b[len(Magic):])) })
		if err != nil {
			return
		}
		again, err := g.encode()
		check(t, err)
		if back, err := readHandshake(bytes.NewReader(again[len(Magic):])); err != nil || back != g {
			t.Fatalf("a round trip of %+v returned %+v, %v, want the same handshake", g, back, err)
		}
	})
}

// The part of a node's name after the dot identifies its incarnation. A dialer may omit it, but a wrong one must be
// rejected.
func TestHandshakeChecksIncarnation(t *testing.T) {
	e := New(Config{Cluster: testCluster, Self: "b.2", NewestFormat: format.Newest})
	defer e.Close()
	for target, want := range map[string]handshakeReply{"b": replyAccepted, "b.2": replyAccepted, "b.1": replyWrongNode, "": replyWrongNode} {
		if got := e.validateHandshake(nil, handshake{format: format.Newest, cluster: testCluster, target: target}); got != want {
			t.Errorf("target %q got reply %d, want %d", target, got, want)
		}
	}
}
