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

// loadState reads the state file, and returns its cursor. The cursor is on the first line. Each further line is an
// event that awaits a retry. Events with the same ordering key are in order.
func (h *Webhook) loadState() (after string, err error) {
	h.queues = make(map[string]*deliveryQueue)
	text, err := os.ReadFile(h.StateFile)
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
		if err == nil && orderingKey(&e) == "" {
			err = errors.New("found a line that is not an event")
		}
		if err != nil {
			return "", fmt.Errorf("invalid state file %s: expected a cursor on the first line and one event on each following line: %w", h.StateFile, err)
		}
		h.enqueue(&e)
	}
}

// saveState replaces the state file atomically.
func (h *Webhook) saveState(after string) error {
	var waiting []api.Event
	for _, queue := range h.queues {
		waiting = append(waiting, queue.events...)
	}
	text, err := encodeJSONLines(waiting)
	if err != nil {
		return err
	}
	return replaceFile(h.StateFile, append([]byte(after+"\n"), text...))
}

// replaceFile replaces a file atomically. It calls fsync first, because an empty file after a power failure would skip
// events.
func replaceFile(name string, text []byte) error {
	part := name + ".part"
	if err := writeAndSync(part, os.O_TRUNC, text); err != nil {
		return err
	}
	return os.Rename(part, name)
}

// abandonedEventsPath returns the path of the file with the events that are no longer retried. Appending its lines to
// the state file retries them.
func (h *Webhook) abandonedEventsPath() string { return h.StateFile + ".refused" }

// saveAbandoned appends events to the file of abandoned events.
func (h *Webhook) saveAbandoned(events []api.Event) error {
	if len(events) == 0 {
		return nil
	}
	text, err := encodeJSONLines(events)
	if err != nil {
		return err
	}
	return writeAndSync(h.abandonedEventsPath(), os.O_APPEND, text)
}

// encodeJSONLines returns one line of JSON for each event, without its cursor.
func encodeJSONLines(events []api.Event) ([]byte, error) {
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

// writeAndSync writes text to a file, and calls fsync. flag is os.O_TRUNC or os.O_APPEND.
func writeAndSync(name string, flag int, text []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|flag, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Sync(), f.Close())
}
