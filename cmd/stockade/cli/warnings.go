package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/settings"
)

// warningsKey is the key of a *warningQueue in the context of a command.
type warningsKey struct{}

// warningQueue holds the warnings of one run of a command.
type warningQueue struct {
	mu      sync.Mutex
	seen    []string
	pending []string // These wait for FlushWarnings.
}

// warningsOf returns the warnings of cmd. It returns nil if PrepareCommand has not run.
func warningsOf(cmd *cobra.Command) *warningQueue {
	if cmd.Context() == nil {
		return nil
	}
	queue, _ := cmd.Context().Value(warningsKey{}).(*warningQueue)
	return queue
}

func collectWarnings(cmd *cobra.Command) {
	cmd.SetContext(context.WithValue(cmd.Context(), warningsKey{}, new(warningQueue)))
}

// Warn reports a probable mistake on standard error, at most once for each run. If a script has passed --json, the
// warning waits for FlushWarnings, because the script parses the standard error of a failure as one problem document.
func Warn(cmd *cobra.Command, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	queue := warningsOf(cmd)
	if queue == nil {
		printWarning(cmd, text)
		return
	}
	queue.mu.Lock()
	defer queue.mu.Unlock()
	if slices.Contains(queue.seen, text) {
		return
	}
	queue.seen = append(queue.seen, text)
	if WantsJSON(cmd) && !IsTerminal(cmd.ErrOrStderr()) {
		queue.pending = append(queue.pending, text)
		return
	}
	printWarning(cmd, text)
}

// FlushWarnings reports the waiting warnings of a command that ended with err. If the caller is about to print err,
// it adds the warnings to the returned error instead.
func FlushWarnings(cmd *cobra.Command, err error) error {
	queue := warningsOf(cmd)
	if queue == nil {
		return err
	}
	queue.mu.Lock()
	defer queue.mu.Unlock()
	pending := queue.pending
	queue.pending = nil
	if err != nil && !errors.Is(err, ErrAlreadyReported) {
		return NewChangeWarning(pending...).Report(cmd, err)
	}
	for _, text := range pending {
		printWarning(cmd, text)
	}
	return err
}

// printWarning prints a warning in the format of the command's log.
func printWarning(cmd *cobra.Command, text string) {
	if settings.IsLogFormatJSON(cmd.Flags()) {
		slog.New(slog.NewJSONHandler(cmd.ErrOrStderr(), nil)).Warn(text)
		return
	}
	ChangeWarning(text).Show(cmd.ErrOrStderr())
}
