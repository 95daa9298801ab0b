package main

import (
	"fmt"
	"strings"
)

func pageName(path []string) string { return strings.Join(path, "-") }

// formatManPage returns the command's manual page in the format of man(7).
func (c commandHelp) formatManPage(version, date string) string {
	var b strings.Builder
	name := pageName(c.commandWords)
	// Disable hyphenation and justification, which would change text that is copied from the page.
	fmt.Fprintf(&b, ".TH %s 1 %s \"Stockade %s\"\n.nh\n.ad l\n", strings.ToUpper(name), date, version)
	fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n", escapeRoff(name), escapeRoff(c.summary))
	fmt.Fprintf(&b, ".SH SYNOPSIS\n%s.SH DESCRIPTION\n", formatVerbatim(c.usage))
	for i, paragraph := range strings.Split(c.description, "\n\n") {
		if i > 0 {
			b.WriteString(".PP\n")
		}
		if strings.Contains(paragraph, "  ") || strings.Contains(paragraph, "\t") { // a table or commands
			b.WriteString(formatVerbatim(paragraph))
		} else {
			b.WriteString(escapeRoff(paragraph) + "\n")
		}
	}
	if len(c.subcommands) > 0 {
		b.WriteString(".SH COMMANDS\n")
	}
	for _, sub := range c.subcommands {
		fmt.Fprintf(&b, ".TP\n\\fB%s\\fR(1)\n%s\n", escapeRoff(name+"-"+sub.name), escapeRoff(sub.text))
	}
	b.WriteString(".SH OPTIONS\n")
	for _, flag := range c.flags {
		fmt.Fprintf(&b, ".TP\n\\fB%s\\fR\n%s\n", escapeRoff(flag.name), escapeRoff(flag.text))
	}
	if c.examples != "" {
		b.WriteString(".SH EXAMPLES\n" + formatVerbatim(c.examples))
	}
	b.WriteString(".SH SEE ALSO\n")
	if parent := c.commandWords[:len(c.commandWords)-1]; len(parent) > 0 {
		fmt.Fprintf(&b, "\\fB%s\\fR(1),\n", escapeRoff(pageName(parent)))
	}
	b.WriteString("\\fI/usr/share/doc/stockade/README.md\\fR\n")
	return b.String()
}

// formatVerbatim returns a block that preserves the line breaks of text.
func formatVerbatim(text string) string {
	return ".nf\n" + escapeRoff(strings.Trim(text, "\n")) + "\n.fi\n"
}

// roffEscaper escapes the characters that man would interpret as markup, or would replace with similar characters
// that a shell does not accept.
var roffEscaper = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`, "\t", "    ", "\n.", "\n\\&.")

func escapeRoff(text string) string { return roffEscaper.Replace("\n" + text)[1:] }
