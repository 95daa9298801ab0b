// Package outcome describes whether a command that was sent to a shard was applied. If it was not applied, or if
// that is unknown, a Reason explains why. The numeric values are part of the protocol between nodes.
package outcome

// Outcome says whether a command was applied, was not applied, or may have been applied.
type Outcome uint8

const (
	// Applied means that the command is committed and applied, and has a result.
	Applied Outcome = iota + 1
	// NotApplied means that this attempt has not taken effect and never will. The command can safely be sent
	// elsewhere.
	NotApplied
	// Unknown means that the command may have been applied, or may be applied later. It may only be retried
	// unchanged at the same shard.
	Unknown
)

// Reason says why a command was not applied, or why its outcome is unknown.
type Reason uint8

const (
	// None is the reason for an applied command.
	None Reason = iota
	// NotLeader means that the contacted node is not the shard's leader.
	NotLeader
	// NotReady means that the newly elected leader is still applying earlier entries.
	NotReady
	// NoReplica means that the contacted node has no replica of the shard.
	NoReplica
	// Overloaded means that a queue is full, or that Raft did not accept the entry in time.
	Overloaded
	// DeadlineExceeded means that the deadline passed before the command was proposed (NotApplied) or while it was
	// being committed (Unknown).
	DeadlineExceeded
	// Stopping means that the node is shutting down.
	Stopping
	// LeadershipLost means that the leader changed while the command was being committed.
	LeadershipLost
	// StoreError means that the log could not be written, or that Raft returned an error that this release does not
	// know.
	StoreError
	// Unreachable means that the connection failed before the request was sent (NotApplied) or afterwards
	// (Unknown).
	Unreachable
	// InvalidCommand means that the command could not be decoded, because of a bug or a different release.
	InvalidCommand
	// StockUnreachable means that a shard that may have the missing units is unreachable. The request can then be
	// neither served nor rejected for insufficient stock.
	StockUnreachable
	// Restoring means that the shard is closed until the restore of a backup finishes.
	Restoring
	// MemoryFull means that a node that would store the reservation has reached its memory limit.
	MemoryFull
	// HomeShardChanged means that another shard processes the command since the cluster was split.
	HomeShardChanged
	// Withdrawn means that the request has left the wait queue, because its caller has disconnected.
	Withdrawn

	// ReasonCount is the number of reasons.
	ReasonCount = int(iota)
)

func (o Outcome) String() string {
	if !o.Valid() {
		return "invalid"
	}
	return [...]string{Applied: "applied", NotApplied: "not-applied", Unknown: "unknown"}[o]
}

// Valid reports whether o is one of the defined outcomes.
func (o Outcome) Valid() bool { return o >= Applied && o <= Unknown }

// reasonTexts contains the name of each reason, and a phrase that explains why a shard is unavailable.
var reasonTexts = [ReasonCount]struct{ name, phrase string }{
	None:             {"none", "no reason was reported"},
	NotLeader:        {"not-leader", "it has no known leader"},
	NotReady:         {"not-ready", "its new leader is not ready yet"},
	NoReplica:        {"no-replica", "the contacted node has no replica of the shard"},
	Overloaded:       {"overloaded", "its request queue is full"},
	DeadlineExceeded: {"deadline", "the request timed out"},
	Stopping:         {"stopping", "its node is shutting down"},
	LeadershipLost:   {"leadership-lost", "its leader lost leadership"},
	StoreError:       {"store", "its write-ahead log could not be written"},
	Unreachable:      {"unreachable", "its node is unreachable"},
	InvalidCommand:   {"invalid", "it rejected the command as invalid"},
	StockUnreachable: {"stock-unreachable", "it may have the remaining units but is unreachable"},
	Restoring:        {"restoring", "a restore is in progress or was interrupted (if it was interrupted, run it again)"},
	MemoryFull:       {"memory-full", "a node that hosts one of its replicas has reached its memory limit"},
	HomeShardChanged: {"moved", "the cluster is activating more shards"},
	Withdrawn:        {"withdrawn", "the client disconnected while the request was waiting for stock"},
}

// Valid reports whether r is one of the defined reasons.
func (r Reason) Valid() bool { return int(r) < ReasonCount }

// String returns the name of the reason, for logs, metrics and responses.
func (r Reason) String() string {
	if !r.Valid() {
		return "invalid"
	}
	return reasonTexts[r].name
}

// Explanation returns an explanation of the reason that can follow "because" or a colon in a sentence about a shard.
func (r Reason) Explanation() string {
	if !r.Valid() {
		return "it reported a reason that this version does not recognize"
	}
	return reasonTexts[r].phrase
}
