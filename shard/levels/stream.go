package levels

import (
	"context"
	"errors"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/shardrpc"
)

const (
	// maxRecordedPolls is the number of recent polls whose arrival a stream stores. At the usual rate, the oldest is
	// more than half a second old, so a proof of leadership from before then is useless.
	maxRecordedPolls = 64

	// maxReplyRows limits the size of a reply, in which each report and each of its flows counts as one row. A
	// report takes about 350 bytes and a flow 50, so a reply has at most 9 MB. The remaining changes follow in the
	// next reply.
	maxReplyRows = 24 * 1024
)

var errTooManySubscribedSKUs = errors.New("too many SKUs requested for one stock level stream")

// Replica is the part of a local replica that is needed to reply to polls.
type Replica interface {
	Shard() allocator.ShardID
	// VotingTerm returns the replica's current term. It returns false if the replica cannot be sure that it has not
	// voted in a later term.
	VotingTerm() (term uint64, ok bool)
	// ServingTerm returns the term in which the replica leads and has applied all entries of earlier terms. It
	// returns false if the replica is not such a leader, as far as it knows.
	ServingTerm() (term uint64, ok bool)
	// Voters returns the nodes that have a voting replica of the shard.
	Voters() []shardrpc.NodeID
	// AppliedIndex returns the index of the last applied log entry. A later Read sees a state that includes that
	// entry.
	AppliedIndex() uint64
	Read(read func(*ledger.State))
	// DemandRate returns the recent demand for a SKU in this shard, in units per second.
	DemandRate(sku allocator.SKU) float64
}

// streamServer replies to the polls of one subscriber. A reply contains the changes to the subscribed SKUs in the
// shards that this node leads, and the poll as of which they are complete. DESIGN.md has the proof.
type streamServer struct {
	table       *Table // polls the other nodes for their terms
	self        shardrpc.NodeID
	replicas    func() []Replica
	sentReports prometheus.Counter

	subscribedSKUs      map[allocator.SKU]bool
	subscriptionVersion int // incremented whenever skus may have changed
	polls               [maxRecordedPolls]receivedPoll
	pollCount           uint64 // the number of polls received
	sent                map[allocator.ShardID]*sentState
}

// receivedPoll records the number of a poll, and when the poll arrived.
type receivedPoll struct {
	number     uint64
	arrivalSeq eventSeq
}

// sentState records what the subscriber has been sent for one shard.
type sentState struct {
	fingerprints        map[allocator.SKU]ledger.LevelFingerprint
	appliedIndex        uint64 // the last applied log entry before the state was read
	subscriptionVersion int    // the stream's subscriptionVersion at that time
	allChangesSent      bool   // All changes fitted into the reply.
}

// OpenStream opens the serving side of a stream for one subscriber. The Table must belong to the node self. Each poll
// calls replicas for the node's current replicas, and adds the number of reports in its reply to sentReports.
func (t *Table) OpenStream(
	self shardrpc.NodeID, replicas func() []Replica, sentReports prometheus.Counter,
) shardrpc.LevelStream {
	return &streamServer{
		table:          t,
		self:           self,
		replicas:       replicas,
		sentReports:    sentReports,
		subscribedSKUs: make(map[allocator.SKU]bool),
		sent:           make(map[allocator.ShardID]*sentState),
	}
}

// Poll implements shardrpc.LevelStream. It replies at once, without waiting for changes or for a proof.
func (s *streamServer) Poll(_ context.Context, r shardrpc.LevelsRequest) (shardrpc.LevelsResponse, error) {
	reply := shardrpc.LevelsResponse{PollNumber: r.PollNumber}
	if err := s.updateSubscription(r); err != nil {
		return reply, err
	}
	s.polls[s.pollCount%maxRecordedPolls] = receivedPoll{r.PollNumber, s.table.terms.nextSequence()}
	s.pollCount++
	previous := s.sent
	// Forget the shards that this node no longer leads, so that all their SKUs are sent if it leads them again.
	s.sent = make(map[allocator.ShardID]*sentState, len(previous))
	rowsLeft, voters := maxReplyRows, 0
	for _, r := range s.replicas() {
		if term, ok := r.VotingTerm(); ok {
			reply.Terms = append(reply.Terms, shardrpc.ShardTerm{Shard: r.Shard(), Term: term})
		}
		proven, shardVoters, leads := s.proveLeadership(r)
		if !leads {
			continue
		}
		voters = max(voters, shardVoters)
		sent := previous[r.Shard()]
		if sent == nil {
			sent = &sentState{fingerprints: make(map[allocator.SKU]ledger.LevelFingerprint)}
		}
		s.sent[r.Shard()] = sent
		// The state must be read after the proof of leadership.
		levels := shardrpc.ShardLevels{Shard: r.Shard(), Changed: s.changedReports(r, sent, &rowsLeft)}
		if sent.allChangesSent {
			levels.AsOfPoll = s.newestPollBefore(proven)
		}
		s.sentReports.Add(float64(len(levels.Changed)))
		reply.Shards = append(reply.Shards, levels)
	}
	// Polls for terms alone must not cause further polls, or nodes would keep each other awake.
	if len(s.subscribedSKUs) > 0 && voters > 1 {
		s.table.extendTermPolling()
	}
	return reply, nil
}

