package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// harm tells what a command would do that can't be taken back, and gives the words to type for it; "": it does no harm.
type harm func(cmd *cobra.Command, w io.Writer, args []string) (words string, err error)

// addYesFlag gives a command --yes, which skips its confirmation prompt.
func addYesFlag(cmd *cobra.Command) *bool {
	yes := cmd.Flags().Bool("yes", false, "skip the confirmation prompt")
	destructiveFlags(cmd, "yes")
	return yes
}

// afterQuestion has a command tell its harm first, and ask. It asks only who can answer: scripts go on without.
func afterQuestion(cmd *cobra.Command, tell harm) *cobra.Command {
	yes, dry := addYesFlag(destructive(cmd)), cmd.Flags().Bool("dry-run", false, "show what would happen without changing anything")
	do := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *dry {
			_, err := tell(cmd, cmd.OutOrStdout(), args)
			return err
		}
		if !*yes && isTerminal(cmd.InOrStdin()) {
			words, err := tell(cmd, cmd.ErrOrStderr(), args) // the output may be for a program
			if err != nil {
				return err
			}
			if words != "" && !typed(cmd, cmd.ErrOrStderr(), words) {
				return fmt.Errorf("canceled: the input did not match %q", words)
			}
		}
		return do(cmd, args)
	}
	return cmd
}
