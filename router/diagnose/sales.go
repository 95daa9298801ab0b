package diagnose

import (
	"fmt"
	"slices"

	"stockade/router/api"
)

// statusPrecedence orders the statuses for a cluster whose shards differ. A stop comes first, because it applies to
// every shard.
var statusPrecedence = []api.SalesStatus{
	api.SalesAllStopped, api.SalesUnavailable, api.SalesRestoring, api.SalesMemoryFull,
	api.SalesUnknown, api.SalesTimingOut, api.SalesSlow, api.SalesNormal,
}

// SalesEffect is what buyers experience when they reserve.
type SalesEffect struct {
	activeShards   int
	shardsByStatus map[api.SalesStatus]int
}

// EffectOnSales derives what buyers experience from the active shards and their hosts.
func EffectOnSales(cluster *api.Cluster) SalesEffect {
	active := ActiveShards(cluster)
	effect := SalesEffect{activeShards: len(active), shardsByStatus: make(map[api.SalesStatus]int)}
	if unknownStateFinding(cluster) != nil {
		effect.shardsByStatus[api.SalesUnknown] = len(active)
		return effect
	}
	for i := range active {
		effect.shardsByStatus[salesStatusOf(cluster, &active[i])]++
	}
	return effect
}

// salesStatusOf returns what happens to a reservation on an active shard.
func salesStatusOf(cluster *api.Cluster, s *api.Shard) api.SalesStatus {
	lacksMemory := func(n api.Node) bool { return hasFullMemory(&n) && needsMemoryOf(s, &n) }
	switch delay := writeDelayOf(cluster, s).total(); {
	case s.Leader == nil:
		return api.SalesUnavailable
	case s.Restoring:
		return api.SalesRestoring
	case cluster.SalesStopped != nil:
		return api.SalesAllStopped
	case slices.ContainsFunc(cluster.Nodes, lacksMemory):
		return api.SalesMemoryFull
	case TolerableVoterFailures(cluster, s) < 0:
		// Either the leader is about to step down, or it reaches voters that the source of the status cannot reach.
		return api.SalesUnknown
	case delay > MaxFsync:
		return api.SalesTimingOut
	case delay > SlowFsync:
		return api.SalesSlow
	}
	return api.SalesNormal
}

// needsMemoryOf reports whether a shard rejects reservations while a node's memory is full. That applies to the leader,
// and to every other host that is not being removed, even if its replica does not vote yet.
func needsMemoryOf(s *api.Shard, n *api.Node) bool {
	hasReplica := slices.Contains(s.Voters, n.ID) || slices.ContainsFunc(s.Replicas, func(r api.Replica) bool { return r.Node == n.ID })
	return isLeader(s, n.ID) || hasReplica && n.State != "leaving"
}

// Status returns the status of the active shard that is affected most.
func (e SalesEffect) Status() api.SalesStatus {
	for _, status := range statusPrecedence {
		if e.shardsByStatus[status] > 0 {
			return status
		}
	}
	return api.SalesUnknown
}

// RejectsAll reports whether no active shard accepts new reservations.
func (e SalesEffect) RejectsAll() bool {
	rejecting := e.count(api.SalesUnavailable, api.SalesRestoring, api.SalesAllStopped, api.SalesMemoryFull)
	return rejecting > 0 && rejecting == e.activeShards
}

// salesContinue reports whether every active shard accepts new reservations in time.
func (e SalesEffect) salesContinue() bool {
	selling := e.count(api.SalesNormal, api.SalesSlow)
	return selling > 0 && selling == e.activeShards
}

func (e SalesEffect) count(statuses ...api.SalesStatus) (shards int) {
	for _, status := range statuses {
		shards += e.shardsByStatus[status]
	}
	return shards
}

// Phrase describes Status in lower case, such as "new reservations are rejected on 1 of 2 active shards".
func (e SalesEffect) Phrase() string { return e.phraseFor(e.Status()) }

func (e SalesEffect) phraseFor(status api.SalesStatus) string {
	extent := ""
	if affected := e.shardsByStatus[status]; affected < e.activeShards {
		extent = fmt.Sprintf(" on %d of %d active shards", affected, e.activeShards)
	}
	switch status {
	case api.SalesNormal:
		return "sales continue"
	case api.SalesSlow:
		return "sales are slow"
	case api.SalesTimingOut:
		return "sales are slow and may time out"
	case api.SalesMemoryFull:
		return "new reservations are rejected" + extent
	case api.SalesAllStopped:
		return "all sales are stopped"
	case api.SalesRestoring:
		return "sales are unavailable"
	case api.SalesUnavailable:
		if extent == "" {
			return "all sales are unavailable"
		}
		return "sales are unavailable" + extent
	case api.SalesUnknown:
	}
	return "unknown"
}
