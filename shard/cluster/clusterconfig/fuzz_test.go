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

// twoNodeConfig returns the configuration of node a in a cluster of a and b.
func twoNodeConfig() Config {
	return Config{NodeID: "a", InitialPeers: []Peer{{"a", "h:1"}, {"b", "h:2"}}, Shards: 16, Retention: time.Hour, NewestFormat: format.Newest}
}

// sampleCluster returns the cluster that a and b form.
func sampleCluster() *Cluster {
	return newCluster(twoNodeConfig(), []Member{
		{ID: "a", Incarnation: strings.Repeat("0a", incarnationBytes), Address: "h:1"},
		{ID: "b", Incarnation: strings.Repeat("0b", incarnationBytes), Address: "h:2"},
	})
}

// TestInvalidClusterFileIsRejected checks that invalid fields are rejected even if the cluster ID matches the
// members.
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
		c.ID, c.HashSecret = hashMembers(clusterIDHashPrefix, c.Members), hashMembers(secretHashPrefix, c.Members)
		if err := c.validate("it"); err == nil || !strings.Contains(err.Error(), "corrupt") {
			t.Errorf("%s: validate returned %v, want an error about corruption", name, err)
		}
	}
}

// These constants limit the memory for reading a file. It is copied once without its checksum, and an empty member
// of three bytes becomes a struct in a growing slice. The measured worst case is 66 bytes per input byte.
const filePerByte, fileOverhead = 144, 64 << 10

// FuzzClusterFile reads arbitrary data as cluster.json. An accepted configuration must be usable, and must survive
// being written and read again.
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
		fuzzing.CheckAllocationBound(t, data, filePerByte, fileOverhead, func() {
			if _, err = readJSON(path, &c); err == nil {
				err = c.validate(path)
			}
		})
		if err != nil {
			return
		}
		_ = c.checkIdentity("a", strings.Repeat("0c", incarnationBytes)) // An error is allowed.
		c.Peers([]Peer{{"a", "h:9"}})
		_, _ = c.ApplyChange(Change{Op: Remove, Node: c.Members[0].ID}) // An error is allowed.
		check(t, writeJSON(path, c))
		var again Cluster
		if _, err := readJSON(path, &again); err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("got %+v (%v), want %+v", again, err, c)
		}
	})
}

// FuzzIdentityFile reads arbitrary data as node.json. A rejected file must stay unchanged.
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
		fuzzing.CheckAllocationBound(t, data, filePerByte, fileOverhead, func() {
			_, _, _ = Inspect(dir) // An error is allowed.
			d, err = openDataDir(dir, id)
		})
		if err != nil {
			if after := readFile(t, filepath.Join(dir, nodeFile)); !bytes.Equal(after, data) {
				t.Errorf("the rejected file changed from %q to %q, want no change", data, after)
			}
			return
		}
		if !validIncarnation(d.id.Incarnation) || d.id.NodeID != id.NodeID {
			t.Errorf("openDataDir accepted %+v, want a valid incarnation and the configured node ID", d.id)
		}
		check(t, d.close())
	})
}

// These constants limit the memory for processing a hello message. An empty member or initial peer takes a few
// bytes of input and becomes a struct in a slice, and the peers also appear in an error. The measured worst case is
// 137 bytes per input byte.
const helloPerByte, helloOverhead = 512, 64 << 10

