package clusterconfig

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"stockade/internal/atomicfile"
	"stockade/internal/testutil/fuzzing"
	"stockade/raftfsm/format"
	"stockade/shard/transport/peerhttp"
)

// twoNodes is what node a of two is started with.
func twoNodes() Config {
	return Config{NodeID: "a", Initial: []Peer{{"a", "h:1"}, {"b", "h:2"}}, Shards: 16, Retention: time.Hour, Newest: format.Newest}
}

// someCluster is what the two agree on.
func someCluster() *Cluster {
	return newCluster(twoNodes(), []Member{
		{ID: "a", Incarnation: strings.Repeat("0a", incarnationBytes), Address: "h:1"},
		{ID: "b", Incarnation: strings.Repeat("0b", incarnationBytes), Address: "h:2"},
	})
}

// A file whose cluster id is right for its members, and which makes no sense.
func TestClusterFileIsLookedAt(t *testing.T) {
	for name, change := range map[string]func(c *Cluster){
		"no shards":          func(c *Cluster) { c.Shards = 0 },
		"too many shards":    func(c *Cluster) { c.Shards = 1 << 40 },
		"negative shards":    func(c *Cluster) { c.Shards = -1 },
		"too many replicas":  func(c *Cluster) { c.Replicas = 8 },
		"no retention":       func(c *Cluster) { c.RetentionMS = 0 },
		"retention for ever": func(c *Cluster) { c.RetentionMS = 9223372036855 },
		"short incarnation":  func(c *Cluster) { c.Members[0].Incarnation = "0a" },
		"a strange host":     func(c *Cluster) { c.Hosts[3] = []string{"a", "c"} },
		"a host twice":       func(c *Cluster) { c.Hosts[3] = []string{"a", "a"} },
		"an odd token":       func(c *Cluster) { c.Tokens = []Token{{Name: "a"}} },
		"a token twice":      func(c *Cluster) { c.Tokens = []Token{someToken("a"), someToken("a")} },
		"odd id":             func(c *Cluster) { c.Members[0].ID = "a/b" },
	} {
		c := someCluster()
		check(t, c.check("it"))
		change(c)
		c.ID, c.HashSecret = hashMembers(idPurpose, c.Members), hashMembers(secretPurpose, c.Members)
		if err := c.check("it"); err == nil || !strings.Contains(err.Error(), "corrupt") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The most that reading a small file may take: its text and a copy without its checksum, and
// a member of nothing is three bytes, and a struct in a list that grows. That took 66 bytes
// for each.
const filePerByte, fileAlways = 144, 64 << 10

// FuzzClusterFile reads what claims to be a cluster's file, from the disk or from
// another node. What is taken can be used and written again.
func FuzzClusterFile(f *testing.F) {
	good, err := json.MarshalIndent(someCluster(), "", "  ")
	check(f, err)
	f.Add(good)
	f.Add(bytes.Replace(good, []byte(`"shards": 16`), []byte(`"shards": 99999999999`), 1))
	f.Add([]byte("{\n" + `"format":1,"members":[{}]}`))
	f.Add([]byte("{\n" + `"members":[` + strings.Repeat("{},", 5000) + `{}]}`))
	f.Add([]byte("{\n" + `"tokens":[` + strings.Repeat("{},", 5000) + `{}]}`))
	f.Add(seal([]byte("{\n  \"format\": 1\n}\n")))
	f.Fuzz(func(t *testing.T, data []byte) {
		path := filepath.Join(t.TempDir(), clusterFile)
		check(t, os.WriteFile(path, seal(data), atomicfile.FileMode))
		var c Cluster
		var err error
		fuzzing.InProportion(t, data, filePerByte, fileAlways, func() {
			if _, err = readJSON(path, &c); err == nil {
				err = c.check(path)
			}
		})
		if err != nil {
			return
		}
		_ = c.admits("a", strings.Repeat("0c", incarnationBytes)) // it may refuse
		c.Peers([]Peer{{"a", "h:9"}})
		_, _ = c.Changed(Change{Op: Remove, Node: c.Members[0].ID}) // it may refuse
		check(t, writeJSON(path, c))
		var again Cluster
		if _, err := readJSON(path, &again); err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("got %+v (%v), want %+v", again, err, c)
		}
	})
}

// FuzzIdentityFile reads what claims to be a node's file.
func FuzzIdentityFile(f *testing.F) {
	id := identity{
		Format: dataFormat, NodeID: "a", Shards: 2,
		Incarnation: strings.Repeat("0a", incarnationBytes), Created: time.Unix(1, 0).UTC(),
	}
	good, err := json.MarshalIndent(id, "", "  ")
	check(f, err)
	f.Add(good)
	f.Add(bytes.Replace(good, []byte("0a0a"), nil, 1))
	f.Fuzz(func(t *testing.T, data []byte) {
		data, dir := seal(data), t.TempDir()
		check(t, os.WriteFile(filepath.Join(dir, nodeFile), data, atomicfile.FileMode))
		var d *dataDir
		var err error
		fuzzing.InProportion(t, data, filePerByte, fileAlways, func() {
			_, _, _ = Inspect(dir) // it may refuse
			d, err = openDataDir(dir, id)
		})
		if err != nil {
			if after := readFile(t, filepath.Join(dir, nodeFile)); !bytes.Equal(after, data) {
				t.Errorf("%q was changed into %q", data, after)
			}
			return
		}
		if !validIncarnation(d.id.Incarnation) || d.id.NodeID != id.NodeID {
			t.Errorf("took %+v", d.id)
		}
		check(t, d.close())
	})
}

// The most that an introduction may take. A member of nothing in a cluster's file is three
// bytes, and one in a fingerprint two; both are structs in lists, and the latter is told
// of in an error. That took 137 bytes for each.
const helloPerByte, helloAlways = 512, 64 << 10

// FuzzIntroduction takes what claims to be another node's introduction, as a question and
// as an answer, before this node's cluster has formed and after. A cluster that forms by
// it is one, and this node's.
func FuzzIntroduction(f *testing.F) {
	cfg, formed := twoNodes(), someCluster()
	self, other := formed.Members[0], formed.Members[1]
	introduce := func(change func(*reply)) {
		in := reply{introduction: introduction{Member: other, Settings: cfg.settings(), View: formed.ID}}
		change(&in)
		b, err := peerhttp.Encode(in)
		check(f, err)
		f.Add(b)
	}
	introduce(func(*reply) {})
	introduce(func(in *reply) { in.Cluster, in.Formed = formed, true })
	introduce(func(in *reply) { in.Cluster = &Cluster{Shards: -1, Members: formed.Members} })
	introduce(func(in *reply) { in.Incarnation, in.Settings = "0b", settings{} })
	introduce(func(in *reply) { in.Settings.Initial = make([]Peer, 5000) })
	f.Add([]byte(`{"Cluster":{"members":[` + many("{}") + `]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		asked, asking, member := newAgreement(cfg, self, nil), newAgreement(cfg, self, nil), newAgreement(cfg, self, formed)
		fuzzing.InProportion(t, data, helloPerByte, helloAlways, func() {
			var in reply
			if peerhttp.Decode(data, &in) != nil {
				return
			}
			// Each may refuse it.
			_, _ = asked.hello(t.Context(), in.introduction)
			_ = asking.take(cfg.Initial[1], &in)
			_, _ = member.hello(t.Context(), in.introduction)
			_ = sameCluster(formed.ID, other.ID, &in)
		})
		for _, a := range []*agreement{asked, asking, member} {
			checkAgreement(t, a)
		}
	})
}

// many repeats an item of a document, for what takes more memory than it is long.
func many(item string) string { return strings.Repeat(item+",", 5000) + item }

// checkAgreement checks what a node relies on, and what others can be told.
func checkAgreement(t *testing.T, a *agreement) {
	t.Helper()
	for id := range a.heard {
		if _, ok := a.cfg.address(id); !ok {
			t.Errorf("heard %q, which is not among the initial nodes", id)
		}
	}
	c := a.cluster
	if c != nil && errors.Join(c.check("it"), c.admits(a.self.ID, a.self.Incarnation), c.matches(a.cfg)) != nil {
		t.Errorf("formed %+v", c)
	}
	in, err := a.describe(t.Context(), lookUp{})
	if (err == nil) != (c != nil) {
		t.Fatalf("%+v is described as %v (%v)", c, in, err)
	}
	if c == nil {
		return
	}
	var told reply
	b, err := peerhttp.Encode(in)
	check(t, errors.Join(err, peerhttp.Decode(b, &told)))
	if !reflect.DeepEqual(told.Cluster, c) {
		t.Errorf("%+v is told as %+v", c, told.Cluster)
	}
}

// FuzzLockFile starts in a directory that has nothing but what claims to be a lock file. One
// that is not Stockade's is left as it is.
func FuzzLockFile(f *testing.F) {
	f.Add([]byte("4711\n"))
	f.Add([]byte(""))
	f.Add([]byte("somebody's"))
	f.Add([]byte("12345678901234567890123"))
	f.Add([]byte("000000000000000000000 and somebody's text"))
	f.Fuzz(func(t *testing.T, content []byte) {
		dir := t.TempDir()
		path := filepath.Join(dir, lockFile)
		check(t, os.WriteFile(path, content, atomicfile.FileMode))
		var d *dataDir
		var err error
		fuzzing.InProportion(t, content, 0, fileAlways, func() { d, err = openDataDir(dir, identity{NodeID: "a", Shards: 1}) })
		if err != nil {
			entries, err := os.ReadDir(dir)
			check(t, err)
			if after := readFile(t, path); !bytes.Equal(after, content) || len(entries) != 1 {
				t.Errorf("%q was changed into %q, beside %v", content, after, entries)
			}
			return
		}
		if len(content) > maxHolderLen || len(bytes.Trim(content, "0123456789\n")) > 0 {
			t.Errorf("%q was taken for a lock file", content)
		}
		check(t, d.close())
	})
}
