package history

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"stockade/shard/shardrpc"
)

// A node pulls pages from its peers if its store is new, or if it gets a replica of another shard. This file decides
// what to pull from whom. pull.go transfers the pages. DESIGN.md explains the rules.

// pullPlanInterval is how often a node looks for changes of its shards and peers.
const pullPlanInterval = time.Second

// pullPlanKey is the key of the pullPlan in stateBucket.
var pullPlanKey = []byte("pull")

// pullPlan says what a node has yet to pull. It is saved, so that a restart continues with the same peers.
type pullPlan struct {
	IsStoreNew  bool                      `json:"new,omitempty"`    // The store was created after the last planning.
	Shards      []string                  `json:"shards,omitempty"` // The node's active shards at the last planning.
	Outstanding map[shardrpc.NodeID]share `json:"outstanding,omitempty"`
}

func (p pullPlan) encode() []byte {
	text, _ := json.Marshal(p) // It contains only strings and booleans.
	return text
}

// markStoreAsNew makes the node pull everything from all peers.
func markStoreAsNew(tx *bbolt.Tx) error {
	return putState(tx, pullPlanKey, pullPlan{IsStoreNew: true}.encode())
}

// revise returns the plan for the node's current peers and shards.
func (p pullPlan) revise(peers map[shardrpc.NodeID]shardrpc.Node, shards []string) pullPlan {
	revised := pullPlan{Shards: shards, Outstanding: make(map[shardrpc.NodeID]share)}
	for id := range peers {
		before := p.Outstanding[id]
		wanted := share{HasRequests: before.HasRequests || p.IsStoreNew}
		for _, shard := range shards {
			if slices.Contains(before.Shards, shard) || !slices.Contains(p.Shards, shard) {
				wanted.Shards = append(wanted.Shards, shard)
			}
		}
		if wanted.HasRequests || len(wanted.Shards) > 0 {
			revised.Outstanding[id] = wanted
		}
	}
	return revised
}

// ownShards returns the active shards that should have a replica on this node.
func (r *Recorder) ownShards() (shards []string) {
	for shard, hosts := range r.cfg.Cluster().ActiveShardHosts {
		if slices.Contains(hosts, r.cfg.ProcessName) {
			shards = append(shards, strconv.Itoa(shard))
		}
	}
	return shards
}

// peersToPullFrom returns the other nodes. It returns nil if this node is being removed.
func (r *Recorder) peersToPullFrom() map[shardrpc.NodeID]shardrpc.Node {
	self := shardrpc.NodeID(r.cfg.ProcessName)
	if slices.Contains(r.cfg.Cluster().LeavingNodes, self) {
		return nil
	}
	peers := maps.Clone(r.cfg.Nodes())
	delete(peers, self)
	return peers
}

// pullState describes the pulls after the last planning. It is immutable.
type pullState struct {
	shards  []string
	running map[shardrpc.NodeID]*pull
}

// IsCopying reports whether the node has yet to pull from a peer that can serve it. It also returns true until the node
// has made its first plan, and thus for a nil Store.
func (s *Store) IsCopying() bool {
	if s == nil {
		return true
	}
	state := s.pulls.Load()
	if state == nil {
		return true
	}
	for _, shard := range s.recorder.Load().ownShards() {
		if !slices.Contains(state.shards, shard) {
			return true
		}
	}
	for _, p := range state.running {
		if !p.isDone.Load() && p.obstacle() == nil {
			return true
		}
	}
	return false
}

// UncopiedPeers returns the sorted peers from which the node has yet to pull, whether or not they can serve it. It
// returns nil until the node has made its first plan.
func (s *Store) UncopiedPeers() (peers []shardrpc.NodeID) {
	if s == nil {
		return nil
	}
	if state := s.pulls.Load(); state != nil {
		for id, p := range state.running {
			if !p.isDone.Load() {
				peers = append(peers, id)
			}
		}
	}
	slices.Sort(peers)
	return peers
}

// pullFromPeers keeps one pull running for each peer that the plan lists. It returns when ctx ends.
func (r *Recorder) pullFromPeers(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	tick := time.NewTicker(pullPlanInterval)
	defer tick.Stop()
	running := make(map[shardrpc.NodeID]*pull)
	for hasFailed := false; ; {
		peers := r.peersToPullFrom()
		plan, err := r.revisePullPlan(peers, running)
		if err != nil && !hasFailed {
			r.cfg.Log.Warn("failed to save which sales history the node has yet to copy", "error", err)
		}
		hasFailed = err != nil
		for id, p := range running {
			if p.from != peers[id] || !p.share.equals(plan.Outstanding[id]) {
				p.stop()
				delete(running, id)
			}
		}
		for id, wanted := range plan.Outstanding {
			if running[id] == nil {
				pullCtx, stop := context.WithCancel(ctx)
				p := &pull{recorder: r, peer: id, from: peers[id], share: wanted, stop: stop}
				running[id] = p
				workers.Go(func() { p.run(pullCtx) })
			}
		}
		r.cfg.Store.pulls.Store(&pullState{shards: plan.Shards, running: maps.Clone(running)})
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// revisePullPlan updates the saved plan, and returns it. After an error, the plan is still usable.
func (r *Recorder) revisePullPlan(peers map[shardrpc.NodeID]shardrpc.Node, running map[shardrpc.NodeID]*pull) (pullPlan, error) {
	store := r.cfg.Store
	var saved []byte
	err := store.view(func(tx *bbolt.Tx) error {
		saved = bytes.Clone(getState(tx, pullPlanKey))
		return nil
	})
	if err != nil {
		return pullPlan{}, err
	}
	shards := r.ownShards()
	var plan pullPlan
	if json.Unmarshal(saved, &plan) != nil { // A store from before pull plans existed needs no copy.
		plan = pullPlan{Shards: shards}
	}
	for id, p := range running {
		if plan.IsStoreNew { // The pull has written to a corrupt file.
			p.stop()
			delete(running, id)
		} else if p.isDone.Load() && p.share.equals(plan.Outstanding[id]) {
			delete(plan.Outstanding, id)
		}
	}
	plan = plan.revise(peers, shards)
	if text := plan.encode(); !bytes.Equal(text, saved) {
		err = store.update(func(tx *bbolt.Tx) error { return putState(tx, pullPlanKey, text) })
	}
	return plan, err
}
