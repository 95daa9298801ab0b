package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// command is what the help says of one.
type command struct {
	path            []string // such as stockade, sku, put
	summary         string
	description     string
	usage, examples string
	commands, flags []entry
}

// entry is a line of a list: a command or a flag, and what it does.
type entry struct{ name, text string }

// parse reads a help as cobra prints it: the description, and from "Usage:" on indented parts under headings.
func parse(path []string, summary, help string) (command, error) {
	description, rest, found := strings.Cut(help, "\nUsage:\n")
	if !found {
		return command{}, errors.New(`the "Usage:" section is missing`)
	}
	c := command{path: path, summary: summary, description: strings.TrimSpace(description)}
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
			if err := c.add(heading, strings.TrimRight(text, "\n")); err != nil {
				return c, err
			}
		}
	}
	c.commands = slices.DeleteFunc(c.commands, func(e entry) bool { return e.name == "help" }) // it shows the same text as these pages
	return c, nil
}

// continuation is the least indentation of a line that continues a wrapped description. It is deeper than that of a
// flag without a shorthand.
const continuation = "     "

// add takes a line of a list. The lists of commands have headings of the program's own.
func (c *command) add(heading, line string) error {
	list, gap := &c.commands, " "
	if strings.HasSuffix(heading, "Flags:") {
		list, gap = &c.flags, "  "
	}
	if strings.HasPrefix(line, continuation) && len(*list) > 0 {
		(*list)[len(*list)-1].text += " " + strings.TrimSpace(line)
		return nil
	}
	name, text, found := strings.Cut(strings.TrimSpace(line), gap)
	if !found {
		return fmt.Errorf("%q under %q has no description", line, heading)
	}
	*list = append(*list, entry{name, strings.TrimSpace(text)})
	return nil
}
