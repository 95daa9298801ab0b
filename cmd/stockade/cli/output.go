package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"
)

// WantsJSON reports whether the user passed --json.
func WantsJSON(cmd *cobra.Command) bool {
	yes, _ := cmd.Flags().GetBool("json") // The error means that the command has no such flag.
	return yes
}

// PrintDocument prints document as JSON if the user passed --json. Otherwise, it calls show and aligns the
// tab-separated columns that show writes.
func PrintDocument[T any](cmd *cobra.Command, document T, show func(io.Writer, T)) error {
	if WantsJSON(cmd) {
		return json.NewEncoder(cmd.OutOrStdout()).Encode(document)
	}
	aligned := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
	show(aligned, document)
	return aligned.Flush() // Flush returns the first write error.
}

// ShowTable prints a header line and one row for each item. It prints nothing if there are no items.
func ShowTable[T any](w io.Writer, columns string, all []T, row func(*T) string) {
	if len(all) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\n", columns)
	for i := range all {
		fmt.Fprintln(w, row(&all[i]))
	}
}
