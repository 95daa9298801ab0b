package ledger

import (
	"fmt"
	"math/bits"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// A replica can verify the leader's hash up to numCheckpoints*checkpointInterval commands after the leader took it.
const (
	checkpointEvery = 4096
	checkpoints     = 8
)

// stateHash is the rolling hash of everything that the shard has applied, together with its values at the latest
// checkpoints. It covers the commands, their results and the expiries in their order, but not how commands were
// batched. An expiry enters the hash with the next command, so that a command count identifies exactly one hash.
type history struct {
	hash  uint64 // The hash after numCommands commands.
	count uint64
	tail  uint64 // The hash, extended by the expiries since the last command.
	ring  [checkpoints]checkpoint
}

// hashCheckpoint is the state hash after a given number of commands.
type checkpoint struct {
	count uint64
	hash  uint64
}

// addCommand adds an encoded command and its result to the hash. It adds the previous hash again at the end, so
// that a multiplication by zero cannot erase the earlier commands.
func (h *history) applied(cmd, result []byte) {
	// The CPU computes these two independent hashes in parallel.
	cmdHash := container.HashBytes(container.HashFirst, cmd)
	resultHash := container.HashBytes(container.HashSecond, result)
	h.hash = container.HashPair(h.tail, cmdHash, resultHash) + h.tail
	h.tail = h.hash
	h.count++
	if h.count%checkpointEvery == 0 {
		*h.place(h.count) = checkpoint{h.count, h.hash}
	}
}

// addExpiry adds the expiry of the reservation with sequence number seq to the hash.
func (h *history) expired(at allocator.Millis, seq uint64) {
	h.tail = container.HashPair(h.tail, uint64(at), bits.RotateLeft64(seq, 32))
}

func (h *history) place(count uint64) *checkpoint {
	return &h.ring[count/checkpointEvery%checkpoints]
}

func (h *history) newest() (count, hash uint64, ok bool) {
	c := h.place(h.count)
	return c.count, c.hash, c.count != 0
}

// verify compares the leader's hash with this replica's hash after the same number of commands, and returns
// ErrHashMismatch if they differ. It returns nil if there is no checkpoint for that number, because the leader
// sends another hash soon.
func (h *history) audit(a allocator.Audit) error {
	ours := checkpoint{h.count, h.hash}
	if a.Applied != h.count {
		ours = *h.place(a.Applied)
	}
	if ours.count != a.Applied || ours.count == 0 || ours.hash == a.Hash {
		return nil
	}
	return fmt.Errorf("%w: state hash is %016x after %d commands, but the leader's is %016x",
		ErrAudit, ours.hash, a.Applied, a.Hash)
}
