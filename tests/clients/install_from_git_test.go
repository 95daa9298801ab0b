package clients

import (
	"fmt"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestInstallClientsFromGit installs each client from this repository with the commands in its README, and runs the
// first program of that README twice.
func TestInstallClientsFromGit(t *testing.T) {
	t.Parallel()
	nodes := proctest.StartCluster(t)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/demo-git", "", map[string]any{"on_hand": 100})
	served := serveRepository(t)
	for _, c := range []struct{ name, dir, language, setup, file, run string }{
		{"Go", ".", "go", "go mod init shop", "main.go", "go run ."},
		{"TypeScript", "typescript", "js", "true", "shop.mjs", "node shop.mjs"},
		{"Python", "python", "python", "/usr/bin/python3 -m venv --system-site-packages own && . own/bin/activate", "shop.py", "own/bin/python shop.py"},
		{"PHP", "php", "php", "composer init -n --name=shop/shop && composer config repositories.packagist.org false", "shop.php", "php shop.php"},
	} {
		t.Run(c.name, func(t *testing.T) {
			needClients(t)
			f := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: served}
			// The clients share the cluster, so each needs its own idempotency keys.
			local := strings.NewReplacer("HOST", "git.invalid", "127.0.0.1:8400", nodes[0].HTTP, "demo", "demo-git", "order-", "git-"+c.name+"-")
			save := func(program string) {
				if err := os.WriteFile(filepath.Join(f.Dir, c.file), []byte(local.Replace(program)), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			expect := func(want string) {
				t.Helper()
				if got := string(f.Run(c.run, nil)); got != want {
					t.Errorf("%s printed %q, want %q", c.run, got, want)
				}
			}
			readme := filepath.Join(clientsDir, c.dir, "README.md")
			save(firstCodeBlock(t, readme, "## Reserve and confirm", c.language))
			f.Run(c.setup+"\n"+local.Replace(firstCodeBlock(t, readme, "## Install", "sh")), nil)
			expect("confirmed\n")
			expect("already confirmed\n")
		})
	}
}

// firstCodeBlock returns the first code block in the given language from a section of a Markdown file.
func firstCodeBlock(t *testing.T, path, heading, language string) string {
	t.Helper()
	_, section, _ := strings.Cut(testfile.Read(t, path), "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, block, found := strings.Cut(section, "```"+language+"\n")
	if !found {
		t.Fatalf("%s has no %s block under %q", path, language, heading)
	}
	block, _, _ = strings.Cut(block, "```")
	return block
}

// serveRepository serves the current commit as the branch main on a local HTTP server. It returns environment
// variables that make Git find the repository at git.invalid, and keep package managers from looking elsewhere.
func serveRepository(t *testing.T) (env []string) {
	t.Helper()
	dir := t.TempDir()
	git := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "git", args...).Output()
		if err != nil {
			t.Fatalf("git %v failed: %v", args, err)
		}
		return strings.TrimSpace(string(out))
	}
	git("init", "--quiet", "--bare", "--initial-branch", "main", dir+"/stockade.git")
	git("push", "--quiet", dir+"/stockade.git", "HEAD:refs/heads/main")
	server := httptest.NewServer(&cgi.Handler{Path: git("--exec-path") + "/git-http-backend", Env: []string{"GIT_PROJECT_ROOT=" + dir, "GIT_HTTP_EXPORT_ALL=1"}})
	t.Cleanup(server.Close)
	return []string{
		"GIT_CONFIG_COUNT=1", fmt.Sprintf("GIT_CONFIG_KEY_0=url.%s/.insteadOf", server.URL), "GIT_CONFIG_VALUE_0=https://git.invalid/",
		"GOFLAGS=" + os.Getenv("GOFLAGS") + " -mod=mod", "COMPOSER_ALLOW_SUPERUSER=1",
		// The build tools are installed, because the package index may be unreachable.
		"PIP_NO_BUILD_ISOLATION=0", "PIP_NO_INDEX=1",
	}
}
