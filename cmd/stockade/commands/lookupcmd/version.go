package lookupcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
)

// NewVersionCommand returns the "stockade version" command.
func NewVersionCommand(build cli.VersionInfo) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version and the supported format versions",
		GroupID: "help",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.PrintDocument(cmd, build, func(w io.Writer, v cli.VersionInfo) {
				fmt.Fprintf(w, "stockade %s %s %s, formats %d to %d\n", v.Version, v.Go, v.System, v.OldestFormat, v.NewestFormat)
			})
		},
	}
	cmd.Flags().Bool("json", false, "print the version as JSON")
	return cmd
}
