package exporter

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"stockade/internal/atomicfile"
	"stockade/internal/platform"
	"stockade/router/api"
)

// maxAbandonedLineBytes limits a line in the file of abandoned events. A full event has at most 4 MiB.
const maxAbandonedLineBytes = 64 << 20

// abandonedFile holds the events that a webhook no longer retries, one per line. Only the holder of the state file's
// lock changes it. Another process asks for a resend by creating the file at requestPath.
type abandonedFile struct{ path, requestPath string }

func abandonedFileOf(stateFile string) abandonedFile {
	return abandonedFile{path: stateFile + ".refused", requestPath: stateFile + ".resend"}
}

// ResendSummary describes the file of abandoned events at the time of a resend request.
type ResendSummary struct {
	Events  int    `json:"events"`
	Warning string `json:"warning,omitempty"` // Warning reports the lines that cannot be resent.
}

// RequestResend asks the exporter of a state file to resend its abandoned events. If the exporter is stopped, it
// resends them after its next start.
func RequestResend(stateFile string) (ResendSummary, error) {
	if err := checkStateFile(stateFile); err != nil {
		return ResendSummary{}, err
	}
	f := abandonedFileOf(stateFile)
	summary, err := f.summarize()
	switch {
	case err != nil:
		return summary, err
	case summary.Events > 0:
		return summary, atomicfile.WriteFile(f.requestPath, nil)
	case summary.Warning != "":
		return summary, errors.New(summary.Warning)
	}
	return summary, nil
}

func (f abandonedFile) summarize() (summary ResendSummary, err error) {
	err = f.scan(func(_ []byte, e *api.Event) bool {
		if e != nil {
			summary.Events++
		} else {
			summary.Warning = f.damageWarning()
		}
		return true
	})
	return summary, err
}

func (f abandonedFile) damageWarning() string {
	return fmt.Sprintf("%s has lines that are not events, which keep the alert StockadeEventsAbandoned firing: "+
		"when only those lines remain, repair them and run 'stockade events resend' again, or delete the file", f.path)
}

func (f abandonedFile) isResendRequested() bool {
	_, err := os.Stat(f.requestPath)
	return err == nil
}

func (f abandonedFile) removeRequest() error { return os.Remove(f.requestPath) }

// size returns the size of the file in bytes, or 0 if there is no file. It returns NaN if the file cannot be examined, so
// that such a file never counts as empty.
func (f abandonedFile) size() float64 {
	info, err := os.Stat(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0
	case err != nil:
		return math.NaN()
	}
	return float64(info.Size())
}

// add appends events durably. It removes a line that a crash has cut off, whose event stayed in the state file.
func (f abandonedFile) add(events []api.Event) error {
	if len(events) == 0 {
		return nil
	}
	if err := removeIncompleteLine(f.path); err != nil {
		return err
	}
	file, err := openForAppending(f.path)
	if err != nil {
		return err
	}
	return errors.Join(appendEvents(file, events), file.Close(), platform.SyncDir(filepath.Dir(f.path)))
}

// readFirst returns the first n events that are not excluded. It stops early when they reach a total weight.
func (f abandonedFile) readFirst(n, weight int, isExcluded func(api.Event) bool) (events []storedEvent, err error) {
	err = f.scan(func(_ []byte, e *api.Event) bool {
		if e != nil && !isExcluded(*e) {
			events = append(events, storedEvent{Event: *e})
			weight -= eventWeight(e)
		}
		return len(events) < n && weight > 0
	})
	return events, err
}

// removeFirst removes the first n events that are not excluded.
func (f abandonedFile) removeFirst(n int, isExcluded func(api.Event) bool) error {
	return f.rewrite(func(e *api.Event) bool {
		if n == 0 || isExcluded(*e) {
			return true
		}
		n--
		return false
	})
}

// eraseBuyers removes buyer IDs, so that a resend does not give them back to the receiver.
func (f abandonedFile) eraseBuyers(buyers buyerSet) error {
	if len(buyers) == 0 || f.size() == 0 {
		return nil
	}
	return f.rewrite(func(e *api.Event) bool {
		buyers.eraseFrom(e)
		return true
	})
}

// rewrite atomically replaces the file with the events that edit keeps, and with any damaged lines. It streams the
// file, which can be larger than the memory. It removes a file that has become empty.
func (f abandonedFile) rewrite(edit func(*api.Event) (keep bool)) error {
	isEmpty := true
	err := atomicfile.Write(f.path, func(w io.Writer) error {
		out := bufio.NewWriter(w)
		var writeErr error
		readErr := f.scan(func(line []byte, e *api.Event) bool {
			switch {
			case e == nil:
				_, writeErr = out.WriteString(string(line) + "\n")
			case edit(e):
				writeErr = json.NewEncoder(out).Encode(e)
			default:
				return true
			}
			isEmpty = false
			return writeErr == nil
		})
		return errors.Join(readErr, writeErr, out.Flush())
	})
	if err != nil || !isEmpty {
		return err
	}
	return os.Remove(f.path)
}

// scan calls visit for each line until it returns false. The event is nil if the line is damaged.
func (f abandonedFile) scan(visit func(line []byte, e *api.Event) bool) (err error) {
	file, err := os.Open(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, maxAbandonedLineBytes)
	for lines.Scan() {
		e := new(api.Event)
		if json.Unmarshal(lines.Bytes(), e) != nil || e.Type == "" {
			e = nil
		}
		if !visit(lines.Bytes(), e) {
			break
		}
	}
	return lines.Err()
}
