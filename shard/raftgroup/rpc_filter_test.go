package raftgroup

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
)

// fakeLogState is a logState with fixed values.
type fakeLogState struct {
	term, applied, first uint64
	contained            uint64 // The only index for which containsEntry returns true.
}

func (p fakeLogState) currentTerm() uint64                           { return p.term }
func (p fakeLogState) appliedIndex() uint64                          { return p.applied }
func (p fakeLogState) firstIndex() uint64                            { return p.first }
func (p fakeLogState) waitSynced() error                             { return nil }
func (p fakeLogState) waitVoteSynced()                               {}
func (p fakeLogState) extendEntries(entries []*raft.Log) []*raft.Log { return entries }
func (p fakeLogState) containsEntry(index, _ uint64) bool {
	return p.contained > 0 && index == p.contained
}
func (p fakeLogState) failIfEntryConflicts(uint64, uint64) bool { return false }
func (p fakeLogState) failIfTermsDiverge(raftfsm.LogTerms) bool { return false }

// TestOnlySharedEntriesAreCommitted covers the hazard that Raft's follower commits all its entries up to the
// leader's commit index. A former leader may have uncommitted entries at the end of its log, and may receive a
// request that ends before them. The filter must limit the commit index to the end of the request.
func TestOnlySharedEntriesAreCommitted(t *testing.T) {
	tests := map[string]struct {
		past logState
		want []string
	}{
		"with the filter": {fakeLogState{term: 1}, []string{"shared"}},
		// If this case fails, the library has fixed the problem.
		"without": {nil, []string{"shared", "of nobody else"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				from, to := newTransportPair(t, tt.past)
				fsm := &raft.MockFSM{}
				old := openOldLeader(t, to, fsm)
				defer func() { must(t, old.Shutdown().Error()) }()
				req := appendRequest(2, 3)
				var resp raft.AppendEntriesResponse
				if err := from.AppendEntries("b.00000000", "b.00000000", req, &resp); err != nil || !resp.Success {
					t.Fatalf("AppendEntries returned %+v and error %v, want success", resp, err)
				}
				synctest.Wait()
				var got []string
				for _, data := range fsm.Logs() {
					got = append(got, string(data))
				}
				if !slices.Equal(got, tt.want) {
					t.Errorf("applied %q, want %q", got, tt.want)
				}
			})
		})
	}
}

// appendRequest returns a request without entries from server a, the leader of term 2.
func appendRequest(previous, commit uint64) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("a.00000000"), Addr: []byte("a.00000000")},
		Term:      2, PrevLogEntry: previous, PrevLogTerm: 1, LeaderCommitIndex: commit,
	}
}

// openOldLeader starts a replica that was the leader of term 1. It replicated entry 2, but not entry 3.
func openOldLeader(t *testing.T, trans raft.Transport, fsm raft.FSM) *raft.Raft {
	t.Helper()
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	must(t, raft.BootstrapCluster(oldLeaderConfig(t), store, store, snapshots, trans, threeServers()))
	must(t, store.StoreLogs([]*raft.Log{
		{Index: 2, Term: 1, Data: []byte("shared")},
		{Index: 3, Term: 1, Data: []byte("of nobody else")},
	}))
	r, err := raft.NewRaft(oldLeaderConfig(t), fsm, store, store, snapshots, trans)
	must(t, err)
	return r
}

func oldLeaderConfig(t *testing.T) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "b.00000000", newLogAdapter(testLogger()).logger()
	return conf
}

func threeServers() (c raft.Configuration) {
	for _, id := range []string{"a.00000000", "b.00000000", "c.00000000"} {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return c
}

// TestAppendAfterSnapshotSkipsLogCheck covers a replica whose log starts right after its snapshot, with an
// uncommitted entry. Raft looks for the snapshot's last entry in the log, and therefore rejects a request that
// follows that entry. The filter must make Raft skip the check.
func TestAppendAfterSnapshotSkipsLogCheck(t *testing.T) {
	for _, withFilter := range []bool{true, false} {
		t.Run(fmt.Sprintf("with the remedy: %v", withFilter), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) { appendAfterSnapshot(t, withFilter) })
		})
	}
}

