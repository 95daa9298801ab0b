package clustersim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// TestMoveWaitsForBackfill checks the order of a move: the old replica loses its vote, the new replica finishes copying the
// history, and only then does the old replica leave. If the old replica voted during the copy, its zone would have two
// votes. The test stalls the copy, so the order does not depend on the speed of any step.
func TestMoveWaitsForBackfill(t *testing.T) {
	suite.Require(t, suite.Full)
	const stallAfterDemotion = 3 * time.Second // A leader tries to remove the old replica every second.
	simulate(t, testseed.Seed(t), func(sim *simulation) {
		takeSnapshotsOften(sim)
		sim.baseConfig.Replicas = 2
	}, func(sim *simulation, _ *rand.Rand) {
		live, stop := sim.followEvents()
		defer stop()
		<-time.After(timeToFallBehind)
		old := sim.hosts[2]
		moves := sim.movesFrom(old)
		resumeCopies := stallCopies(moves)
		defer resumeCopies()
		old.setNonMember(true)
		sim.changeMember(clusterconfig.Remove, old)

		sim.watchMoves(moves, "the old replicas lose their votes during the copy", func(m *replicaMove) bool { return m.lostVoteDuringCopy })
		resumeAt := time.Now().Add(stallAfterDemotion)
		sim.watchMoves(moves, "the stall ends", func(m *replicaMove) bool {
			if m.isCopied {
				t.Fatalf("shard %d reports a complete history on %s, want the copy to be stalled", m.shard, m.to.name)
			}
			return time.Now().After(resumeAt)
		})
		resumeCopies()
		sim.watchMoves(moves, "the histories are copied", func(m *replicaMove) bool { return m.isCopied })
		sim.waitForPlacement()
		sim.checkReplay(live, sim.hosts[0], "the move")
	})
}

// replicaMove is the observed progress of a replica that moves to another host.
type replicaMove struct {
	shard    int
	from, to *host

	hasStartedCopy     bool
	lostVoteDuringCopy bool // The new replica had replaced the old one as a voter before the copy finished.
	isCopied           bool
}

// movesFrom returns the moves that the removal of a host will cause. Each shard must have a replica on all hosts but one.
func (sim *simulation) movesFrom(old *host) (moves []*replicaMove) {
	for shard, names := range old.runningNode().Cluster().Hosts {
		if slices.Contains(names, old.name) {
			free := slices.IndexFunc(sim.hosts, func(h *host) bool { return !slices.Contains(names, h.name) })
			moves = append(moves, &replicaMove{shard: shard, from: old, to: sim.hosts[free]})
		}
	}
	if len(moves) == 0 {
		sim.t.Fatalf("%s has no replicas, want some to move", old.name)
	}
	return moves
}

// stallCopies keeps the new replicas from storing events, until the caller calls resume.
func stallCopies(moves []*replicaMove) (resume func()) {
	resumed := make(chan struct{})
	for _, m := range moves {
		m.to.stalledDirs.Store(clusterconfig.EventHistoryDir(m.to.dir(), m.shard), resumed)
	}
	return sync.OnceFunc(func() { close(resumed) })
}

// watchMoves observes the moves until all of them meet a condition. The test fails if an old replica leaves its group
// during the copy.
func (sim *simulation) watchMoves(moves []*replicaMove, condition string, isMet func(*replicaMove) bool) {
	sim.t.Helper()
	sim.eventually(condition, time.Minute, func() (pending error) {
		for _, m := range moves {
			if err := m.observe(); err != nil {
				sim.stopping.Store(true)
				sim.t.Fatal(err)
			}
			if !isMet(m) {
				pending = fmt.Errorf("shard %d has not reached that step on %s", m.shard, m.to.name)
			}
		}
		return pending
	})
}

// observe updates the progress of the move. It returns an error if the old replica has left during the copy.
func (m *replicaMove) observe() error {
	if m.isCopied {
		return nil // A later snapshot can leave another hole, for which the old replica need not stay.
	}
	// The membership is read first. A copy that is unfinished afterward was also unfinished at that time.
	hasLeft := m.hasOldReplicaLeft()
	status, exists := m.to.replicaStatus(m.shard)
	switch {
	case !exists:
	case status.BackfillPercent == nil:
		m.isCopied = m.hasStartedCopy
	case hasLeft:
		return fmt.Errorf("%s left shard %d while %s had %d%% of the history, want it to stay until the copy has finished",
			m.from.name, m.shard, m.to.name, *status.BackfillPercent)
	default:
		m.hasStartedCopy = true
		if slices.Contains(status.Voters, shardrpc.NodeID(m.to.name)) && !slices.Contains(status.Voters, shardrpc.NodeID(m.from.name)) {
			m.lostVoteDuringCopy = true
		}
	}
	return nil
}

// hasOldReplicaLeft reports whether the old replica is closed, or a leader has removed it from the group.
func (m *replicaMove) hasOldReplicaLeft() bool {
	isOld := func(server string) bool { return clusterconfig.NodeOf(server) == shardrpc.NodeID(m.from.name) }
	for _, h := range m.from.cluster.hosts {
		status, _ := h.replicaStatus(m.shard)
		if len(status.RaftServerIDs) > 0 && !slices.ContainsFunc(status.RaftServerIDs, isOld) {
			return true
		}
	}
	_, exists := m.from.replicaStatus(m.shard)
	return !exists
}

// replicaStatus returns the status of the host's replica of a shard, and reports whether that replica is running.
func (h *host) replicaStatus(shard int) (shardrpc.ShardStatus, bool) {
	status, _ := h.status() // A stopped node has no replicas.
	for _, s := range status.Shards {
		if int(s.Shard) == shard {
			return s, true
		}
	}
	return shardrpc.ShardStatus{}, false
}
