package platform

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

func TestPieceWriterWaitsAfterEveryPiece(t *testing.T) {
	content := make([]byte, 3*PieceBytes+100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content) // It cannot fail.
	for _, writeBytes := range []int{1000, PieceBytes, PieceBytes + 1, len(content)} {
		simtime.Test(t, func(t *testing.T) {
			var file bytes.Buffer
			var waitedAt []int
			w := NewPieceWriter(&file, func() error {
				waitedAt = append(waitedAt, file.Len())
				return nil
			})
			for part := range slices.Chunk(content, writeBytes) {
				if n, err := w.Write(part); n != len(part) || err != nil {
					t.Fatalf("Write of %d bytes returned %d and %v", len(part), n, err)
				}
			}
			if want := []int{PieceBytes, 2 * PieceBytes, 3 * PieceBytes}; !slices.Equal(waitedAt, want) {
				t.Errorf("with writes of %d bytes, the writer waited at %v, want %v", writeBytes, waitedAt, want)
			}
			if !bytes.Equal(file.Bytes(), content) {
				t.Errorf("with writes of %d bytes, the file has another content", writeBytes)
			}
		})
	}
}

func TestPieceWriterLimitsItsWaitsOnSlowDisk(t *testing.T) {
	for wait, wantWaitsPerSpan := range map[time.Duration]int{20 * time.Millisecond: 64, 500 * time.Millisecond: 7} {
		simtime.Test(t, func(t *testing.T) {
			waits := 0
			w := NewPieceWriter(io.Discard, func() error {
				waits++
				<-time.After(wait)
				return nil
			})
			if _, err := w.Write(make([]byte, 2*spanBytes)); err != nil || waits != 2*wantWaitsPerSpan {
				t.Errorf("two spans took %d waits of %v (%v), want %d", waits, wait, err, 2*wantWaitsPerSpan)
			}
		})
	}
}

func TestPieceWriterStopsAtFailedWait(t *testing.T) {
	failure := errors.New("the disk failed")
	w := NewPieceWriter(io.Discard, func() error { return failure })
	if n, err := w.Write(make([]byte, 2*PieceBytes)); n != PieceBytes || !errors.Is(err, failure) {
		t.Errorf("Write returned %d and %v, want %d and %v", n, err, PieceBytes, failure)
	}
}
