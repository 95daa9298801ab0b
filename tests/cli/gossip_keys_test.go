package cli

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestGossipKeyErrors checks the error messages of "stockade cluster keys". TestOperations in tests/e2e covers a
// successful rotation.
func TestGossipKeyErrors(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys")
	r := runCLI(t, "cluster", "keys", "add", "--gossip-key-file", file)
	r.ExpectCodeAndStderr(t, exitOK)
	name, _, _ := strings.Cut(r.Stdout, " ")
	for wantError, args := range map[string]string{
		"--gossip-key-file is required":    "list",
		"no key named \"nobody\"":          "use nobody --gossip-key-file " + file,
		"the key is in use for encryption": "remove " + name + " --gossip-key-file " + file,
	} {
		runCLI(t, append([]string{"cluster", "keys"}, strings.Fields(args)...)...).ExpectCodeAndStderr(t, exitError, wantError)
	}
}
