package wording

import (
	"os/exec"
	"strings"
	"testing"
)

// TestShellReadsWhatWasQuoted lets a real shell split the words.
func TestShellReadsWhatWasQuoted(t *testing.T) {
	for _, text := range []string{"mug", "R&D(2)", "it's", "a b", "$HOME `id` *", "#1", "~", "", "größe", "-x"} {
		output, err := exec.CommandContext(t.Context(), "sh", "-c", "printf '[%s]' "+ShellOperand(text)).Output()
		want := "[" + text + "]"
		if strings.HasPrefix(text, "-") {
			want = "[--]" + want
		}
		if err != nil || string(output) != want {
			t.Errorf("the shell read %s as %s (error %v), want %s", ShellOperand(text), output, err, want)
		}
	}
}
