package exporter

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"syscall"
	"time"

	"stockade/router/api"
)

// File is a Sink that appends events to a file, one JSON document per line. The export resumes after the last line, or
// at a later fileCheckpoint, so each event is written once. Another process may rename or truncate the file at any time.
//
// The active exporter holds two locks. A lock file excludes a standby during a rotation. The lock on the output
// is the only lock in a directory that is not writable.
type File struct {
	Path          string
	InitialCursor string // The value of --after, to which the first line links.
	Log           *slog.Logger

	lock, output *os.File
	// position outlives Close. It replaces the stored checkpoint in a directory that is not writable.
	position          fileCheckpoint
	isCheckpointStale bool // The last attempt to store the position failed.
}

// FileLine is a line of a File.
type FileLine struct {
	api.Event
	// PreviousCursor lets a reader prove that no line is missing. It is the cursor of the line that was written before
	// this one, in whichever file. The first line of an export has the cursor at which the export started, or an empty
	// text if that is unknown. Files that were written up to release da2cdd2e lack the field in most or all lines.
	PreviousCursor *string `json:"previous_cursor,omitempty"`
}

// Open implements Sink. It removes an incomplete last line, and rejects a file that contains other data.
func (f *File) Open(context.Context) (after string, err error) {
	err = f.acquireLocks()
	if errors.Is(err, errDestinationLocked) {
		return "", &lockedError{version: versionOfFiles(f.Path, f.checkpointPath())}
	}
	if err != nil {
		return "", err
	}
	if err := f.recoverPosition(); err != nil {
		return "", err
	}
	return f.position.Cursor, nil
}

func (f *File) acquireLocks() (err error) {
	if f.lock == nil {
		f.lock, err = acquireLockFile(f.Path)
		if err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EROFS) {
			return err
		}
	}
	if f.output == nil {
		if f.output, err = openForAppending(f.Path); err != nil {
			return err
		}
	}
	// A standby keeps the output open, so that it does not take a new file while the renamed one is still written.
	return lockFile(f.output)
}

// Write implements Sink.
func (f *File) Write(_ context.Context, events []api.Event, after string) (Result, error) {
	if err := f.followRotation(); err != nil {
		return Result{}, err
	}
	isFirstWrite := f.position.Cursor == ""
	if isFirstWrite {
		f.position.Link = f.InitialCursor
	}
	lines := make([]FileLine, len(events))
	for i := range events {
		lines[i].Event = events[i]
		if i > 0 {
			lines[i].PreviousCursor = &events[i-1].Cursor
		} else if isFirstWrite || f.position.Link != "" { // A stored checkpoint can lack the link.
			lines[i].PreviousCursor = new(f.position.Link)
		}
	}
	if err := appendEvents(f.output, lines); err != nil {
		return Result{}, err
	}
	info, err := f.output.Stat()
	if err != nil {
		return Result{}, err
	}
	f.position.Cursor = after
	f.position.FileSize = info.Size()
	if len(events) > 0 {
		f.position.LastLine = events[len(events)-1].Cursor
		f.position.Link = f.position.LastLine
	} else if isFirstWrite {
		f.position.Link = cmp.Or(f.InitialCursor, after)
	}
	f.savePosition()
	if f.isCheckpointStale {
		_ = os.Chtimes(f.Path, time.Time{}, time.Now()) // This only shows a standby that the export is working.
	}
	return Result{Delivered: len(events)}, nil
}

// followRotation switches to a new file at Path if the output was renamed or deleted.
func (f *File) followRotation() error {
	if isAtPath(f.output, f.Path) {
		return nil
	}
	next, err := openForAppending(f.Path)
	if err != nil {
		return err
	}
	previous := f.output
	f.output = next
	if err := errors.Join(lockFile(next), previous.Close()); err != nil {
		return err
	}
	end, err := readOutputEnd(next)
	if err != nil {
		return err
	}
	if info, err := next.Stat(); err != nil || info.Size() > 0 {
		return cmp.Or(err, errOutputReplaced)
	}
	end.Cursor = f.position.Cursor
	end.Link = f.position.Link
	f.position = end
	f.savePosition() // The checkpoint must identify the new file before that file has events.
	return nil
}

// isAtPath reports whether a path still names an open file.
func isAtPath(file *os.File, path string) bool {
	opened, openedErr := file.Stat()
	named, namedErr := os.Stat(path)
	return openedErr == nil && namedErr == nil && os.SameFile(opened, named)
}

// errOutputReplaced restarts the export, because the new file determines where it continues.
var errOutputReplaced = errors.New("the output was replaced by a file that already contains events")

// Close implements Sink.
func (f *File) Close() error {
	err := errors.Join(closeFile(f.output), closeFile(f.lock))
	f.output, f.lock = nil, nil
	return err
}
