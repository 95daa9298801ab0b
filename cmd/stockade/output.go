package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
)

// wantsJSON reports whether the user passed --json.
func wantsJSON(cmd *cobra.Command) bool {
	yes, _ := cmd.Flags().GetBool("json") // The error means that the command has no such flag.
	return yes
}

// printDocument prints document as JSON if the user passed --json. Otherwise, it calls show and aligns the
// tab-separated columns that show writes.
func printDocument[T any](cmd *cobra.Command, document T, show func(io.Writer, T)) error {
	if wantsJSON(cmd) {
		return json.NewEncoder(cmd.OutOrStdout()).Encode(document)
	}
	aligned := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
	show(aligned, document)
	return aligned.Flush() // Flush returns the first write error.
}

// promptForPhrase asks the user to type phrase, and reports whether the next line of input matches it. The prompt
// is written to w.
func promptForPhrase(cmd *cobra.Command, w io.Writer, phrase string) bool {
	fmt.Fprintf(w, "\nType %q to continue: ", phrase)
	line, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
	return strings.TrimSpace(line) == phrase
}
