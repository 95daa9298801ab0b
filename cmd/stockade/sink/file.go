package sink

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"strings"

	"stockade/internal/platform"
	"stockade/router/api"
)

// File is a Sink that appends events to a file, one JSON document per line. The export resumes at the cursor of the
// last line, or at a later fileCheckpoint, so the file contains each event once.
type File struct {
	Path string
	Log  *slog.Logger

	file              *os.File
	size              int64
	isCheckpointStale bool // The last attempt to update the checkpoint failed.
}

// Open implements Sink. It removes an incomplete last line, and rejects a file that contains other data.
func (f *File) Open(context.Context) (after string, err error) {
	if f.file == nil {
		if err := f.openOrCreate(); err != nil {
			return "", err
		}
	}
	if err := lockFile(f.file); err != nil {
		return "", err
	}
	last, end, err := readLastLine(f.file)
	if err != nil {
		return "", err
	}
	var e api.Event
	var containsEvents bool
	if end > 0 {
		containsEvents = json.Unmarshal(last, &e) == nil && e.Cursor != ""
	} else {
		containsEvents = f.startsLikeEvent()
	}
	if !containsEvents {
		return "", fmt.Errorf("%s contains data other than Stockade events: use a different file", f.Path)
	}
	if err := f.file.Truncate(end); err != nil {
		return "", err
	}
	if f.size, err = f.file.Seek(end, io.SeekStart); err != nil {
		return "", err
	}
	checkpoint, err := f.loadCheckpoint()
	return cmp.Or(checkpoint, e.Cursor), err
}

// openOrCreate opens the file. A new file does not inherit the checkpoint of a file that was moved or deleted.
func (f *File) openOrCreate() (err error) {
	f.file, err = os.OpenFile(f.Path, os.O_RDWR, 0)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := f.removeCheckpoint(); err != nil {
		return err
	}
	f.file, err = os.OpenFile(f.Path, os.O_RDWR|os.O_CREATE, 0o600)
	return err
}

// startsLikeEvent reports whether a file without a complete line is empty, or contains the start of an event.
func (f *File) startsLikeEvent() bool {
	const begins = `{"cursor":"`
	head := make([]byte, len(begins))
	n, err := f.file.ReadAt(head, 0)
	return (err == nil || errors.Is(err, io.EOF)) && strings.HasPrefix(begins, string(head[:n]))
}

// Write implements Sink. A checkpoint that cannot be stored does not stop the export, because the file can be writable
// in a directory that is not.
func (f *File) Write(_ context.Context, events []api.Event, after string) (Result, error) {
	if err := f.appendEvents(events); err != nil {
		return Result{}, err
	}
	var err error
	if len(events) > 0 && events[len(events)-1].Cursor == after {
		err = f.removeCheckpoint()
	} else {
		err = f.saveCheckpoint(after)
	}
	if err != nil && !f.isCheckpointStale {
		f.Log.Warn("cannot store the cursor, so a restart would resume after the last event in the file; make the directory writable", "error", err)
	}
	f.isCheckpointStale = err != nil
	return Result{Delivered: len(events)}, nil
}

// appendEvents appends events to the file, and calls fsync.
func (f *File) appendEvents(events []api.Event) error {
	if len(events) == 0 {
		return nil
	}
	var lines bytes.Buffer
	encode := json.NewEncoder(&lines)
	for i := range events {
		if err := encode.Encode(&events[i]); err != nil {
			return err
		}
	}
	if _, err := f.file.Write(lines.Bytes()); err != nil {
		return err
	}
	f.size += int64(lines.Len())
	return f.file.Sync()
}

// Close implements Sink.
func (f *File) Close() error {
	if f.file == nil {
		return nil
	}
	err := f.file.Close()
	f.file = nil
	return err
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

// lockFile locks a file until it is closed or the process exits. It returns errDestinationLocked if another process
// holds the lock.
func lockFile(f *os.File) error {
	free, err := platform.TryLock(f)
	if err == nil && !free {
		return errDestinationLocked
	}
	return err
}
