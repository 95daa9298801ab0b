package ledger

// testdata/log-v5.bin.gz contains random commands under the rules of formats 4 and 5, with checksums of what an
// earlier implementation made of them. A stored log must replay exactly, so the outcome must
// never change. Never record the file again.

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io"
	"os"
	"testing"

	"stockade/allocator"
)

// The operations of a recorded log.
const (
	recordedNew      = 'N' // The payload is a Config in JSON.
	recordedBegin    = 'B' // The payload is a timestamp as a uvarint.
	recordedApply    = 'A' // The payload is a command.
	recordedSnapshot = 'S' // There is no payload.
)

// recordedStep is one step of a recorded log. It is encoded as the operation, the number of the state and the length of
// the payload as uvarints, the payload, and the checksum in little-endian order.
type recordedStep struct {
	operation byte
	payload   []byte
	checksum  uint32
}

func TestRecordedLogHasSameOutcome(t *testing.T) {
	t.Parallel()
	var s *State
	for i, step := range readRecordedLog(t, "testdata/log-v5.bin.gz") {
		if step.operation == recordedNew {
			s = newRecordedState(t, step.payload)
			continue
		}
		got, err := replayRecordedStep(s, step)
		if err != nil || got != step.checksum {
			command, _ := allocator.DecodeCommand(step.payload)
			t.Fatalf("step %d (%c %T%+v) has checksum %08x and error %v, want %08x and no error",
				i, step.operation, command, command, got, err, step.checksum)
		}
	}
}

func newRecordedState(t *testing.T, encodedConfig []byte) *State {
	var cfg Config
	if err := json.Unmarshal(encodedConfig, &cfg); err != nil {
		t.Fatal(err)
	}
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// replayRecordedStep performs a step. It returns the checksum of the snapshot, or else that of the result, the events
// and the state hash.
func replayRecordedStep(s *State, step recordedStep) (checksum uint32, err error) {
	crc := crc32.NewIEEE()
	var result []byte
	switch step.operation {
	case recordedSnapshot:
		_, err = s.Freeze().WriteTo(crc)
		return crc.Sum32(), err
	case recordedBegin:
		timestamp, _ := binary.Uvarint(step.payload)
		err = s.BeginBatch(allocator.Millis(timestamp))
	case recordedApply:
		result, err = s.Apply(step.payload, nil)
	}
	crc.Write(result)
	crc.Write(s.EncodedEventsOfBatch())
	return crc.Sum32() ^ uint32(s.Hash()), err
}

func readRecordedLog(t *testing.T, path string) (steps []recordedStep) {
	compressed, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(reader)
	if err != nil {
		t.Fatal(err)
	}
	for rest := bytes.NewBuffer(data); rest.Len() > 0; {
		step := recordedStep{operation: rest.Next(1)[0]}
		_, _ = binary.ReadUvarint(rest) // The states follow one another, so their numbers are not needed.
		length, _ := binary.ReadUvarint(rest)
		step.payload = rest.Next(int(length))
		step.checksum = binary.LittleEndian.Uint32(rest.Next(4))
		steps = append(steps, step)
	}
	return steps
}
