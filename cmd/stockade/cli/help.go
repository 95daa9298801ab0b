package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"
)

// Widths of help text, in columns.
const (
	DefaultTextWidth = 80  // Used if the output is not a terminal.
	MinTextWidth     = 40  // pflag does not wrap to fewer columns.
	MaxTextWidth     = 120 // Longer lines are hard to read.
)

// OutputWrapWidth returns the width to wrap text to: COLUMNS if it is set, or else the width of the terminal that w
// writes to. The result is between MinTextWidth and MaxTextWidth.
func OutputWrapWidth(w io.Writer) int {
	width, err := strconv.Atoi(os.Getenv("COLUMNS"))
	if err != nil || width <= 0 {
		width = DefaultTextWidth
		if file, ok := Unprotected(w).(*os.File); ok {
			if columns, _, err := term.GetSize(int(file.Fd())); err == nil && columns > 0 {
				width = columns
			}
		}
	}
	return min(max(width, MinTextWidth), MaxTextWidth)
}

// PrintHelp prints a command's help in cobra's layout, wrapped to the width of the output. Usage lines and examples
// are not wrapped, so that they can be copied.
func PrintHelp(cmd *cobra.Command, _ []string) {
	out := cmd.OutOrStdout()
	width := OutputWrapWidth(out)
	var b strings.Builder
	section := func(title, body string) {
		if body = strings.TrimRight(body, "\n"); body != "" {
			fmt.Fprintf(&b, "\n%s\n%s\n", title, body)
		}
	}
	usage := "  " + cmd.UseLine()
	if cmd.HasAvailableSubCommands() {
		usage += "\n  " + cmd.CommandPath() + " [command]"
	}
	b.WriteString(ReflowDescription(cmp.Or(cmd.Long, cmd.Short), width))
	section("Usage:", usage)
	section("Examples:", cmd.Example)
	for _, group := range cmd.Groups() {
		section(group.Title, formatCommandList(cmd, group.ID, width))
	}
	section("Available Commands:", formatCommandList(cmd, "", width))
	section("Flags:", formatFlagList(cmd.LocalFlags(), width))
	section("Global Flags:", formatFlagList(cmd.InheritedFlags(), width))
	if cmd.HasAvailableSubCommands() {
		b.WriteString("\n" + WrapText("", `Use "`+cmd.CommandPath()+` [command] --help" for more information about a command.`, width))
	}
	fmt.Fprint(out, b.String())
}

// formatCommandList formats the visible subcommands in a group, each with its summary.
func formatCommandList(parent *cobra.Command, groupID string, width int) string {
	var b strings.Builder
	for _, sub := range parent.Commands() {
		if !sub.Hidden && sub.GroupID == groupID {
			b.WriteString(WrapText(fmt.Sprintf("  %-*s  ", sub.NamePadding(), sub.Name()), sub.Short, width))
		}
	}
	return b.String()
}

// flagColumnPattern matches the part of a line in pflag's list of flags that precedes the description.
var flagColumnPattern = regexp.MustCompile(`^.*  `)

// formatFlagList formats flags with their descriptions, wrapped to width.
func formatFlagList(flags *pflag.FlagSet, width int) string {
	var b strings.Builder
	for line := range strings.Lines(flags.FlagUsagesWrapped(width)) {
		line = strings.TrimRight(line, " \n")
		if column := flagColumnPattern.FindString(line); len(line) > width {
			// pflag stops wrapping a description at the first word that is wider than its column, such as a URL.
			b.WriteString(WrapText(column, line[len(column):], width))
		} else {
			b.WriteString(line + "\n")
		}
	}
	return b.String()
}

// listMarkerPattern matches the start of a list item in a command's description.
var listMarkerPattern = regexp.MustCompile(`^  (-|\d\.) `)

// ReflowDescription wraps the paragraphs and list items of a description to width. A list item starts with "  - " or "
// 1. ", and its other lines are aligned with its text. All other indented lines are kept as they are.
func ReflowDescription(text string, width int) string {
	var b strings.Builder
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for len(lines) > 0 {
		marker := listMarkerPattern.FindString(lines[0])
		if marker == "" && !hasExactIndent(lines[0], 0) {
			b.WriteString(lines[0] + "\n")
			lines = lines[1:]
			continue
		}
		end := 1
		for end < len(lines) && hasExactIndent(lines[end], len(marker)) {
			end++
		}
		b.WriteString(WrapText(marker, strings.Join(lines[:end], " ")[len(marker):], width))
		lines = lines[end:]
	}
	return b.String()
}

// hasExactIndent reports whether line has text that is indented by exactly indent characters.
func hasExactIndent(line string, indent int) bool {
	text := strings.TrimLeft(line, " \t")
	return text != "" && len(line)-len(text) == indent
}

// WrapText breaks text into lines of at most width columns. The first line starts with prefix, and the others are
// indented to match. A word that is too long for a line is not split.
func WrapText(prefix, text string, width int) string {
	var b strings.Builder
	indent := utf8.RuneCountInString(prefix)
	column := indent
	b.WriteString(prefix)
	for i, word := range strings.Fields(text) {
		length := utf8.RuneCountInString(word)
		switch {
		case i == 0:
		case column+1+length > width:
			b.WriteString("\n" + strings.Repeat(" ", indent))
			column = indent
		default:
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += length
	}
	return b.String() + "\n"
}
