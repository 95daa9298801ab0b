package cli

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/cli"
	"stockade/router/problems"
)

// outputAtWidth runs a command line with COLUMNS set to width, and returns its standard output.
func outputAtWidth(t *testing.T, width int, args ...string) string {
	t.Helper()
	t.Setenv("COLUMNS", strconv.Itoa(width))
	r := runCLI(t, args...)
	r.ExpectCodeAndStderr(t, exitOK)
	return r.Stdout
}

// listItemPattern matches the first line of a list item in a command's description.
var listItemPattern = regexp.MustCompile(`^  (-|\d\.) `)

// unwrappableLines returns the lines of a command's help that must not be wrapped.
func unwrappableLines(c *cobra.Command) []string {
	fixed := strings.Split(c.Example, "\n")
	inList := false
	for line := range strings.SplitSeq(c.Long, "\n") {
		inList = listItemPattern.MatchString(line) || inList && line != ""
		isProse := line != "" && line == strings.TrimLeft(line, " \t")
		if !inList && !isProse {
			fixed = append(fixed, line)
		}
	}
	return fixed
}

func TestHelpIsWrapped(t *testing.T) {
	eachCommand(newRootCommand(), func(c *cobra.Command) {
		args := strings.Fields(c.CommandPath() + " --help")[1:]
		words := strings.Fields(outputAtWidth(t, cli.MaxTextWidth, args...))
		fixed := unwrappableLines(c)
		for _, width := range []int{60, 80, 100} {
			help := outputAtWidth(t, width, args...)
			lines := strings.Split(help, "\n")
			for _, line := range lines {
				// The lines that cannot be wrapped must fit the default width, except in cobra's own text.
				exempt := (slices.Contains(fixed, line) || strings.HasPrefix(line, "  "+c.CommandPath())) &&
					(width < cli.DefaultTextWidth || strings.Contains(c.CommandPath(), "completion"))
				if !exempt && utf8.RuneCountInString(line) > width || strings.HasSuffix(line, " ") {
					t.Errorf("%s at %d columns: line is too long or ends with a space: %q", c.CommandPath(), width, line)
				}
			}
			for _, line := range fixed {
				if !slices.Contains(lines, line) {
					t.Errorf("%s at %d columns: line was changed: %q", c.CommandPath(), width, line)
				}
			}
			if !slices.Equal(strings.Fields(help), words) {
				t.Errorf("%s at %d columns: the words differ from those at %d columns", c.CommandPath(), width, cli.MaxTextWidth)
			}
			checkHelpLists(t, c, help)
		}
	})
}

// checkHelpLists checks that every subcommand and flag starts a line, because scripts find them that way.
func checkHelpLists(t *testing.T, c *cobra.Command, help string) {
	t.Helper()
	for _, sub := range c.Commands() {
		if !sub.Hidden && !strings.Contains(help, "\n  "+sub.Name()+"  ") {
			t.Errorf("%s does not list %s", c.CommandPath(), sub.Name())
		}
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && !regexp.MustCompile(`(?m)^  (-\w, |    )--`+f.Name+`( |$)`).MatchString(help) {
			t.Errorf("%s does not list --%s", c.CommandPath(), f.Name)
		}
	})
}

func TestExplainIsWrapped(t *testing.T) {
	for _, width := range []int{60, 100} {
		for _, explanation := range problems.AllExplanations() {
			code := explanation.Code
			for line := range strings.SplitSeq(outputAtWidth(t, width, "explain", code), "\n") {
				if utf8.RuneCountInString(line) > width && len(strings.Fields(line)) > 1 {
					t.Errorf("explain %s at %d columns: line is too long: %q", code, width, line)
				}
			}
		}
	}
}
