package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// previewFunc tells what a command would do that can't be taken back, and gives the words to type for it; "": it does no harm.
type previewFunc func(cmd *cobra.Command, w io.Writer, args []string) (words string, err error)

// addYesFlag gives a command --yes, which skips its confirmation prompt.
func addYesFlag(cmd *cobra.Command) *bool {
	yes := cmd.Flags().Bool("yes", false, "skip the confirmation prompt")
	markFlagsDestructive(cmd, "yes")
	return yes
}

// withConfirmation has a command tell its harm first, and ask. It asks only who can answer: scripts go on without.
func withConfirmation(cmd *cobra.Command, preview previewFunc) *cobra.Command {
	yes, dryRun := addYesFlag(markDestructive(cmd)), cmd.Flags().Bool("dry-run", false, "show what would happen without changing anything")
	runCommand := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *dryRun {
			_, err := preview(cmd, cmd.OutOrStdout(), args)
			return err
		}
		if !*yes && isTerminal(cmd.InOrStdin()) {
			phrase, err := preview(cmd, cmd.ErrOrStderr(), args) // the output may be for a program
			if err != nil {
				return err
			}
			if phrase != "" && !promptForPhrase(cmd, cmd.ErrOrStderr(), phrase) {
				return fmt.Errorf("canceled: the input did not match %q", phrase)
			}
		}
		return runCommand(cmd, args)
	}
	return cmd
}
