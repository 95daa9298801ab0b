package main

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestGossipKeyErrors has a clear line for each. TestOperations changes keys as one should.
func TestGossipKeyErrors(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys")
	r := runCLI(t, "cluster", "keys", "add", "--gossip-key-file", file)
	r.Expect(t, exitOK)
	name, _, _ := strings.Cut(r.Stdout, " ")
	for wantError, args := range map[string]string{
		"--gossip-key-file is required":    "list",
		"no key named \"nobody\"":          "use nobody --gossip-key-file " + file,
		"the key is in use for encryption": "remove " + name + " --gossip-key-file " + file,
	} {
		runCLI(t, append([]string{"cluster", "keys"}, strings.Fields(args)...)...).Expect(t, exitError, wantError)
	}
}
