package raftfsm

import (
	"bytes"
	"testing"

	"stockade/internal/testutil/fuzzing"
)

// These constants limit the memory for reading frames. The fixed part covers the largest length that a frame may
// declare, which is allocated before the checksum is verified, and frames of the usual size. The part per input
// byte covers copies while the content grows.
const frameMemoryPerByte, frameMemoryFixed = 8, maxFramePayload + 2*dataFramePayloadSize

// FuzzFrames reads arbitrary bytes as frames. Accepted content must survive another round trip.
func FuzzFrames(f *testing.F) {
	for _, size := range []int{0, 10, dataFramePayloadSize + 1} {
		f.Add(encodeFrames(f, make([]byte, size)))
	}
	f.Add([]byte{frameKindData, 255, 255, 255, 255, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		var content []byte
		var err error
		fuzzing.CheckAllocationBound(t, data, frameMemoryPerByte, frameMemoryFixed, func() { content, err = decodeFrames(bytes.NewReader(data)) })
		if err != nil {
			return
		}
		again, err := decodeFrames(bytes.NewReader(encodeFrames(t, content)))
		if err != nil || !bytes.Equal(again, content) {
			t.Errorf("content %x was decoded as %x with error %v, want the same bytes", content, again, err)
		}
	})
}
