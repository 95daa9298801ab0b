package allocator

import (
	"encoding/binary"
	"hash/fnv"
)

// CountState is the effect that inventory counts have had on a SKU. The undo of a count restores the state from before
// that count. Bulk jobs store it, so its JSON names are part of format 6.
type CountState struct {
	// Chain is a hash of all counts since format 6, in their order. It shows whether a count is still the last one.
	Chain      uint64   `json:"Chain,omitzero"`
	Correction Quantity `json:"Correction,omitzero"` // The stock on hand minus the book inventory.

	TimedAt         Millis `json:"Timed,omitzero"`    // The time of the last count that stated its time.
	UntimedAt       Millis `json:"Untimed,omitzero"`  // The log time of the last count that did not.
	PreviousTimedAt Millis `json:"Previous,omitzero"` // The value of TimedAt before the last count.
}

// ChainAfter returns the value of Chain after a count with the given key is applied to this state. It is never zero.
func (c CountState) ChainAfter(key Key) uint64 {
	var input [16 + len(key)]byte
	binary.LittleEndian.PutUint64(input[:], c.Chain)
	binary.LittleEndian.PutUint64(input[8:], uint64(c.Correction))
	copy(input[16:], key[:])
	hash := fnv.New64a()
	_, _ = hash.Write(input[:]) // A hash does not fail.
	return max(1, hash.Sum64())
}

// CountUndo reverts the last inventory count of a SKU. Stock that has moved since the count keeps its effect. The
// command succeeds without a change if the SKU already has the chain of Restore, so it needs no idempotency key. It is
// rejected with CodePreconditionFailed if the SKU has any other chain than IfChain.
type CountUndo struct {
	IfChain uint64     // The chain that the count has created.
	Restore CountState // The state before the count.
}

func (u *CountUndo) codeFields(x *coder) {
	x.fixedUint64(&u.IfChain)
	x.check(u.IfChain != 0, "empty part")
	x.fixedUint64(&u.Restore.Chain)
	x.signedDelta(&u.Restore.Correction)
	codeNumber(x, &u.Restore.TimedAt, 0, MaxLogTime)
	codeNumber(x, &u.Restore.UntimedAt, 0, MaxLogTime)
	codeNumber(x, &u.Restore.PreviousTimedAt, 0, MaxLogTime)
}

// IsStaleUndo reports whether a count, or a new SKU of the same name, has replaced the stock that an undo would change.
// created and counts describe the SKU.
func (c *Adjust) IsStaleUndo(created Millis, counts CountState) bool {
	if c.OriginalSentAt == 0 { // Within a millisecond, the order of the original and a count is unknown.
		return created > c.At || max(counts.TimedAt, counts.UntimedAt) >= c.At
	}
	return created > c.OriginalSentAt || counts.UntimedAt >= c.OriginalSentAt && counts.TimedAt < c.At
}

// IsUndo reports whether the command reverts an earlier count.
func (c *InventoryCount) IsUndo() bool { return c.Undo.IfChain != 0 }

// RequiredRules implements VersionedCommand.
func (c *InventoryCount) RequiredRules() RulesVersion { return rules6If(c.IsUndo()) }
