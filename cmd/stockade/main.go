// Command stockade runs Stockade nodes and routers, and is the command-line client that manages them.
//
// This package only runs the commands. Each package in the commands directory defines a group of them, with the
// flags, the help text and the output, and package cli contains the code that they share. The other subpackages do the
// work. For example, server runs nodes and routers, settings loads the configuration, and admin calls the admin API.
//
// The tests of whole commands are in tests/cli.
package main

import (
	"context"
	"io"
	"log"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/mattn/go-colorable"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/commands"
	"stockade/cmd/stockade/server"
)

// version and commit are set with linker flags in a release build. Other builds use the version control information
// that the go command embeds.
var version, commit string

func main() {
	build := cli.ReadVersionInfo(version, commit)
	os.Exit(runWithSignalContext(func(ctx context.Context) int {
		defer colorable.EnableColorsStdout(nil)() // Without this call, Windows prints escape sequences as text.
		stderr := cli.ProtectIfTerminal(os.Stderr)
		if isService(build, os.Args[1:]) {
			queue := startLogQueue(stderr)
			defer queue.Close()
			stderr = queue
		}
		return commands.Run(ctx, build, os.Args[1:], cli.ProtectIfTerminal(os.Stdout), stderr)
	}))
}

// isService reports whether a command line runs until it is stopped, and has a log.
func isService(build cli.VersionInfo, args []string) bool {
	cmd, _, err := commands.NewRoot(build).Find(args)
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
