package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// irreversibleChangeKey is in the context of a command that has made an irreversible change.
type irreversibleChangeKey struct{}

// errUnconfirmed is the warning in the error of a command that failed after an irreversible change.
var errUnconfirmed = errors.New("the command ran without confirmation, and its changes cannot be undone")

// RecordIrreversibleChange records for WarnIfUnconfirmed that cmd has made a change that cannot be undone. Call it
// directly after the change, so that the command warns even if a later step fails.
func RecordIrreversibleChange(cmd *cobra.Command) {
	cmd.SetContext(context.WithValue(cmd.Context(), irreversibleChangeKey{}, true))
}

// WarnIfUnconfirmed warns if a command that ended with err made an irreversible change without confirmation. If err is
// not nil, it adds the warning to the returned error, because scripts parse standard error as one problem document.
func WarnIfUnconfirmed(cmd *cobra.Command, err error) error {
	ctx := cmd.Context() // The context is nil if the command did not start.
	if ctx == nil || ctx.Value(irreversibleChangeKey{}) == nil || !IsUnconfirmed(cmd) {
		return err
	}
	if err != nil {
		return fmt.Errorf("%w (warning: %w)", err, errUnconfirmed)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %q ran without confirmation because there is no terminal, "+
		"and cannot be undone. Pass --yes to suppress this warning.\n", cmd.CommandPath())
	return nil
}

// WithWarning marks a command that has no confirmation prompt as irreversible, and returns the command.
func WithWarning(cmd *cobra.Command) *cobra.Command {
	AddYesFlagWithoutPrompt(cmd)
	return recordOnSuccess(cmd)
}

// AddYesFlagWithoutPrompt marks a command as destructive and gives it --yes, which only suppresses the warning.
func AddYesFlagWithoutPrompt(cmd *cobra.Command) {
	cmd.Flags().Bool("yes", false, "do not warn about a change that cannot be undone")
	MarkFlagsDestructive(MarkDestructive(cmd), "yes")
}

// recordOnSuccess makes every successful run of cmd count as an irreversible change.
func recordOnSuccess(cmd *cobra.Command) *cobra.Command {
	runCommand := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := runCommand(cmd, args); err != nil {
			return err
		}
		RecordIrreversibleChange(cmd)
		return nil
	}
	return cmd
}
