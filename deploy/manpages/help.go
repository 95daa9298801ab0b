package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// commandHelp is the parsed help text of one command.
type commandHelp struct {
	commandWords       []string // such as stockade, sku, put
	summary            string
	description        string
	usage, examples    string
	subcommands, flags []helpEntry
}

// helpEntry is a subcommand or a flag in a help text, with its description.
type helpEntry struct{ name, text string }

// parseHelp parses a help text in cobra's format. The text starts with the description. From "Usage:" on, it
// consists of indented sections under headings.
func parseHelp(path []string, summary, help string) (commandHelp, error) {
	description, rest, found := strings.Cut(help, "\nUsage:\n")
	if !found {
		return commandHelp{}, errors.New(`the "Usage:" section is missing`)
	}
	c := commandHelp{commandWords: path, summary: summary, description: strings.TrimSpace(description)}
	heading := "Usage:"
	for line := range strings.Lines(rest) {
		text, indented := strings.CutPrefix(line, "  ")
		switch {
		case !indented && line != "\n":
			heading = strings.TrimSpace(line)
		case heading == "Examples:":
			c.examples += text
		case !indented || heading == "Aliases:":
		case heading == "Usage:":
			c.usage += text
		default:
			if err := c.parseFlagOrSubcommandLine(heading, strings.TrimRight(text, "\n")); err != nil {
				return c, err
			}
		}
	}
	// The help command gets no page, because it shows the same text as these pages.
	c.subcommands = slices.DeleteFunc(c.subcommands, func(e helpEntry) bool { return e.name == "help" })
	return c, nil
}

// continuationIndent is the minimum indentation of a line that continues a wrapped description. It is deeper than
// the indentation of a flag without a shorthand.
const continuationIndent = "     "

// parseFlagOrSubcommandLine parses one line of a list of flags or subcommands. The program chooses its own headings for
// groups of subcommands, so any heading that does not end in "Flags:" counts as one.
func (c *commandHelp) parseFlagOrSubcommandLine(heading, line string) error {
	list, gap := &c.subcommands, " "
	if strings.HasSuffix(heading, "Flags:") {
		list, gap = &c.flags, "  "
	}
	if strings.HasPrefix(line, continuationIndent) && len(*list) > 0 {
		(*list)[len(*list)-1].text += " " + strings.TrimSpace(line)
		return nil
	}
	name, text, found := strings.Cut(strings.TrimSpace(line), gap)
	if !found {
		return fmt.Errorf("%q under %q has no description", line, heading)
	}
	*list = append(*list, helpEntry{name, strings.TrimSpace(text)})
	return nil
}
