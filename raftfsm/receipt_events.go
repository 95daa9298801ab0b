package raftfsm

import "stockade/allocator/ledger"

// ReceiptEvents returns the result of ledger.State.ReceiptEvents, and the index of the last log entry that it reflects.
func (f *FSM) ReceiptEvents(afterSeq uint64) (encoded []byte, index uint64) {
	f.Read(func(state *ledger.State) {
		encoded = state.ReceiptEvents(afterSeq)
		index = f.index
	})
	return encoded, index
}
