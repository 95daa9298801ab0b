package raftgroup

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/testfile"
)

// These tests run hashicorp/raft without any of Stockade's corrections. They check the behavior that lagging_voter.go and
// lost_leader.go correct, and the behavior that makes those corrections safe.
// docs/contributing/recipes.md says what to do if one fails.

func TestLibraryVersionIsReviewed(t *testing.T) {
	versionIn := func(path string) string {
		match := regexp.MustCompile("hashicorp/raft`? (v\\S+)").FindStringSubmatch(testfile.Read(t, path))
		if match == nil {
			t.Fatalf("%s names no version of hashicorp/raft", path)
		}
		return match[1]
	}
	if used, reviewed := versionIn("../../go.mod"), versionIn("DESIGN.md"); used != reviewed {
		t.Errorf("go.mod has hashicorp/raft %s, but DESIGN.md describes %s; follow \"Update the Raft library\" in docs/contributing/recipes.md", used, reviewed)
	}
}

// bareID is the ID and the address of a bareReplica.
const bareID = "self"

// bareReplica is a replica of the library alone. It receives requests from the test, and reaches no other server.
type bareReplica struct {
	*raft.Raft
	t      *testing.T
	sender *raft.InmemTransport
}

// startBareReplica starts a follower in term 1, whose log has one entry. It is a voter among the other servers.
func startBareReplica(t *testing.T, others ...raft.Server) bareReplica {
	t.Helper()
	conf := testConfig()
	conf.LocalID = bareID
	conf.Logger = newLogAdapter(testLogger()).logger()
	_, transport := raft.NewInmemTransport(bareID)
	_, sender := raft.NewInmemTransport("sender")
	sender.Connect(bareID, transport)

	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	members := raft.Configuration{Servers: append(others, raft.Server{ID: bareID, Address: bareID})}
	must(t, raft.BootstrapCluster(&conf, store, store, snapshots, transport, members))
	r, err := raft.NewRaft(&conf, new(raft.MockFSM), store, store, snapshots, transport)
	must(t, err)
	t.Cleanup(func() { must(t, r.Shutdown().Error()) })
	return bareReplica{Raft: r, t: t, sender: sender}
}

// startBareMember starts a bareReplica in a group with the voters "leader" and "voter", and the non-voter "learner".
func startBareMember(t *testing.T) bareReplica {
	t.Helper()
	return startBareReplica(t,
		raft.Server{ID: "leader", Address: "leader"},
		raft.Server{ID: "voter", Address: "voter"},
		raft.Server{ID: "learner", Address: "learner", Suffrage: raft.Nonvoter})
}

// ballot is a candidate's request.
type ballot struct {
	id, address     string
	term, lastIndex uint64
}

// expectVote sends a request for a pre-vote and then for a vote, and checks whether each is granted.
func (r bareReplica) expectVote(what string, b ballot, wantPreVote, wantVote bool) {
	r.t.Helper()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(b.id), Addr: []byte(b.address)}
	var preVote raft.RequestPreVoteResponse
	must(r.t, r.sender.RequestPreVote(bareID, bareID,
		&raft.RequestPreVoteRequest{RPCHeader: header, Term: b.term, LastLogTerm: 1, LastLogIndex: b.lastIndex}, &preVote))
	var vote raft.RequestVoteResponse
	must(r.t, r.sender.RequestVote(bareID, bareID,
		&raft.RequestVoteRequest{RPCHeader: header, Term: b.term, LastLogTerm: 1, LastLogIndex: b.lastIndex}, &vote))
	if preVote.Granted != wantPreVote || vote.Granted != wantVote {
		r.t.Errorf("%s (%+v): the pre-vote is %v and the vote is %v, want %v and %v",
			what, b, preVote.Granted, vote.Granted, wantPreVote, wantVote)
	}
}

func (r bareReplica) sendHeartbeat(term uint64) {
	r.t.Helper()
	request := &raft.AppendEntriesRequest{RPCHeader: headerOf("leader"), Term: term}
	must(r.t, r.sender.AppendEntries(bareID, bareID, request, new(raft.AppendEntriesResponse)))
}

// becomeCandidateBySnapshot lets the replica start an election, and sends it a truncated snapshot of its own term.
func (r bareReplica) becomeCandidateBySnapshot() {
	r.t.Helper()
	eventually(r.t, "the replica is a candidate", func() bool { return r.State() == raft.Candidate })
	request := snapshotRequest("leader", r.Raft)
	if r.sender.InstallSnapshot(bareID, bareID, request, new(raft.InstallSnapshotResponse), strings.NewReader("")) == nil {
		r.t.Fatal("the replica installed a truncated snapshot, want an error")
	}
}

// becomeCandidateByTransfer makes the replica the target of a leadership transfer, and sends it a heartbeat of its new term.
func (r bareReplica) becomeCandidateByTransfer() {
	r.t.Helper()
	request := &raft.TimeoutNowRequest{RPCHeader: headerOf("leader")}
	must(r.t, r.sender.TimeoutNow(bareID, bareID, request, new(raft.TimeoutNowResponse)))
	synctest.Wait()
	r.sendHeartbeat(r.CurrentTerm())
}

// TestLibraryChecksMembershipByID reproduces the hazard that skipMembershipCheck corrects.
func TestLibraryChecksMembershipByID(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := startBareMember(t)
		r.expectVote("an unknown candidate", ballot{"new", "new", 2, 5}, false, false)
		r.expectVote("a non-voter", ballot{"learner", "learner", 3, 5}, false, false)
		r.expectVote("a candidate without an ID", ballot{"", "new", 4, 5}, false, true)
	})
}

