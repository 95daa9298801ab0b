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

// fakeLogState is the history of a replica that is none.
type fakeLogState struct {
	term, applied, first uint64 // the term, and what applied and first give
	contained            uint64 // the only entry that is included
}

func (p fakeLogState) currentTerm() uint64  { return p.term }
func (p fakeLogState) appliedIndex() uint64 { return p.applied }
func (p fakeLogState) firstIndex() uint64   { return p.first }
func (p fakeLogState) waitSynced() error    { return nil }
func (p fakeLogState) containsEntry(index, _ uint64) bool {
	return p.contained > 0 && index == p.contained
}
func (p fakeLogState) failIfEntryConflicts(uint64, uint64) bool { return false }
func (p fakeLogState) failIfTermsDiverge(raftfsm.Terms) bool    { return false }

// Hazard: Raft's follower commits all it has up to the leader's commit index. A leader
// that comes back has entries at its end that nobody else has; its successor may tell
// it what is committed by now in a request that ends before them. Ours hears of no more
// than the request shows.
func TestOnlySharedEntriesAreCommitted(t *testing.T) {
	tests := map[string]struct {
		past logState
		want []string
	}{
		"with a gate": {fakeLogState{term: 1}, []string{"shared"}},
		// If this one fails, the library's follower stops where the request does.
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
					t.Fatal(err, resp)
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

// appendRequest is one of a, which leads in term 2, without entries.
func appendRequest(previous, commit uint64) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("a.00000000"), Addr: []byte("a.00000000")},
		Term:      2, PrevLogEntry: previous, PrevLogTerm: 1, LeaderCommitIndex: commit,
	}
}

// openOldLeader opens a replica that led in term 1: entry 2 has reached the others,
// entry 3 has not.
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

// Hazard: a replica whose log begins behind its snapshot, with an entry that was never
// committed, refuses a leader whose log ends where the snapshot does: Raft looks for the
// snapshot's last entry in the log. Ours is not asked for it.
func TestAppendAfterSnapshotSkipsLogCheck(t *testing.T) {
	for _, remedy := range []bool{true, false} {
		t.Run(fmt.Sprintf("with the remedy: %v", remedy), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) { appendAfterSnapshot(t, remedy) })
		})
	}
}

func appendAfterSnapshot(t *testing.T, remedy bool) {
	var p logState
	if remedy {
		p = fakeLogState{term: 1, applied: 2, first: 3}
	}
	from, trans := newTransportPair(t, p)
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	sink, err := snapshots.Create(1, 2, 1, threeServers(), 1, trans)
	must(t, err)
	_, err = sink.Write([]byte{0x90}) // no entries, as the test's state machine writes them
	must(t, err)
	must(t, sink.Close())
	must(t, store.StoreLog(&raft.Log{Index: 3, Term: 1, Data: []byte("of nobody else")}))
	old, err := raft.NewRaft(oldLeaderConfig(t), &raft.MockFSM{}, store, store, snapshots, trans)
	must(t, err)
	defer func() { must(t, old.Shutdown().Error()) }()
	for range 2 { // the answer to the first one was lost
		req := appendRequest(2, 2)
		req.Entries = []*raft.Log{{Index: 3, Term: 2, Data: []byte("the leader's")}}
		var resp raft.AppendEntriesResponse
		must(t, from.AppendEntries("b.00000000", "b.00000000", req, &resp))
		if resp.Success != remedy {
			t.Errorf("agreed: %v", resp.Success)
		}
		var l raft.Log
		must(t, store.GetLog(3, &l))
		if replaced := string(l.Data) == "the leader's"; replaced != remedy {
			t.Errorf("entry 3 is %q", l.Data)
		}
	}
}

