package clients

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

// runnerCommand is a command for a runner. The README of router/client/conformance describes the protocol.
type runnerCommand struct {
	ID      int64         `json:"id"`
	Do      string        `json:"do"`
	Client  int64         `json:"client"`
	Options clientOptions `json:"options,omitzero"`
	Calls   []*runnerCall `json:"calls,omitempty"`
}

// clientOptions configures a client that a runner opens.
type clientOptions struct {
	Node      string `json:"node"`
	Token     string `json:"token"`
	TimeoutMS int64  `json:"timeout_ms"`
	Batch     bool   `json:"batch"`
	Runtime   string `json:"runtime,omitempty"` // The user agent of a JavaScript runtime other than Node.js.
}

// callFields holds the arguments of a call, under the names that the JavaScript and Python clients use.
type callFields map[string]any

// runnerCall is one call of a client's method.
type runnerCall struct {
	ID        int64      `json:"id"`
	Method    string     `json:"method"`
	With      callFields `json:"with"`
	TimeoutMS int64      `json:"timeout_ms,omitempty"` // Only Go has a timeout for a single call.

	// label identifies the call in a request. It is the reference of a reserve call, the reservation ID of an action, or
	// the buyer of a turn or purchase token.
	label   string
	outcome runnerOutcome // It is set when the test has waited for the call.
}

func (c *runnerCall) String() string { return fmt.Sprintf("%s %.200s", c.Method, fmt.Sprint(c.With)) }

// runnerOutcome is the outcome of a call, or the acknowledgment of a command.
type runnerOutcome struct {
	ID       int64           `json:"id"`
	Response json.RawMessage `json:"answer,omitempty"`
	Error    *runnerError    `json:"error,omitempty"`

	// decodeResponse sets one of these fields if the call has succeeded.
	Reservation  *api.Reservation   `json:"-"`
	Availability *api.Availability  `json:"-"`
	Token        *api.PurchaseToken `json:"-"`
}

// decodeResponse sets the field for the response of the given method.
func (o *runnerOutcome) decodeResponse(method string) error {
	switch {
	case o.Error != nil:
		return nil
	case method == "availability":
		return json.Unmarshal(o.Response, &o.Availability)
	case method == "create_purchase_token":
		return json.Unmarshal(o.Response, &o.Token)
	}
	return json.Unmarshal(o.Response, &o.Reservation)
}

func (o runnerOutcome) String() string {
	text, err := json.Marshal(o)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%.700s", text)
}

// runnerError is the error of a call.
type runnerError struct {
	Message   string       `json:"message"`
	Problem   *api.Problem `json:"problem,omitempty"`
	Unknown   bool         `json:"unknown"`
	Key       string       `json:"key,omitempty"`
	RequestID string       `json:"request_id,omitempty"`
	Canceled  bool         `json:"canceled,omitempty"` // The error is asyncio's CancelledError, which has no other fields.
	Attempts  int          `json:"attempts,omitempty"` // Only Go reports the number of attempts.
}

// callRunner starts and cancels concurrent calls in one client library.
type callRunner struct {
	send    func(runnerCommand) error
	stopped chan struct{} // It is closed if the runner's process has ended.
	stderr  clitest.SyncBuffer
	lastID  atomic.Int64

	outcomes sync.Map // It maps an ID to a channel that receives the outcome.
}

func (r *callRunner) newID() int64 { return r.lastID.Add(1) }

func (r *callRunner) outcomeChannel(id int64) chan runnerOutcome {
	channel, _ := r.outcomes.LoadOrStore(id, make(chan runnerOutcome, 1))
	return channel.(chan runnerOutcome)
}

func (r *callRunner) report(outcome runnerOutcome) { r.outcomeChannel(outcome.ID) <- outcome }

// execute sends a command, and waits until the runner has acknowledged it.
func (r *callRunner) execute(t *testing.T, command runnerCommand) {
	t.Helper()
	command.ID = r.newID()
	if err := r.send(command); err != nil {
		t.Fatalf("sending the command %q failed: %v\n%s", command.Do, err, r.stderr.String())
	}
	if ack := r.waitFor(t, command.ID, "the command "+command.Do); ack.Error != nil {
		t.Fatalf("the command %q failed: %s", command.Do, ack.Error.Message)
	}
}

// waitFor returns the outcome with the given ID.
func (r *callRunner) waitFor(t *testing.T, id int64, subject any) (outcome runnerOutcome) {
	t.Helper()
	select {
	case outcome = <-r.outcomeChannel(id):
	case <-r.stopped:
		t.Fatalf("the runner stopped before it reported the outcome of %v:\n%s", subject, r.stderr.String())
	case <-time.After(2 * clitest.Timeout): // The client's own timeout comes first, and has the better message.
		t.Fatalf("timed out waiting for the outcome of %v:\n%s", subject, r.stderr.String())
	}
	return outcome
}

// startRunnerProcess starts a runner program from router/client/conformance, which runs until the test ends. The
// program uses the client's source files, because TestClientConformance already tests the packages.
func startRunnerProcess(t *testing.T, program string, args ...string) *callRunner {
	t.Helper()
	suite.RequireProgram(t, program)
	r := &callRunner{stopped: make(chan struct{})}
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = filepath.Join(clientsDir, "conformance")
	cmd.Env = append(os.Environ(), "PYTHONPATH=../python", "PYTHONDONTWRITEBYTECODE=1")
	cmd.Stderr = &r.stderr
	// The runner gets its own process group, so that its forks end with it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	r.send = func(command runnerCommand) error { return json.NewEncoder(stdin).Encode(command) }
	go func() { // It stops when the process closes its output.
		defer close(r.stopped)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			var outcome runnerOutcome
			if err := json.Unmarshal(lines.Bytes(), &outcome); err != nil {
				fmt.Fprintf(&r.stderr, "invalid output %q: %v\n", lines.Text(), err)
				return
			}
			r.report(outcome)
		}
	}()
	t.Cleanup(func() {
		<-r.stopped
		_ = cmd.Wait() // The process was killed.
		if output := r.stderr.String(); output != "" {
			t.Logf("error output of the runner:\n%s", output)
		}
	})
	return r
}
