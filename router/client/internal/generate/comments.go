package main

import "strings"

// commentWidth is the column at which generated comments wrap.
const commentWidth = 120

// wrapMarkdown wraps CommonMark in which each paragraph and list item is one line. Every output line starts with
// prefix. Continuation lines are indented by hanging more spaces, or are aligned with the text of their list item.
// Tables and code blocks are not wrapped.
func wrapMarkdown(prefix string, hanging int, text string) string {
	var lines []string
	inCode := false
	for source := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		fence := strings.HasPrefix(source, "```")
		inCode = inCode != fence
		words := strings.Fields(source)
		if len(words) == 0 || inCode || fence || words[0] == "|" {
			lines = append(lines, strings.TrimRight(prefix+source, " "))
			continue
		}
		indent := len(source) - len(strings.TrimLeft(source, " "))
		line := prefix + source[:indent] + words[0]
		if words[0] == "-" {
			indent += len("- ")
		}
		for _, word := range words[1:] {
			if len(line)+1+len(word) > commentWidth {
				lines = append(lines, line)
				line = prefix + strings.Repeat(" ", indent+hanging) + word
			} else {
				line += " " + word
			}
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// wrapIndented wraps text with the given indentation.
func wrapIndented(indent, hanging int, text string) string {
	return wrapMarkdown(strings.Repeat(" ", indent), hanging, text)
}

// formatCommentLines formats text as the inner lines of a /** */ comment. It escapes "*/", which would end the comment.
func formatCommentLines(indent, hanging int, text string) string {
	return wrapMarkdown(strings.Repeat(" ", indent)+" * ", hanging, strings.ReplaceAll(text, "*/", `*\/`))
}

// formatBlockComment formats text as a /** */ comment, on one line if it fits.
func formatBlockComment(indent int, text string) string {
	margin := strings.Repeat(" ", indent)
	lines := formatCommentLines(indent, 0, text)
	single := margin + "/** " + strings.TrimPrefix(lines, margin+" * ") + " */"
	if len(single) <= commentWidth && !strings.Contains(single, "\n") {
		return single
	}
	return margin + "/**\n" + lines + "\n" + margin + " */"
}

// pythonEscaper escapes text for a triple-quoted Python string.
var pythonEscaper = strings.NewReplacer(`\`, `\\`, `"""`, `\"\"\"`)

// formatDocstring formats text as a Python docstring, on one line if it fits.
func formatDocstring(indent int, text string) string {
	lines := wrapIndented(indent, 0, `"""`+pythonEscaper.Replace(text))
	if len(lines)+len(`"""`) > commentWidth || strings.Contains(lines, "\n") || strings.HasSuffix(text, `"`) {
		lines += "\n" + strings.Repeat(" ", indent)
	}
	return lines + `"""`
}
