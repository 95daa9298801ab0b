package clients

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"stockade/tests/harness/proctest"
)

// TestJavaScriptQueues runs the tests of the JavaScript client that need virtual time.
func TestJavaScriptQueues(t *testing.T) {
	t.Parallel()
	needClients(t)
	shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "typescript")}
	shell.Run("node queue.test.mjs", nil)
}

// TestJavaScriptArguments runs the tests of the forms in which the JavaScript client accepts arguments.
func TestJavaScriptArguments(t *testing.T) {
	t.Parallel()
	needClients(t)
	shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "typescript")}
	shell.Run("node arguments.test.mjs", nil)
}

// TestJavaScriptTransports runs the tests of the JavaScript client that need real connections.
func TestJavaScriptTransports(t *testing.T) {
	t.Parallel()
	needClients(t)
	packages := t.TempDir()
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	defer untrusted.Close()
	env := []string{"PACKAGES=" + packages, "NODE_PATH=" + filepath.Join(packages, "node_modules"), "UNTRUSTED_NODE=" + untrusted.URL}
	shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "typescript"), Env: env}
	shell.Run(`npm install --no-audit --no-fund --prefix "$PACKAGES" "undici@$(node -p process.versions.undici)"`, nil)
	shell.Run("node --expose-gc transports.test.mjs", nil)
}
