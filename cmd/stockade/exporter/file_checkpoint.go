package exporter

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"stockade/internal/atomicfile"
	"stockade/router/api"
)

// fileCheckpoint is the position of a File. It has its own file, because it must survive a rotation, and because
// readers of the output expect an event in every line.
type fileCheckpoint struct {
	Cursor string `json:"cursor"`
	// Link is the next FileLine.PreviousCursor. Unlike LastLine, it survives a rotation. A stored checkpoint can lack it.
	Link string `json:"link,omitempty"`
	// The other fields describe the output at the cursor. A stored checkpoint can have only the size.
	FileSize int64  `json:"file_size"`
	LastLine string `json:"last_line,omitempty"` // The cursor in the last line.
	Inode    uint64 `json:"inode,omitempty"`
}

// resumeCursor returns the cursor at which to continue an output that has the given end. The output is ahead of the
// checkpoint after a crash between their writes.
func (c fileCheckpoint) resumeCursor(end fileCheckpoint) string {
	isUnchanged := c.FileSize == end.FileSize && (c.LastLine == "" || c.LastLine == end.LastLine)
	if end.LastLine == "" || isUnchanged {
		return c.Cursor
	}
	return end.LastLine
}

func (f *File) checkpointPath() string { return f.Path + ".cursor" }

// recoverPosition determines where the export stopped, and stores that position.
func (f *File) recoverPosition() error {
	end, err := readOutputEnd(f.output)
	if err != nil {
		return err
	}
	checkpoint, err := f.loadCheckpoint()
	if err != nil {
		return err
	}
	if isAtPath(f.output, f.Path) { // Otherwise, the file was renamed while this process was on standby.
		if err := removeIncompleteLine(f.Path); err != nil {
			return err
		}
	}
	end.Cursor = checkpoint.resumeCursor(end)
	end.Link = cmp.Or(end.LastLine, checkpoint.Link, checkpoint.LastLine)
	if end.LastLine == "" && checkpoint.Inode != end.Inode {
		if path, renamedEnd, found := f.findRenamedOutput(checkpoint.Inode); found {
			end.Cursor = checkpoint.resumeCursor(renamedEnd)
			end.Link = cmp.Or(renamedEnd.LastLine, end.Link)
			if err := removeIncompleteLine(path); err != nil {
				return err
			}
		}
	}
	f.position = end
	f.savePosition()
	return nil
}

// loadCheckpoint returns the newest checkpoint, which is empty for a new destination.
func (f *File) loadCheckpoint() (checkpoint fileCheckpoint, err error) {
	if f.isCheckpointStale {
		return f.position, nil
	}
	text, err := os.ReadFile(f.checkpointPath())
	if errors.Is(err, fs.ErrNotExist) {
		return checkpoint, nil
	}
	if err != nil {
		return checkpoint, err
	}
	if json.Unmarshal(text, &checkpoint) != nil || checkpoint.Cursor == "" {
		return checkpoint, fmt.Errorf("%s contains no cursor: move it away to resume after the last event in %s", f.checkpointPath(), f.Path)
	}
	return checkpoint, nil
}

// savePosition stores the checkpoint. A failure does not stop the export, because the output can be writable in a
// directory that is not.
func (f *File) savePosition() {
	if f.position.Cursor == "" {
		return
	}
	text, err := json.Marshal(f.position)
	if err == nil {
		err = atomicfile.WriteFile(f.checkpointPath(), append(text, '\n'))
	}
	if err != nil && !f.isCheckpointStale {
		f.Log.Warn("cannot store the cursor, so a restart after a rotation could skip events; make the directory writable", "error", err)
	}
	f.isCheckpointStale = err != nil
}

// rotationSuffix matches the number or date that a rotation adds to a name.
var rotationSuffix = regexp.MustCompile(`^[._-][0-9][0-9T:._-]*$`)

// findRenamedOutput returns the path and the end of an earlier output, if it is still readable in the same directory.
// The name must be a rotated one, because another exporter's file can reuse the inode of a deleted file.
func (f *File) findRenamedOutput(inode uint64) (path string, end fileCheckpoint, found bool) {
	dir, name := filepath.Dir(f.Path), filepath.Base(f.Path)
	entries, _ := os.ReadDir(dir) // Without the earlier output, the export at worst repeats its last write.
	for _, entry := range entries {
		if suffix, isRelated := strings.CutPrefix(entry.Name(), name); !isRelated || !rotationSuffix.MatchString(suffix) || !entry.Type().IsRegular() {
			continue
		}
		if info, err := entry.Info(); err != nil || inodeOf(info) != inode {
			continue
		}
		path = filepath.Join(dir, entry.Name())
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if err == nil {
			end, err = readOutputEnd(file)
		}
		return path, end, errors.Join(err, closeFile(file)) == nil
	}
	return "", end, false
}

// readOutputEnd describes the complete lines of an output, as a checkpoint without a cursor. It returns an error if the
// file contains other data.
func readOutputEnd(file *os.File) (fileCheckpoint, error) {
	info, err := file.Stat()
	if err != nil {
		return fileCheckpoint{}, err
	}
	line, size, err := readLastLine(file)
	if err != nil {
		return fileCheckpoint{}, err
	}
	var e api.Event
	var containsEvents bool
	if size > 0 {
		containsEvents = json.Unmarshal(line, &e) == nil && e.Cursor != ""
	} else {
		containsEvents = startsLikeEvent(file)
	}
	if !containsEvents {
		return fileCheckpoint{}, fmt.Errorf("%s contains data other than Stockade events: use a different file", file.Name())
	}
	return fileCheckpoint{FileSize: size, LastLine: e.Cursor, Inode: inodeOf(info)}, nil
}

// startsLikeEvent reports whether a file without a complete line is empty, or contains the start of an event.
func startsLikeEvent(file *os.File) bool {
	const begins = `{"cursor":"`
	head := make([]byte, len(begins))
	n, err := file.ReadAt(head, 0)
	return (err == nil || errors.Is(err, io.EOF)) && strings.HasPrefix(begins, string(head[:n]))
}
