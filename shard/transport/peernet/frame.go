package peernet

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Kind is the type of a frame.
type Kind uint8

const (
	kindPing     Kind = iota + 1 // asks for a pong
	kindPong                     // answers a ping
	kindFragment                 // part of a longer message; call has the number of bytes in later pieces

	// KindAnswer is the answer to a call.
	KindAnswer
	// KindRefusal answers a call with an error.
	KindRefusal

	// KindAppend and the following kinds are Raft's requests, for package raftnet.
	KindAppend
	// KindVote is a raft.RequestVoteRequest.
	KindVote
	// KindPreVote is a raft.RequestPreVoteRequest.
	KindPreVote
	// KindTakeOver is a raft.TimeoutNowRequest.
	KindTakeOver
	// KindInstall is a raft.InstallSnapshotRequest, on a connection of its own.
	KindInstall

	// KindPropose is a proposal, for package shardrpc.
	KindPropose
	// KindLevels is a request for levels, for package shardrpc.
	KindLevels

	kindEnd
)

const (
	headerLen = 16

	// maxBodyLen is the longest body, and so how much a heartbeat may have to wait for.
	maxBodyLen = 32 << 10

	// maxMessageLen limits a message in pieces. Raft's largest request has 16 entries of little more
	// than a MiB each.
	maxMessageLen = 32 << 20

	// readBufferSize fits any frame, and several short ones.
	readBufferSize = 2 * maxBodyLen
)

var (
	// ErrFrame is wrapped by errors about invalid data.
	ErrFrame = errors.New("corrupt frame")

	errTooLong     = fmt.Errorf("%w: too long", ErrFrame)
	errTruncated   = fmt.Errorf("%w: truncated", ErrFrame)
	errUnknownKind = fmt.Errorf("%w: unknown kind", ErrFrame)
	errBadFragment = fmt.Errorf("%w: fragment of another message", ErrFrame)
)

// Header starts a frame.
type Header struct {
	Kind  Kind
	Shard uint16
	Call  uint64
}

func (h Header) appendTo(b []byte, length int) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(length))
	b = append(b, byte(h.Kind), 0)
	b = binary.LittleEndian.AppendUint16(b, h.Shard)
	return binary.LittleEndian.AppendUint64(b, h.Call)
}

func decodeHeader(b []byte) (h Header, length uint32) {
	return Header{Kind(b[4]), binary.LittleEndian.Uint16(b[6:]), binary.LittleEndian.Uint64(b[8:])}, binary.LittleEndian.Uint32(b)
}

// Message is the body of a frame.
type Message interface {
	Size() int                // upper limit of the bytes that AppendTo appends
	AppendTo(b []byte) []byte // appends the body
}

// AppendFrame appends a frame.
func AppendFrame(b []byte, h Header, m Message) []byte {
	begin := len(b)
	b = m.AppendTo(h.appendTo(b, 0))
	binary.LittleEndian.PutUint32(b[begin:], uint32(len(b)-begin-headerLen))
	return b
}

// Text is a Message with only a text.
type Text string

// Size implements Message.
func (t Text) Size() int { return len(t) }

// AppendTo implements Message.
func (t Text) AppendTo(b []byte) []byte { return append(b, t...) }

// Reader reads frames, and joins messages that were sent in pieces.
type Reader struct {
	r            *bufio.Reader
	lastFrameLen int    // bytes in r of the last frame
	assembled    []byte // received part of a message in pieces
	missing      uint64 // bytes of it still missing
}

// NewReader reads from r.
func NewReader(r io.Reader) *Reader { return &Reader{r: bufio.NewReaderSize(r, readBufferSize)} }

// Read returns the raw data behind the last frame.
func (f *Reader) Read(b []byte) (int, error) {
	if _, err := f.r.Discard(f.lastFrameLen); err != nil {
		return 0, err
	}
	f.lastFrameLen = 0
	return f.r.Read(b)
}

// Next returns the next message. The body is valid until the next call, or for good if kept is
// true.
func (f *Reader) Next() (h Header, body []byte, owned bool, err error) {
	for {
		h, body, err = f.readFrame()
		if err != nil || h.Kind != kindFragment {
			return h, body, false, err
		}
		whole, err := f.addFragment(h, body)
		if err != nil {
			return h, nil, false, err
		}
		if whole == nil {
			continue
		}
		h, length := decodeHeader(whole)
		if whole = whole[headerLen:]; int(length) != len(whole) || h.Kind == kindFragment {
			return h, nil, false, errBadFragment
		}
		return h, whole, true, nil
	}
}

func (f *Reader) readFrame() (h Header, body []byte, err error) {
	if _, err := f.r.Discard(f.lastFrameLen); err != nil {
		return h, nil, err
	}
	f.lastFrameLen = 0
	b, err := f.r.Peek(headerLen)
	if err != nil {
		return h, nil, err
	}
	h, length := decodeHeader(b)
	if length > maxBodyLen {
		return h, nil, errTooLong
	}
	b, err = f.r.Peek(headerLen + int(length))
	if err != nil {
		return h, nil, err
	}
	f.lastFrameLen = len(b)
	return h, b[headerLen:], nil
}

// addFragment adds a piece, and returns the message once it is complete. It allocates memory as data
// arrives, not by the announced length.
func (f *Reader) addFragment(h Header, fragment []byte) ([]byte, error) {
	size := uint64(len(fragment))
	switch {
	case size == 0 || h.Call > maxMessageLen || f.missing > 0 && f.missing != h.Call+size:
		return nil, errBadFragment
	case uint64(len(f.assembled))+size+h.Call < headerLen:
		return nil, errTruncated
	}
	if have := len(f.assembled); have+len(fragment) > cap(f.assembled) {
		f.assembled = slices.Grow(f.assembled, min(len(fragment)+int(h.Call), len(fragment)+4*have))
	}
	f.assembled, f.missing = append(f.assembled, fragment...), h.Call
	if f.missing > 0 {
		return nil, nil
	}
	whole := f.assembled
	f.assembled = nil
	return whole, nil
}