func appendAfterSnapshot(t *testing.T, withFilter bool) {
	var p logState
	if withFilter {
		p = fakeLogState{term: 1, applied: 2, first: 3}
	}
	from, trans := newTransportPair(t, p)
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	sink, err := snapshots.Create(1, 2, 1, threeServers(), 1, trans)
	must(t, err)
	_, err = sink.Write([]byte{0x90}) // This is an empty list in raft.MockFSM's encoding.
	must(t, err)
	must(t, sink.Close())
	must(t, store.StoreLog(&raft.Log{Index: 3, Term: 1, Data: []byte("of nobody else")}))
	old, err := raft.NewRaft(oldLeaderConfig(t), &raft.MockFSM{}, store, store, snapshots, trans)
	must(t, err)
	defer func() { must(t, old.Shutdown().Error()) }()
	for range 2 { // The second request is a retry after a lost response.
		req := appendRequest(2, 2)
		req.Entries = []*raft.Log{{Index: 3, Term: 2, Data: []byte("the leader's")}}
		var resp raft.AppendEntriesResponse
		must(t, from.AppendEntries("b.00000000", "b.00000000", req, &resp))
		if resp.Success != withFilter {
			t.Errorf("AppendEntries returned Success %v, want %v", resp.Success, withFilter)
		}
		var l raft.Log
		must(t, store.GetLog(3, &l))
		if replaced := string(l.Data) == "the leader's"; replaced != withFilter {
			t.Errorf("entry 3 is %q, want it to be replaced only with the filter", l.Data)
		}
	}
}

// TestSkipApplied checks which entries of a request reach Raft.
func TestSkipApplied(t *testing.T) {
	tests := map[string]struct {
		past     fakeLogState
		previous uint64 // The request has the two entries after this index.
		left     uint64 // The expected PrevLogEntry after filtering.
		entries  []uint64
	}{
		"the previous entry is in the log":        {fakeLogState{applied: 9, first: 5}, 7, 7, []uint64{8, 9}},
		"the previous entry is not applied":       {fakeLogState{applied: 9}, 10, 10, []uint64{11, 12}},
		"all entries are applied":                 {fakeLogState{applied: 9}, 7, 0, nil},
		"one entry is applied":                    {fakeLogState{applied: 9}, 8, 0, []uint64{10}},
		"only the previous entry is applied":      {fakeLogState{applied: 9, first: 10}, 9, 0, []uint64{10, 11}},
		"the request starts at index 1":           {fakeLogState{applied: 9}, 0, 0, []uint64{1, 2}},
		"the applied entries are also in the log": {fakeLogState{applied: 12, first: 10}, 9, 0, nil},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			req := appendRequest(tt.previous, 100)
			req.Entries = []*raft.Log{{Index: tt.previous + 1}, {Index: tt.previous + 2}}
			limitCommitIndex(req)
			(&rpcFilter{state: tt.past}).stripAppliedEntries(req)
			var entries []uint64
			for _, l := range req.Entries {
				entries = append(entries, l.Index)
			}
			if req.PrevLogEntry != tt.left || !slices.Equal(entries, tt.entries) {
				t.Errorf("the request has entries %v after index %d, want %v after %d",
					entries, req.PrevLogEntry, tt.entries, tt.left)
			}
			if want := tt.previous + 2; req.LeaderCommitIndex != want {
				t.Errorf("the commit index is %d, want %d", req.LeaderCommitIndex, want)
			}
		})
	}
}

// TestRebuildUsesLeadersFullCommitIndex checks that a rebuilding replica waits for the leader's real commit index,
// and not for the limited one that Raft sees. The replica may have acknowledged all those entries before it lost
// them.
func TestRebuildUsesLeadersFullCommitIndex(t *testing.T) {
	g := &rpcFilter{votes: new(voteFilter), state: fakeLogState{term: 1}, log: testLogger()}
	req := appendRequest(2, 200)
	if !g.Admit(&raft.RPC{Command: req}) || req.LeaderCommitIndex != 2 {
		t.Errorf("Raft receives commit index %d, want the request to pass with 2", req.LeaderCommitIndex)
	}
	if got := g.votes.catchUpTarget(); got.term != 2 || got.commitIndex != 200 || g.highestLeaderCommit.Load() != 200 {
		t.Errorf("the filter recorded term %d and commit index %d, want 2 and 200", got.term, got.commitIndex)
	}
}

