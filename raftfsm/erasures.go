package raftfsm

import (
	"encoding/binary"

	"stockade/allocator"
	"stockade/raftfsm/events"
)

// The payload of an erasures frame is events.ErasureList.ForgottenThrough (8 bytes), followed by any number of
// erasures. Each has the buyer's digest (16 bytes), the log index (8 bytes) and the log time (8 bytes).
const (
	erasuresHeaderLen   = 8
	erasureLen          = 16 + 8 + 8
	maxErasuresPerFrame = (dataFramePayloadSize - erasuresHeaderLen) / erasureLen
)

// erasuresForSnapshot returns the erasures that a snapshot must contain. A state with rules before format 7 has no
// event history, so no events outlast the installation of its snapshot. The caller holds mu.
func (f *FSM) erasuresForSnapshot() events.ErasureList {
	if f.cfg.Events == nil || f.state.Rules() < allocator.Rules7 {
		return events.ErasureList{}
	}
	return f.cfg.Events.Erasures.List()
}

// writeErasures writes a list in as many frames as it needs. It writes nothing if no buyer was ever erased.
func (f *frameWriter) writeErasures(list events.ErasureList) error {
	if list.NewestIndex() == 0 {
		return nil
	}
	for rest := list.Pending; ; {
		count := min(len(rest), maxErasuresPerFrame)
		f.buf = binary.LittleEndian.AppendUint64(f.buf, list.ForgottenThrough)
		for _, e := range rest[:count] {
			f.buf = append(f.buf, e.Buyer[:]...)
			f.buf = binary.LittleEndian.AppendUint64(f.buf, e.Index)
			f.buf = binary.LittleEndian.AppendUint64(f.buf, uint64(e.At))
		}
		rest = rest[count:]
		if err := f.flush(frameKindErasures); err != nil || len(rest) == 0 {
			return err
		}
	}
}

// readErasures adds the content of an erasures frame to f.erasures.
func (f *frameReader) readErasures(payload []byte) {
	f.erasures.ForgottenThrough = binary.LittleEndian.Uint64(payload)
	for rest := payload[erasuresHeaderLen:]; len(rest) > 0; rest = rest[erasureLen:] {
		f.erasures.Pending = append(f.erasures.Pending, events.Erasure{
			Buyer: events.BuyerDigest(rest),
			Index: binary.LittleEndian.Uint64(rest[16:]),
			At:    allocator.Millis(binary.LittleEndian.Uint64(rest[24:])),
		})
	}
}
