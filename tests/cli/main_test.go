package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/commands"
	"stockade/cmd/stockade/server"
	"stockade/internal/platform"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/pauses"
)

const (
	exitOK          = commands.ExitOK
	exitError       = commands.ExitError
	exitUsage       = commands.ExitUsage
	exitNeedsRepair = commands.ExitNeedsRepair
)

// TestMain gives the tests their own temporary directory, so that leftovers on the machine, such as those of a killed
// "stockade dev", do not affect them.
func TestMain(m *testing.M) {
	// This call executes the test binary a second time. Without it, the first "dev" would do so in the middle of the
	// tests.
	platform.SetTimerSlack(time.Millisecond)
	clitest.ClearSettings()
	code := 1
	dir, err := os.MkdirTemp("", "stockade-test-*")
	if err == nil {
		err = os.Setenv("TMPDIR", dir)
	}
	if err == nil {
		code = m.Run()
		err = os.RemoveAll(dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

func newRootCommand() *cobra.Command { return commands.NewRoot(cli.ReadVersionInfo("", "")) }

// run runs a command line in this process, as the program does, and returns its exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return commands.Run(ctx, cli.ReadVersionInfo("", ""), args, stdout, stderr)
}

// runCLI runs a command line, and returns its exit code and output.
func runCLI(t *testing.T, args ...string) clitest.Result {
	t.Helper()
	var stdout, stderr bytes.Buffer
	code := run(t.Context(), args, &stdout, &stderr)
	return clitest.Result{ExitCode: code, Stdout: stdout.String(), Stderr: stderr.String()}
}

// runningCommand is a long-running command, such as "stockade node", that a test has started in this process.
type runningCommand struct {
	addrs  addresses
	stdout *clitest.SyncBuffer
	stderr *clitest.SyncBuffer
	cancel context.CancelFunc
	code   chan int
}

// startCLI starts a node, router or development cluster in this process, and waits until its address file exists.
// The test's cleanup stops it.
func startCLI(t *testing.T, args ...string) *runningCommand {
	t.Helper()
	return startProgram(t, run, args...)
}

// startProgram is like startCLI, for a program that replaces the function run.
func startProgram(t *testing.T, program func(context.Context, []string, io.Writer, io.Writer) int, args ...string) *runningCommand {
	t.Helper()
	pauses.SkipRealCluster(t)
	file := filepath.Join(t.TempDir(), "addrs.json")
	ctx, cancel := context.WithCancel(t.Context())
	r := &runningCommand{stdout: new(clitest.SyncBuffer), stderr: new(clitest.SyncBuffer), cancel: cancel, code: make(chan int, 1)}
	go func() { r.code <- program(ctx, append(args, "--addr-file", file), r.stdout, r.stderr) }()
	t.Cleanup(func() { r.stop(t, exitOK) })
	await.Eventually(t, strings.Join(args, " ")+" is ready", func() error {
		select {
		case code := <-r.code:
			r.code <- code
			t.Fatalf("%v ended with %d: %s", args, code, r.stderr)
		default:
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		return json.Unmarshal(text, &r.addrs)
	})
	return r
}

// stop asks the program to stop, waits, and checks the exit code. Further calls do nothing.
func (r *runningCommand) stop(t *testing.T, want int) {
	t.Helper()
	r.cancel()
	select {
	case code := <-r.code:
		if code != want {
			t.Errorf("exit code %d, want %d: %s", code, want, r.stderr)
		}
		r.code <- want
	case <-time.After(clitest.Timeout):
		t.Fatalf("the command did not stop in time: %s", r.stderr)
	}
}

type addresses = server.Addresses