// TestFilterDiscardsRedundantSnapshots checks that the filter reads a redundant snapshot to its end and
// acknowledges it. A snapshot from an older term must be left to Raft.
func TestFilterDiscardsRedundantSnapshots(t *testing.T) {
	tests := map[string]struct {
		term     uint64
		declined bool
	}{"this term": {3, true}, "a later one": {4, true}, "an older one": {2, false}}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			g := &rpcFilter{state: fakeLogState{term: 3, contained: 7}, log: testLogger()}
			content, answer := strings.NewReader(strings.Repeat("x", 1<<20)), make(chan raft.RPCResponse, 1)
			rpc := raft.RPC{Command: &raft.InstallSnapshotRequest{Term: tt.term, LastLogIndex: 7}, Reader: content, RespChan: answer}
			if passed := g.Admit(&rpc); passed != !tt.declined {
				t.Fatalf("Check returned %v, want %v", passed, !tt.declined)
			}
			if !tt.declined {
				return
			}
			got := <-answer
			if resp := got.Response.(*raft.InstallSnapshotResponse); !resp.Success || resp.Term != tt.term || content.Len() > 0 {
				t.Errorf("the response is %+v with %d bytes unread, want success in term %d with none",
					resp, content.Len(), tt.term)
			}
		})
	}
}

// TestLogTracker checks the logTracker of a running replica.
func TestLogTracker(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s, _ := waitForLeader(t, startReplicas(t, "a"))
		commitNextRecord(t, s)
		h, last, term := s.logTracker, s.raft.LastIndex(), s.raft.CurrentTerm()
		if _, commit := h.snapshotAndCommitIndexes(); h.currentTerm() != term || h.appliedIndex() != last || commit != last || h.firstIndex() != 1 {
			t.Errorf("got term %d, applied %d, commit %d and first %d, want %d, %d, %[6]d and 1",
				h.currentTerm(), h.appliedIndex(), commit, h.firstIndex(), term, last)
		}
		// Append an entry that is not known to be committed.
		_ = s.logStore.StoreLog(&raft.Log{Index: last + 1, Term: term, Type: raft.LogNoop})
		for _, tt := range []struct {
			index, term uint64
			want        bool
		}{{last, term, true}, {1, term, true}, {last + 1, term, true}, {last + 1, term + 1, false}, {last + 2, term, false}} {
			if got := h.containsEntry(tt.index, tt.term); got != tt.want {
				t.Errorf("containsEntry(%d, %d) = %v, want %v", tt.index, tt.term, got, tt.want)
			}
		}
	})
}

// TestLateSnapshotIsNotInstalled covers the hazard that Raft installs every snapshot, even a long-delayed one. That
// would roll the state back and clear the log, including acknowledged entries.
func TestLateSnapshotIsNotInstalled(t *testing.T) {
	for _, withFilter := range []bool{true, false} {
		t.Run(fmt.Sprintf("with the remedy: %v", withFilter), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) { sendLateSnapshot(t, withFilter) })
		})
	}
}

func sendLateSnapshot(t *testing.T, withFilter bool) {
	leader, follower := waitForLeader(t, startReplicas(t, "a", "b"))
	commitNextRecord(t, leader)
	req, data := takeSnapshot(t, leader)
	newest := commitNextRecord(t, leader)
	eventually(t, "the follower has everything", func() bool { return follower.fsm.MetaRecord().Revision == newest })
	first, last := logBounds(follower.logStore)

	var resp raft.InstallSnapshotResponse
	if withFilter {
		id := follower.cfg.Self
		must(t, leader.transport.InstallSnapshot(id, raft.ServerAddress(id), req, &resp, bytes.NewReader(data)))
		if gotFirst, gotLast := logBounds(follower.logStore); gotFirst != first || gotLast != last || !resp.Success {
			t.Errorf("the log has entries %d to %d (success: %v), want %d to %d and success",
				gotFirst, gotLast, resp.Success, first, last)
		}
		newest = commitNextRecord(t, leader)
		eventually(t, "the follower applies new entries", func() bool { return follower.fsm.MetaRecord().Revision == newest })
		return
	}
	follower.transport.filter.toRaft <- raft.RPC{Command: req, Reader: bytes.NewReader(data), RespChan: make(chan raft.RPCResponse, 1)}
	// The write-ahead log does not delete the entries, but Raft has already rolled the state back by then.
	if err := <-follower.fatal; !strings.Contains(err.Error(), "the snapshot does not include the applied entries") || !strings.Contains(err.Error(), "restart it") {
		t.Errorf("the follower failed with %v, want an error about the outdated snapshot", err)
	}
	if follower.fsm.MetaRecord().Revision == newest {
		t.Error("the state is current, want it to be rolled back; if Raft has fixed this, the filter's check may be unnecessary")
	}
}

