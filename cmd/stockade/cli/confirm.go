package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// ConfirmationPreviewFunc writes to w what an irreversible command would do. It returns the phrase that the user must
// type to confirm, or "" if no confirmation is needed.
type ConfirmationPreviewFunc func(cmd *cobra.Command, w io.Writer, args []string) (phrase string, err error)

// AddYesFlag gives a command --yes, which skips its confirmation prompt.
func AddYesFlag(cmd *cobra.Command) *bool {
	yes := cmd.Flags().Bool("yes", false, "skip the confirmation prompt")
	MarkFlagsDestructive(cmd, "yes")
	return yes
}

// WithConfirmation makes cmd show a preview and ask for confirmation before it runs, and adds --yes and --dry-run.
// It asks only if standard input is a terminal, so scripts run without a prompt.
func WithConfirmation(cmd *cobra.Command, preview ConfirmationPreviewFunc) *cobra.Command {
	yes := AddYesFlag(MarkDestructive(cmd))
	dryRun := cmd.Flags().Bool("dry-run", false, "show what would happen without changing anything")
	runCommand := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *dryRun {
			_, err := preview(cmd, cmd.OutOrStdout(), args)
			return err
		}
		if !*yes && IsTerminal(cmd.InOrStdin()) {
			// The preview goes to standard error, because a program may be reading standard output.
			phrase, err := preview(cmd, cmd.ErrOrStderr(), args)
			if err != nil {
				return err
			}
			if phrase != "" && !PromptForPhrase(cmd, cmd.ErrOrStderr(), phrase) {
				return fmt.Errorf("canceled: the input did not match %q", phrase)
			}
		}
		return runCommand(cmd, args)
	}
	return cmd
}
