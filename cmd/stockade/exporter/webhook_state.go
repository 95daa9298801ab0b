package exporter

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"stockade/internal/atomicfile"
	"stockade/router/api"
)

// webhookState is the contents of a state file. The cursor is on the first line, and each further line is an
// undelivered event.
type webhookState struct {
	cursor string
	events []storedEvent // Events with the same ordering key are in order.
}

// storedEvent is an undelivered event with its age.
type storedEvent struct {
	api.Event
	FailingSeconds int64 `json:"failing_seconds,omitzero"`
}

// loadWebhookState reads a state file. It returns an empty state if the file does not exist.
func loadWebhookState(path string) (state webhookState, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return state, nil
	}
	if err != nil {
		return state, err
	}
	cursor, events, _ := bytes.Cut(text, []byte("\n"))
	state.cursor = strings.TrimSpace(string(cursor))
	for decoder := json.NewDecoder(bytes.NewReader(events)); ; {
		var e storedEvent
		err := decoder.Decode(&e)
		if errors.Is(err, io.EOF) {
			return state, nil
		}
		if err == nil && e.Type == "" {
			err = errors.New("found a line that is not an event")
		}
		if err != nil {
			return state, fmt.Errorf("invalid state file %s: expected a cursor on the first line and one event on each following line: %w", path, err)
		}
		state.events = append(state.events, e)
	}
}

// checkStateFile returns an error unless an exporter has used the path as its state file.
func checkStateFile(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("cannot find the state file: %w: set --state to the full path of the exporter's state file", err)
	}
	notStateFile := fmt.Errorf("%s is not a state file of a webhook exporter: set --state to the same file as for the exporter", path)
	// Cursors are opaque, so only the files next to a state file distinguish it from other files of one line.
	_, lockErr := os.Stat(lockPathOf(path))
	if !info.Mode().IsRegular() || lockErr != nil && abandonedFileOf(path).size() == 0 {
		return notStateFile
	}
	if _, err := os.Stat((&File{Path: path}).checkpointPath()); err == nil {
		return notStateFile // The output of a File has a lock file too.
	}
	return nil
}

// save replaces a state file atomically.
func (s webhookState) save(path string) error {
	lines, err := encodeJSONLines(s.events)
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(path, append([]byte(s.cursor+"\n"), lines...))
}
