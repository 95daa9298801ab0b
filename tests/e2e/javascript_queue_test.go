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

// TestJavaScriptTransports runs the tests of the JavaScript client that need real connections.
func TestJavaScriptTransports(t *testing.T) {
	t.Parallel()
	needClients(t)
	packages := t.TempDir()
	env := []string{"PACKAGES=" + packages, "NODE_PATH=" + filepath.Join(packages, "node_modules")}
	shell := shellDir{t: t, dir: filepath.Join(clientsDir, "typescript"), env: env}
	shell.run(`npm install --no-audit --no-fund --prefix "$PACKAGES" "undici@$(node -p process.versions.undici)"`, nil)
	shell.run("node transports.test.mjs", nil)
}
