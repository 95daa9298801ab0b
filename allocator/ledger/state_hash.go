package ledger

import (
	"fmt"
	"math/bits"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// A replica can verify the leader's hash up to numHashCheckpoints*commandsPerHashCheckpoint commands after the leader
// took it.
const (
	commandsPerHashCheckpoint = 4096
	numHashCheckpoints        = 8
)

// stateHash is the rolling hash of everything that the shard has applied, together with its values at the latest
// checkpoints. It covers the commands, their results and the expiries in their order, but not how commands were
// batched. An expiry enters the hash with the next command, so that a command count identifies exactly one hash.
type stateHash struct {
	hash                    uint64 // The hash after numCommands commands.
	numCommands             uint64
	hashWithPendingExpiries uint64 // The hash, extended by the expiries since the last command.
	checkpoints             [numHashCheckpoints]hashCheckpoint
}

// hashCheckpoint is the state hash after a given number of commands.
type hashCheckpoint struct {
	numCommands uint64
	hash        uint64
}

// addCommand adds an encoded command and its result to the hash. It adds the previous hash again at the end, so
// that a multiplication by zero cannot erase the earlier commands.
func (h *stateHash) addCommand(cmd, result []byte) {
	// The CPU computes these two independent hashes in parallel.
	cmdHash := container.HashBytes(container.HashConstant1, cmd)
	resultHash := container.HashBytes(container.HashConstant2, result)
	h.hash = container.HashPair(h.hashWithPendingExpiries, cmdHash, resultHash) + h.hashWithPendingExpiries
	h.hashWithPendingExpiries = h.hash
	h.numCommands++
	if h.numCommands%commandsPerHashCheckpoint == 0 {
		*h.checkpointSlot(h.numCommands) = hashCheckpoint{h.numCommands, h.hash}
	}
}

// addExpiry adds the expiry of the reservation with sequence number seq to the hash.
func (h *stateHash) addExpiry(at allocator.Millis, seq uint64) {
	h.hashWithPendingExpiries = container.HashPair(h.hashWithPendingExpiries, uint64(at), bits.RotateLeft64(seq, 32))
}

func (h *stateHash) checkpointSlot(count uint64) *hashCheckpoint {
	return &h.checkpoints[count/commandsPerHashCheckpoint%numHashCheckpoints]
}

func (h *stateHash) latestCheckpoint() (count, hash uint64, ok bool) {
	c := h.checkpointSlot(h.numCommands)
	return c.numCommands, c.hash, c.numCommands != 0
}

// verify compares the leader's hash with this replica's hash after the same number of commands, and returns
// ErrHashMismatch if they differ. It returns nil if there is no checkpoint for that number, because the leader
// sends another hash soon.
func (h *stateHash) verify(a allocator.VerifyStateHash) error {
	ours := hashCheckpoint{h.numCommands, h.hash}
	if a.AppliedCommands != h.numCommands {
		ours = *h.checkpointSlot(a.AppliedCommands)
	}
	if ours.numCommands != a.AppliedCommands || ours.numCommands == 0 || ours.hash == a.Hash {
		return nil
	}
	return fmt.Errorf("%w: state hash is %016x after %d commands, but the leader's is %016x",
		ErrHashMismatch, ours.hash, a.AppliedCommands, a.Hash)
}
