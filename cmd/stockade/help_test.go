package main

import (
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// outputAtWidth runs a command line with COLUMNS set to width, and returns its standard output.
func outputAtWidth(t *testing.T, width int, args ...string) string {
	t.Helper()
	t.Setenv("COLUMNS", strconv.Itoa(width))
	r := runCLI(t, args...)
	r.ExpectCodeAndStderr(t, exitOK)
	return r.Stdout
}

// unwrappableLines returns the lines of a command's help that must not be wrapped.
func unwrappableLines(c *cobra.Command) []string {
	fixed := strings.Split(c.Example, "\n")
	inList := false
	for line := range strings.SplitSeq(c.Long, "\n") {
		inList = listMarkerPattern.MatchString(line) || inList && line != ""
		if !inList && !hasExactIndent(line, 0) {
			fixed = append(fixed, line)
		}
	}
	return fixed
}

func TestHelpIsWrapped(t *testing.T) {
	eachCommand(newRootCommand(), func(c *cobra.Command) {
		args := strings.Fields(c.CommandPath() + " --help")[1:]
		words := strings.Fields(outputAtWidth(t, maxTextWidth, args...))
		fixed := unwrappableLines(c)
		for _, width := range []int{60, 80, 100} {
			help := outputAtWidth(t, width, args...)
			lines := strings.Split(help, "\n")
			for _, line := range lines {
				// The lines that cannot be wrapped must fit the default width, except in cobra's own text.
				exempt := (slices.Contains(fixed, line) || strings.HasPrefix(line, "  "+c.CommandPath())) &&
					(width < defaultTextWidth || strings.Contains(c.CommandPath(), "completion"))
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
				t.Errorf("%s at %d columns: the words differ from those at %d columns", c.CommandPath(), width, maxTextWidth)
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
		for _, code := range problemCodes() {
			for line := range strings.SplitSeq(outputAtWidth(t, width, "explain", code), "\n") {
				if utf8.RuneCountInString(line) > width && len(strings.Fields(line)) > 1 {
					t.Errorf("explain %s at %d columns: line is too long: %q", code, width, line)
				}
			}
		}
	}
}

func TestTextWidth(t *testing.T) {
	for columns, want := range map[string]int{"": 80, "wide": 80, "0": 80, "-5": 80, "72": 72, "10": minTextWidth, "500": maxTextWidth} {
		t.Setenv("COLUMNS", columns)
		if got := outputWrapWidth(io.Discard); got != want {
			t.Errorf("COLUMNS=%q gives width %d, want %d", columns, got, want)
		}
	}
}

func TestReflow(t *testing.T) {
	const text = `One two three four five
six.

  1. Seven eight nine ten
     eleven.
  - Twelve.

  a command that is longer than the width
Last.`
	const want = `One two three four
five six.

  1. Seven eight
     nine ten
     eleven.
  - Twelve.

  a command that is longer than the width
Last.
`
	if got := reflowDescription(text, 19); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
