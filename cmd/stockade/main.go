// Command stockade runs nodes and routers of Stockade, and is the command line
// to manage them.
//
// This package has a file for each command, with its flags, its help and what it
// prints. The work is done in the packages beside it: server runs nodes and
// routers, dev a whole cluster in one process, and settings reads what users set.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/mattn/go-colorable"
	_ "golang.org/x/crypto/x509roots/fallback" // public authorities, for where the system has none, as in the image

	"stockade/cmd/stockade/server"
	"stockade/cmd/stockade/settings"
	"stockade/shard"
)

// Exit codes.
const (
	exitOK          = 0
	exitError       = 1 // the command failed; standard error has one line that says why
	exitUsage       = 2 // the command line is invalid
	exitNeedsRepair = 3 // a node ended, and would end again: somebody has to see to its data directory
)

func main() {
	os.Exit(withSignals(func(ctx context.Context) int {
		defer colorable.EnableColorsStdout(nil)() // Windows shows control sequences as text otherwise
		return run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	}))
}

// withSignals runs f with a context that ends at the first SIGINT or SIGTERM,
// for a graceful stop. A second signal ends the process at once.
func withSignals(f func(context.Context) int) int {
	ctx, release := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer release()
	context.AfterFunc(ctx, release)
	return f(ctx)
}

// run executes a command line until it is done or ctx ends, and returns the exit
// code. Errors go to stderr, one line each: as problem documents with --json, as a line of the log if that is JSON, else
// as text.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := newRootCommand()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	code, advice := exitError, ""
	var usage *usageError
	if errors.As(err, &usage) {
		code, advice = exitUsage, "\nTry: "+usage.command+" --help"
	}
	if cmd.Name() == "node" || cmd.Name() == "router" {
		err = server.WithOwner(err)
	}
	if cmd.Name() == "node" && shard.NeedsHelp(err) {
		code = exitNeedsRepair
	}
	switch {
	case errors.Is(err, errAlreadyReported) || errors.Is(err, server.ErrLogged):
	case settings.LogsJSON(cmd.Flags()):
		slog.New(slog.NewJSONHandler(stderr, nil)).Error(err.Error() + advice)
	case code == exitUsage: // text, because it may be --json that could not be parsed
		fmt.Fprintf(stderr, "stockade: %v%s\n", err, advice)
	case wantsJSON(cmd):
		fmt.Fprintf(stderr, "%s\n", encodeProblem(err))
	default:
		fmt.Fprintf(stderr, "stockade: %v\n", err)
	}
	return code
}

// errAlreadyReported marks an error that the output has already.
var errAlreadyReported = errors.New("reported")

// usageError is an invalid command line.
type usageError struct {
	command string // whose help to suggest
	reason  string
}

// Error implements error.
func (e *usageError) Error() string { return e.reason }
