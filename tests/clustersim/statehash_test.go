package clustersim

import (
	"fmt"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// stateHashLog records the first state hash that was seen for each shard and number of applied commands. A
// different hash at the same position means that replicas have diverged. No restart, rebuild or failover may cause
// that.
type stateHashLog struct {
	mu   sync.Mutex
	seen map[replicaPosition]observedHash
}

type replicaPosition struct {
	shard    allocator.ShardID
	commands uint64
}

type observedHash struct {
	hash uint64
	host string
	at   time.Duration
}

// compare records the state hashes of a host's replicas. It returns an error if one differs from an earlier hash at
// the same position.
func (s *stateHashLog) compare(host string, status *shardrpc.Status, at time.Duration) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range status.Shards {
		r := &status.Shards[i]
		where := replicaPosition{r.Shard, r.AppliedCommands}
		first, ok := s.seen[where]
		if !ok {
			s.seen[where] = observedHash{r.StateHash, host, at}
			continue
		}
		if first.hash != r.StateHash {
			return fmt.Errorf("shard %d after %d commands: %s had hash %016x at %v, %s has %016x at %v",
				r.Shard, r.AppliedCommands, first.host, first.hash, first.at, host, r.StateHash, at)
		}
	}
	return nil
}

// checkReplicasAgree waits until all replicas of each shard have applied the same number of commands, and compares
// their state hashes.
func (sim *simulation) checkReplicasAgree() {
	var all []shardrpc.Status
	sim.eventually("all replicas have applied the same commands", startTimeout, func() error {
		all = all[:0]
		commands := map[allocator.ShardID]uint64{}
		for _, h := range sim.members() {
			status, err := h.status()
			if err != nil {
				return err
			}
			for _, s := range status.Shards {
				if n, ok := commands[s.Shard]; ok && n != s.AppliedCommands {
					return fmt.Errorf("shard %d has applied %d commands on %s, but %d on another host", s.Shard, s.AppliedCommands, h.name, n)
				}
				commands[s.Shard] = s.AppliedCommands
			}
			all = append(all, status)
		}
		return nil
	})
	for i, h := range sim.members() {
		if err := sim.stateHashes.compare(h.name, &all[i], time.Since(sim.startedAt)); err != nil {
			sim.t.Error(err)
		}
	}
}
