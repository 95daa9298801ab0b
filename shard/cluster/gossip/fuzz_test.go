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

// Memory limits for facts and greetings, which are short. Up to 10 KiB were measured, most
// of it once per type.
const shortPerByte, shortOverhead = 16, 32 << 10

// FuzzMeta: facts are rejected, or equal after encoding and decoding.
func FuzzMeta(f *testing.F) {
	f.Add([]byte(`{"i":"a","r":"node","n":"x","f":"3 shards","p":"h:1","z":"z","d":true}`))
	f.Add([]byte(`{"i":""}`))
	f.Add([]byte(`[]`))
	f.Add([]byte(strings.Repeat("[", 2*MaxFacts)))
	f.Fuzz(func(t *testing.T, b []byte) {
		var memberMeta Facts
		var err error
		fuzzing.InProportion(t, b, shortPerByte, shortOverhead, func() { memberMeta, err = decodeMeta(b) })
		if err != nil {
			return
		}
		again, err := memberMeta.encode()
		if err != nil {
			return // a text can take more room with its escapes
		}
		if got, err := decodeMeta(again); err != nil || got != memberMeta {
			t.Errorf("%+v became %+v, %v", memberMeta, got, err)
		}
	})
}

// FuzzHandshake: a greeting must not exceed its limit.
func FuzzHandshake(f *testing.F) {
	f.Add([]byte("\x00\x02{}"))
	f.Add([]byte("\xff\xff{}"))
	f.Add([]byte{0, 20, '{'})
	f.Fuzz(func(t *testing.T, b []byte) {
		var h handshakeMessage
		var err error
		fuzzing.InProportion(t, b, shortPerByte, shortOverhead, func() { h, err = readHandshake(bytes.NewReader(b)) })
		if err != nil {
			return
		}
		var out bytes.Buffer
		if err := writeHandshake(&out, h); err != nil {
			return
		}
		if _, err := readHandshake(&out); err != nil {
			t.Errorf("%+v can't be read again: %v", h, err)
		}
	})
}

// newOfflineMember is a member without a port, for tests that call its methods.
func newOfflineMember() *Membership {
	m := &Membership{cfg: nodeConfig("a"), viewChanged: make(chan struct{})}
	m.view.Store(new(View))
	m.metrics = newMetrics(nil, m.View)
	m.queue.RetransmitMult, m.queue.NumNodes = retransmitMultiplier, func() int { return len(m.cfg.knownNodes()) }
	return m
}

// Memory limits for claims: an empty one is three bytes, and becomes a struct in a growing
// list; new ones are encoded and queued. That took 38 bytes per byte.
const claimsPerByte, claimsOverhead = 128, 64 << 10

// FuzzClaims: claims are rejected, or another member that gets them from this one knows the
// same.
func FuzzClaims(f *testing.F) {
	f.Add([]byte(`[{"s":1,"t":7,"n":"a"},{"s":1,"t":8,"n":"b"},{"s":65535,"t":18446744073709551615,"n":"<\u2028"}]`))
	f.Add([]byte(`[{"s":65536}]`))
	f.Add([]byte(`null`))
	f.Add([]byte("[" + strings.Repeat("{},", maxClaims-1) + "{}]"))
	all := make([]Claim, maxClaims)
	for i := range all {
		all[i] = Claim{Shard: uint16(i), Term: 1}
	}
	f.Add(encodeClaims(all))
	f.Add([]byte("[" + strings.Repeat("{},", 5*maxClaims) + "{}]"))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, other := newOfflineMember(), newOfflineMember()
		fuzzing.InProportion(t, b, claimsPerByte, claimsOverhead, func() { (*delegate)(m).NotifyMsg(b) })
		leaders := m.View().Leaders
		if !slices.IsSortedFunc(leaders, func(a, b Claim) int { return int(a.Shard) - int(b.Shard) }) || len(leaders) > maxClaims {
			t.Errorf("%q: %+v", b, leaders)
		}
		(*delegate)(other).MergeRemoteState((*delegate)(m).LocalState(false), false)
		if got := other.View().Leaders; len(got) != len(leaders) || len(got) > 0 && !reflect.DeepEqual(got, leaders) {
			t.Errorf("%+v is heard as %+v", leaders, got)
		}
	})
}

// FuzzMember: a member is rejected, or in the view afterwards.
func FuzzMember(f *testing.F) {
	f.Add("node/b@zik0zj", []byte(`{"i":"b","r":"node","n":"inc-b","f":"3 shards","p":"b:8402"}`))
	f.Add("router/r@-1", []byte(`{"i":"r","r":"router","l":true}`))
	f.Add("@", []byte(`{"i":"b","r":"node","n":"inc-c"}`))
	f.Fuzz(func(t *testing.T, name string, meta []byte) {
		m := newOfflineMember()
		d, n := (*delegate)(m), &memberlist.Node{Name: name, Addr: net.IPv4(127, 0, 0, 1), Port: 8403, Meta: meta}
		var err error
		fuzzing.InProportion(t, slices.Concat([]byte(name), meta), shortPerByte, shortOverhead, func() {
			if err = d.NotifyAlive(n); err == nil {
				d.NotifyJoin(n)
			}
		})
		if err != nil {
			return
		}
		members := m.View().Members
		if len(members) != 1 || members[0].State != Alive || members[0].name != name {
			t.Fatalf("%q with %q is known as %+v", name, meta, members)
		}
		d.NotifyLeave(n)
		if now, ok := m.View().Member(members[0].Role, members[0].ID); !ok || now.State == Alive {
			t.Errorf("%q has left: %+v", name, now)
		}
	})
}

// Memory limits for keys: a file is copied, split and decoded; an empty line is one byte,
// and becomes a string of sixteen. That took 20 bytes per byte.
const keysPerByte, keysOverhead = 64, 32 << 10

// FuzzKeys: a key file gives an error that reveals no key, or keys that are equal when
// written and read again.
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
		fuzzing.InProportion(t, content, keysPerByte, keysOverhead, func() { keys, err = parseKeys(content) })
		if err != nil {
			return
		}
		path := filepath.Join(t.TempDir(), "keys")
		if err := keys.Write(path); err != nil {
			t.Fatal(err)
		}
		again, err := ReadKeys(path)
		if err != nil || !reflect.DeepEqual(again.All(), keys.All()) {
			t.Fatalf("%q is read as %x, and written and read again as %+v (%v)", content, keys.All(), again, err)
		}
		checkReload(t, path, keys)
	})
}

// checkReload lets a member with another key reload its keys from a file.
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
		t.Errorf("took over %x, want %x", old.All(), want.All())
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if changed, err := old.Reload(path); changed || err == nil || len(old.All()) != len(want.All()) {
		t.Errorf("without its file it has %x (%v)", old.All(), err)
	}
}
