package e2e

import (
	"path/filepath"
	"testing"
)

// TestJavaScriptQueues runs the tests of the JavaScript client that need virtual time.
func TestJavaScriptQueues(t *testing.T) {
	t.Parallel()
	needClients(t)
	shell := shellDir{t: t, dir: filepath.Join(clientsDir, "typescript")}
	shell.run("node queue.test.mjs", nil)
}
