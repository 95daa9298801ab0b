package snapshots

import (
	"bytes"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
)

// Open empties a log that conflicts with the newest snapshot or ends before it, and keeps a consistent log.
func TestLogIsReconciledWithSnapshot(t *testing.T) {
	tests := map[string]struct {
		first, last uint64 // of the log, whose entries are of term 1
		snapshot    LastEntry
		left        uint64 // number of entries expected after Open
		damaged     bool
	}{
		"the log matches":              {1, 9, LastEntry{5, 1}, 9, false},
		"the log follows the snapshot": {6, 9, LastEntry{5, 1}, 4, false},
		"the log conflicts":            {1, 9, LastEntry{5, 2}, 0, false},
		"the last entry conflicts":     {1, 5, LastEntry{5, 2}, 0, false},
		"the log ends too early":       {1, 4, LastEntry{5, 1}, 0, false},
		"the log is empty":             {0, 0, LastEntry{5, 1}, 0, false},
		"entries are missing":          {7, 9, LastEntry{5, 1}, 3, true},
		"no snapshot":                  {1, 9, LastEntry{}, 9, false},
		"no snapshot and no start":     {2, 9, LastEntry{}, 8, true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if tt.snapshot != (LastEntry{}) {
				writeSnapshot(t, openStore(t, dir), tt.snapshot)
			}
			cfg := testConfig(dir)
			for i := tt.first; i > 0 && i <= tt.last; i++ {
				check(t, cfg.Log.StoreLog(&raft.Log{Index: i, Term: 1}))
			}
			if _, err := Open(cfg); (err != nil) != tt.damaged {
				t.Errorf("Open returned %v, want an error = %v", err, tt.damaged)
			}
			left := uint64(0)
			for i := tt.first; i > 0 && i <= tt.last; i++ {
				if cfg.Log.GetLog(i, new(raft.Log)) == nil {
					left++
				}
			}
			if left != tt.left {
				t.Errorf("%d entries are left, want %d", left, tt.left)
			}
		})
	}
}

// This test documents a hazard in the library. A follower whose log conflicts with a received snapshot keeps the
// conflicting entry, and rejects all later entries (hashicorp/raft issue 697). If the test fails, the library has
// been fixed, and exitOnLogConflict can be removed.
func TestRaftKeepsConflictingEntries(t *testing.T) {
	for name, conflict := range map[string]bool{"another entry": true, "no entry": false} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) { installSnapshotAndAppend(t, conflict) })
		})
	}
}

// installSnapshotAndAppend sends a follower a snapshot that ends with entry 2, followed by entry 3.
func installSnapshotAndAppend(t *testing.T, conflict bool) {
	leader, net := raft.NewInmemTransport("a")
	follower, trans := raft.NewInmemTransport("b")
	net.Connect(follower, trans)
	servers := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: leader}, {ID: "b", Address: follower}}}
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "b", hclog.NewNullLogger()
	log, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	check(t, raft.BootstrapCluster(conf, log, log, snapshots, trans, servers))
	if conflict {
		check(t, log.StoreLog(&raft.Log{Index: 2, Term: 1, Data: []byte("never committed")}))
	}
	b, err := raft.NewRaft(conf, &raft.MockFSM{}, log, log, snapshots, trans)
	check(t, err)
	defer func() { check(t, b.Shutdown().Error()) }()

	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte(leader)}
	state := []byte{0x90} // an empty list in the encoding of raft.MockFSM
	var installed raft.InstallSnapshotResponse
	check(t, net.InstallSnapshot("b", follower, &raft.InstallSnapshotRequest{
		RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: 2, LastLogIndex: 2, LastLogTerm: 2,
		Configuration: raft.EncodeConfiguration(servers), ConfigurationIndex: 1, Size: int64(len(state)),
	}, &installed, bytes.NewReader(state)))
	var appended raft.AppendEntriesResponse
	check(t, net.AppendEntries("b", follower, &raft.AppendEntriesRequest{
		RPCHeader: header, Term: 2, PrevLogEntry: 2, PrevLogTerm: 2, Entries: []*raft.Log{{Index: 3, Term: 2}},
	}, &appended))
	if !installed.Success || appended.Success == conflict {
		t.Errorf("snapshot accepted = %v and entry accepted = %v, want true and %v", installed.Success, appended.Success, !conflict)
	}
}
