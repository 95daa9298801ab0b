package raftfsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"stockade/raftfsm/events"
)

// frameWriter writes data in checksummed frames.
type frameWriter struct {
	w            io.Writer
	buf          []byte // The current frame: space for its header, followed by the payload.
	frameCount   uint64
	payloadBytes uint64
	written      int64
}

func newFrameWriter(w io.Writer) *frameWriter {
	return &frameWriter{w: w, buf: make([]byte, frameHeaderLen, frameHeaderLen+dataFramePayloadSize)}
}

// Write implements io.Writer.
func (f *frameWriter) Write(p []byte) (int, error) {
	const fullFrameLen = frameHeaderLen + dataFramePayloadSize
	total := len(p)
	for len(p) > 0 {
		if len(f.buf) == fullFrameLen {
			if err := f.flush(frameKindData); err != nil {
				return total - len(p), err
			}
		}
		n := min(len(p), fullFrameLen-len(f.buf))
		f.buf = append(f.buf, p[:n]...)
		p = p[n:]
	}
	return total, nil
}

// writeMetaRecord writes a frame with the meta record, which must be the first frame.
func (f *frameWriter) writeMetaRecord(r MetaRecord) error {
	f.buf = binary.LittleEndian.AppendUint64(f.buf, r.Revision)
	f.buf = append(f.buf, r.Content...)
	return f.flush(frameKindMetaRecord)
}

// writeTerms writes a frame with the log terms. Only the meta record may precede that frame.
func (f *frameWriter) writeTerms(t LogTerms) error {
	f.buf = t.appendTo(f.buf)
	return f.flush(frameKindTerms)
}

// finish writes the remaining data and the end frame.
func (f *frameWriter) finish() error {
	if len(f.buf) > frameHeaderLen {
		if err := f.flush(frameKindData); err != nil {
			return err
		}
	}
	f.buf = binary.LittleEndian.AppendUint64(f.buf, f.frameCount)
	f.buf = binary.LittleEndian.AppendUint64(f.buf, f.payloadBytes)
	return f.flush(frameKindEnd)
}

// flush writes the current frame.
func (f *frameWriter) flush(kind byte) error {
	payload := f.buf[frameHeaderLen:]
	f.buf[0] = kind
	binary.LittleEndian.PutUint32(f.buf[1:], uint32(len(payload)))
	binary.LittleEndian.PutUint32(f.buf[5:], frameChecksum(f.frameCount, f.buf))
	n, err := f.w.Write(f.buf)
	f.written += int64(n)
	if err != nil {
		return fmt.Errorf("at byte %d: %w", f.written, err)
	}
	f.frameCount++
	f.payloadBytes += uint64(len(payload))
	f.buf = f.buf[:frameHeaderLen]
	return nil
}

// frameChecksum computes the CRC-32C of a frame's number and of all bytes of the frame except its checksum field.
func frameChecksum(number uint64, frame []byte) uint32 {
	var n [8]byte
	binary.LittleEndian.PutUint64(n[:], number)
	sum := crc32.Update(0, castagnoli, n[:])
	sum = crc32.Update(sum, castagnoli, frame[:5])
	return crc32.Update(sum, castagnoli, frame[frameHeaderLen:])
}

// offsetReader reads a snapshot and tracks the offset, for error messages.
type offsetReader struct {
	r      io.Reader
	offset int64
}

// readFull fills b. If the input ends early, it returns ErrSnapshotDamaged with a message that names the truncated
// part.
func (s *offsetReader) readFull(b []byte, part string) error {
	n, err := io.ReadFull(s.r, b)
	s.offset += int64(n)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: at byte %d: truncated %s", ErrSnapshotDamaged, s.offset, part)
	}
	return fmt.Errorf("read snapshot at byte %d: %w", s.offset, err)
}

// frameReader reads the data that a frameWriter wrote, and verifies each frame before it returns the frame's data.
// It returns io.EOF only after a valid end frame that is followed by nothing.
type frameReader struct {
	src           *offsetReader
	buf           []byte // The current frame, including its header.
	unreadPayload []byte // The unread part of the current frame.
	frameCount    uint64
	payloadBytes  uint64
	metaRecord    MetaRecord
	terms         LogTerms
	erasures      events.ErasureList
	ended         bool  // The end frame was verified, and nothing follows it.
	err           error // The first error, which all later reads return.
}

