package clustersim

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"stockade/router/api"
)

const (
	// quorumProgressTimeout is how soon a quorum must accept writes while other nodes still have faults. It is the longest
	// time in the fault model.
	quorumProgressTimeout = time.Minute
	// faultsBeforeQuorumHeals is large, so that most nodes outside the quorum have a fault.
	faultsBeforeQuorumHeals = 5
	// probeSKU is untracked, so a shard needs no other shard to confirm a reservation of it.
	probeSKU = "probe"
)

// checkProgressOfQuorum injects faults, and heals only a quorum of each shard. Every active shard must then accept a write
// through a healed node. No replica moves meanwhile, so the voters stay the same.
func (s *swarm) checkProgressOfQuorum(rng *rand.Rand) {
	s.waitUntilSettled()
	probes := s.reserveOnEachShard()
	hostsByShard := s.hosts[0].runningNode().Cluster().Hosts

	heals := s.startFaults(rng, faultsThatKeepData(s.plan.faults), faultsBeforeQuorumHeals)
	quorum := s.chooseQuorum(hostsByShard)
	deadline := time.Now().Add(quorumProgressTimeout)
	s.healOnly(quorum)
	for shard, id := range probes {
		s.eventually(fmt.Sprintf("the quorum of shard %d accepts a write", shard), time.Until(deadline), func() error {
			for _, h := range quorum {
				s.prepareRestart(h)
			}
			if err := openStopped(quorum); err != nil {
				return err
			}
			h := pick(rng, quorum...)
			resp, err := h.call(false, http.MethodPost, "/v1/reservations/"+id+"/confirm", "", nil)
			if err == nil && !resp.succeeded() {
				err = fmt.Errorf("%s returned %s", h.name, resp.body)
			}
			return err
		})
	}
	if late := time.Since(deadline); late > 0 { // One attempt can outlast the deadline.
		s.t.Errorf("the quorums accepted their writes %v too late", late)
	}
	s.occurred.add("write to a quorum")
	s.endFaults(rng, heals)
}

// reserveOnEachShard returns the ID of an open reservation for each active shard.
func (s *swarm) reserveOnEachShard() []string {
	s.createSKU(probeSKU, jsonObject{"tracked": false})
	first := s.hosts[0]
	first.mu.Lock()
	salt := first.idSalt
	first.mu.Unlock()

	ids := make([]string, s.activeShards.Load())
	attempts := 0
	s.eventually("each active shard has a reservation", startTimeout, func() error {
		attempts++
		body := jsonObject{"sku": probeSKU, "quantity": 1, "ttl_seconds": int(time.Hour.Seconds())}
		var reservation api.Reservation
		s.mustSend(httpRequest{method: http.MethodPost, path: "/v1/reservations", key: fmt.Sprint("probe-", attempts), body: body}, &reservation)
		id, err := salt.Parse(reservation.ID)
		if err != nil {
			return err
		}
		ids[id.Shard] = reservation.ID
		if missing := slices.Index(ids, ""); missing >= 0 {
			return fmt.Errorf("no key has reached shard %d", missing)
		}
		return nil
	})
	return ids
}

// chooseQuorum returns members that include a quorum of each shard. It leaves out as many as it can, starting with those
// that have a fault.
func (s *swarm) chooseQuorum(hostsByShard [][]string) []*host {
	quorum := s.members()
	for _, candidate := range slices.Concat(s.faultyHosts, s.members()) {
		rest := slices.DeleteFunc(slices.Clone(quorum), func(h *host) bool { return h == candidate })
		if !slices.ContainsFunc(hostsByShard, func(voters []string) bool { return !includesQuorum(rest, voters) }) {
			quorum = rest
		}
	}
	return quorum
}

func includesQuorum(hosts []*host, voters []string) bool {
	count := 0
	for _, h := range hosts {
		if slices.Contains(voters, h.name) {
			count++
		}
	}
	return count > len(voters)/2
}

// healOnly ends the faults of the given hosts, of their disks and of the links between them. It does not restart them.
func (s *swarm) healOnly(hosts []*host) {
	s.setMaxDelays(defaultMaxNetworkDelay, defaultMaxSyncDelay)
	setSyncTime(0, hosts...)
	for _, h := range hosts {
		s.logf("%s is healed", h.name)
		h.setPaused(false)
		h.clock.wallOffset.Store(0)
		h.disk.StallSyncs(false)
		h.disk.FailSyncs(false)
		h.disk.SetFull(false)
		for _, other := range hosts {
			s.net.Links().BlockDirection(h.name, other.name, false)
		}
	}
}
