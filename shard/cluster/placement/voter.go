package placement

import (
	"cmp"
	"time"
)

// Unassigned is the position of a voter that the table does not assign to the shard, as slices.Index reports it.
const Unassigned = -1

// Voter has the facts that decide whether a voter of a shard should lead it.
type Voter struct {
	Name     string
	Position int // The index among the shard's hosts, or Unassigned.

	// Every node knows these facts about the voter's node.
	Drained     bool // The node is drained, or is being removed or replaced.
	Partitioned bool // The node lacks a connection to a peer that other nodes reach.
	PoorLink    bool
	SlowDisk    bool

	// The leader observes these facts.
	Connected bool
	Lag       uint64 // The number of missing entries. It is 0 exactly if the voter responds to Raft and has caught up.
	BackedOff bool   // The voter has recently and repeatedly failed to take leadership, or to keep it.

	// These facts need the voter's current status. They are zero without one.
	Fitness        Fitness
	WouldVote      bool // The replica is neither catching up nor being rebuilt.
	FsyncLatency   time.Duration
	HasSpareCPU    bool
	SpreadsLeaders bool // See Table.SpreadsLeaders.
}

// Fitness says whether a voter could serve as the leader.
type Fitness uint8

// These are the values of Fitness.
const (
	FitnessUnknown Fitness = iota // The node has not responded, or has just started.
	Fit
	Unfit
)

// penalty says how unsuitable a node is as the leader. All releases must agree on this order. Otherwise, two leaders
// would pass a shard back and forth during an upgrade.
type penalty uint8

const (
	noPenalty penalty = iota
	slowDiskPenalty
	poorLinkPenalty
	poorLinkAndSlowDiskPenalty // The disks still decide if all links are poor.
	partitionedPenalty
	drainedPenalty
	unassignedPenalty
)

func (v *Voter) penalty() penalty {
	switch {
	case v.Position == Unassigned:
		return unassignedPenalty
	case v.Drained:
		return drainedPenalty
	case v.Partitioned:
		return partitionedPenalty
	case v.PoorLink && v.SlowDisk:
		return poorLinkAndSlowDiskPenalty
	case v.PoorLink:
		return poorLinkPenalty
	case v.SlowDisk:
		return slowDiskPenalty
	}
	return noPenalty
}

// Outranks reports whether v is on a healthier node than other, or on an equally healthy node that comes earlier among
// the shard's hosts. It uses only the facts that every node knows.
func (v *Voter) Outranks(other *Voter) bool {
	return cmp.Or(cmp.Compare(v.penalty(), other.penalty()), cmp.Compare(v.Position, other.Position)) < 0
}

// readiness says how certain it is that a voter can take over at once. Lower values are better.
type readiness uint8

const (
	ready      readiness = iota // The voter is fit and has caught up.
	unverified                  // The voter has caught up and is connected, but its fitness is unknown.
	lagging                     // The voter is fit but lags, as all followers may under load.
	unable
)

func (v *Voter) readiness() readiness {
	switch {
	case v.Fitness == Fit && v.Lag == 0:
		return ready
	case v.Fitness == FitnessUnknown && v.Lag == 0 && v.Connected:
		return unverified
	case v.Fitness == Fit:
		return lagging
	}
	return unable
}

// isBetterSuccessorThan is the order in which voters are chosen, whatever the reason for the transfer.
func (v *Voter) isBetterSuccessorThan(other *Voter) bool {
	switch {
	case v.readiness() != other.readiness():
		return v.readiness() < other.readiness()
	case v.BackedOff != other.BackedOff:
		return other.BackedOff
	case v.Lag != other.Lag:
		return v.Lag < other.Lag
	}
	return v.Outranks(other)
}

// isVoting reports whether a follower is known to take part in commits and elections now.
func isVoting(v Voter) bool { return v.WouldVote && v.Lag == 0 }