// FuzzHelloMessage processes arbitrary data as a hello request and as its response, before and after the cluster
// has formed. Any resulting cluster must be valid and include this node.
func FuzzHelloMessage(f *testing.F) {
	cfg, formed := twoNodeConfig(), sampleCluster()
	self, other := formed.Members[0], formed.Members[1]
	introduce := func(change func(*response)) {
		in := response{helloMessage: helloMessage{Member: other, Settings: cfg.sharedSettings(), ClusterID: formed.ID}}
		change(&in)
		b, err := peerhttp.Encode(in)
		check(f, err)
		f.Add(b)
	}
	introduce(func(*response) {})
	introduce(func(in *response) { in.Cluster, in.HasCluster = formed, true })
	introduce(func(in *response) { in.Cluster = &Cluster{Shards: -1, Members: formed.Members} })
	introduce(func(in *response) { in.Incarnation, in.Settings = "0b", sharedSettings{} })
	introduce(func(in *response) { in.Settings.InitialPeers = make([]Peer, 5000) })
	f.Add([]byte(`{"Cluster":{"members":[` + repeatJSONItem("{}") + `]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		asked := newClusterFormation(cfg, self, nil)
		asking := newClusterFormation(cfg, self, nil)
		member := newClusterFormation(cfg, self, formed)
		fuzzing.CheckAllocationBound(t, data, helloPerByte, helloOverhead, func() {
			var in response
			if peerhttp.Decode(data, &in) != nil {
				return
			}
			// Errors are allowed.
			_, _ = asked.handleHello(t.Context(), in.helloMessage)
			_ = asking.processHelloResponse(cfg.InitialPeers[1], &in)
			_, _ = member.handleHello(t.Context(), in.helloMessage)
			_ = checkPeerCluster(formed.ID, other.ID, &in)
		})
		for _, a := range []*clusterFormation{asked, asking, member} {
			checkBootstrap(t, a)
		}
	})
}

// repeatJSONItem returns a long list of JSON items, to provoke large allocations.
func repeatJSONItem(item string) string { return strings.Repeat(item+",", 5000) + item }

// checkBootstrap checks the invariants of a bootstrap, and that its configuration can be sent to other nodes.
func checkBootstrap(t *testing.T, a *clusterFormation) {
	t.Helper()
	for id := range a.seenMembers {
		if _, ok := a.cfg.initialAddress(id); !ok {
			t.Errorf("the bootstrap recorded node %q, want only initial nodes", id)
		}
	}
	c := a.cluster
	if c != nil && errors.Join(c.validate("it"), c.checkIdentity(a.self.ID, a.self.Incarnation), c.checkMatchesNodeConfig(a.cfg)) != nil {
		t.Errorf("the bootstrap formed %+v, want a valid cluster that includes this node", c)
	}
	in, err := a.handleClusterRequest(t.Context(), clusterRequest{})
	if (err == nil) != (c != nil) {
		t.Fatalf("for cluster %+v, the response is %v with error %v, want an error only without a cluster", c, in, err)
	}
	if c == nil {
		return
	}
	var decoded response
	b, err := peerhttp.Encode(in)
	check(t, errors.Join(err, peerhttp.Decode(b, &decoded)))
	if !reflect.DeepEqual(decoded.Cluster, c) {
		t.Errorf("%+v was decoded as %+v, want the same configuration", c, decoded.Cluster)
	}
}

// FuzzLockFile opens a directory that contains only a lock file with arbitrary content. A foreign lock file must be
// rejected and stay unchanged.
func FuzzLockFile(f *testing.F) {
	f.Add([]byte("4711\n"))
	f.Add([]byte("47\x00\x00\x00"))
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
		fuzzing.CheckAllocationBound(t, content, 0, fileOverhead, func() { d, err = openDataDir(dir, identity{NodeID: "a", Shards: 1}) })
		if err != nil {
			entries, err := os.ReadDir(dir)
			check(t, err)
			if after := readFile(t, path); !bytes.Equal(after, content) || len(entries) != 1 {
				t.Errorf("the rejected lock file changed from %q to %q in %v, want no change", content, after, entries)
			}
			return
		}
		written := bytes.TrimRight(content, "\x00") // A power failure can leave zeros at the end.
		if len(content) > maxLockFileLen || len(bytes.Trim(written, "0123456789\n")) > 0 {
			t.Errorf("%q was accepted as a lock file, want only a process ID to be accepted", content)
		}
		check(t, d.close())
	})
}
