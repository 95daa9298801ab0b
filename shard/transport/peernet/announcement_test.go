package peernet

import (
	"bytes"
	"testing"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
)

// TestShortReadsAreAnnounced connects as a router of the previous release, which expects exactly this first frame.
// It also pins the number of the kind, which depends on a reserved one.
func TestShortReadsAreAnnounced(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		b := openNode(t, n, "b")
		defer b.shutdown()
		b.Handle(KindShortRead, func(Request) error { return nil })
		c := dialTo(t, n, "b")
		_, err := clientHandshake(c, handshake{format: format.OldestReleased, cluster: testCluster, target: "b"}, time.Now().Add(time.Second))
		check(t, err)
		header, body, _, err := NewReader(c).Next()
		if want := []byte{15}; err != nil || header.Kind != KindResponse || header.CallID != 0 || !bytes.Equal(body, want) {
			t.Errorf("the first frame is %+v with the body %v and the error %v, want a response to call 0 with %v", header, body, err, want)
		}
		check(t, c.Close())
	})
}

func TestAnnouncementIsIgnored(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, b *testNode) {
			b.Handle(KindShortRead, func(Request) error { return nil })
			a.send("b", kindEcho, "x", time.Minute, 0).expect(t, "x")
		})
	})
}