// TestLibraryIdentifiesCandidatesByAddress checks that a substitute ID skips nothing but the membership check.
func TestLibraryIdentifiesCandidatesByAddress(t *testing.T) {
	for _, id := range []string{"leader", "voter", bareID} {
		t.Run(id, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				r := startBareMember(t)
				r.expectVote("the first candidate of a term", ballot{id, "new", 2, 5}, true, true)
				r.expectVote("another candidate with the same ID", ballot{id, "other", 2, 5}, true, false)
				r.expectVote("the owner of the ID", ballot{id, id, 2, 5}, true, false)
				r.expectVote("the first candidate again", ballot{"voter", "new", 2, 5}, true, true)
				r.expectVote("an older term", ballot{id, "new", 1, 5}, false, false)
				r.expectVote("a shorter log", ballot{id, "new", 3, 0}, false, false)
				r.sendHeartbeat(3)
				r.expectVote("a candidate while there is a leader", ballot{id, "new", 4, 5}, false, false)
			})
		})
	}
}

// forEachCandidateWithLeader runs a test for each way in which a candidate comes to know a leader.
func forEachCandidateWithLeader(t *testing.T, test func(t *testing.T, r bareReplica)) {
	for name, becomeCandidate := range map[string]func(bareReplica){
		"snapshot": bareReplica.becomeCandidateBySnapshot,
		"transfer": bareReplica.becomeCandidateByTransfer,
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				r := startBareMember(t)
				becomeCandidate(r)
				time.Sleep(time.Minute) // Many elections time out.
				expectCandidateWithLeader(t, r.Raft, "leader")
				test(t, r)
			})
		})
	}
}

// TestLibraryCandidateKeepsLeader reproduces the hazard that followKnownLeader corrects.
func TestLibraryCandidateKeepsLeader(t *testing.T) {
	forEachCandidateWithLeader(t, func(t *testing.T, r bareReplica) {
		r.expectVote("the successor of a silent leader", ballot{"voter", "voter", r.CurrentTerm() + 1, 5}, false, false)
	})
}

// TestLibraryHeartbeatEndsCandidacy checks that a substitute heartbeat changes only the state, and that the replica then
// supports its leader for one whole heartbeat timeout, as the read lease requires.
func TestLibraryHeartbeatEndsCandidacy(t *testing.T) {
	forEachCandidateWithLeader(t, func(t *testing.T, r bareReplica) {
		want := observeReplica(r.Raft)
		r.sendHeartbeat(want.term - 1) // followKnownLeader can read the term just before it changes.
		if got := observeReplica(r.Raft); got != want {
			t.Errorf("after a heartbeat of an older term, the replica is %+v, want %+v", got, want)
		}
		r.sendHeartbeat(want.term)
		want.state = raft.Follower
		if got := observeReplica(r.Raft); got != want {
			t.Errorf("after a heartbeat, the replica is %+v, want %+v", got, want)
		}

		timeout := testConfig().HeartbeatTimeout
		successor := ballot{"voter", "voter", want.term + 1, 5}
		time.Sleep(timeout - time.Millisecond)
		r.expectVote("a successor within the heartbeat timeout", successor, false, false)
		time.Sleep(3 * timeout) // The library checks the timeout at random intervals of up to twice its length.
		r.expectVote("a successor after the heartbeat timeout", successor, true, true)
	})
}

// TestLibraryWinnerChangesStateFirst checks that a replica is no longer a candidate when it records itself as the leader.
// Otherwise, followKnownLeader could depose a new leader with a heartbeat in its own name.
func TestLibraryWinnerChangesStateFirst(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := startBareReplica(t)
		states := make(chan raft.RaftState, 1)
		// Raft calls an observer's filter synchronously, right after the change.
		r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
			if change, ok := o.Data.(raft.LeaderObservation); ok && change.LeaderID == bareID {
				states <- o.Raft.State()
			}
			return false
		}))
		eventually(t, "the replica has recorded itself as the leader", func() bool { return len(states) > 0 })
		if state := <-states; state != raft.Leader {
			t.Errorf("the replica recorded itself as the leader in the state %v, want %v", state, raft.Leader)
		}
	})
}

// TestLibraryNoticesSilenceLate reproduces the hazard that watchForLostLeader corrects.
func TestLibraryNoticesSilenceLate(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := startBareMember(t)
		for range 20 { // The library's timer is random.
			r.sendHeartbeat(1)
			time.Sleep(testConfig().HeartbeatTimeout * 11 / 10)
			if r.State() == raft.Follower {
				return
			}
		}
		t.Error("the replica always noticed a silent leader on time, want a delay")
	})
}

// TestLibraryReloadChecksLeader checks that fireHeartbeatTimer makes a follower give up its leader after one heartbeat
// timeout, and not a nanosecond earlier, as the read lease requires.
func TestLibraryReloadChecksLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := startBareMember(t)
		config := r.ReloadableConfig()
		r.sendHeartbeat(1)
		want := observeReplica(r.Raft)
		expectAfterReload := func(when string) {
			t.Helper()
			fireHeartbeatTimer(r.Raft)
			synctest.Wait()
			if got := observeReplica(r.Raft); got != want {
				t.Errorf("after a reload %s the timeout, the replica is %+v, want %+v", when, got, want)
			}
		}
		time.Sleep(config.HeartbeatTimeout - time.Nanosecond)
		expectAfterReload("just before")
		time.Sleep(time.Nanosecond)
		want.state = raft.Candidate
		want.leaderID, want.leaderAddress = "", ""
		expectAfterReload("at")
		if got := r.ReloadableConfig(); got != config {
			t.Errorf("the configuration is %+v, want %+v", got, config)
		}
	})
}
