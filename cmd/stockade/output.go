package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// wantsJSON reports whether a command has --json.
func wantsJSON(cmd *cobra.Command) bool {
	yes, _ := cmd.Flags().GetBool("json") // no error matters: there may be no such flag
	return yes
}

// printDocument prints a document: as JSON with --json, else by show, which separates columns by tabs.
func printDocument[T any](cmd *cobra.Command, document T, show func(io.Writer, T)) error {
	if wantsJSON(cmd) {
		return json.NewEncoder(cmd.OutOrStdout()).Encode(document)
	}
	aligned := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
	show(aligned, document)
	return aligned.Flush() // with the first error
}

// isTerminal reports whether somebody watches what is written to a stream, or types what is read from it.
func isTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// promptForPhrase asks on w for some words, and reports whether they were typed.
func promptForPhrase(cmd *cobra.Command, w io.Writer, phrase string) bool {
	fmt.Fprintf(w, "\nType %q to continue: ", phrase)
	line, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
	return strings.TrimSpace(line) == phrase
}
