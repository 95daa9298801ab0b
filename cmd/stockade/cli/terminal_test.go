package cli

import (
	"io"
	"os"
	"strings"
	"testing"
)

// TestControlCharactersDoNotReachTerminal writes a text in two parts, which can divide a character.
func TestControlCharactersDoNotReachTerminal(t *testing.T) {
	const text = "Mütze\t🧦\x1b[2J\r\x00\x7f\u009b\u202e\u2066\x9b\n"
	const want = "Mütze\t🧦" + `\u001b[2J\u000d\u0000\u007f\u009b\u202e\u2066` + "\ufffd\n"
	for cut := range len(text) {
		var screen strings.Builder
		w := &terminalWriter{terminal: &screen}
		_, _ = io.WriteString(w, text[:cut])
		_, _ = io.WriteString(w, text[cut:])
		if screen.String() != want {
			t.Errorf("with a cut at byte %d, the terminal got %q, want %q", cut, screen.String(), want)
		}
	}
}

// TestRightToLeftNamesAreShown checks the marks that Hebrew and Arabic names need around numbers and Latin words.
func TestRightToLeftNamesAreShown(t *testing.T) {
	const name = "חולצה\u200f XL\u200e قميص \u061c42"
	if shown := EscapeControls(name); shown != name {
		t.Errorf("the terminal got %q, want %q", shown, name)
	}
}

func TestFilesGetControlCharacters(t *testing.T) {
	file, err := os.Create(t.TempDir() + "/output")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if w := ProtectIfTerminal(file); w != io.Writer(file) {
		t.Errorf("the output goes through a %T, want the file itself", w)
	}
}