// TestSkipApplied looks at what is left of requests.
func TestSkipApplied(t *testing.T) {
	tests := map[string]struct {
		past     fakeLogState
		previous uint64 // the two entries after it come with the request
		left     uint64 // the one before what Raft gets
		entries  []uint64
	}{
		"the log has it":                    {fakeLogState{applied: 9, first: 5}, 7, 7, []uint64{8, 9}},
		"it is not applied":                 {fakeLogState{applied: 9}, 10, 10, []uint64{11, 12}},
		"all of it is applied":              {fakeLogState{applied: 9}, 7, 0, nil},
		"some of it is":                     {fakeLogState{applied: 9}, 8, 0, []uint64{10}},
		"none but what is before it":        {fakeLogState{applied: 9, first: 10}, 9, 0, []uint64{10, 11}},
		"it begins with the first of all":   {fakeLogState{applied: 9}, 0, 0, []uint64{1, 2}},
		"what is applied is in the log too": {fakeLogState{applied: 12, first: 10}, 9, 0, nil},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			req := appendRequest(tt.previous, 100)
			req.Entries = []*raft.Log{{Index: tt.previous + 1}, {Index: tt.previous + 2}}
			limitCommitIndex(req)
			(&rpcFilter{state: tt.past}).skipApplied(req)
			var entries []uint64
			for _, l := range req.Entries {
				entries = append(entries, l.Index)
			}
			if req.PrevLogEntry != tt.left || !slices.Equal(entries, tt.entries) {
				t.Errorf("entries %v after %d", entries, req.PrevLogEntry)
			}
			if want := tt.previous + 2; req.LeaderCommitIndex != want {
				t.Errorf("committed are %d, want %d", req.LeaderCommitIndex, want)
			}
		})
	}
}

// A replica that is being rebuilt goes by what the leader has committed, not by what a
// request shows of it: it may have had all of that once.
func TestRebuildUsesLeadersFullCommitIndex(t *testing.T) {
	g := &rpcFilter{votes: new(voteFilter), state: fakeLogState{term: 1}, log: testLogger()}
	req := appendRequest(2, 200)
	if !g.Check(&raft.RPC{Command: req}) || req.LeaderCommitIndex != 2 {
		t.Errorf("Raft hears of %d committed entries", req.LeaderCommitIndex)
	}
	if term, commit := g.votes.leaderCommit(); term != 2 || commit != 200 || g.committed.Load() != 200 {
		t.Errorf("the leader of term %d has committed %d entries", term, commit)
	}
}

// A snapshot is read to its end when it is declined, and left to Raft when it is of an older
// term.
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
			if passed := g.Check(&rpc); passed != !tt.declined {
				t.Fatalf("passed: %v", passed)
			}
			if !tt.declined {
				return
			}
			got := <-answer
			if resp := got.Response.(*raft.InstallSnapshotResponse); !resp.Success || resp.Term != tt.term || content.Len() > 0 {
				t.Errorf("answered %+v, %d bytes are left", resp, content.Len())
			}
		})
	}
}

// TestLogTracker looks at what a real one tells its gate and its guard.
func TestLogTracker(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s, _ := waitForLeader(t, startReplicas(t, "a"))
		commitNextRecord(t, s)
		h, last, term := s.logTracker, s.Raft.LastIndex(), s.Raft.CurrentTerm()
		if _, commit := h.protectedIndexes(); h.currentTerm() != term || h.appliedIndex() != last || commit != last || h.firstIndex() != 1 {
			t.Errorf("term %d, applied %d, committed %d, first %d; the log ends with %d", h.currentTerm(), h.appliedIndex(), commit, h.firstIndex(), last)
		}
		// Written, and not known to be committed.
		_ = s.store.StoreLog(&raft.Log{Index: last + 1, Term: term, Type: raft.LogNoop})
		for _, tt := range []struct {
			index, term uint64
			want        bool
		}{{last, term, true}, {1, term, true}, {last + 1, term, true}, {last + 1, term + 1, false}, {last + 2, term, false}} {
			if got := h.containsEntry(tt.index, tt.term); got != tt.want {
				t.Errorf("entry %d of term %d: %v", tt.index, tt.term, got)
			}
		}
	})
}

