package exporter

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"

	"stockade/internal/atomicfile"
)

// encodeJSONLines returns one line of JSON for each value.
func encodeJSONLines[T any](values []T) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	for i := range values {
		if err := encoder.Encode(&values[i]); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), nil
}

// openForAppending opens or creates a file. Each write goes to its end, even after another process has truncated it.
func openForAppending(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, atomicfile.FileMode)
}

// appendEvents appends events and calls fsync. It uses one write, so that a truncation cannot split a line.
func appendEvents[Event any](f *os.File, events []Event) error {
	lines, err := encodeJSONLines(events)
	if err != nil || len(lines) == 0 {
		return err
	}
	if _, err := f.Write(lines); err != nil {
		return err
	}
	return f.Sync()
}

// removeIncompleteLine removes the text after the last newline of a file, if the file exists. It opens the file itself,
// because Windows cannot truncate a file that is open for appending.
func removeIncompleteLine(path string) (err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	_, end, err := readLastLine(f)
	if err != nil {
		return err
	}
	if info, err := f.Stat(); err != nil || info.Size() <= end {
		return err
	}
	return f.Truncate(end)
}

// readLastLine returns the last complete line of a file, and the offset after its newline. The offset is 0 if there
// is no complete line.
func readLastLine(f *os.File) (line []byte, end int64, err error) {
	end, err = f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, 0, err
	}
	var tail []byte
	for start := end; start > 0; {
		n := min(start, 64<<10)
		start -= n
		part := make([]byte, n, int(n)+len(tail))
		if _, err := f.ReadAt(part, start); err != nil {
			return nil, 0, err
		}
		tail = append(part, tail...)
		stop := bytes.LastIndexByte(tail, '\n')
		if stop < 0 {
			continue
		}
		if begin := bytes.LastIndexByte(tail[:stop], '\n'); begin >= 0 || start == 0 {
			return tail[begin+1 : stop], start + int64(stop) + 1, nil
		}
	}
	return nil, 0, nil
}
