package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	_ "golang.org/x/crypto/x509roots/fallback" // Public CAs for systems that have none, such as the container image.

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/server"
	"stockade/cmd/stockade/settings"
	"stockade/shard"
)

// Exit codes.
const (
	ExitOK          = 0
	ExitError       = 1 // The command failed. Standard error has one line with the reason.
	ExitUsage       = 2 // The command line is invalid.
	ExitNeedsRepair = 3 // A node exited, and cannot restart until an operator repairs its data.
)

// Run executes a command line until it completes or ctx is canceled, and returns the exit code. It writes an error
// to stderr as a log record if the log format is JSON, as a problem document with --json, and otherwise as text.
func Run(ctx context.Context, build cli.VersionInfo, args []string, stdout, stderr io.Writer) int {
	root := NewRoot(build)
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	err = cli.FlushWarnings(cmd, err)
	if err == nil {
		return ExitOK
	}
	code, advice := ExitError, ""
	if slip, isSlip := errors.AsType[settings.SlipError](err); isSlip {
		err = cli.UsageErrorf(cmd, "%v", slip)
	}
	if usage, isUsage := errors.AsType[*cli.UsageError](err); isUsage {
		code, advice = ExitUsage, "\nTry: "+usage.Command+" --help"
	}
	if cmd.Name() == "node" || cmd.Name() == "router" {
		err = server.ExplainPermissionError(err)
	}
	if (cmd.Name() == "node" || cmd.Name() == "dev") && shard.RestartWouldFailAgain(err) {
		code = ExitNeedsRepair
	}
	stderr = server.ExitReasonWriter(stderr)
	switch {
	case errors.Is(err, cli.ErrAlreadyReported) || errors.Is(err, server.ErrAlreadyLogged):
	case settings.IsLogFormatJSON(cmd.Flags()):
		slog.New(slog.NewJSONHandler(stderr, nil)).Error(err.Error() + advice)
	case code == ExitUsage: // Always use text, because the --json flag itself may be invalid.
		fmt.Fprintf(stderr, "stockade: %v%s\n", err, advice)
	case cli.WantsJSON(cmd):
		fmt.Fprintf(stderr, "%s\n", cli.EncodeProblem(err))
	default:
		fmt.Fprintf(stderr, "stockade: %v\n", err)
	}
	return code
}
