package raftgroup

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
)

// TestCommitNoticeCounts checks that a burst of entries costs one notice per follower and no log entry, and that an
// idle group sends no notices.
func TestCommitNoticeCounts(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		servers := startReplicas(t, "a.00000000", "b.00000000", "c.00000000")
		leader, _ := waitForLeader(t, servers)
		<-time.After(time.Second)
		synctest.Wait()
		var notices atomic.Int64
		notifier := leader.transport.notifier
		notifier.mu.Lock()
		notifier.send = func(id raft.ServerID, notice *raft.AppendEntriesRequest) {
			notices.Add(1)
			leader.transport.sendNotice(id, notice)
		}
		notifier.mu.Unlock()

		var revision uint64
		for range 50 {
			<-time.After(commitNoticeDelay / 2)
			revision = commitNextRecord(t, leader)
		}
		if got := notices.Load(); got != 0 {
			t.Errorf("expected no notices while entries follow each other closely, got %d", got)
		}
		lastIndex := leader.raft.LastIndex()

		<-time.After(2 * commitNoticeDelay)
		for _, s := range servers {
			if got := s.fsm.MetaRecord().Revision; got != revision {
				t.Errorf("expected %s to have applied revision %d, got %d", s.cfg.Self, revision, got)
			}
		}
		<-time.After(20 * time.Second)
		// The slower follower needs no notice if the last entry was already committed when it was sent to that follower.
		if got := notices.Load(); got != 1 && got != 2 {
			t.Errorf("expected a notice for one or both followers and none while idle, got %d", got)
		}
		if got := leader.raft.LastIndex(); got != lastIndex {
			t.Errorf("expected the log to end at %d, got %d", lastIndex, got)
		}
	})
}

// TestCommitNoticeCanceled checks that a scheduled notice is canceled when the next entry brings the follower up to
// date. Otherwise, its timer could fire together with a later acknowledgment, and send a notice without any delay.
func TestCommitNoticeCanceled(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var timersFired, notices atomic.Int64
		notifier := &commitNotifier{
			followers: map[raft.ServerID]*noticeTarget{},
			leaderProgress: func() (logProgress, bool) {
				timersFired.Add(1)
				return logProgress{commitIndex: 10, lastIndex: 10}, true
			},
			send: func(raft.ServerID, *raft.AppendEntriesRequest) { notices.Add(1) },
		}
		acknowledge := func(index, commitIndex uint64) {
			notifier.recordAck("b", &raft.AppendEntriesRequest{
				Term: 3, LeaderCommitIndex: commitIndex, Entries: []*raft.Log{{Index: index, Term: 3}},
			})
		}

		acknowledge(8, 7)
		acknowledge(9, 9) // A faster follower had already completed the quorum.
		<-time.After(2 * commitNoticeDelay)
		if got := timersFired.Load(); got != 0 {
			t.Errorf("expected no timer to fire for a follower that is up to date, got %d", got)
		}

		acknowledge(10, 9)
		<-time.After(2 * commitNoticeDelay)
		if got := notices.Load(); got != 1 {
			t.Errorf("expected one notice for the entry after the cancellation, got %d", got)
		}
	})
}

// TestCommitNoticeContent follows a leader in term 3 whose follower has acknowledged entry 8, which is from term 2.
func TestCommitNoticeContent(t *testing.T) {
	type leaderState struct {
		log     logProgress
		leading bool
	}
	uncommitted := leaderState{logProgress{commitIndex: 7, lastIndex: 8}, true}
	committed := leaderState{logProgress{commitIndex: 8, lastIndex: 8}, true}
	cases := map[string]struct {
		states     []leaderState // Each lasts one second.
		wantNotice bool
	}{
		"committed":               {[]leaderState{committed}, true},
		"committed later":         {[]leaderState{uncommitted, committed}, true},
		"never committed":         {[]leaderState{uncommitted}, false},
		"follower lacks an entry": {[]leaderState{{logProgress{commitIndex: 9, lastIndex: 9}, true}}, false},
		"leadership lost":         {[]leaderState{uncommitted, {}, committed}, false},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var sent []*raft.AppendEntriesRequest
				state := c.states[0]
				notifier := &commitNotifier{followers: map[raft.ServerID]*noticeTarget{}}
				notifier.leaderProgress = func() (logProgress, bool) {
					mu.Lock()
					defer mu.Unlock()
					return state.log, state.leading
				}
				notifier.send = func(id raft.ServerID, notice *raft.AppendEntriesRequest) {
					mu.Lock()
					sent = append(sent, notice)
					mu.Unlock()
					notifier.recordAck(id, notice)
				}
				notifier.recordAck("b", &raft.AppendEntriesRequest{
					Term: 3, PrevLogEntry: 7, PrevLogTerm: 1, LeaderCommitIndex: 7, Entries: []*raft.Log{{Index: 8, Term: 2}},
				})
				notifier.recordAck("b", &raft.AppendEntriesRequest{Term: 3}) // A heartbeat changes nothing.
				for _, next := range append(c.states, leaderState{}) {
					mu.Lock()
					state = next
					mu.Unlock()
					<-time.After(time.Second)
				}

				mu.Lock()
				defer mu.Unlock()
				if len(sent) > 1 || (len(sent) == 1) != c.wantNotice {
					t.Fatalf("expected a single notice: %t, got %d notices", c.wantNotice, len(sent))
				}
				for _, got := range sent {
					if got.Term != 3 || got.PrevLogEntry != 8 || got.PrevLogTerm != 2 || got.LeaderCommitIndex != 8 {
						t.Errorf("expected a notice in term 3 that commits entry 8 of term 2, got %+v", got)
					}
				}
			})
		})
	}
}
