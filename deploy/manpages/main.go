// Command manpages generates a manual page for each command of stockade. It is a separate program, so that the stockade
// binary needs no code for the pages. SOURCE_DATE_EPOCH sets their date.
//
//	go run ./deploy/manpages DIR VERSION
package main

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/commands"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: manpages DIR VERSION")
		os.Exit(2)
	}
	if err := writePages(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "manpages:", err)
		os.Exit(1)
	}
}

func writePages(dir, version string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root := commands.NewRoot(cli.VersionInfo{Version: version})
	root.InitDefaultVersionFlag()
	forEachCommand(root, describeInMarkdown)
	forEachCommand(root, func(cmd *cobra.Command) { // The descriptions list the flags already.
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) { flag.Hidden = true })
	})
	root.Long += "\n\nThe manual starts at /usr/share/doc/stockade/README.md."
	return doc.GenManTree(root, &doc.GenManHeader{Source: "Stockade " + version}, dir)
}

func forEachCommand(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		forEachCommand(sub, visit)
	}
}

// textWidth lets a text fit into 80 columns after man has indented it.
const textWidth = 70

// describeInMarkdown turns a command's description and flags into verbatim blocks, because cobra/doc reads Markdown. Its
// own list of flags would omit the names of their values, and show internal defaults.
func describeInMarkdown(cmd *cobra.Command) {
	cmd.DisableAutoGenTag = true
	cmd.InitDefaultHelpFlag()
	description := cli.ReflowDescription(cmp.Or(cmd.Long, cmd.Short), textWidth)
	flags := cmd.LocalFlags().FlagUsagesWrapped(textWidth) + cmd.InheritedFlags().FlagUsagesWrapped(textWidth)
	cmd.Long = "```\n" + description + "```\n\n# OPTIONS\n```\n" + flags + "```"
}
