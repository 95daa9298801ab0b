package clients

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/tests/harness/proctest"
)

// runtimesDir has the programs bun and deno, which scripts/install.sh installs.
const runtimesDir = "../../bin/js-runtimes/node_modules/.bin"

// requireRuntime returns the path of bun or deno. It skips the test if that runtime is not installed.
func requireRuntime(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join(runtimesDir, name))
	if err != nil {
		t.Fatal(err)
	}
	return suite.RequireProgram(t, path)
}

// TestJavaScriptSuites runs the tests of the JavaScript client's queues and arguments on every runtime.
func TestJavaScriptSuites(t *testing.T) {
	t.Parallel()
	needClients(t)
	for runtime, arguments := range map[string]string{"node": "", "bun": "test", "deno": "test --no-check --no-lock --allow-all"} {
		t.Run(runtime, func(t *testing.T) {
			program := runtime
			if runtime != "node" {
				program = requireRuntime(t, runtime)
			}
			shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "typescript"), Env: []string{"DENO_NO_UPDATE_CHECK=1"}}
			files := []string{"queue", "arguments"}
			if runtime == "bun" {
				files = append(files, "bun")
			}
			for _, file := range files {
				shell.Run(fmt.Sprintf("%q %s ./%s.test.mjs", program, arguments, file), nil)
			}
		})
	}
}

// TestJavaScriptTransports runs the tests of the JavaScript client that need real connections. They use the internals of Node.js.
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
