package lookupcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/raftfsm/format"
)

// NewVersionCommand returns the "stockade version" command.
func NewVersionCommand(build cli.VersionInfo) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version and the supported format versions",
		GroupID: "help",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.PrintDocument(cmd, build, func(w io.Writer, v cli.VersionInfo) {
				fmt.Fprintf(w, "stockade %s %s %s, serves %s, reads data of %s\n", v.Version, v.Go, v.System,
					describeFormats(v.OldestFormat, v.NewestFormat), describeFormats(v.OldestDataFormat, v.NewestFormat))
			})
		},
	}
	cmd.Flags().Bool("json", false, "print the version as JSON")
	return cmd
}

// describeFormats returns a range of formats as text, such as "formats 3 to 11".
func describeFormats(oldest, newest format.Version) string {
	if oldest == newest {
		return fmt.Sprintf("format %d", newest)
	}
	return fmt.Sprintf("formats %d to %d", oldest, newest)
}
