package gossip

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/memberlist"

	"stockade/internal/testutil/fuzzing"
)

// These constants limit the memory for decoding metadata and handshakes, which are short. The measured maximum is
// 10 KiB, most of which is allocated once per type.
const shortPerByte, shortOverhead = 16, 32 << 10

// FuzzMeta checks that metadata is either rejected or survives encoding and decoding.
func FuzzMeta(f *testing.F) {
	f.Add([]byte(`{"i":"a","r":"node","n":"x","f":"3 shards","p":"h:1","z":"z","d":true}`))
	f.Add([]byte(`{"i":""}`))
	f.Add([]byte(`[]`))
	f.Add([]byte(strings.Repeat("[", 2*MaxMetaBytes)))
	f.Fuzz(func(t *testing.T, b []byte) {
		var memberMeta Meta
		var err error
		fuzzing.CheckAllocationBound(t, b, shortPerByte, shortOverhead, func() { memberMeta, err = decodeMeta(b) })
		if err != nil {
			return
		}
		again, err := memberMeta.encode()
		if err != nil {
			return // Escaping can push the text over the size limit.
		}
		if got, err := decodeMeta(again); err != nil || got != memberMeta {
			t.Errorf("%+v was decoded as %+v with error %v, want the same metadata", memberMeta, got, err)
		}
	})
}

// FuzzHandshake checks that reading a handshake uses bounded memory, and that an accepted message can be written
// and read again.
func FuzzHandshake(f *testing.F) {
	f.Add([]byte("\x00\x02{}"))
	f.Add([]byte("\xff\xff{}"))
	f.Add([]byte{0, 20, '{'})
	f.Fuzz(func(t *testing.T, b []byte) {
		var h handshakeMessage
		var err error
		fuzzing.CheckAllocationBound(t, b, shortPerByte, shortOverhead, func() { h, err = readHandshake(bytes.NewReader(b)) })
		if err != nil {
			return
		}
		var out bytes.Buffer
		if err := writeHandshake(&out, h); err != nil {
			return
		}
		if _, err := readHandshake(&out); err != nil {
			t.Errorf("reading %+v again returned %v, want no error", h, err)
		}
	})
}

// newOfflineMember returns a member without a port, for tests that call its methods directly.
func newOfflineMember() *Membership {
	m := &Membership{cfg: nodeConfig("a"), viewChanged: make(chan struct{})}
	m.view.Store(new(View))
	m.metrics = newMetrics(nil, m.View)
	m.claimBroadcasts.RetransmitMult, m.claimBroadcasts.NumNodes = retransmitMultiplier, func() int { return len(m.cfg.knownNodes()) }
	return m
}

// These constants limit the memory for processing claims. An empty claim of three bytes becomes a struct in a
// growing slice, and new claims are also encoded and queued. The measured worst case is 38 bytes per input byte.
const claimsPerByte, claimsOverhead = 128, 64 << 10

// FuzzClaims checks that the accepted claims are sorted and bounded, and reach another member unchanged.
func FuzzClaims(f *testing.F) {
	f.Add([]byte(`[{"s":1,"t":7,"n":"a"},{"s":1,"t":8,"n":"b"},{"s":65535,"t":18446744073709551615,"n":"<\u2028"}]`))
	f.Add([]byte(`[{"s":65536}]`))
	f.Add([]byte(`null`))
	f.Add([]byte("[" + strings.Repeat("{},", maxLeaderClaims-1) + "{}]"))
	all := make([]LeaderClaim, maxLeaderClaims)
	for i := range all {
		all[i] = LeaderClaim{Shard: uint16(i), Term: 1}
	}
	f.Add(encodeClaims(all))
	f.Add([]byte("[" + strings.Repeat("{},", 5*maxLeaderClaims) + "{}]"))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, other := newOfflineMember(), newOfflineMember()
		fuzzing.CheckAllocationBound(t, b, claimsPerByte, claimsOverhead, func() { (*delegate)(m).NotifyMsg(b) })
		leaders := m.View().Leaders
		if !slices.IsSortedFunc(leaders, func(a, b LeaderClaim) int { return int(a.Shard) - int(b.Shard) }) || len(leaders) > maxLeaderClaims {
			t.Errorf("%q gave the leaders %+v, want a sorted list of at most maxClaims", b, leaders)
		}
		(*delegate)(other).MergeRemoteState((*delegate)(m).LocalState(false), false)
		if got := other.View().Leaders; len(got) != len(leaders) || len(got) > 0 && !reflect.DeepEqual(got, leaders) {
			t.Errorf("the claims %+v reached another member as %+v, want the same", leaders, got)
		}
	})
}

