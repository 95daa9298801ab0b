// Package clitest has helpers for tests that run the stockade command. The tests in tests/cli run the command in
// their own process, and those in tests/e2e and tests/clients run the binary with package proctest.
package clitest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"
)

// Timeout limits how long a test waits for a node or a process. A passing test never reaches it, even on a busy
// machine.
const Timeout = 60 * time.Second

// These constants are the exit codes that docs/configuration.md documents.
const (
	ExitOK            = 0
	ExitError         = 1
	ExitUsage         = 2
	ExitNeedsOperator = 3
)

// Result is the exit code and the output of a command that has finished.
type Result struct {
	ExitCode int
	Stdout   string
	Stderr   string
}

// ExpectCodeAndStderr checks the exit code, and that standard error contains each of parts. Standard error must have
// one line after an error, two lines after a usage error, and none otherwise.
func (r Result) ExpectCodeAndStderr(t *testing.T, code int, parts ...string) {
	t.Helper()
	if r.ExitCode != code {
		t.Errorf("exit code is %d, want %d; standard error: %s", r.ExitCode, code, r.Stderr)
	}
	lines := strings.Count(r.Stderr, "\n")
	wantLines := map[int]int{ExitOK: 0, ExitError: 1, ExitUsage: 2}[code]
	if lines != wantLines {
		t.Errorf("standard error has %d lines, want %d: %s", lines, wantLines, r.Stderr)
	}
	for _, part := range parts {
		if !strings.Contains(r.Stderr, part) {
			t.Errorf("standard error is %q, want it to contain %q", r.Stderr, part)
		}
	}
}

// WithFreePortFlags appends flags to args that make "stockade dev" or "stockade node" choose free ports.
func WithFreePortFlags(args ...string) []string {
	return append(args, "--http", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--peer", "127.0.0.1:0")
}

// RandomLoopbackPrefix returns the first three bytes of a random loopback address, such as "127.12.34.". With it, a
// test can configure fixed ports before anything listens on them. Two calls return the same prefix in one of 65,000
// cases.
func RandomLoopbackPrefix() string {
	return fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(256))
}

// SyncBuffer collects output that a test reads while a command is still writing. It is safe for concurrent use.
type SyncBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

// Write implements io.Writer.
func (b *SyncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

// String returns everything that has been written so far.
func (b *SyncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
