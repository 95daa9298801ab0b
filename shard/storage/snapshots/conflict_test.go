package snapshots

import (
	"bytes"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
)

// A log is emptied when it is another history than the newest snapshot, or when it ends before
// it and so can't be continued. One that agrees stays.
func TestLogIsMadeToFit(t *testing.T) {
	tests := map[string]struct {
		first, last uint64 // of the log, whose entries are of term 1
		snapshot    Last
		left        uint64 // entries
		damaged     bool
	}{
		"the same history":           {1, 9, Last{5, 1}, 9, false},
		"it goes on":                 {6, 9, Last{5, 1}, 4, false},
		"another history":            {1, 9, Last{5, 2}, 0, false},
		"another one that ends here": {1, 5, Last{5, 2}, 0, false},
		"it ends before":             {1, 4, Last{5, 1}, 0, false},
		"it is empty":                {0, 0, Last{5, 1}, 0, false},
		"entries are missing":        {7, 9, Last{5, 1}, 3, true},
		"no snapshot":                {1, 9, Last{}, 9, false},
		"no snapshot and no start":   {2, 9, Last{}, 8, true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if tt.snapshot != (Last{}) {
				write(t, open(t, dir), tt.snapshot)
			}
			cfg := config(dir)
			for i := tt.first; i > 0 && i <= tt.last; i++ {
				check(t, cfg.Log.StoreLog(&raft.Log{Index: i, Term: 1}))
			}
			if _, err := Open(cfg); (err != nil) != tt.damaged {
				t.Errorf("opened: %v", err)
			}
			left := uint64(0)
			for i := tt.first; i > 0 && i <= tt.last; i++ {
				if cfg.Log.GetLog(i, new(raft.Log)) == nil {
					left++
				}
			}
			if left != tt.left {
				t.Errorf("%d entries are left", left)
			}
		})
	}
}

// Hazard: a follower that has another entry at the end of a snapshot that it is sent keeps it,
// and refuses whatever follows (hashicorp/raft issue 697). If this fails, the library has learned
// to cut its log, and exitOnLogConflict may go.
func TestRaftKeepsAnotherHistory(t *testing.T) {
	for name, conflict := range map[string]bool{"another entry": true, "no entry": false} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) { install(t, conflict) })
		})
	}
}

// install sends a follower a snapshot that ends with entry 2, and entry 3.
func install(t *testing.T, conflict bool) {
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
	state := []byte{0x90} // no entries, as the test's state machine writes them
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
		t.Errorf("the snapshot was taken: %v, and what follows it: %v", installed.Success, appended.Success)
	}
}
