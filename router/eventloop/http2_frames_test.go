package eventloop

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"golang.org/x/net/http2"
)

// TestFrameScannerFindsBoundaries cuts a sequence of frames into pieces of every size.
func TestFrameScannerFindsBoundaries(t *testing.T) {
	var sequence bytes.Buffer
	framer := http2.NewFramer(&sequence, nil)
	var boundaries []int
	addBoundary := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
		boundaries = append(boundaries, sequence.Len())
	}
	addBoundary(framer.WriteSettingsAck())
	addBoundary(framer.WritePing(false, [8]byte{}))
	addBoundary(errors.Join(
		framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte("a")}),
		framer.WriteContinuation(1, false, []byte("b")),
		framer.WriteContinuation(1, true, []byte("c")),
	))
	addBoundary(framer.WriteData(1, true, make([]byte, 300)))
	addBoundary(framer.WritePing(true, [8]byte{}))

	for size := 1; size <= sequence.Len(); size++ {
		var scanner frameScanner
		position, acks := 0, 0
		for piece := range slices.Chunk(sequence.Bytes(), size) {
			if scanner.scan(piece) {
				acks++
			}
			position += len(piece)
			if got, want := scanner.isBetweenFrames(), slices.Contains(boundaries, position); got != want {
				t.Fatalf("pieces of %d bytes: isBetweenFrames returned %t at byte %d, want %t", size, got, position, want)
			}
		}
		if acks != 1 {
			t.Fatalf("pieces of %d bytes: scan reported %d acknowledgments, want 1", size, acks)
		}
	}
}
