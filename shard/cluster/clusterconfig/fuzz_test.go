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

// twoNodeConfig is what node a of two is started with.
func twoNodeConfig() Config {
	return Config{NodeID: "a", Initial: []Peer{{"a", "h:1"}, {"b", "h:2"}}, Shards: 16, Retention: time.Hour, Newest: format.Newest}
}

// sampleCluster is what the two agree on.
func sampleCluster() *Cluster {
	return newCluster(twoNodeConfig(), []Member{
		{ID: "a", Incarnation: strings.Repeat("0a", incarnationBytes), Address: "h:1"},
		{ID: "b", Incarnation: strings.Repeat("0b", incarnationBytes), Address: "h:2"},
	})
}

// A file whose cluster id is right for its members, and which makes no sense.
func TestInvalidClusterFileIsRejected(t *testing.T) {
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
		"a token twice":      func(c *Cluster) { c.Tokens = []Token{sampleToken("a"), sampleToken("a")} },
		"odd id":             func(c *Cluster) { c.Members[0].ID = "a/b" },
	} {
		c := sampleCluster()
		check(t, c.validate("it"))
		change(c)
		c.ID, c.HashSecret = hashMembers(idPurpose, c.Members), hashMembers(secretPurpose, c.Members)
		if err := c.validate("it"); err == nil || !strings.Contains(err.Error(), "corrupt") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The most that reading a small file may take: its text and a copy without its checksum, and
// a member of nothing is three bytes, and a struct in a list that grows. That took 66 bytes
// for each.
const filePerByte, fileOverhead = 144, 64 << 10

// FuzzClusterFile reads what claims to be a cluster's file, from the disk or from
// another node. What is taken can be used and written again.
func FuzzClusterFile(f *testing.F) {
	good, err := json.MarshalIndent(sampleCluster(), "", "  ")
	check(f, err)
	f.Add(good)
	f.Add(bytes.Replace(good, []byte(`"shards": 16`), []byte(`"shards": 99999999999`), 1))
	f.Add([]byte("{\n" + `"format":1,"members":[{}]}`))
	f.Add([]byte("{\n" + `"members":[` + strings.Repeat("{},", 5000) + `{}]}`))
	f.Add([]byte("{\n" + `"tokens":[` + strings.Repeat("{},", 5000) + `{}]}`))
	f.Add(addChecksum([]byte("{\n  \"format\": 1\n}\n")))
	f.Fuzz(func(t *testing.T, data []byte) {
		path := filepath.Join(t.TempDir(), clusterFile)
		check(t, os.WriteFile(path, addChecksum(data), atomicfile.FileMode))
		var c Cluster
		var err error
		fuzzing.InProportion(t, data, filePerByte, fileOverhead, func() {
			if _, err = readJSON(path, &c); err == nil {
				err = c.validate(path)
			}
		})
		if err != nil {
			return
		}
		_ = c.checkIdentity("a", strings.Repeat("0c", incarnationBytes)) // it may refuse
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
		Format: identityFormat, NodeID: "a", Shards: 2,
		Incarnation: strings.Repeat("0a", incarnationBytes), Created: time.Unix(1, 0).UTC(),
	}
	good, err := json.MarshalIndent(id, "", "  ")
	check(f, err)
	f.Add(good)
	f.Add(bytes.Replace(good, []byte("0a0a"), nil, 1))
	f.Fuzz(func(t *testing.T, data []byte) {
		data, dir := addChecksum(data), t.TempDir()
		check(t, os.WriteFile(filepath.Join(dir, nodeFile), data, atomicfile.FileMode))
		var d *dataDir
		var err error
		fuzzing.InProportion(t, data, filePerByte, fileOverhead, func() {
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
const helloPerByte, helloOverhead = 512, 64 << 10

// FuzzHelloMessage takes what claims to be another node's introduction, as a question and
// as an answer, before this node's cluster has formed and after. A cluster that forms by
// it is one, and this node's.
func FuzzHelloMessage(f *testing.F) {
	cfg, formed := twoNodeConfig(), sampleCluster()
	self, other := formed.Members[0], formed.Members[1]
	introduce := func(change func(*response)) {
		in := response{helloMessage: helloMessage{Member: other, Settings: cfg.sharedSettings(), View: formed.ID}}
		change(&in)
		b, err := peerhttp.Encode(in)
		check(f, err)
		f.Add(b)
	}
	introduce(func(*response) {})
	introduce(func(in *response) { in.Cluster, in.Formed = formed, true })
	introduce(func(in *response) { in.Cluster = &Cluster{Shards: -1, Members: formed.Members} })
	introduce(func(in *response) { in.Incarnation, in.Settings = "0b", sharedSettings{} })
	introduce(func(in *response) { in.Settings.Initial = make([]Peer, 5000) })
	f.Add([]byte(`{"Cluster":{"members":[` + repeatJSONItem("{}") + `]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		asked, asking, member := newBootstrap(cfg, self, nil), newBootstrap(cfg, self, nil), newBootstrap(cfg, self, formed)
		fuzzing.InProportion(t, data, helloPerByte, helloOverhead, func() {
			var in response
			if peerhttp.Decode(data, &in) != nil {
				return
			}
			// Each may refuse it.
			_, _ = asked.handleHello(t.Context(), in.helloMessage)
			_ = asking.processResponse(cfg.Initial[1], &in)
			_, _ = member.handleHello(t.Context(), in.helloMessage)
			_ = checkSameCluster(formed.ID, other.ID, &in)
		})
		for _, a := range []*bootstrap{asked, asking, member} {
			checkBootstrap(t, a)
		}
	})
}

// repeatJSONItem repeats an item of a document, for what takes more memory than it is long.
func repeatJSONItem(item string) string { return strings.Repeat(item+",", 5000) + item }

// checkBootstrap checks what a node relies on, and what others can be told.
func checkBootstrap(t *testing.T, a *bootstrap) {
	t.Helper()
	for id := range a.seen {
		if _, ok := a.cfg.initialAddress(id); !ok {
			t.Errorf("heard %q, which is not among the initial nodes", id)
		}
	}
	c := a.cluster
	if c != nil && errors.Join(c.validate("it"), c.checkIdentity(a.self.ID, a.self.Incarnation), c.checkMatchesConfig(a.cfg)) != nil {
		t.Errorf("formed %+v", c)
	}
	in, err := a.handleClusterRequest(t.Context(), clusterRequest{})
	if (err == nil) != (c != nil) {
		t.Fatalf("%+v is described as %v (%v)", c, in, err)
	}
	if c == nil {
		return
	}
	var decoded response
	b, err := peerhttp.Encode(in)
	check(t, errors.Join(err, peerhttp.Decode(b, &decoded)))
	if !reflect.DeepEqual(decoded.Cluster, c) {
		t.Errorf("%+v is told as %+v", c, decoded.Cluster)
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
		fuzzing.InProportion(t, content, 0, fileOverhead, func() { d, err = openDataDir(dir, identity{NodeID: "a", Shards: 1}) })
		if err != nil {
			entries, err := os.ReadDir(dir)
			check(t, err)
			if after := readFile(t, path); !bytes.Equal(after, content) || len(entries) != 1 {
				t.Errorf("%q was changed into %q, beside %v", content, after, entries)
			}
			return
		}
		if len(content) > maxLockFileLen || len(bytes.Trim(content, "0123456789\n")) > 0 {
			t.Errorf("%q was taken for a lock file", content)
		}
		check(t, d.close())
	})
}
