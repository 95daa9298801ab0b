package cli

import "github.com/spf13/cobra"

// PrepareCommand runs before every command. It rejects empty flags, arranges for an inherited target to be shown, and
// replaces the word now in the time flags.
func PrepareCommand(cmd *cobra.Command, _ []string) error {
	collectWarnings(cmd)
	if slips := findEmptyFlags(cmd); len(slips) > 0 && cmd.Annotations[serverAnnotation] == "" {
		return slips[0]
	}
	watchInheritedTarget(cmd)
	return resolveNow(cmd)
}
