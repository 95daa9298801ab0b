package raftgroup

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The followers of a lost leader become candidates at nearly the same time (lost_leader.go). The first would be rejected
// by those that still have the leader, and simultaneous ones would split the vote. Either costs an election timeout.
// The candidates therefore use their pre-votes to agree on one of them:
//   - A candidate retries a pre-vote that was not granted. The voter must not delay its response instead, because a
//     leader's heartbeats would wait in the same queue.
//   - A candidate rejects the pre-vote of a lower-ranked candidate with an equal log. Raft rejects an older log.
//   - A candidate that has granted a pre-vote stands back, so that the best two of four do not both find a quorum.
//   - A candidate that is not connected to a quorum neither requests nor rejects pre-votes.
//
// These rules only retry, reject or ignore pre-votes, so they cannot affect safety. They apply only for a short time
// after the loss, so a preferred candidate that cannot win delays the election, but never prevents it.

const (
	// A campaign ends campaignHeartbeatTimeouts and one election timeout after the last contact. That leaves time for a
	// voter that had a later contact, or that is slow to notice the loss.
	campaignHeartbeatTimeouts = 3
	// minSupportPercent is the shortest time for which a candidate stands back, in percent of the heartbeat timeout. The
	// last heartbeats of an idle leader can reach its followers that far apart.
	minSupportPercent = 50
)

var (
	errSupportingCandidate = errors.New("this replica is waiting for the election of another candidate")
	errNoQuorumConnected   = errors.New("this replica is not connected to a quorum")
)

// campaign applies these rules for one replica. Its methods are safe for concurrent use, even while Raft is starting.
type campaign struct {
	cfg         *Config
	logTracker  *logTracker
	elections   *elections
	votes       *voteFilter
	isConnected func(raft.ServerID) bool
	stopping    <-chan struct{}

	mu sync.Mutex
	// round is the request of Raft's latest round of pre-votes. Raft ignores the responses to earlier rounds.
	round    *raft.RequestPreVoteRequest
	retryNow chan struct{} // Closed and replaced to end the pauses before retries.
}

// isActive reports whether this replica is a candidate that has recently lost its leader.
func (c *campaign) isActive() bool {
	r := c.logTracker.raft.Load()
	if r == nil || r.State() != raft.Candidate {
		return false
	}
	length := campaignHeartbeatTimeouts*c.cfg.Raft.HeartbeatTimeout + r.ReloadableConfig().ElectionTimeout
	return time.Since(r.LastContact()) < length
}

// supportedCandidate returns the candidate for which this replica stands back, or an empty ID.
func (c *campaign) supportedCandidate() raft.ServerID {
	var minDuration time.Duration
	if c.isActive() {
		minDuration = c.cfg.Raft.HeartbeatTimeout * minSupportPercent / 100
	}
	return c.elections.supportedCandidate(minDuration)
}

// requestPreVote asks one voter for its pre-vote, and retries while the campaign lasts. send sends req and fills resp.
func (c *campaign) requestPreVote(req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse, send func() error) error {
	c.mu.Lock()
	c.round = req
	c.mu.Unlock()
	for {
		retryNow := c.nextRetrySignal()
		err := c.sendIfCompeting(send)
		if err == nil && (resp.Granted || resp.Term > req.Term) {
			return nil
		}
		if !c.waitToRetry(req, retryNow) {
			return err
		}
	}
}

// sendIfCompeting calls send, unless the replica supports another candidate. During a campaign, it also fails if the
// support has begun meanwhile. At other times no ranking applies, so two candidates could both stand back.
func (c *campaign) sendIfCompeting(send func() error) error {
	if c.isActive() && !c.reachesQuorum() {
		return errNoQuorumConnected // The voter would stand back for a candidate that cannot win.
	}
	if c.supportedCandidate() != "" {
		return errSupportingCandidate
	}
	err := send()
	if c.isActive() && c.supportedCandidate() != "" {
		return errSupportingCandidate
	}
	return err
}

func (c *campaign) nextRetrySignal() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.retryNow
}

// waitToRetry pauses, and reports whether to send req again.
func (c *campaign) waitToRetry(req *raft.RequestPreVoteRequest, retryNow <-chan struct{}) bool {
	select {
	case <-time.After(c.cfg.Raft.HeartbeatTimeout / retriesPerHeartbeatTimeout):
	case <-retryNow:
	case <-c.stopping:
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.round == req && c.isActive() && c.logTracker.currentTerm() < req.Term
}

// rejectsRival reports whether to reject a pre-vote that Raft has granted, because this replica should be elected
// instead. The request shows that the rival has lost the leader too, so this replica then retries at once.
func (c *campaign) rejectsRival(req *raft.RequestPreVoteRequest) bool {
	canWin := c.isActive() && !c.votes.isWithheld() && c.reachesQuorum()
	if !canWin || c.supportedCandidate() == raft.ServerID(req.Addr) || !c.outranks(req) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.retryNow)
	c.retryNow = make(chan struct{})
	return true
}

// reachesQuorum reports whether this replica is connected to enough voters to win. Raft must have started.
func (c *campaign) reachesQuorum() bool {
	servers := c.logTracker.raft.Load().GetConfiguration().Configuration().Servers
	return isQuorum(servers, func(id raft.ServerID) bool { return id == c.cfg.Self || c.isConnected(id) })
}

// outranks reports whether this replica ranks before the sender of req, whose term and log are no newer than its own.
func (c *campaign) outranks(req *raft.RequestPreVoteRequest) bool {
	if req.Term > c.logTracker.currentTerm()+1 || c.logTracker.endsBefore(req.LastLogIndex, req.LastLogTerm) {
		return false
	}
	return ranksBefore(c.cfg.Ranking(), string(c.cfg.Self), string(req.Addr))
}

// ranksBefore reports whether server a precedes server b. Servers that the ranking omits, because their replicas are about
// to move, follow the others in the order of their IDs.
func ranksBefore(ranking []string, a, b string) bool {
	position := func(server string) int {
		if i := slices.Index(ranking, server); i >= 0 {
			return i
		}
		return len(ranking)
	}
	return cmp.Or(cmp.Compare(position(a), position(b)), cmp.Compare(a, b)) < 0
}
