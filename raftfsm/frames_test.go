package raftfsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"
)

// encodeFrames returns data encoded as frames, including the end frame.
func encodeFrames(t testing.TB, data []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := newFrameWriter(&out)
	if n, err := w.Write(data); err != nil || n != len(data) {
		t.Fatalf("wrote %d of %d bytes: %v", n, len(data), err)
	}
	if err := w.finish(); err != nil {
		t.Fatal(err)
	}
	if w.written != int64(out.Len()) {
		t.Fatalf("%d bytes were written, but the writer counted %d", out.Len(), w.written)
	}
	return out.Bytes()
}

// decodeFrames returns the data of all frames in r.
func decodeFrames(r io.Reader) ([]byte, error) {
	return io.ReadAll(&frameReader{src: &offsetReader{r: r}})
}

func TestFramesRoundTrip(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	const payload = dataFramePayloadSize
	for _, size := range []int{0, 1, payload - 1, payload, payload + 1, 3*payload + 17} {
		data := make([]byte, size)
		_, _ = random.Read(data) // This never fails.
		b := encodeFrames(t, data)
		for name, r := range map[string]io.Reader{
			"at once":      bytes.NewReader(b),
			"half by half": iotest.HalfReader(bytes.NewReader(b)),
			"data and EOF": iotest.DataErrReader(bytes.NewReader(b)),
		} {
			got, err := decodeFrames(r)
			if err != nil || !bytes.Equal(got, data) {
				t.Errorf("%d bytes read %s: got %d bytes and error %v, want the original data", size, name, len(got), err)
			}
		}
	}
}

// TestFramesAfterLongestMetaRecord checks that the buffer of a large frame does not make later frames too large.
func TestFramesAfterLongestMetaRecord(t *testing.T) {
	var out bytes.Buffer
	w := newFrameWriter(&out)
	data := make([]byte, 2*maxFramePayload)
	recordErr := w.writeMetaRecord(MetaRecord{Revision: 1, Content: string(make([]byte, MaxMetaRecordLen))})
	_, dataErr := w.Write(data)
	if err := errors.Join(recordErr, dataErr, w.finish()); err != nil {
		t.Fatal(err)
	}
	if got, err := decodeFrames(&out); err != nil || !bytes.Equal(got, data) {
		t.Errorf("read %d bytes and the error %v, want the %d bytes that were written", len(got), err, len(data))
	}
}

func TestFramesOutOfOrderAreDetected(t *testing.T) {
	b := encodeFrames(t, make([]byte, 3*dataFramePayloadSize))
	const size = frameHeaderLen + dataFramePayloadSize
	one, two, three, end := b[:size], b[size:2*size], b[2*size:3*size], b[3*size:]
	for name, frames := range map[string][][]byte{
		"exchanged":      {two, one, three, end},
		"missing first":  {two, three, end},
		"missing middle": {one, three, end},
		"missing last":   {one, two, end},
		"doubled":        {one, one, two, three, end},
		"two ends":       {one, two, three, end, end},
		"after the end":  {one, two, three, end, {0}},
		"no end":         {one, two, three},
	} {
		if _, err := decodeFrames(bytes.NewReader(bytes.Join(frames, nil))); !errors.Is(err, ErrSnapshotDamaged) {
			t.Errorf("%s: got %v, want ErrSnapshotDamaged", name, err)
		}
	}
}

// sealedFrame returns a frame with arbitrary contents and a valid checksum.
func sealedFrame(number uint64, kind byte, claimed uint32, payload []byte) []byte {
	b := make([]byte, frameHeaderLen, frameHeaderLen+len(payload))
	b[0] = kind
	binary.LittleEndian.PutUint32(b[1:], claimed)
	b = append(b, payload...)
	binary.LittleEndian.PutUint32(b[5:], frameChecksum(number, b))
	return b
}

