package main

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestKeyMistakes has a clear line for each. TestOperations changes keys as one should.
func TestKeyMistakes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys")
	r := runArgs(t, "cluster", "keys", "add", "--gossip-key-file", file)
	r.Expect(t, exitOK)
	name, _, _ := strings.Cut(r.Stdout, " ")
	for says, args := range map[string]string{
		"--gossip-key-file is required":    "list",
		"no key named \"nobody\"":          "use nobody --gossip-key-file " + file,
		"the key is in use for encryption": "remove " + name + " --gossip-key-file " + file,
	} {
		runArgs(t, append([]string{"cluster", "keys"}, strings.Fields(args)...)...).Expect(t, exitError, says)
	}
}
