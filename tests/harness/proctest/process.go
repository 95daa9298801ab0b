package proctest

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
)

// Addresses are the ports of a process, as it writes them to its address file.
type Addresses struct {
	HTTP   string `json:"http"`
	Ops    string `json:"ops"`
	Peer   string `json:"peer"`   // It is empty for a standalone router.
	Gossip string `json:"gossip"` // It is empty if gossip is off.
}

// Process is a node, a router or another program that a test can start and stop repeatedly. The test may change
// its command line between two starts.
type Process struct {
	Addresses
	ID            string   // names the process in messages, and its log file
	Program       string   // the path of the binary, or empty for the current version
	Args          []string // the arguments of the binary
	Dir           string   // holds the log and the address file
	CommandPrefix []string // a command that runs the binary, such as nsenter
	Command       []string // if set, the whole command line of a program that writes no address file
	LogFault      LogFault // if set, a fault of the log's reader

	StartCommand func(*exec.Cmd) error // if set, replaces exec.Cmd.Start

	// Start sets these fields.
	Cmd        *exec.Cmd     // the latest run
	Exited     chan struct{} // closed when that run has ended
	StartTimes []time.Time   // one for each run
}

// Start starts the process without waiting until it is ready.
func (p *Process) Start(t *testing.T) {
	t.Helper()
	binary := p.Program
	if binary == "" {
		binary = CurrentBinary(t)
	}
	addrs := filepath.Join(p.Dir, "addrs.json")
	if err := os.Remove(addrs); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	if err := os.MkdirAll(p.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	log, err := os.OpenFile(filepath.Join(p.Dir, p.ID+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	command := p.Command
	if command == nil {
		command = slices.Concat(p.CommandPrefix, []string{binary}, p.Args, []string{"--addr-file", addrs})
	}
	p.Cmd = exec.Command(command[0], command[1:]...)
	p.Cmd.Stdout, p.Cmd.Stderr = log, log
	if p.LogFault != "" {
		pipe := openFaultyLog(t, p.LogFault)
		defer func() { _ = pipe.Close() }() // The process has its own copy.
		p.Cmd.Stdout, p.Cmd.Stderr = pipe, pipe
	}
	// The leftovers of a killed "stockade dev" are removed with the directory. The process gets the default of GOGC,
	// which CI raises for its other programs.
	p.Cmd.Env = append(os.Environ(), "TMPDIR="+p.Dir, "GOGC=")
	start := p.StartCommand
	if start == nil {
		start = (*exec.Cmd).Start
	}
	if err := start(p.Cmd); err != nil {
		t.Fatal(err)
	}
	cmd, exited := p.Cmd, make(chan struct{})
	p.Exited, p.StartTimes = exited, append(p.StartTimes, time.Now())
	go func() {
		defer close(exited)
		defer func() { _ = log.Close() }()
		_ = cmd.Wait() // The caller that stops the process checks the exit code.
	}()
}

// StartWithCleanup starts the process, and kills it when the test ends. If the test fails, the end of the log is
// shown.
func (p *Process) StartWithCleanup(t *testing.T) {
	t.Helper()
	p.Start(t)
	t.Cleanup(func() {
		if p.IsRunning() {
			p.Kill(t)
		}
		if t.Failed() {
			t.Logf("end of the log of %s:\n%s", p.ID, p.LogTail())
		}
	})
}

// IsRunning reports whether the process was started and has not exited.
func (p *Process) IsRunning() bool {
	select {
	case <-p.Exited:
		return false
	default:
		return p.Cmd != nil
	}
}

// WaitUntilReady waits until the process has written its address file, which means that /readyz returns 200.
func (p *Process) WaitUntilReady(t *testing.T) {
	t.Helper()
	await.Eventually(t, p.ID+" is ready", func() error {
		if !p.IsRunning() {
			t.Fatalf("%s exited during startup:\n%s", p.ID, p.LogTail())
		}
		b, err := os.ReadFile(filepath.Join(p.Dir, "addrs.json"))
		// Addresses do not change in a restart, and clients read them concurrently.
		if err != nil || p.HTTP != "" {
			return err
		}
		return json.Unmarshal(b, &p.Addresses)
	})
}

// Signal sends a signal to the process. It may be called from any goroutine.
func (p *Process) Signal(t *testing.T, s os.Signal) {
	t.Helper()
	if err := p.Cmd.Process.Signal(s); err != nil {
		t.Errorf("sending a signal to %s failed: %v", p.ID, err)
	}
}

// Kill ends the process with SIGKILL.
func (p *Process) Kill(t *testing.T) {
	t.Helper()
	p.Signal(t, syscall.SIGKILL)
	<-p.Exited
}

// Wait waits until the process has exited, and returns its exit code.
func (p *Process) Wait(t *testing.T) int {
	t.Helper()
	select {
	case <-p.Exited:
	case <-time.After(clitest.Timeout):
		t.Fatalf("timed out waiting for %s to exit:\n%s", p.ID, p.LogTail())
	}
	return p.Cmd.ProcessState.ExitCode()
}

// Stop sends SIGTERM, as a service manager does, and expects the exit code 0.
func (p *Process) Stop(t *testing.T) {
	t.Helper()
	p.Signal(t, syscall.SIGTERM)
	if code := p.Wait(t); code != clitest.ExitOK {
		t.Errorf("%s exited with code %d after SIGTERM, want 0", p.ID, code)
	}
}

// StartVersion starts a process with the given binary, and waits until it is ready. An empty program selects the
// current version.
func (p *Process) StartVersion(t *testing.T, program string) {
	t.Helper()
	p.Program = program
	p.Start(t)
	p.WaitUntilReady(t)
}

// Restart stops a process gracefully, and starts it again with additional arguments.
func (p *Process) Restart(t *testing.T, extraArgs ...string) {
	t.Helper()
	p.Signal(t, syscall.SIGTERM)
	if code := p.Wait(t); code != clitest.ExitOK {
		t.Errorf("%s exited with code %d after SIGTERM, want 0", p.ID, code)
	}
	p.Args = append(p.Args, extraArgs...)
	p.Start(t)
	p.WaitUntilReady(t)
}

// LogTail returns the last 8 KiB of the process's log.
func (p *Process) LogTail() string {
	b, err := os.ReadFile(filepath.Join(p.Dir, p.ID+".log"))
	if err != nil {
		return err.Error()
	}
	const maxBytes = 8 << 10
	if len(b) > maxBytes {
		b = b[len(b)-maxBytes:]
	}
	return string(b)
}

// DataDir returns the data directory of a node.
func (p *Process) DataDir() string { return filepath.Join(p.Dir, "data") }
