// Package outcome says whether a command that was sent to a shard was applied,
// and why not or why that is unknown. The values are part of the protocol
// between nodes.
package outcome

// Outcome is what is known about a command.
type Outcome uint8

const (
	// Applied: the command is committed and applied, and has a result.
	Applied Outcome = iota + 1
	// NotApplied: the command is not in the log, and this attempt will never put
	// it there. It can safely be sent elsewhere.
	NotApplied
	// Unknown: the command may be applied, now or later. It may only be retried
	// unchanged at the same shard.
	Unknown
)

// Reason says why a command was not applied, or why its outcome is unknown.
type Reason uint8

const (
	// None: it was applied.
	None Reason = iota
	// NotLeader: the node asked does not lead the shard.
	NotLeader
	// NotReady: the new leader is still applying earlier entries.
	NotReady
	// NoReplica: the node asked hosts no replica of the shard.
	NoReplica
	// Overloaded: a queue is full, or Raft did not accept the entry in time.
	Overloaded
	// Deadline: the deadline passed before the command was proposed (NotApplied)
	// or while it was being committed (Unknown).
	Deadline
	// Stopping: the node is shutting down.
	Stopping
	// LeadershipLost: the leader changed while the command was being committed.
	LeadershipLost
	// Store: the log could not be written, or Raft returned an error that this
	// build does not know.
	Store
	// Unreachable: the connection failed, before the request was sent
	// (NotApplied) or after (Unknown).
	Unreachable
	// Invalid: the command could not be decoded. This is a bug, or another version.
	Invalid
	// StockUnreachable: a shard that may hold the missing units can't be
	// asked, so neither a sale nor a refusal is possible.
	StockUnreachable
	// Restoring: the shard is closed until a backup is restored.
	Restoring
	// MemoryFull: a node that would keep the reservation has no room for it.
	MemoryFull
	// Moved: another shard decides this since the cluster was split.
	Moved

	// Reasons is the number of reasons.
	Reasons = int(iota)
)

func (o Outcome) String() string {
	if !o.Valid() {
		return "invalid"
	}
	return [...]string{Applied: "applied", NotApplied: "not-applied", Unknown: "unknown"}[o]
}

// Valid reports whether there is such an outcome.
func (o Outcome) Valid() bool { return o >= Applied && o <= Unknown }

// words has for each reason its name, and a sentence on why a shard can't be used.
var words = [Reasons]struct{ name, phrase string }{
	None:             {"none", "no reason was reported"},
	NotLeader:        {"not-leader", "it has no known leader"},
	NotReady:         {"not-ready", "its new leader is not ready yet"},
	NoReplica:        {"no-replica", "the contacted node has no replica of the shard"},
	Overloaded:       {"overloaded", "its request queue is full"},
	Deadline:         {"deadline", "the request timed out"},
	Stopping:         {"stopping", "its node is shutting down"},
	LeadershipLost:   {"leadership-lost", "its leader lost leadership"},
	Store:            {"store", "its write-ahead log could not be written"},
	Unreachable:      {"unreachable", "its node is unreachable"},
	Invalid:          {"invalid", "it rejected the command as invalid"},
	StockUnreachable: {"stock-unreachable", "it may have the remaining units but is unreachable"},
	Restoring:        {"restoring", "a restore is in progress or was interrupted (if it was interrupted, run it again)"},
	MemoryFull:       {"memory-full", "a node that hosts one of its replicas has reached its memory limit"},
	Moved:            {"moved", "the cluster is activating all shards"},
}

// Valid reports whether there is such a reason.
func (r Reason) Valid() bool { return int(r) < Reasons }

// String names the reason, for logs, metrics and answers.
func (r Reason) String() string {
	if !r.Valid() {
		return "invalid"
	}
	return words[r].name
}

// Phrase says the reason in words that follow "because" or a colon.
func (r Reason) Phrase() string {
	if !r.Valid() {
		return "it reported a reason that this version does not recognize"
	}
	return words[r].phrase
}
