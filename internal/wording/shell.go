package wording

import (
	"regexp"
	"strings"
)

// plainShellWord matches the arguments that need no quotes in a shell.
var plainShellWord = regexp.MustCompile(`^[\w./:@+-]+$`)

// ShellWord returns text as one word of a shell command, with quotes if it needs them.
func ShellWord(text string) string {
	if plainShellWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// ShellOperand is ShellWord for the last argument of a command, which the command must not take for a flag.
func ShellOperand(text string) string {
	if strings.HasPrefix(text, "-") {
		return "-- " + ShellWord(text)
	}
	return ShellWord(text)
}