// Read implements io.Reader.
func (f *frameReader) Read(p []byte) (int, error) {
	if err := f.fill(); err != nil {
		return 0, err
	}
	if f.ended {
		return 0, io.EOF
	}
	n := copy(p, f.unreadPayload)
	f.unreadPayload = f.unreadPayload[n:]
	return n, nil
}

// expectEnd checks that no data is left, and verifies the end frame.
func (f *frameReader) expectEnd() error {
	if err := f.fill(); err != nil {
		return err
	}
	if !f.ended {
		return fmt.Errorf("%w: at byte %d: trailing data after the state", ErrSnapshotDamaged, f.src.offset)
	}
	return nil
}

// fill reads the next frame if the current one has no data left.
func (f *frameReader) fill() error {
	for len(f.unreadPayload) == 0 && !f.ended && f.err == nil {
		f.err = f.readFrame()
	}
	return f.err
}

// readFrame reads, verifies and interprets the next frame.
func (f *frameReader) readFrame() error {
	start := f.src.offset
	if err := f.readFrameBytes(start); err != nil {
		return err
	}
	if want, got := binary.LittleEndian.Uint32(f.buf[5:]), frameChecksum(f.frameCount, f.buf); want != got {
		return fmt.Errorf("%w: at byte %d: checksum of frame %d is %08x, computed %08x",
			ErrSnapshotDamaged, start, f.frameCount, want, got)
	}
	payload := f.buf[frameHeaderLen:]
	switch kind := f.buf[0]; {
	case kind == frameKindData && len(payload) > 0:
		f.unreadPayload = payload
	case kind == frameKindMetaRecord && f.frameCount == 0 && len(payload) >= 8:
		f.metaRecord = MetaRecord{binary.LittleEndian.Uint64(payload), string(payload[8:])}
	case kind == frameKindTerms && f.frameCount <= 1 && len(payload)%termSpanLen == 0:
		f.terms = decodeTerms(payload)
	case kind == frameKindErasures && len(payload)%erasureLen == erasuresHeaderLen:
		f.readErasures(payload)
	case kind == frameKindEnd && len(payload) == endFramePayloadLen:
		return f.verifyEnd(start, payload)
	default:
		return fmt.Errorf("%w: at byte %d: unexpected frame of kind %d with %d bytes",
			ErrSnapshotDamaged, start, kind, len(payload))
	}
	f.frameCount++
	f.payloadBytes += uint64(len(payload))
	return nil
}

// readFrameBytes reads the bytes of the next frame into buf. The offset start is used only in error messages.
func (f *frameReader) readFrameBytes(start int64) error {
	if f.buf == nil {
		f.buf = make([]byte, frameHeaderLen, frameHeaderLen+dataFramePayloadSize)
	}
	f.buf = f.buf[:frameHeaderLen]
	if err := f.src.readFull(f.buf, "frame"); err != nil {
		return err
	}
	claimed := binary.LittleEndian.Uint32(f.buf[1:])
	if claimed > maxFramePayload {
		return fmt.Errorf("%w: at byte %d: frame %d declares %d bytes, but the limit is %d",
			ErrSnapshotDamaged, start, f.frameCount, claimed, maxFramePayload)
	}
	n := int(claimed)
	if need := frameHeaderLen + n; need > cap(f.buf) {
		f.buf = append(make([]byte, 0, need), f.buf...)
	}
	f.buf = f.buf[:frameHeaderLen+n]
	return f.src.readFull(f.buf[frameHeaderLen:], "frame")
}

// verifyEnd verifies the totals in the end frame, and that no data follows that frame.
func (f *frameReader) verifyEnd(start int64, payload []byte) error {
	frames, bytes := binary.LittleEndian.Uint64(payload), binary.LittleEndian.Uint64(payload[8:])
	if frames != f.frameCount || bytes != f.payloadBytes {
		return fmt.Errorf("%w: at byte %d: the end frame declares %d frames and %d bytes, but found %d and %d",
			ErrSnapshotDamaged, start, frames, bytes, f.frameCount, f.payloadBytes)
	}
	var one [1]byte
	switch n, err := io.ReadFull(f.src.r, one[:]); {
	case n != 0:
		return fmt.Errorf("%w: at byte %d: trailing data after the end frame", ErrSnapshotDamaged, f.src.offset)
	case !errors.Is(err, io.EOF):
		return fmt.Errorf("read snapshot at byte %d: %w", f.src.offset, err)
	}
	f.ended = true
	return nil
}
