package raftfsm

import (
	"context"

	"stockade/allocator/ledger"
)

// ReceiptEvents returns the result of ledger.State.ReceiptEvents, and the index of the last log entry that it reflects.
func (f *FSM) ReceiptEvents(ctx context.Context, afterSeq uint64) (encoded []byte, index uint64, err error) {
	err = f.ReadContext(ctx, func(state *ledger.State) {
		encoded = state.ReceiptEvents(afterSeq)
		index = f.index
	})
	return encoded, index, err
}
