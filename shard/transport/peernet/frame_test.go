package peernet

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"stockade/internal/testutil/fuzzing"
)

// readAll reads messages to the end.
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

// pieces is a message in two pieces with a short message between them.
func pieces(message string) []byte {
	whole := AppendFrame(nil, Header{Kind: KindAppend}, Text(message))
	b := AppendFrame(nil, Header{Kind: kindFragment, Call: uint64(len(whole) - 5)}, Text(whole[:5]))
	b = AppendFrame(b, Header{Kind: kindPing}, Text("short"))
	return AppendFrame(b, Header{Kind: kindFragment}, Text(whole[5:]))
}

func TestPiecesAreJoined(t *testing.T) {
	got, err := readAll(append(pieces("one"), pieces("two")...))
	if !errors.Is(err, io.EOF) || strings.Join(got, " ") != "short one short two" {
		t.Errorf("got %q: %v", got, err)
	}
}

// Damaged frames end a connection with another error than a normal end.
func TestDamagedFrames(t *testing.T) {
	ping := Header{Kind: kindPing}.appendTo(nil, 0)
	fragment := func(left uint64, content string) []byte {
		return AppendFrame(nil, Header{Kind: kindFragment, Call: left}, Text(content))
	}
	tests := map[string][]byte{
		"too long":            Header{Kind: kindPing}.appendTo(nil, maxBodyLen+1),
		"an empty piece":      fragment(9, ""),
		"a huge message":      fragment(maxMessageLen+1, "x"),
		"pieces that differ":  append(fragment(90, "x"), fragment(90, "x")...),
		"a piece of a piece":  fragment(0, string(Header{Kind: kindFragment}.appendTo(nil, 0))),
		"a message cut short": fragment(0, string(Header{Kind: kindPing}.appendTo(nil, 1))),
		"less than a header":  fragment(0, "x"),
	}
	for name, b := range tests {
		if got, err := readAll(append(bytes.Clone(ping), b...)); len(got) != 1 || !errors.Is(err, ErrFrame) {
			t.Errorf("%s: %d frames, %v", name, len(got), err)
		}
	}
}

// FuzzFrames reads arbitrary data as a connection's content. False lengths must not allocate
// memory.
func FuzzFrames(f *testing.F) {
	f.Add(AppendFrame(nil, Header{Kind: KindAppend, Shard: 3, Call: 4}, Text("content")))
	f.Add(pieces("content"))
	f.Add(AppendFrame(nil, Header{Kind: kindFragment, Call: maxMessageLen}, Text("x")))
	f.Fuzz(func(t *testing.T, stream []byte) {
		// The reader has its buffer, and a piece of 17 bytes may have room for four times as much.
		fuzzing.InProportion(t, stream, 32, 256<<10, func() {
			for frames := NewReader(bytes.NewReader(stream)); ; {
				if _, _, _, err := frames.Next(); err != nil {
					return
				}
			}
		})
	})
}