// logBounds returns the first and the last index of a log.
func logBounds(s raft.LogStore) (first, last uint64) {
	first, _ = s.FirstIndex()
	last, _ = s.LastIndex()
	return first, last
}

// takeSnapshot takes a snapshot of a replica, and returns the request and data that would send it.
func takeSnapshot(t *testing.T, s *testReplica) (*raft.InstallSnapshotRequest, []byte) {
	t.Helper()
	future := s.raft.Snapshot()
	must(t, future.Error())
	meta, content, err := future.Open()
	must(t, err)
	data, err := io.ReadAll(content)
	must(t, err)
	must(t, content.Close())
	return &raft.InstallSnapshotRequest{
		RPCHeader:       raft.RPCHeader{ProtocolVersion: 3, ID: []byte(s.cfg.Self), Addr: []byte(s.cfg.Self)},
		SnapshotVersion: meta.Version, Term: s.raft.CurrentTerm(), LastLogIndex: meta.Index, LastLogTerm: meta.Term,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
		Size: int64(len(data)),
	}, data
}

// FuzzRPCFilter passes requests with arbitrary entry types through the filter. The commit index must not exceed the
// end of the request, and Raft must not be asked to check a compacted entry.
func FuzzRPCFilter(f *testing.F) {
	f.Add(uint64(3), uint64(9), []byte{0, 0}, uint64(4), uint64(4))
	f.Add(uint64(3), uint64(9), []byte{0, 1}, uint64(9), uint64(0))
	f.Add(uint64(3), uint64(9), []byte{0, 2}, uint64(9), uint64(8))
	f.Add(uint64(3), uint64(9), []byte{byte(raft.LogConfiguration)}, uint64(3), uint64(3))
	f.Add(uint64(1<<64-1), uint64(9), []byte{0}, uint64(1<<64-1), uint64(1))
	f.Fuzz(func(t *testing.T, previous, commit uint64, types []byte, applied, first uint64) {
		req := appendRequest(previous, commit)
		good := true
		for i, kind := range types {
			l := &raft.Log{Index: previous + uint64(i) + 1, Term: 2, Type: raft.LogType(kind)}
			req.Entries = append(req.Entries, l)
			good = good && (l.Type == raft.LogCommand || l.Type == raft.LogNoop || l.Type == raft.LogBarrier)
		}
		shown := previous + uint64(len(types))
		g := &rpcFilter{state: fakeLogState{term: 2, applied: applied, first: first}, log: testLogger(), votes: new(voteFilter)}
		if passed := g.Admit(&raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}); passed != good {
			t.Fatalf("Check returned %v, want %v", passed, good)
		}
		if !good {
			return
		}
		if req.LeaderCommitIndex > shown {
			t.Errorf("the commit index is %d, want at most %d", req.LeaderCommitIndex, shown)
		}
		if req.PrevLogEntry > 0 && req.PrevLogEntry < first && req.PrevLogEntry <= applied {
			t.Errorf("Raft must check the compacted entry %d, want the filter to skip it", req.PrevLogEntry)
		}
	})
}

// TestCatchingUpEndsWithAnAppend checks that a replica does not rely on the commit index from before a long request.
func TestCatchingUpEndsWithAnAppend(t *testing.T) {
	state := &fakeLogState{term: 2}
	filter := newRPCFilter(state, testLogger())
	for _, step := range []struct {
		name    string
		applied uint64
		request any
		want    bool
	}{
		{"an ordinary append", 10, appendRequest(11, 11), false},
		{"a snapshot", 11, &raft.InstallSnapshotRequest{Term: 2, LastLogIndex: 100}, true},
		{"a heartbeat", 100, appendRequest(0, 0), true},
		{"an append with a backlog", 100, appendRequest(100, 35_000), true},
		{"an append without a backlog", 35_000, appendRequest(35_000, 35_010), false},
		{"the commit index of an idle leader", 35_010, appendRequest(70_000, 70_000), false},
	} {
		state.applied = step.applied
		filter.Admit(&raft.RPC{Command: step.request, Reader: strings.NewReader("")})
		if got := filter.catchingUp.Load(); got != step.want {
			t.Errorf("catchingUp is %v after %s, want %v", got, step.name, step.want)
		}
	}
}
