package sink

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"stockade/router/api"
)

// load reads the state: a line with the cursor, and one for each event that waits for a retry, those of
// one subject in their order.
func (h *Webhook) load() (after string, err error) {
	h.lanes = make(map[string]*lane)
	text, err := os.ReadFile(h.State)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	cursor, events, _ := bytes.Cut(text, []byte("\n"))
	for decode := json.NewDecoder(bytes.NewReader(events)); ; {
		var e api.Event
		err := decode.Decode(&e)
		if errors.Is(err, io.EOF) {
			return strings.TrimSpace(string(cursor)), nil
		}
		if err == nil && subject(&e) == "" {
			err = errors.New("found a line that is not an event")
		}
		if err != nil {
			return "", fmt.Errorf("invalid state file %s: expected a cursor on the first line and one event on each following line: %w", h.State, err)
		}
		h.add(&e)
	}
}

// keep writes the state. It syncs: after a power failure an empty file would skip events.
func (h *Webhook) keep(after string) error {
	var waiting []api.Event
	for _, l := range h.lanes {
		waiting = append(waiting, l.events...)
	}
	text, err := lines(waiting)
	if err != nil {
		return err
	}
	part := h.State + ".part"
	if err := writeFile(part, os.O_TRUNC, append([]byte(after+"\n"), text...)); err != nil {
		return err
	}
	return os.Rename(part, h.State)
}

// refusedFile has the events that were given up, as lines that can be added to the state.
func (h *Webhook) refusedFile() string { return h.State + ".refused" }

// keepRefused puts events that are given up where people find them.
func (h *Webhook) keepRefused(events []api.Event) error {
	if len(events) == 0 {
		return nil
	}
	text, err := lines(events)
	if err != nil {
		return err
	}
	return writeFile(h.refusedFile(), os.O_APPEND, text)
}

// lines has a line of JSON for each event, without its cursor.
func lines(events []api.Event) ([]byte, error) {
	var text bytes.Buffer
	encode := json.NewEncoder(&text)
	for _, e := range events {
		e.Cursor = ""
		if err := encode.Encode(&e); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), nil
}

// writeFile writes text to a file at once, and syncs it.
func writeFile(name string, how int, text []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|how, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Sync(), f.Close())
}
