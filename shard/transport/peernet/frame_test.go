package peernet

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"stockade/internal/testutil/fuzzing"
)

// TestKindsKeepTheirNumbers pins the last kinds, whose numbers depend on all earlier ones, including a reserved one.
func TestKindsKeepTheirNumbers(t *testing.T) {
	if KindShortRead != 15 || kindPart != 16 {
		t.Errorf("KindShortRead is %d and kindPart is %d, want 15 and 16 as in the previous release", KindShortRead, kindPart)
	}
}

// readAll returns the bodies of all messages in stream, and the error that ended the reading.
func readAll(stream []byte) (bodies []string, err error) {
	frames := NewReader(bytes.NewReader(stream))
	for {
		_, body, _, err := frames.Next()
		if err != nil {
			return bodies, err
		}
		bodies = append(bodies, string(body))
	}
}

// fragmented encodes a message as two fragments with a short message between them.
func fragmented(message string) []byte {
	whole := AppendFrame(nil, Header{Kind: KindAppendEntries}, Text(message))
	b := AppendFrame(nil, Header{Kind: kindFragment, CallID: uint64(len(whole) - 5)}, Text(whole[:5]))
	b = AppendFrame(b, Header{Kind: kindPing}, Text("short"))
	return AppendFrame(b, Header{Kind: kindFragment}, Text(whole[5:]))
}

func TestFragmentsAreReassembled(t *testing.T) {
	got, err := readAll(append(fragmented("one"), fragmented("two")...))
	if !errors.Is(err, io.EOF) || strings.Join(got, " ") != "short one short two" {
		t.Errorf("read %q and then %v, want short, one, short, two and then EOF", got, err)
	}
}

// A malformed frame causes ErrCorruptFrame, which is distinct from the normal end of a connection.
func TestDamagedFrames(t *testing.T) {
	ping := Header{Kind: kindPing}.appendTo(nil, 0)
	fragment := func(left uint64, content string) []byte {
		return AppendFrame(nil, Header{Kind: kindFragment, CallID: left}, Text(content))
	}
	tests := map[string][]byte{
		"too long":             Header{Kind: kindPing}.appendTo(nil, maxFrameBodyLen+1),
		"an empty fragment":    fragment(9, ""),
		"a huge message":       fragment(maxMessageLen+1, "x"),
		"inconsistent lengths": append(fragment(90, "x"), fragment(90, "x")...),
		"a nested fragment":    fragment(0, string(Header{Kind: kindFragment}.appendTo(nil, 0))),
		"a truncated message":  fragment(0, string(Header{Kind: kindPing}.appendTo(nil, 1))),
		"less than a header":   fragment(0, "x"),
	}
	for name, b := range tests {
		if got, err := readAll(append(bytes.Clone(ping), b...)); len(got) != 1 || !errors.Is(err, ErrCorruptFrame) {
			t.Errorf("%s: read %d frames and then %v, want 1 frame and then ErrCorruptFrame", name, len(got), err)
		}
	}
}

// FuzzFrames reads arbitrary data as a connection's content. False lengths must not allocate
// memory.
func FuzzFrames(f *testing.F) {
	f.Add(AppendFrame(nil, Header{Kind: KindAppendEntries, Shard: 3, CallID: 4}, Text("content")))
	f.Add(fragmented("content"))
	f.Add(AppendFrame(nil, Header{Kind: kindFragment, CallID: maxMessageLen}, Text("x")))
	f.Fuzz(func(t *testing.T, stream []byte) {
		// The reader allocates its buffer, and may reserve four times the size of the fragments received.
		fuzzing.CheckAllocationBound(t, stream, 32, 256<<10, func() {
			for frames := NewReader(bytes.NewReader(stream)); ; {
				if _, _, _, err := frames.Next(); err != nil {
					return
				}
			}
		})
	})
}
