package clients

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"stockade/tests/harness/proctest"
)

// TestJavaScriptLoading loads the TypeScript client on each runtime, and from a bundle. The programs in testdata/loading
// get the address of a node as their argument, and print the status of a reservation.
func TestJavaScriptLoading(t *testing.T) {
	t.Parallel()
	needClients(t)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"id":"r-1","status":"reserved"}`)
	}))
	defer node.Close()

	project := proctest.ShellDir{T: t, Dir: t.TempDir()}
	project.Env = []string{"CLONE=" + proctest.RepositoryRoot, "STOCKADE_URL=" + node.URL, "DENO_NO_UPDATE_CHECK=1"}
	if err := os.CopyFS(project.Dir, os.DirFS("testdata/loading")); err != nil {
		t.Fatal(err)
	}
	// With --install-links, npm copies only the files that package.json lists.
	project.Run(`npm install --no-audit --no-fund --install-links "$CLONE"`, nil)
	// The name of the clone has characters that a URL may or may not escape.
	project.Run(`mkdir 'stockade~[1]' && tar -c -C "$CLONE" --exclude node_modules router/client/typescript | tar -x -C 'stockade~[1]'`, nil)

	for _, c := range []struct{ name, runtime, command string }{
		{"Node.js", "", `node shop.mjs "$STOCKADE_URL"`},
		{"Bun", "bun", `"$RUNTIME" shop.mjs "$STOCKADE_URL"`},
		{"Deno with the package", "deno", `"$RUNTIME" run --no-lock --allow-net shop.mjs "$STOCKADE_URL"`},
		{"Deno with a clone", "deno", `"$RUNTIME" run --no-lock --check --allow-net clone.ts "$STOCKADE_URL"`},
		// The neutral platform has no modules of Node.js, like a browser or an edge runtime.
		{"esbuild", "", `npx esbuild shop.mjs --bundle --minify --platform=neutral --outfile=bundle.mjs && node bundle.mjs "$STOCKADE_URL"`},
		// Like Jest, Node.js then cannot require an ES module. Jest itself would install hundreds of packages.
		{"only CommonJS", "", `node --no-experimental-require-module shop.mjs "$STOCKADE_URL"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			shell := proctest.ShellDir{T: t, Dir: project.Dir, Env: project.Env}
			if c.runtime != "" {
				shell.Env = append([]string{"RUNTIME=" + requireRuntime(t, c.runtime)}, project.Env...)
			}
			if got, want := string(shell.Run(c.command, nil)), "reserved\n"; got != want {
				t.Errorf("%s printed %q, want %q", c.command, got, want)
			}
		})
	}
}
