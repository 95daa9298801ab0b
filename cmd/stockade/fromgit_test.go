package main

import (
	"fmt"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestFromGit installs each client as the README says, from this repository under another address, and runs the
// README's program in its language as it is.
func TestFromGit(t *testing.T) {
	nodes := sharedNodes(t)
	must(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/demo-git", "", map[string]any{"on_hand": 100})
	page := strings.ReplaceAll(readText(t, "../../README.md"), "HOST", "git.invalid")
	_, page, _ = strings.Cut(page, "## From your language\n")
	block := func(kind string) string {
		_, text, _ := strings.Cut(page, "```"+kind+"\n")
		text, _, _ = strings.Cut(text, "```")
		return strings.NewReplacer("127.0.0.1:8400", nodes[0].HTTP, "demo", "demo-git").Replace(text)
	}
	install := make(map[string]string)
	for _, part := range regexp.MustCompile(`(?m)^# (\S+).*\n((?:[^#\n].*\n)+)`).FindAllStringSubmatch(block("sh"), -1) {
		install[strings.TrimSuffix(part[1], ",")] = part[2]
	}
	served := serveRepository(t)
	for _, of := range []struct{ name, before, file, text, run string }{
		{"Go", "go mod init shop", "main.go", block("go"), "go run ."},
		{"TypeScript", "true", "shop.mjs", block("js"), "node shop.mjs"},
		{"Python", "/usr/bin/python3 -m venv --system-site-packages own && . own/bin/activate", "shop.py", block("python"), "own/bin/python shop.py"},
		{"PHP", "composer init --quiet --name shop/shop && composer config repositories.packagist.org false", "shop.php", block("php"), "php shop.php"},
	} {
		t.Run(of.name, func(t *testing.T) {
			needClients(t)
			f := folder{t: t, dir: t.TempDir(), env: served}
			if err := os.WriteFile(filepath.Join(f.dir, of.file), []byte(of.text), 0o600); err != nil {
				t.Fatal(err)
			}
			f.run(of.before+"\n"+install[of.name], nil)
			if said := string(f.run(of.run, nil)); !strings.HasPrefix(said, "confirmed") {
				t.Errorf("it prints %s", said)
			}
		})
	}
}

// serveRepository serves what is committed here as the branch main, and gives the environment in which git finds it
// at git.invalid, and package managers ask nobody else about it.
func serveRepository(t *testing.T) (env []string) {
	t.Helper()
	dir := t.TempDir()
	git := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "git", args...).Output()
		if err != nil {
			t.Fatalf("git %v: %v", args, err)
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
		"PIP_NO_BUILD_ISOLATION=0", "PIP_NO_INDEX=1", // what builds a package is installed, for not everybody reaches the index
	}
}
