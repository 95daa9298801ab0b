package raftfsm

import (
	"errors"

	"github.com/hashicorp/raft"

	"stockade/raftfsm/outcome"
)

// errNoResult means that an entry was committed but the state machine has
// failed.
var errNoResult = errors.New("state machine returned no result")

// raftErrorOutcome maps a Raft error to the outcome of the commands in the affected entry.
type raftErrorOutcome struct {
	err     error
	outcome outcome.Outcome
	reason  outcome.Reason
}

// raftErrorOutcomes is the table that classifyRaftError uses. Its first three NotApplied rows are the only errors after
// which Raft has certainly not appended the entry. The source of hashicorp/raft v1.8.0 shows the following about
// the futures of Raft.Apply:
//
//   - ErrEnqueueTimeout comes only from ApplyLog, if the entry was not taken
//     from its channel in time (api.go, ApplyLog).
//   - ErrNotLeader is the response of followers and candidates to everything on
//     applyCh (raft.go, runFollower and runCandidate), and of a leader to
//     entries that arrive after its own removal was committed, before
//     dispatchLogs (raft.go, leaderLoop). Entries in flight get
//     ErrLeadershipLost instead (runLeader's clean-up). All other ErrNotLeader
//     belong to verify, configuration, restore and transfer requests.
//   - ErrLeadershipTransferInProgress is returned before dispatchLogs too.
//
// Every other error may come after StoreLogs, or after followers have the entry.
// ErrRaftShutdown has three sources that are indistinguishable: ApplyLog (nothing
// appended), processLogs and the future's ShutdownCh (committed, not yet
// applied). ErrAbortedByRestore says nothing about the other replicas. After an
// error of the log store the entry may be on disk, here or on a follower.
//
// Errors are compared with ==, not errors.Is: Raft returns them unwrapped, so a
// wrapped one comes from a store.
var raftErrorOutcomes = []raftErrorOutcome{
	{nil, outcome.Applied, outcome.None},

	{raft.ErrEnqueueTimeout, outcome.NotApplied, outcome.Overloaded},
	{raft.ErrNotLeader, outcome.NotApplied, outcome.NotLeader},
	{raft.ErrLeadershipTransferInProgress, outcome.NotApplied, outcome.NotLeader},

	{raft.ErrLeadershipLost, outcome.Unknown, outcome.LeadershipLost},
	{raft.ErrAbortedByRestore, outcome.Unknown, outcome.LeadershipLost},
	{raft.ErrRaftShutdown, outcome.Unknown, outcome.Stopping},

	// Errors of the log store. Others have no exported variable.
	{raft.ErrLogNotFound, outcome.Unknown, outcome.StoreError},
	{raft.ErrIncompatibleLogStore, outcome.Unknown, outcome.StoreError},

	// Raft.Apply never returns these, but a later version might.
	{raft.ErrLeader, outcome.Unknown, outcome.StoreError},
	{raft.ErrNotVoter, outcome.Unknown, outcome.StoreError},
	{raft.ErrNothingNewToSnapshot, outcome.Unknown, outcome.StoreError},
	{raft.ErrUnsupportedProtocol, outcome.Unknown, outcome.StoreError},
	{raft.ErrCantBootstrap, outcome.Unknown, outcome.StoreError},
	{raft.ErrTransportShutdown, outcome.Unknown, outcome.StoreError},
	{raft.ErrPipelineShutdown, outcome.Unknown, outcome.StoreError},
	{raft.ErrPipelineReplicationNotSupported, outcome.Unknown, outcome.StoreError},

	{errNoResult, outcome.Unknown, outcome.Stopping},
	{errRestoring, outcome.NotApplied, outcome.Restoring}, // Every replica skips the entry.
}

// classifyRaftError is the only place that turns a Raft error into an outcome. Errors
// missing in the table are Unknown.
func classifyRaftError(err error) Completion {
	for i := range raftErrorOutcomes {
		if raftErrorOutcomes[i].err == err { //nolint:errorlint // The table's comment explains the use of ==.
			return Completion{Outcome: raftErrorOutcomes[i].outcome, Reason: raftErrorOutcomes[i].reason}
		}
	}
	return Completion{Outcome: outcome.Unknown, Reason: outcome.StoreError}
}

// IsLeaderChange reports whether an operation failed because the replica has lost its leadership or is transferring it.
// The operation may still take effect.
func IsLeaderChange(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) ||
		errors.Is(err, raft.ErrLeadershipTransferInProgress)
}
