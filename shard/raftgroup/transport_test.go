package raftgroup

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/memnet"
	"stockade/shard/transport/raftnet"
)

// newTransportPair are those of a, which can send, and of b, which has a gate with a past; nil: it has
// no gate.
func newTransportPair(t *testing.T, p logState) (from, to *raftnet.Transport) {
	t.Helper()
	n := memnet.New()
	a, b := openNet(t, n, "a.00000000"), openNet(t, n, "b.00000000")
	from, to = a.Transport(0, make(chan raft.RPC), nil), b.Transport(0, make(chan raft.RPC), nil)
	if p != nil {
		to = b.Transport(0, make(chan raft.RPC), newRPCFilter(p, testLogger()))
	}
	var done sync.WaitGroup
	done.Go(to.Run)
	synctest.Wait() // it lets requests in
	t.Cleanup(func() {
		must(t, from.Close())
		must(t, to.Close())
		done.Wait()
	})
	return from, to
}

// A follower that needs three snapshots within ten minutes is alarmed on, once a
// minute, however many more there are.
func TestRepeatedSnapshotInstallsRaiseAlarm(t *testing.T) {
	f := newFollowerTracker()
	began := time.Now()
	steps := []struct {
		after time.Duration
		want  bool
	}{
		{0, false}, {6 * time.Minute, false}, {11 * time.Minute, false}, // the first is too long ago
		{12 * time.Minute, true}, {12*time.Minute + 59*time.Second, false}, {13 * time.Minute, true},
		{time.Hour, false}, {61 * time.Minute, false}, {62 * time.Minute, true},
	}
	for _, s := range steps {
		if got := f.recordSnapshotInstall("b", began.Add(s.after)); got != s.want {
			t.Errorf("after %v: %v", s.after, got)
		}
	}
	if f.recordSnapshotInstall("c", began.Add(62*time.Minute)) {
		t.Error("others' installs count")
	}
	if n := len(f.byID["b"].installs.recent); n > snapshotAlarmCount {
		t.Errorf("it remembers %d installs", n)
	}
}

// A follower's progress in an older term does not count.
func TestProgressOfFollowers(t *testing.T) {
	f := newFollowerTracker()
	for _, a := range []ackPosition{{3, 10}, {3, 9}, {2, 50}, {4, 0}} {
		f.recordAck("b", time.Now(), a)
	}
	if got, _ := f.progress("b"); got != 10 {
		t.Errorf("got %d", got)
	}
	f.recordAck("b", time.Now(), ackPosition{4, 7}) // its log was cut by a new leader
	if got, _ := f.progress("b"); got != 7 {
		t.Errorf("got %d", got)
	}
}

// Raft's goroutines that replicate outlive the leadership. What they read of the log may be of
// two histories, and is not sent.
func TestNothingIsSentInAnotherTerm(t *testing.T) {
	g := &transport{filter: &rpcFilter{state: fakeLogState{term: 3}}} // it could send nothing
	if err := g.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 2}, nil); !errors.Is(err, errStaleTerm) {
		t.Errorf("entries: %v", err)
	}
	if err := g.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{Term: 2}, nil, nil); !errors.Is(err, errStaleTerm) {
		t.Errorf("a snapshot: %v", err)
	}
}
