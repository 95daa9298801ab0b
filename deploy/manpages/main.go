// Command manpages generates a manual page for each command of stockade. It is a separate program, so that the stockade
// binary needs no code for the pages. SOURCE_DATE_EPOCH sets their date.
//
//	go run ./deploy/manpages DIR VERSION
package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"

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
	root := commands.NewRoot(cli.VersionInfo{Version: version})
	convertToMarkdown(root, make(map[*pflag.Flag]bool))
	return doc.GenManTree(root, &doc.GenManHeader{Source: "Stockade " + version}, dir)
}

// descriptionWidth lets a description fit into 80 columns after man has indented it.
const descriptionWidth = 70

// markupPattern matches the characters that have a meaning within a line of Markdown.
var markupPattern = regexp.MustCompile(`[\\*_<>\[\]&]`)

// convertToMarkdown converts the plain help texts of a command and its subcommands, because cobra/doc reads them as
// Markdown. converted has the flags that are done, since commands can share a flag.
func convertToMarkdown(cmd *cobra.Command, converted map[*pflag.Flag]bool) {
	cmd.DisableAutoGenTag = true
	cmd.Long = "```\n" + cli.ReflowDescription(cmp.Or(cmd.Long, cmd.Short), descriptionWidth) + "```"
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if !converted[flag] {
			converted[flag] = true
			flag.Usage = markupPattern.ReplaceAllString(flag.Usage, `\$0`)
		}
	})
	for _, sub := range cmd.Commands() {
		convertToMarkdown(sub, converted)
	}
}
