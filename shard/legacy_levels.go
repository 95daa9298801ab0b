package shard

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

// Nodes and routers before format 9 poll every node for stock levels. Since format 6, they read the shards if a poll
// fails. An older leader rejects a request as out of stock only from polled levels, so its polls need a response.

const (
	// levelsBarrierTimeout keeps a shard without a quorum from failing the whole poll, whose sender waits for one second.
	levelsBarrierTimeout = 250 * time.Millisecond
	// maxLevelRows limits the reports and flows of a response to about 9 MB. The next response has the rest.
	maxLevelRows = 24 * 1024
)

var (
	errInvalidLevelsPoll = errors.New("the poll has an invalid SKU or too many SKUs")
	errLevelStreamEnded  = errors.New("the stream of stock levels has ended")
)

// levelsServer responds to polls for stock levels. It is safe for concurrent use.
type levelsServer struct {
	node *Node

	mu      sync.Mutex
	streams map[*peernet.Conn]*levelStream // A subscriber uses only its newest stream.
}

// levelStream is what one subscriber has asked for and received.
type levelStream struct {
	id uint64

	mu   sync.Mutex
	skus map[allocator.SKU]bool
	sent map[allocator.ShardID]sentLevels // Only the shards of the last response, because the subscriber forgets others.
}

type sentLevels map[allocator.SKU]ledger.LevelFingerprint

func newLevelsServer(n *Node) *levelsServer {
	return &levelsServer{node: n, streams: make(map[*peernet.Conn]*levelStream)}
}

// handlePoll responds on its own goroutine, because a poll waits for barriers. A failure rejects only the poll, and
// keeps the connection, which Raft uses too.
func (s *levelsServer) handlePoll(r peernet.Request) error {
	body, from, call := r.RetainBody(), r.From, r.CallID
	return s.node.streams.Go(func(ctx context.Context) {
		response, err := s.poll(ctx, from, body)
		if err != nil {
			from.Reject(call, err)
			return
		}
		from.Respond(call, peernet.Text(response))
	})
}

func (s *levelsServer) poll(ctx context.Context, from *peernet.Conn, body []byte) ([]byte, error) {
	if s.node.Cluster().Format >= format.NoLevelPolling {
		return nil, errors.ErrUnsupported
	}
	var request shardrpc.LevelsRequest
	if err := peerhttp.Decode(body, &request); err != nil {
		return nil, err
	}
	stream, err := s.findOrOpenStream(from, request)
	if err != nil {
		return nil, err
	}
	stream.mu.Lock()
	defer stream.mu.Unlock()
	if err := stream.updateSubscription(request); err != nil {
		return nil, err
	}
	var leaders []*replica
	if len(stream.skus) > 0 { // A leader that only needs the terms subscribes to nothing.
		leaders = s.verifiedLeaders(ctx)
	}
	return peerhttp.Encode(shardrpc.LevelsResponse{
		PollNumber: request.PollNumber,
		Shards:     stream.changedLevels(ctx, leaders, request.PollNumber),
		Terms:      s.votingTerms(),
	})
}

func (s *levelsServer) findOrOpenStream(from *peernet.Conn, request shardrpc.LevelsRequest) (*levelStream, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if request.PollNumber == 1 {
		maps.DeleteFunc(s.streams, func(c *peernet.Conn, _ *levelStream) bool { return c.IsClosed() })
		s.streams[from] = &levelStream{id: request.StreamID, skus: make(map[allocator.SKU]bool)}
	}
	if stream := s.streams[from]; stream != nil && stream.id == request.StreamID {
		return stream, nil
	}
	return nil, errLevelStreamEnded
}

// verifiedLeaders returns the replicas of active shards that pass a barrier. They have every write that was
// acknowledged before the call.
func (s *levelsServer) verifiedLeaders(ctx context.Context) (leaders []*replica) {
	ctx, cancel := context.WithTimeout(ctx, levelsBarrierTimeout)
	defer cancel()
	var mu sync.Mutex
	var barriers sync.WaitGroup
	for _, r := range s.node.replicas.all() {
		if int(r.shard) >= s.node.Cluster().ActiveShards() {
			continue
		}
		barriers.Go(func() {
			if reason, _ := r.checkServing(ctx, true); reason == shardrpc.ReasonNone {
				mu.Lock()
				defer mu.Unlock()
				leaders = append(leaders, r)
			}
		})
	}
	barriers.Wait()
	return leaders
}

// votingTerms omits the replicas that are being rebuilt, because they may have voted in a later term.
func (s *levelsServer) votingTerms() (terms []shardrpc.ShardTerm) {
	for _, r := range s.node.replicas.all() {
		if !r.group.IsRebuilding() {
			terms = append(terms, shardrpc.ShardTerm{Shard: r.shard, Term: r.group.Term()})
		}
	}
	return terms
}

func (s *levelStream) updateSubscription(request shardrpc.LevelsRequest) error {
	for _, sku := range request.Unsubscribe {
		delete(s.skus, sku)
		for _, sent := range s.sent {
			delete(sent, sku)
		}
	}
	for _, sku := range request.Subscribe {
		if !allocator.ValidSKU(sku) || len(s.skus) >= shardrpc.MaxSKUsPerLevelStream {
			return errInvalidLevelsPoll
		}
		s.skus[sku] = true
	}
	return nil
}

// changedLevels returns the levels that the subscriber does not have yet, and records them as sent.
func (s *levelStream) changedLevels(ctx context.Context, leaders []*replica, pollNumber uint64) (all []shardrpc.ShardLevels) {
	previous := s.sent
	s.sent = make(map[allocator.ShardID]sentLevels)
	rows := 0
	for _, r := range leaders {
		sent := previous[r.shard]
		if sent == nil {
			sent = make(sentLevels)
		}
		s.sent[r.shard] = sent
		levels := shardrpc.ShardLevels{Shard: r.shard}
		err := r.fsm.ReadContext(ctx, func(st *ledger.State) {
			for sku := range s.skus {
				fingerprint := st.LevelFingerprint(sku)
				if last, ok := sent[sku]; ok && last == fingerprint {
					continue
				}
				if rows >= maxLevelRows {
					return
				}
				report := st.BriefBucketReport(sku)
				report.DemandRate = r.frontend.DemandRate(sku)
				levels.Changed = append(levels.Changed, report)
				sent[sku] = fingerprint
				rows += 1 + len(report.Flows)
			}
			levels.AsOfPoll = pollNumber
		})
		if err != nil {
			delete(s.sent, r.shard) // The replica is no longer the leader.
			continue
		}
		all = append(all, levels)
	}
	return all
}
