package cli

import (
	"context"

	"github.com/spf13/cobra"
)

// commandLineKey is the key of the unparsed command line in the context of a command.
type commandLineKey struct{}

// WithCommandLine returns a context in which PrepareCommand finds the command line, without the program's name.
func WithCommandLine(ctx context.Context, args []string) context.Context {
	return context.WithValue(ctx, commandLineKey{}, args)
}

// PrepareCommand runs before every command. It checks the values of the flags, arranges for an inherited target to be
// shown, and replaces the word now in the time flags.
func PrepareCommand(cmd *cobra.Command, _ []string) error {
	collectWarnings(cmd)
	commandLine, _ := cmd.Context().Value(commandLineKey{}).([]string)
	if err := checkFlagValues(cmd, commandLine); err != nil {
		return err
	}
	watchInheritedTarget(cmd)
	return resolveNow(cmd)
}
