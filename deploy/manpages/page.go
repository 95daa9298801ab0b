package main

import (
	"fmt"
	"strings"
)

func pageName(path []string) string { return strings.Join(path, "-") }

// formatManPage returns the command's manual page in the format of man(7).
func (c command) page(version, date string) string {
	var b strings.Builder
	name := pageName(c.path)
	// Disable hyphenation and justification, which would change text that is copied from the page.
	fmt.Fprintf(&b, ".TH %s 1 %s \"Stockade %s\"\n.nh\n.ad l\n", strings.ToUpper(name), date, version)
	fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n", escape(name), escape(c.summary))
	fmt.Fprintf(&b, ".SH SYNOPSIS\n%s.SH DESCRIPTION\n", verbatim(c.usage))
	for i, paragraph := range strings.Split(c.description, "\n\n") {
		if i > 0 {
			b.WriteString(".PP\n")
		}
		if strings.Contains(paragraph, "  ") || strings.Contains(paragraph, "\t") { // a table or commands
			b.WriteString(verbatim(paragraph))
		} else {
			b.WriteString(escape(paragraph) + "\n")
		}
	}
	if len(c.commands) > 0 {
		b.WriteString(".SH COMMANDS\n")
	}
	for _, sub := range c.commands {
		fmt.Fprintf(&b, ".TP\n\\fB%s\\fR(1)\n%s\n", escape(name+"-"+sub.name), escape(sub.text))
	}
	b.WriteString(".SH OPTIONS\n")
	for _, flag := range c.flags {
		fmt.Fprintf(&b, ".TP\n\\fB%s\\fR\n%s\n", escape(flag.name), escape(flag.text))
	}
	if c.examples != "" {
		b.WriteString(".SH EXAMPLES\n" + verbatim(c.examples))
	}
	b.WriteString(".SH SEE ALSO\n")
	if above := c.path[:len(c.path)-1]; len(above) > 0 {
		fmt.Fprintf(&b, "\\fB%s\\fR(1),\n", escape(pageName(above)))
	}
	b.WriteString("\\fI/usr/share/doc/stockade/README.md\\fR\n")
	return b.String()
}

// formatVerbatim returns a block that preserves the line breaks of text.
func verbatim(text string) string {
	return ".nf\n" + escape(strings.Trim(text, "\n")) + "\n.fi\n"
}

// roffEscaper escapes the characters that man would interpret as markup, or would replace with similar characters
// that a shell does not accept.
var literal = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`, "\t", "    ", "\n.", "\n\\&.")

func escape(text string) string { return literal.Replace("\n" + text)[1:] }