// updateSubscription adds and drops the SKUs that a poll lists. It returns an error if the stream then has too many
// SKUs.
func (s *streamServer) updateSubscription(r shardrpc.LevelsRequest) error {
	if len(r.Subscribe)+len(r.Unsubscribe) == 0 {
		return nil
	}
	s.subscriptionVersion++
	for _, sku := range r.Unsubscribe {
		delete(s.subscribedSKUs, sku)
		for _, sent := range s.sent {
			delete(sent.fingerprints, sku)
		}
	}
	for _, sku := range r.Subscribe {
		s.subscribedSKUs[sku] = true
	}
	if len(s.subscribedSKUs) > shardrpc.MaxSKUsPerLevelStream {
		return errTooManySubscribedSKUs
	}
	return nil
}

// newestPollBefore returns the number of the newest poll that arrived before a sequence number, or 0 if there is
// none.
func (s *streamServer) newestPollBefore(before eventSeq) (number uint64) {
	for _, p := range s.polls {
		if p.arrivalSeq < before {
			number = max(number, p.number)
		}
	}
	return number
}

// proveLeadership returns the latest sequence number at which a quorum of the voters was known to be in the
// replica's term. No leader of a later term can have existed before that point. at is 0 if there is no such proof.
// It also returns the number of voters, and whether the replica leads at all.
func (s *streamServer) proveLeadership(r Replica) (at eventSeq, voters int, leads bool) {
	now := s.table.terms.nextSequence() // This must be taken before the term is read.
	term, leads := r.ServingTerm()
	if !leads {
		return 0, 0, false
	}
	voterIDs := r.Voters()
	confirmed := make([]eventSeq, len(voterIDs))
	for i, id := range voterIDs {
		if id == s.self {
			confirmed[i] = now
		} else {
			confirmed[i] = s.table.terms.lastSeqConfirmedInTerm(id, r.Shard(), term)
		}
	}
	slices.Sort(confirmed)
	if minority := (len(voterIDs) - 1) / 2; len(voterIDs) > 0 {
		at = confirmed[minority]
	}
	return at, len(voterIDs), true
}

// changedReports returns the reports that have changed since they were last sent to the subscriber. It subtracts their
// rows from rowsLeft, and stops when no rows are left. It skips reading the state if neither the applied index nor the
// subscription has changed since the last complete reply.
func (s *streamServer) changedReports(r Replica, sent *sentState, rowsLeft *int) (reports []allocator.BucketReport) {
	applied := r.AppliedIndex()
	if sent.allChangesSent && sent.appliedIndex == applied && sent.subscriptionVersion == s.subscriptionVersion {
		return nil
	}
	sent.appliedIndex = applied
	sent.subscriptionVersion = s.subscriptionVersion
	sent.allChangesSent = true
	r.Read(func(st *ledger.State) {
		for sku := range s.subscribedSKUs {
			fingerprint := st.LevelFingerprint(sku)
			if last, ok := sent.fingerprints[sku]; ok && last == fingerprint {
				continue
			}
			if *rowsLeft <= 0 {
				sent.allChangesSent = false
				return
			}
			report := st.BriefBucketReport(sku)
			report.DemandRate = r.DemandRate(sku)
			sent.fingerprints[sku] = fingerprint
			reports = append(reports, report)
			*rowsLeft -= 1 + len(report.Flows)
		}
	})
	return reports
}
