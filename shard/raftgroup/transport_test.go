package raftgroup

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/shard/transport/raftnet"
)

// newTransportPair returns a sending transport for server a and a receiving transport for server b. The receiver
// has an rpcFilter with the log state p, or no filter if p is nil.
func newTransportPair(t *testing.T, p logState) (from, to *raftnet.Transport) {
	t.Helper()
	n := memnet.New()
	a, b := openNet(t, n, "a.00000000"), openNet(t, n, "b.00000000")
	from, to = a.NewTransport(0, make(chan raft.RPC), nil), b.NewTransport(0, make(chan raft.RPC), nil)
	if p != nil {
		to = b.NewTransport(0, make(chan raft.RPC), newRPCFilter(p, testLogger()))
	}
	var done sync.WaitGroup
	done.Go(to.Run)
	synctest.Wait() // Wait until the receiver accepts requests.
	t.Cleanup(func() {
		must(t, from.Close())
		must(t, to.Close())
		done.Wait()
	})
	return from, to
}

// TestBacklogCrossesLinkThatFailsLargeRequests stands for a lossy link, whose connection breaks before a large request
// has arrived. The follower must still catch up, and get large requests again once the link has recovered.
func TestBacklogCrossesLinkThatFailsLargeRequests(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const follower, entryBytes = "b.00000000", 100 << 10
		n := memnet.New()
		cfg := &Config{Net: openNet(t, n, "a.00000000"), Raft: testConfig()}
		from := newTransport(cfg, newRPCFilter(fakeLogState{term: 1}, testLogger()), func() (logProgress, bool) { return logProgress{}, false })
		to := openNet(t, n, follower).NewTransport(0, make(chan raft.RPC), nil)
		go to.Run()
		defer to.Close()
		synctest.Wait()

		// send offers a full request, and returns the number of entries that the follower has accepted.
		send := func(maxEntries int) int {
			go func() {
				rpc := <-to.Consumer()
				if len(rpc.Command.(*raft.AppendEntriesRequest).Entries) > maxEntries {
					n.BreakConnections("a.00000000", follower)
					synctest.Wait()
				}
				rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
			}()
			req := &raft.AppendEntriesRequest{Term: 1}
			for i := range uint64(MaxAppendEntries) {
				req.Entries = append(req.Entries, &raft.Log{Index: i + 1, Term: 1, Data: make([]byte, entryBytes)})
			}
			if from.AppendEntries(follower, follower, req, new(raft.AppendEntriesResponse)) != nil {
				time.Sleep(time.Second) // The nodes reconnect.
				return 0
			}
			return len(req.Entries)
		}
		accepted := 0
		for range 20 {
			accepted += send(3)
		}
		if accepted < 10 {
			t.Errorf("20 requests delivered %d entries, want at least 10", accepted)
		}
		for range 10 {
			accepted = send(MaxAppendEntries)
		}
		if accepted != MaxAppendEntries {
			t.Errorf("the tenth request on the recovered link has %d entries, want %d", accepted, MaxAppendEntries)
		}
	})
}

// TestRepeatedSnapshotInstallsRaiseAlarm checks that three snapshots within ten minutes raise an alarm, at most
// once per minute.
func TestRepeatedSnapshotInstallsRaiseAlarm(t *testing.T) {
	f := newFollowerTracker()
	began := time.Now()
	steps := []struct {
		after time.Duration
		want  bool
	}{
		{0, false}, {6 * time.Minute, false}, {11 * time.Minute, false}, // The first is too long ago.
		{12 * time.Minute, true}, {12*time.Minute + 59*time.Second, false}, {13 * time.Minute, true},
		{time.Hour, false}, {61 * time.Minute, false}, {62 * time.Minute, true},
	}
	for _, s := range steps {
		if got := f.recordSnapshotInstall("b", began.Add(s.after)); got != s.want {
			t.Errorf("recordSnapshotInstall after %v = %v, want %v", s.after, got, s.want)
		}
	}
	if f.recordSnapshotInstall("c", began.Add(62*time.Minute)) {
		t.Error("the first install of another follower raised an alarm, want separate counts")
	}
	if n := len(f.byID["b"].snapshotLoop.recent); n > snapshotAlarmCount {
		t.Errorf("the detector keeps %d installs, want at most %d", n, snapshotAlarmCount)
	}
}

// TestProgressOfFollowers checks that an acknowledgment from a newer term replaces one from an older term, but not
// the reverse.
func TestProgressOfFollowers(t *testing.T) {
	f := newFollowerTracker()
	for _, a := range []ackPosition{{3, 10}, {3, 9}, {2, 50}, {4, 0}} {
		f.recordAck("b", time.Now(), a)
	}
	if got, _ := f.progress("b"); got != 10 {
		t.Errorf("progress = %d, want 10", got)
	}
	f.recordAck("b", time.Now(), ackPosition{4, 7}) // A new leader has truncated the follower's log.
	if got, _ := f.progress("b"); got != 7 {
		t.Errorf("progress in the new term = %d, want 7", got)
	}
}

// TestNothingIsSentInAnotherTerm checks that requests from an ended term are not sent. Raft's replication
// goroutines outlive leadership, and may read a mix of old and new entries.
func TestNothingIsSentInAnotherTerm(t *testing.T) {
	g := &transport{filter: &rpcFilter{state: fakeLogState{term: 3}}} // This transport cannot send.
	if err := g.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 2}, nil); !errors.Is(err, errStaleTerm) {
		t.Errorf("AppendEntries returned %v, want errStaleTerm", err)
	}
	if err := g.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{Term: 2}, nil, nil); !errors.Is(err, errStaleTerm) {
		t.Errorf("InstallSnapshot returned %v, want errStaleTerm", err)
	}
}
