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
	// pollHistory is how many polls of a stream are remembered with the moment of their arrival. A
	// proof that is older than the oldest, half a second at the usual pace, is of no use.
	pollHistory = 64

	// maxReplyRows bounds a reply, whose reports and their flows count one each. A report has some
	// 350 bytes and a flow 50, so that is 9 MB at the very most. The rest follows in the next reply.
	maxReplyRows = 24 * 1024
)

var errTooManyLevels = errors.New("too many SKUs requested for one stock level stream")

// Replica is one of this node's replicas, as the answers to polls need it.
type Replica interface {
	Shard() allocator.ShardID
	// VotingTerm is the current term, if the replica can tell that it has not voted in a later one.
	VotingTerm() (term uint64, ok bool)
	// ServingTerm is the term in which the replica leads and has applied everything before; false:
	// it does not, as far as it knows.
	ServingTerm() (term uint64, ok bool)
	// Voters are the nodes whose replicas of the shard vote.
	Voters() []shardrpc.NodeID
	// AppliedIndex is the last log entry applied. Read shows a state that is at least as far.
	AppliedIndex() uint64
	Read(look func(*ledger.State))
	// Rate is how many units of a SKU a second were asked for here lately.
	Rate(sku allocator.SKU) float64
}

// streamServer answers the polls of one subscriber: with what has changed of its SKUs in the shards that
// are led here, and as of which poll that is complete (the proof is in DESIGN.md).
type streamServer struct {
	table       *Table // asks the other nodes for their terms
	self        shardrpc.NodeID
	replicas    func() []Replica
	sentReports prometheus.Counter

	skus                map[allocator.SKU]bool
	subscriptionVersion int // of skus
	polls               [pollHistory]receivedPoll
	pollCount           uint64 // polls that came
	sent                map[allocator.ShardID]*sentState
}

// receivedPoll is a poll that arrived.
type receivedPoll struct {
	number  uint64
	arrived sequence
}

// sentState is what the subscriber knows of a shard that was in the last reply.
type sentState struct {
	marks               map[allocator.SKU]ledger.LevelMark
	appliedIndex        uint64 // the last entry, before the state was read
	subscriptionVersion int    // of the stream's SKUs, then
	complete            bool   // it was read to the end
}

// Stream opens a stream for a subscriber. It answers from the replicas that this node, self, has at the
// time. The Table is this node's. It counts what it tells.
func (t *Table) Stream(self shardrpc.NodeID, replicas func() []Replica, sentReports prometheus.Counter) shardrpc.LevelStream {
	return &streamServer{
		table: t, self: self, replicas: replicas, sentReports: sentReports,
		skus: make(map[allocator.SKU]bool), sent: make(map[allocator.ShardID]*sentState),
	}
}

// Poll implements shardrpc.LevelStream. It does not wait for anything.
func (s *streamServer) Poll(_ context.Context, r shardrpc.LevelsRequest) (shardrpc.LevelsReply, error) {
	reply := shardrpc.LevelsReply{Probe: r.Probe}
	if err := s.subscribe(r); err != nil {
		return reply, err
	}
	s.polls[s.pollCount%pollHistory] = receivedPoll{r.Probe, s.table.terms.nextSequence()}
	s.pollCount++
	previous := s.sent
	s.sent = make(map[allocator.ShardID]*sentState, len(previous)) // a shard that is led again later comes with all SKUs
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
			sent = &sentState{marks: make(map[allocator.SKU]ledger.LevelMark)}
		}
		s.sent[r.Shard()] = sent
		levels := shardrpc.ShardLevels{Shard: r.Shard(), Changed: s.changedReports(r, sent, &rowsLeft)} // read after the proof
		if sent.complete {
			levels.AsOf = s.newestPollBefore(proven)
		}
		s.sentReports.Add(float64(len(levels.Changed)))
		reply.Shards = append(reply.Shards, levels)
	}
	// Polls for terms alone must not cause further polls, or nodes would keep each other awake.
	if len(s.skus) > 0 && voters > 1 {
		s.table.pollForTerms()
	}
	return reply, nil
}

// subscribe changes which SKUs are asked for.
func (s *streamServer) subscribe(r shardrpc.LevelsRequest) error {
	if len(r.Add)+len(r.Drop) == 0 {
		return nil
	}
	s.subscriptionVersion++
	for _, sku := range r.Drop {
		delete(s.skus, sku)
		for _, sent := range s.sent {
			delete(sent.marks, sku)
		}
	}
	for _, sku := range r.Add {
		s.skus[sku] = true
	}
	if len(s.skus) > shardrpc.MaxLevels {
		return errTooManyLevels
	}
	return nil
}

// newestPollBefore is the newest poll that arrived before a moment; 0: none.
func (s *streamServer) newestPollBefore(before sequence) (number uint64) {
	for _, p := range s.polls {
		if p.arrived < before {
			number = max(number, p.number)
		}
	}
	return number
}

// proveLeadership is the latest moment before which surely nobody led a shard in a later term than this
// replica: a majority of the voters were in its term then. 0: that is not known.
func (s *streamServer) proveLeadership(r Replica) (at sequence, voters int, leads bool) {
	now := s.table.terms.nextSequence() // before the term is read
	term, leads := r.ServingTerm()
	if !leads {
		return 0, 0, false
	}
	voterIDs := r.Voters()
	confirmed := make([]sequence, len(voterIDs))
	for i, id := range voterIDs {
		if id == s.self {
			confirmed[i] = now
		} else {
			confirmed[i] = s.table.terms.lastConfirmed(id, r.Shard(), term)
		}
	}
	slices.Sort(confirmed)
	if minority := (len(voterIDs) - 1) / 2; len(voterIDs) > 0 {
		at = confirmed[minority]
	}
	return at, len(voterIDs), true
}

// changedReports reads what the subscriber does not know yet. Unless something was applied since, or it
// asks for other SKUs, that is nothing.
func (s *streamServer) changedReports(r Replica, sent *sentState, rowsLeft *int) (reports []allocator.BucketReport) {
	applied := r.AppliedIndex()
	if sent.complete && sent.appliedIndex == applied && sent.subscriptionVersion == s.subscriptionVersion {
		return nil
	}
	sent.appliedIndex, sent.subscriptionVersion, sent.complete = applied, s.subscriptionVersion, true
	r.Read(func(st *ledger.State) {
		for sku := range s.skus {
			mark := st.LevelMark(sku)
			if last, ok := sent.marks[sku]; ok && last == mark {
				continue
			}
			if *rowsLeft <= 0 {
				sent.complete = false
				return
			}
			report := st.Level(sku)
			report.Rate = r.Rate(sku)
			sent.marks[sku] = mark
			reports = append(reports, report)
			*rowsLeft -= 1 + len(report.Flows)
		}
	})
	return reports
}
