package sink

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"stockade/internal/platform"
)

// fileCheckpoint is a cursor that is newer than the last line of a File. It has its own file, because readers of the
// File expect an event in every line.
type fileCheckpoint struct {
	Cursor string `json:"cursor"`
	// FileSize is the size of the File at the cursor. The checkpoint is obsolete at any other size.
	FileSize int64 `json:"file_size"`
}

func (f *File) checkpointPath() string { return f.Path + ".cursor" }

// loadCheckpoint returns the cursor of the checkpoint, or an empty string if there is none. It removes an obsolete
// checkpoint.
func (f *File) loadCheckpoint() (string, error) {
	text, err := os.ReadFile(f.checkpointPath())
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	var checkpoint fileCheckpoint
	if json.Unmarshal(text, &checkpoint) != nil || checkpoint.Cursor == "" {
		return "", fmt.Errorf("%s contains no cursor: move it away to resume after the last event in %s", f.checkpointPath(), f.Path)
	}
	if checkpoint.FileSize != f.size {
		return "", f.removeCheckpoint()
	}
	return checkpoint.Cursor, nil
}

// saveCheckpoint stores a cursor that follows the last line.
func (f *File) saveCheckpoint(cursor string) error {
	text, err := json.Marshal(fileCheckpoint{Cursor: cursor, FileSize: f.size})
	if err != nil {
		return err
	}
	if err := replaceFile(f.checkpointPath(), append(text, '\n')); err != nil {
		return err
	}
	return platform.SyncDir(filepath.Dir(f.Path))
}

func (f *File) removeCheckpoint() error {
	if err := os.Remove(f.checkpointPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