// Hazard: Raft installs each snapshot it is sent, also one that was sent long ago: the
// state goes back, and the log is emptied, acknowledged entries included.
func TestLateSnapshotIsNotInstalled(t *testing.T) {
	for _, remedy := range []bool{true, false} {
		t.Run(fmt.Sprintf("with the remedy: %v", remedy), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) { sendLateSnapshot(t, remedy) })
		})
	}
}

func sendLateSnapshot(t *testing.T, remedy bool) {
	leader, follower := waitForLeader(t, startReplicas(t, "a", "b"))
	commitNextRecord(t, leader)
	req, data := takeSnapshot(t, leader)
	newest := commitNextRecord(t, leader)
	eventually(t, "the follower has everything", func() bool { return follower.fsm.Record().Revision == newest })
	first, last := logBounds(follower.store)

	var resp raft.InstallSnapshotResponse
	if remedy {
		id := follower.cfg.Self
		must(t, leader.transport.InstallSnapshot(id, raft.ServerAddress(id), req, &resp, bytes.NewReader(data)))
		if gotFirst, gotLast := logBounds(follower.store); gotFirst != first || gotLast != last || !resp.Success {
			t.Errorf("the log has entries %d to %d, and had %d to %d; agreed: %v", gotFirst, gotLast, first, last, resp.Success)
		}
		newest = commitNextRecord(t, leader)
		eventually(t, "the follower goes on", func() bool { return follower.fsm.Record().Revision == newest })
		return
	}
	follower.transport.filter.out <- raft.RPC{Command: req, Reader: bytes.NewReader(data), RespChan: make(chan raft.RPCResponse, 1)}
	// Without the guard the log would be emptied. The state goes back before that.
	if err := <-follower.fatal; !strings.Contains(err.Error(), "the snapshot does not include the applied entries") || !strings.Contains(err.Error(), "restart it") {
		t.Error(err)
	}
	if follower.fsm.Record().Revision == newest {
		t.Error("the state has not gone back: if the library has learned to look, the remedy may be let go")
	}
}

// logBounds are the first and the last index of a log.
func logBounds(s raft.LogStore) (first, last uint64) {
	first, _ = s.FirstIndex()
	last, _ = s.LastIndex()
	return first, last
}

// takeSnapshot has a replica write one, and gives what it would send.
func takeSnapshot(t *testing.T, s *testReplica) (*raft.InstallSnapshotRequest, []byte) {
	t.Helper()
	future := s.Raft.Snapshot()
	must(t, future.Error())
	meta, content, err := future.Open()
	must(t, err)
	data, err := io.ReadAll(content)
	must(t, err)
	must(t, content.Close())
	return &raft.InstallSnapshotRequest{
		RPCHeader:       raft.RPCHeader{ProtocolVersion: 3, ID: []byte(s.cfg.Self), Addr: []byte(s.cfg.Self)},
		SnapshotVersion: meta.Version, Term: s.Raft.CurrentTerm(), LastLogIndex: meta.Index, LastLogTerm: meta.Term,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
		Size: int64(len(data)),
	}, data
}

// FuzzRPCFilter has a request with entries of some types pass the gate. None is committed
// that the request does not show, and none is left of what is applied already.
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
		if passed := g.Check(&raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}); passed != good {
			t.Fatalf("passed: %v", passed)
		}
		if !good {
			return
		}
		if req.LeaderCommitIndex > shown {
			t.Errorf("%d are committed, and %d shown", req.LeaderCommitIndex, shown)
		}
		if req.PrevLogEntry > 0 && req.PrevLogEntry < first && req.PrevLogEntry <= applied {
			t.Errorf("Raft is asked for entry %d, which is applied and not in the log", req.PrevLogEntry)
		}
	})
}
