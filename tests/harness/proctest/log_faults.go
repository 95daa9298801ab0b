package proctest

import (
	"errors"
	"os"
	"testing"
	"time"
)

// LogFault is a fault of the program that reads the standard output and standard error of a process.
type LogFault string

// These faults last for a whole run of the process, whose log file then gets no lines.
const (
	StalledLog LogFault = "stalled" // The pipe is full, and nothing reads it.
	ClosedLog  LogFault = "closed"  // The reader of the pipe has exited.
)

// maxPipeBytes exceeds the default capacity of a pipe on every system.
const maxPipeBytes = 2 << 20

// openFaultyLog returns the write end of a pipe with the fault.
func openFaultyLog(t *testing.T, fault LogFault) *os.File {
	t.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reader.Close() })
	if fault == ClosedLog {
		err = reader.Close()
	} else {
		err = fillPipe(writer)
	}
	if err != nil {
		t.Fatal(err)
	}
	return writer
}

// fillPipe writes more than a pipe can hold. On a busy machine, the deadline can pass before the write starts.
func fillPipe(pipe *os.File) error {
	for {
		if err := pipe.SetWriteDeadline(time.Now().Add(10 * time.Millisecond)); err != nil {
			return err
		}
		n, err := pipe.Write(make([]byte, maxPipeBytes))
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		if n > 0 {
			return nil
		}
	}
}
