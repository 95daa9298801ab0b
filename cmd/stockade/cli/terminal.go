package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// terminalWriter writes to a terminal, and escapes all control characters. Names and references come from other
// people, and must not be able to send commands to the terminal or to reorder its text.
type terminalWriter struct {
	terminal io.Writer

	mu         sync.Mutex
	incomplete []byte // The first bytes of a character that the next write completes.
}

// ProtectIfTerminal returns a terminalWriter if file is a terminal. It returns a pipe or a regular file unchanged.
func ProtectIfTerminal(file *os.File) io.Writer {
	if !IsTerminal(file) {
		return file
	}
	return &terminalWriter{terminal: file}
}

// IsTerminal returns true.
func (*terminalWriter) IsTerminal() bool { return true }

// Write implements io.Writer.
func (w *terminalWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := string(w.incomplete) + string(p)
	end := len(text)
	for i := max(0, end-utf8.UTFMax+1); i < end; i++ {
		if !utf8.FullRuneInString(text[i:]) {
			end = i
		}
	}
	w.incomplete = []byte(text[end:])
	if _, err := io.WriteString(w.terminal, EscapeControls(text[:end])); err != nil {
		return 0, err
	}
	return len(p), nil
}

// EscapeControls replaces control characters, except for tabs and line feeds, with escapes such as \u001b. JSON keeps
// its meaning, because it uses the same escapes. Invalid UTF-8 becomes the replacement character.
func EscapeControls(text string) string {
	var b strings.Builder
	for _, char := range text {
		if (unicode.IsControl(char) && char != '\t' && char != '\n') || reordersText(char) {
			fmt.Fprintf(&b, `\u%04x`, char)
		} else {
			b.WriteRune(char)
		}
	}
	return b.String()
}

// reordersText reports whether a character starts or ends a range with its own direction. The direction marks do not.
// They act like one letter, and right-to-left names need them.
func reordersText(char rune) bool {
	const leftToRightMark, rightToLeftMark, arabicLetterMark = '\u200e', '\u200f', '\u061c'
	isMark := char == leftToRightMark || char == rightToLeftMark || char == arabicLetterMark
	return unicode.Is(unicode.Bidi_Control, char) && !isMark
}

// Unprotected returns a writer that passes the program's own control sequences to the terminal. The caller must apply
// EscapeControls to any text that is not its own.
func Unprotected(w io.Writer) io.Writer {
	if protected, ok := w.(*terminalWriter); ok {
		return protected.terminal
	}
	return w
}

// IsTerminal reports whether an input or output stream is a terminal. A stream that is not a file can declare that with
// a method of the same name.
func IsTerminal(stream any) bool {
	if wrapper, ok := stream.(interface{ IsTerminal() bool }); ok {
		return wrapper.IsTerminal()
	}
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
