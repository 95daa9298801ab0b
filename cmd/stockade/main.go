// Command stockade runs Stockade nodes and routers, and is the command-line client that manages them.
//
// This package only runs the commands. Each package in the commands directory defines a group of them, with the
// flags, the help text and the output, and package cli contains the code that they share. The other subpackages do the
// work. For example, server runs nodes and routers, settings loads the configuration, and admin calls the admin API.
//
// Tests that run whole commands are in this package, so that the server is linked into only one test binary for them.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/mattn/go-colorable"
	"github.com/spf13/cobra"
	_ "golang.org/x/crypto/x509roots/fallback" // Public CAs for systems that have none, such as the container image.

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/commands"
	"stockade/cmd/stockade/server"
	"stockade/cmd/stockade/settings"
	"stockade/shard"
)

// version and commit are set with linker flags in a release build. Other builds use the version control information
// that the go command embeds.
var version, commit string

// Exit codes.
const (
	exitOK          = 0
	exitError       = 1 // The command failed. Standard error has one line with the reason.
	exitUsage       = 2 // The command line is invalid.
	exitNeedsRepair = 3 // A node exited, and cannot restart until an operator repairs its data.
)

func main() {
	os.Exit(runWithSignalContext(func(ctx context.Context) int {
		defer colorable.EnableColorsStdout(nil)() // Without this call, Windows prints escape sequences as text.
		stderr := cli.ProtectIfTerminal(os.Stderr)
		if isService(os.Args[1:]) {
			queue := startLogQueue(stderr)
			defer queue.Close()
			stderr = queue
		}
		return run(ctx, os.Args[1:], cli.ProtectIfTerminal(os.Stdout), stderr)
	}))
}

// isService reports whether a command line runs until it is stopped, and has a log.
func isService(args []string) bool {
	cmd, _, err := newRootCommand().Find(args)
	return err == nil && slices.Contains([]string{"dev", "node", "router", "events"}, cmd.Name()) && cmd.Parent() == cmd.Root()
}

// startLogQueue keeps the reader of stderr from blocking or killing the process.
func startLogQueue(stderr io.Writer) *server.LogQueue {
	signal.Ignore(syscall.SIGPIPE) // A write to a closed standard output or standard error then returns an error.
	queue := server.NewLogQueue(stderr)
	log.SetOutput(queue) // Libraries use this logger, for example the HTTP client.
	return queue
}

// runWithSignalContext runs f with a context that the first SIGINT or SIGTERM cancels, which starts a graceful
// shutdown. A second signal terminates the process immediately.
func runWithSignalContext(f func(context.Context) int) int {
	signaled, release := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer release()
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	context.AfterFunc(signaled, func() {
		release() // This comes first, because the handler would swallow a second signal during the shutdown.
		cancel(context.Cause(signaled))
	})
	return f(ctx)
}

// newRootCommand builds the "stockade" command for this build.
func newRootCommand() *cobra.Command { return commands.NewRoot(cli.ReadVersionInfo(version, commit)) }

// run executes a command line until it completes or ctx is canceled, and returns the exit code. It writes an error
// to stderr as a log record if the log format is JSON, as a problem document with --json, and otherwise as text.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := newRootCommand()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	err = cli.FlushWarnings(cmd, err)
	if err == nil {
		return exitOK
	}
	code, advice := exitError, ""
	if slip, isSlip := errors.AsType[settings.SlipError](err); isSlip {
		err = cli.UsageErrorf(cmd, "%v", slip)
	}
	var usage *cli.UsageError
	if errors.As(err, &usage) {
		code, advice = exitUsage, "\nTry: "+usage.Command+" --help"
	}
	if cmd.Name() == "node" || cmd.Name() == "router" {
		err = server.ExplainPermissionError(err)
	}
	if (cmd.Name() == "node" || cmd.Name() == "dev") && shard.RestartWouldFailAgain(err) {
		code = exitNeedsRepair
	}
	stderr = server.ExitReasonWriter(stderr)
	switch {
	case errors.Is(err, cli.ErrAlreadyReported) || errors.Is(err, server.ErrAlreadyLogged):
	case settings.IsLogFormatJSON(cmd.Flags()):
		slog.New(slog.NewJSONHandler(stderr, nil)).Error(err.Error() + advice)
	case code == exitUsage: // Always use text, because the --json flag itself may be invalid.
		fmt.Fprintf(stderr, "stockade: %v%s\n", err, advice)
	case cli.WantsJSON(cmd):
		fmt.Fprintf(stderr, "%s\n", cli.EncodeProblem(err))
	default:
		fmt.Fprintf(stderr, "stockade: %v\n", err)
	}
	return code
}
