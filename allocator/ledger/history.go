package ledger

import (
	"fmt"
	"math/bits"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// An audit may be up to checkpoints*checkpointEvery commands late.
const (
	checkpointEvery = 4096
	checkpoints     = 8
)

// history is the rolling hash over everything applied, with its values at the
// last checkpoints. It covers commands, results, and expiries in their order,
// but not how commands were batched. An expiry is added with the next command,
// so that hash and count always belong together.
type history struct {
	hash  uint64 // after count commands
	count uint64
	tail  uint64 // hash with the expiries since
	ring  [checkpoints]checkpoint
}

type checkpoint struct {
	count uint64
	hash  uint64
}

// applied adds a command and its result. The previous hash is added again at the
// end: a zero factor can't erase it.
func (h *history) applied(cmd, result []byte) {
	// The processor computes the two hashes in parallel.
	h.hash = container.HashPair(h.tail, container.HashBytes(container.HashFirst, cmd), container.HashBytes(container.HashSecond, result)) + h.tail
	h.tail = h.hash
	h.count++
	if h.count%checkpointEvery == 0 {
		*h.place(h.count) = checkpoint{h.count, h.hash}
	}
}

// expired adds an expiry.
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

// audit compares the leader's hash with ours after the same number of commands.
// Without a checkpoint for that number it does nothing: the next audit comes
// soon.
func (h *history) audit(a allocator.Audit) error {
	ours := checkpoint{h.count, h.hash}
	if a.Applied != h.count {
		ours = *h.place(a.Applied)
	}
	if ours.count != a.Applied || ours.count == 0 || ours.hash == a.Hash {
		return nil
	}
	return fmt.Errorf("%w: state hash is %016x after %d commands, but the leader's is %016x", ErrAudit, ours.hash, a.Applied, a.Hash)
}