// FuzzMember checks that a member is either rejected or added to the view.
func FuzzMember(f *testing.F) {
	f.Add("node/b@zik0zj", []byte(`{"i":"b","r":"node","n":"inc-b","f":"3 shards","p":"b:8402"}`))
	f.Add("router/r@-1", []byte(`{"i":"r","r":"router","l":true}`))
	f.Add("@", []byte(`{"i":"b","r":"node","n":"inc-c"}`))
	f.Fuzz(func(t *testing.T, name string, meta []byte) {
		m := newOfflineMember()
		d, n := (*delegate)(m), &memberlist.Node{Name: name, Addr: net.IPv4(127, 0, 0, 1), Port: 8403, Meta: meta}
		var err error
		fuzzing.CheckAllocationBound(t, slices.Concat([]byte(name), meta), shortPerByte, shortOverhead, func() {
			if err = d.NotifyAlive(n); err == nil {
				d.NotifyJoin(n)
			}
		})
		if err != nil {
			return
		}
		members := m.View().Members
		if len(members) != 1 || members[0].State != Alive || members[0].memberlistName != name {
			t.Fatalf("after %q joined with %q, the members are %+v, want only that live member", name, meta, members)
		}
		d.NotifyLeave(n)
		if now, ok := m.View().Member(members[0].Role, members[0].ID); !ok || now.State == Alive {
			t.Errorf("after %q left, its entry is %+v, want one that is not alive", name, now)
		}
	})
}

// These constants limit the memory for parsing keys. The file is copied, split and decoded, and an empty line of
// one byte becomes a string header of 16 bytes. The measured worst case is 20 bytes per input byte.
const keysPerByte, keysOverhead = 64, 32 << 10

// FuzzKeys checks that a key file is either rejected or gives keys that survive being written and read again.
func FuzzKeys(f *testing.F) {
	const a, b = "AAAAAAAAAAAAAAAAAAAAAA==", "/////////////////////w=="
	f.Add([]byte(a + "\n"))
	f.Add([]byte("# two, and one again\n\n " + b + "\r\n" + a + "\n" + b))
	f.Add([]byte(a[:20]))
	f.Add([]byte("AAAA\rAAAAAAAAAAAAAAAAAA=="))
	f.Add(bytes.Repeat([]byte("\n"), 5000))
	f.Add([]byte(strings.Repeat("#\n"+a+"\n", 500)))
	f.Fuzz(func(t *testing.T, content []byte) {
		var keys *Keys
		var err error
		fuzzing.CheckAllocationBound(t, content, keysPerByte, keysOverhead, func() { keys, err = parseKeys(content) })
		if err != nil {
			return
		}
		path := filepath.Join(t.TempDir(), "keys")
		if err := keys.Write(path); err != nil {
			t.Fatal(err)
		}
		again, err := ReadKeys(path)
		if err != nil || !reflect.DeepEqual(again.All(), keys.All()) {
			t.Fatalf("%q gave the keys %x, and after writing them %+v (error %v), want the same", content, keys.All(), again, err)
		}
		checkReload(t, path, keys)
	})
}

// checkReload checks that Reload replaces a different key with the keys in a file, and keeps them if the file is
// missing.
func checkReload(t *testing.T, path string, want *Keys) {
	t.Helper()
	old, err := NewKeys([]byte("sixteen bytes ..")[:16])
	if err != nil {
		t.Fatal(err)
	}
	if _, err := old.Reload(path); err != nil {
		t.Fatal(err)
	}
	byBytes := func(all [][]byte) [][]byte { return slices.SortedFunc(slices.Values(all), bytes.Compare) }
	if !bytes.Equal(old.All()[0], want.All()[0]) || !reflect.DeepEqual(byBytes(old.All()), byBytes(want.All())) {
		t.Errorf("Reload gave the keys %x, want %x", old.All(), want.All())
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if changed, err := old.Reload(path); changed || err == nil || len(old.All()) != len(want.All()) {
		t.Errorf("Reload of a missing file gave the keys %x and error %v, want an error and no change", old.All(), err)
	}
}
