package testfile

import (
	"strings"
	"testing"
)

// CodeBlocks returns the code blocks of a Markdown file that are in the given language.
func CodeBlocks(t *testing.T, path, language string) (blocks []string) {
	t.Helper()
	for _, text := range strings.Split(Read(t, path), "```"+language+"\n")[1:] {
		block, _, _ := strings.Cut(text, "```")
		blocks = append(blocks, block)
	}
	return blocks
}
