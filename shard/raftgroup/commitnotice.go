package raftgroup

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// commitNoticeDelay is how long a leader waits for another log entry before it sends a commit notice. Entries that
// follow each other more closely than this cause no notices.
const commitNoticeDelay = 10 * time.Millisecond

// commitNotifier sends the commit index to followers when the log has stopped growing.
//
// hashicorp/raft sends the commit index only with the next entry, or after its CommitTimeout. Heartbeats do not carry
// it. A follower would therefore apply the last entry seconds late, and a short CommitTimeout would cause constant
// traffic in idle shards.
//
// A commit notice is the same request that Raft sends at its CommitTimeout: an AppendEntries request without entries.
// It names the last entry that the follower acknowledged in this term, so the follower verifies that its log matches
// the leader's. It causes no disk write. A lost notice is not retried, because the CommitTimeout still applies.
//
// Notices are sent by the goroutines of timers. These end with their request, at the latest when the transport is
// closed, and start no further timer once the leader's term has ended.
type commitNotifier struct {
	// leaderProgress returns the state of the local log. It returns false unless this replica is the leader.
	leaderProgress func() (logProgress, bool)
	// send sends a request, unless the term of the request has ended. It reports a success to recordAck.
	send func(raft.ServerID, *raft.AppendEntriesRequest)

	mu        sync.Mutex
	followers map[raft.ServerID]*noticeTarget
}

// logProgress is the state of a leader's log.
type logProgress struct {
	commitIndex uint64
	lastIndex   uint64
}

// noticeTarget records which entries and which commit index a follower is known to have received.
type noticeTarget struct {
	lastAck            ackPosition // The last entry that it acknowledged, and the leader's term at that time.
	lastAckedEntryTerm uint64      // The term of that entry.
	ackedCommitIndex   uint64      // The highest commit index that it acknowledged.
	timer              *time.Timer // Calls notify. It is nil until the first notice is needed.
}

// recordAck records that a follower accepted a request. It schedules a notice if the follower now has entries that it
// does not know to be committed. Otherwise, it cancels the scheduled notice.
func (n *commitNotifier) recordAck(id raft.ServerID, req *raft.AppendEntriesRequest) {
	index, term := req.PrevLogEntry, req.PrevLogTerm
	if len(req.Entries) > 0 {
		last := req.Entries[len(req.Entries)-1]
		index, term = last.Index, last.Term
	}
	if index == 0 {
		return // A heartbeat proves nothing about the follower's log.
	}
	matched := ackPosition{term: req.Term, index: index}

	n.mu.Lock()
	defer n.mu.Unlock()
	target := n.followers[id]
	if target == nil {
		target = new(noticeTarget)
		n.followers[id] = target
	}
	if target.lastAck.after(matched) {
		return // The response to a later request arrived first.
	}
	target.lastAck = matched
	target.lastAckedEntryTerm = term
	target.ackedCommitIndex = max(target.ackedCommitIndex, min(req.LeaderCommitIndex, index))
	switch {
	case target.ackedCommitIndex >= index:
		if target.timer != nil {
			target.timer.Stop()
		}
	case target.timer == nil:
		target.timer = time.AfterFunc(commitNoticeDelay, func() { n.notify(id) })
	default:
		target.timer.Reset(commitNoticeDelay)
	}
}

// notify sends a commit notice to a follower if it still needs one.
func (n *commitNotifier) notify(id raft.ServerID) {
	if notice := n.nextNotice(id); notice != nil {
		n.send(id, notice)
	}
}

// nextNotice returns the notice for a follower, or nil if there is nothing to send now.
func (n *commitNotifier) nextNotice(id raft.ServerID) *raft.AppendEntriesRequest {
	log, leading := n.leaderProgress()

	n.mu.Lock()
	defer n.mu.Unlock()
	target := n.followers[id]
	switch {
	case !leading, target.ackedCommitIndex >= target.lastAck.index:
		return nil
	case log.lastIndex > target.lastAck.index:
		return nil // Raft is sending more entries, and the commit index with them.
	case log.commitIndex <= target.ackedCommitIndex:
		target.timer.Reset(commitNoticeDelay) // The quorum is still incomplete.
		return nil
	}
	return &raft.AppendEntriesRequest{
		Term:              target.lastAck.term,
		PrevLogEntry:      target.lastAck.index,
		PrevLogTerm:       target.lastAckedEntryTerm,
		LeaderCommitIndex: log.commitIndex,
	}
}
