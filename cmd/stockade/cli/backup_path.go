package cli

import "github.com/spf13/cobra"

// CheckBackupPath returns an error if the path of a backup that cmd reads is "-". Users try that name, because
// "stockade backup" accepts it for standard output.
func CheckBackupPath(cmd *cobra.Command, path string) error {
	if path != "-" {
		return nil
	}
	return UsageErrorf(cmd, `cannot read a backup from "-", because the command does not use standard input: `+
		"save the backup as a file, and pass its path")
}