// TestFramesAreChecked uses invalid data with valid checksums, as a writer with a bug could produce.
func TestFramesAreChecked(t *testing.T) {
	end := make([]byte, endFramePayloadLen)
	wrongBytes := bytes.Clone(end)
	wrongBytes[8] = 1
	wrongFrames := bytes.Clone(end)
	wrongFrames[0] = 1
	for name, b := range map[string][]byte{
		"an empty data frame":   sealedFrame(0, frameKindData, 0, nil),
		"an unknown kind":       sealedFrame(0, 3, 1, []byte{0}),
		"a short end":           sealedFrame(0, frameKindEnd, 15, end[:15]),
		"wrong total of bytes":  sealedFrame(0, frameKindEnd, endFramePayloadLen, wrongBytes),
		"wrong total of frames": sealedFrame(0, frameKindEnd, endFramePayloadLen, wrongFrames),
	} {
		if _, err := decodeFrames(bytes.NewReader(b)); !errors.Is(err, ErrSnapshotDamaged) {
			t.Errorf("%s: got %v, want ErrSnapshotDamaged", name, err)
		}
	}
}

func TestFrameLengthIsCheckedBeforeAllocation(t *testing.T) {
	r := &frameReader{src: &offsetReader{r: bytes.NewReader(sealedFrame(0, frameKindData, 1<<32-1, nil))}}
	if _, err := io.ReadAll(r); !errors.Is(err, ErrSnapshotDamaged) {
		t.Fatalf("an oversized frame: got %v, want ErrSnapshotDamaged", err)
	}
	if cap(r.buf) > frameHeaderLen+dataFramePayloadSize {
		t.Fatalf("allocated %d bytes for an oversized frame, want only the default buffer", cap(r.buf))
	}
	full := sealedFrame(0, frameKindData, maxFramePayload, make([]byte, maxFramePayload))
	if err := (&frameReader{src: &offsetReader{r: bytes.NewReader(full)}}).readFrame(); err != nil {
		t.Fatalf("a frame of the largest size: got %v, want no error", err)
	}
}

// TestFramesAreReadToTheirEnd checks that expectEnd verifies the end frame even if the reader of the data stopped
// before it.
func TestFramesAreReadToTheirEnd(t *testing.T) {
	good := encodeFrames(t, []byte("abc"))
	cut := good[:len(good)-1]
	for name, test := range map[string]struct {
		b    []byte
		read int
		ok   bool
	}{
		"all read":         {good, 3, true},
		"end is cut":       {cut, 3, false},
		"data left":        {good, 2, false},
		"nothing was read": {good, 0, false},
	} {
		r := &frameReader{src: &offsetReader{r: bytes.NewReader(test.b)}}
		if _, err := io.ReadFull(r, make([]byte, test.read)); err != nil {
			t.Fatal(err)
		}
		if err := r.expectEnd(); (err == nil) != test.ok || err != nil && !errors.Is(err, ErrSnapshotDamaged) {
			t.Errorf("%s: expectEnd returned %v, want success %v and otherwise ErrSnapshotDamaged", name, err, test.ok)
		}
	}
}

func TestFrameReaderReturnsReadErrors(t *testing.T) {
	broken := errors.New("input/output error")
	r := io.MultiReader(bytes.NewReader(encodeFrames(t, []byte("abc"))[:5]), iotest.ErrReader(broken))
	if _, err := decodeFrames(r); !errors.Is(err, broken) || errors.Is(err, ErrSnapshotDamaged) {
		t.Fatalf("got %v, want the read error and not ErrSnapshotDamaged", err)
	}
}

func TestFrameWriterReturnsWriteErrors(t *testing.T) {
	full := errors.New("no space left on device")
	w := newFrameWriter(failAfterFirstWrite{full, new(int)})
	_, err := w.Write(make([]byte, 3*dataFramePayloadSize))
	if !errors.Is(err, full) {
		t.Fatalf("Write returned %v, want %v", err, full)
	}
}

// failAfterFirstWrite is a writer that fails after its first write.
type failAfterFirstWrite struct {
	err   error
	calls *int
}

func (f failAfterFirstWrite) Write(p []byte) (int, error) {
	*f.calls++
	if *f.calls > 1 {
		return 0, f.err
	}
	return len(p), nil
}
