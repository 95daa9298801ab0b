package clustersim

import (
	"fmt"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// stateHashLog has the rolling hashes seen on replicas, by number of commands. If a
// replica had a different hash after as many commands, replicas have diverged,
// which no restart, rebuild or change of leader may cause.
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

// compare compares the replicas of a host with all earlier states.
func (s *stateHashLog) compare(host string, status *shardrpc.Status, at time.Duration) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range status.Shards {
		r := &status.Shards[i]
		where := replicaPosition{r.Shard, r.Commands}
		first, ok := s.seen[where]
		if !ok {
			s.seen[where] = observedHash{r.StateHash, host, at}
			continue
		}
		if first.hash != r.StateHash {
			return fmt.Errorf("shard %d after %d commands: %s had hash %016x at %v, %s has %016x at %v",
				r.Shard, r.Commands, first.host, first.hash, first.at, host, r.StateHash, at)
		}
	}
	return nil
}

// checkReplicasAgree waits until all replicas have applied the same number of commands, and
// compares them.
func (sim *simulation) checkReplicasAgree() {
	var all []shardrpc.Status
	sim.eventually("all replicas have applied as much", startTimeout, func() error {
		all = all[:0]
		commands := map[allocator.ShardID]uint64{}
		for _, h := range sim.members() {
			status, err := h.status()
			if err != nil {
				return err
			}
			for _, s := range status.Shards {
				if n, ok := commands[s.Shard]; ok && n != s.Commands {
					return fmt.Errorf("shard %d: %d commands on %s, %d before it", s.Shard, s.Commands, h.name, n)
				}
				commands[s.Shard] = s.Commands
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
