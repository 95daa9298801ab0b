package raftfsm

import (
	"bytes"
	"testing"

	"stockade/internal/testutil/fuzzing"
)

// Memory limits for reading frames: the largest length that a frame may claim, which is
// read before its checksum is verified, a frame of the usual size, and copies while the
// content grows.
const framesPerByte, framesAlways = 8, maxFramePayload + 2*writtenFramePayload

// FuzzFrames reads arbitrary bytes as frames. Whatever is accepted must equal its own
// encoding.
func FuzzFrames(f *testing.F) {
	for _, size := range []int{0, 10, writtenFramePayload + 1} {
		f.Add(framed(f, make([]byte, size)))
	}
	f.Add([]byte{frameKindData, 255, 255, 255, 255, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		var content []byte
		var err error
		fuzzing.InProportion(t, data, framesPerByte, framesAlways, func() { content, err = unframed(bytes.NewReader(data)) })
		if err != nil {
			return
		}
		again, err := unframed(bytes.NewReader(framed(t, content)))
		if err != nil || !bytes.Equal(again, content) {
			t.Errorf("%x came back as %x (%v)", content, again, err)
		}
	})
}
