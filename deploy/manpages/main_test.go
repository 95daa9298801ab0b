package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/commands"
	"stockade/internal/testutil/testfile"
)

// roffMarkup matches the font changes and the escapes without a width in a manual page.
var roffMarkup = regexp.MustCompile(`\\f[BIPR]|\\&`)

// TestPagesKeepTheHelp checks that the conversion from Markdown loses no character of a help text.
func TestPagesKeepTheHelp(t *testing.T) {
	dir := t.TempDir()
	if err := writePages(dir, "0.2.0"); err != nil {
		t.Fatal(err)
	}
	// pflag uses backquotes to mark the name of a flag's value, and a manual page doubles each backslash.
	normalize := strings.NewReplacer(" ", "", "\n", "", "\t", "", "`", "", `\`, "").Replace
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		name := strings.ReplaceAll(cmd.CommandPath(), " ", "-") + ".1"
		page := normalize(roffMarkup.ReplaceAllString(testfile.Read(t, filepath.Join(dir, name)), ""))
		texts := []string{cmd.Short, cmd.Use, cmd.Long, cmd.Example}
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			if !flag.Hidden {
				texts = append(texts, "--"+flag.Name, flag.Usage)
			}
		})
		for _, text := range texts {
			if !strings.Contains(page, normalize(text)) {
				t.Errorf("%s lacks the text %q, want all of the command's help", name, text)
			}
		}
		for _, sub := range cmd.Commands() {
			if sub.IsAvailableCommand() {
				check(sub)
			}
		}
	}
	check(commands.NewRoot(cli.VersionInfo{}))
}
