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
	// probeMemory is how many polls of a stream are remembered with the moment of their arrival. A
	// proof that is older than the oldest, half a second at the usual pace, is of no use.
	probeMemory = 64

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

// stream answers the polls of one subscriber: with what has changed of its SKUs in the shards that
// are led here, and as of which poll that is complete (the proof is in DESIGN.md).
type stream struct {
	table    *Table // asks the other nodes for their terms
	self     shardrpc.NodeID
	replicas func() []Replica
	sent     prometheus.Counter

	skus    map[allocator.SKU]bool
	changes int // of skus
	probes  [probeMemory]probe
	count   uint64 // polls that came
	told    map[allocator.ShardID]*told
}

// probe is a poll that arrived.
type probe struct {
	number  uint64
	arrived moment
}

// told is what the subscriber knows of a shard that was in the last reply.
type told struct {
	marks    map[allocator.SKU]ledger.LevelMark
	applied  uint64 // the last entry, before the state was read
	changes  int    // of the stream's SKUs, then
	complete bool   // it was read to the end
}

// Stream opens a stream for a subscriber. It answers from the replicas that this node, self, has at the
// time. The Table is this node's. It counts what it tells.
func (t *Table) Stream(self shardrpc.NodeID, replicas func() []Replica, sent prometheus.Counter) shardrpc.LevelStream {
	return &stream{
		table: t, self: self, replicas: replicas, sent: sent,
		skus: make(map[allocator.SKU]bool), told: make(map[allocator.ShardID]*told),
	}
}

// Poll implements shardrpc.LevelStream. It does not wait for anything.
func (s *stream) Poll(_ context.Context, r shardrpc.LevelsRequest) (shardrpc.LevelsReply, error) {
	reply := shardrpc.LevelsReply{Probe: r.Probe}
	if err := s.subscribe(r); err != nil {
		return reply, err
	}
	s.probes[s.count%probeMemory] = probe{r.Probe, s.table.terms.now()}
	s.count++
	before := s.told
	s.told = make(map[allocator.ShardID]*told, len(before)) // a shard that is led again later comes with all SKUs
	room, voters := maxReplyRows, 0
	for _, r := range s.replicas() {
		if term, ok := r.VotingTerm(); ok {
			reply.Terms = append(reply.Terms, shardrpc.ShardTerm{Shard: r.Shard(), Term: term})
		}
		proven, n, leads := s.proven(r)
		if !leads {
			continue
		}
		voters = max(voters, n)
		t := before[r.Shard()]
		if t == nil {
			t = &told{marks: make(map[allocator.SKU]ledger.LevelMark)}
		}
		s.told[r.Shard()] = t
		levels := shardrpc.ShardLevels{Shard: r.Shard(), Changed: s.changed(r, t, &room)} // read after the proof
		if t.complete {
			levels.AsOf = s.newest(proven)
		}
		s.sent.Add(float64(len(levels.Changed)))
		reply.Shards = append(reply.Shards, levels)
	}
	// Polls for terms alone must not cause further polls, or nodes would keep each other awake.
	if len(s.skus) > 0 && voters > 1 {
		s.table.pollForTerms()
	}
	return reply, nil
}

// subscribe changes which SKUs are asked for.
func (s *stream) subscribe(r shardrpc.LevelsRequest) error {
	if len(r.Add)+len(r.Drop) == 0 {
		return nil
	}
	s.changes++
	for _, sku := range r.Drop {
		delete(s.skus, sku)
		for _, t := range s.told {
			delete(t.marks, sku)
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

// newest is the newest poll that arrived before a moment; 0: none.
func (s *stream) newest(before moment) (number uint64) {
	for _, p := range s.probes {
		if p.arrived < before {
			number = max(number, p.number)
		}
	}
	return number
}

// proven is the latest moment before which surely nobody led a shard in a later term than this
// replica: a majority of the voters were in its term then. 0: that is not known.
func (s *stream) proven(r Replica) (at moment, voters int, leads bool) {
	now := s.table.terms.now() // before the term is read
	term, leads := r.ServingTerm()
	if !leads {
		return 0, 0, false
	}
	all := r.Voters()
	moments := make([]moment, len(all))
	for i, id := range all {
		if id == s.self {
			moments[i] = now
		} else {
			moments[i] = s.table.terms.agreed(id, r.Shard(), term)
		}
	}
	slices.Sort(moments)
	if minority := (len(all) - 1) / 2; len(all) > 0 {
		at = moments[minority]
	}
	return at, len(all), true
}

// changed reads what the subscriber does not know yet. Unless something was applied since, or it
// asks for other SKUs, that is nothing.
func (s *stream) changed(r Replica, t *told, room *int) (all []allocator.BucketReport) {
	applied := r.AppliedIndex()
	if t.complete && t.applied == applied && t.changes == s.changes {
		return nil
	}
	t.applied, t.changes, t.complete = applied, s.changes, true
	r.Read(func(st *ledger.State) {
		for sku := range s.skus {
			mark := st.LevelMark(sku)
			if last, ok := t.marks[sku]; ok && last == mark {
				continue
			}
			if *room <= 0 {
				t.complete = false
				return
			}
			report := st.Level(sku)
			report.Rate = r.Rate(sku)
			t.marks[sku] = mark
			all = append(all, report)
			*room -= 1 + len(report.Flows)
		}
	})
	return all
}
