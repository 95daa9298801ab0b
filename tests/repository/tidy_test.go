package repository

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"stockade/internal/manual"
	"stockade/internal/testutil/linktest"
)

// These tests enforce the rules of the repository for which .golangci.yml has no linter.

var root = os.DirFS("../..")

// readRepositoryFiles returns the content of every file except Git data, build output and dependencies, by its path
// from the root.
func readRepositoryFiles(t *testing.T) map[string]string {
	t.Helper()
	files := make(map[string]string)
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		// In a linked worktree, .git is a file instead of a directory.
		if slices.Contains([]string{".git", "bin", "dist", "node_modules"}, entry.Name()) {
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		if !entry.Type().IsRegular() {
			return nil
		}
		text, err := fs.ReadFile(root, name)
		files[name] = string(text)
		return err
	})
	if err != nil || files["go.mod"] == "" {
		t.Fatalf("read the repository: %v, %d files", err, len(files))
	}
	return files
}

// renderedPages returns the HTML of every Markdown file, by path from the root.
func renderedPages(t *testing.T) map[string]string {
	t.Helper()
	pages := make(map[string]string)
	for name, text := range readRepositoryFiles(t) {
		if !strings.HasSuffix(name, ".md") {
			continue
		}
		html, err := manual.Render([]byte(text))
		if err != nil {
			t.Fatalf("cannot render %s: %v", name, err)
		}
		pages[name] = string(html)
	}
	return pages
}

// TestDocumentLinks finds links in Markdown files to files and sections that do not exist.
func TestDocumentLinks(t *testing.T) {
	linktest.Check(t, renderedPages(t), func(name string) error {
		_, err := fs.Stat(root, name)
		return err
	})
}

// TestLinksOfReleases checks the pages that released versions name in errors, alerts, dashboards and service files.
func TestLinksOfReleases(t *testing.T) {
	pages := renderedPages(t)
	for _, link := range []string{
		"README.md", "api.md", "client-failover.md", "configuration.md", "errors.md", "operations.md", "reference/README.md",
		"guides/operate.md#restore-a-backup",
		"operations/backups.md", "operations/deployment.md", "operations/kubernetes.md", "operations/monitoring.md",
		"operations/recovery.md#stale-disks", "operations/scaling.md", "operations/sizing.md", "operations/upgrades.md",
		"runbooks/StockadeFollowerStuck.md", "selling/events.md#webhooks",
		"clients.md", "guides/deploy.md", "guides/flash-sale.md", "operations/exporter.md",
		"operations/recovery.md#replace-a-node", "staff/console.md",
	} {
		name, anchor, _ := strings.Cut(link, "#")
		if html, exists := pages["docs/"+name]; !exists || anchor != "" && !linktest.HasSection(html, anchor) {
			t.Errorf("docs/%s is missing, but released versions link to it", link)
		}
	}
}

// unlistedPages are the table of contents itself, and the pages that exist only because released versions name them.
var unlistedPages = []string{"README.md", "client-failover.md", "operations.md"}

// TestManualContents finds pages that the manual's table of contents does not list.
func TestManualContents(t *testing.T) {
	files := readRepositoryFiles(t)
	for name := range files {
		page, inManual := strings.CutPrefix(name, "docs/")
		hasOwnIndex := slices.Contains([]string{"reference", "runbooks", "upgrades"}, path.Dir(page))
		needsEntry := inManual && path.Ext(page) == ".md" && !hasOwnIndex && !slices.Contains(unlistedPages, page)
		if needsEntry && !strings.Contains(files["docs/README.md"], "]("+page+")") {
			t.Errorf("docs/README.md does not list %s", page)
		}
	}
}

// TestVirtualTimeUsesSimtime finds tests that start virtual time in a way that can crash the race detector.
func TestVirtualTimeUsesSimtime(t *testing.T) {
	for name, text := range readRepositoryFiles(t) {
		if !strings.HasSuffix(name, "_test.go") || name == "tests/repository/tidy_test.go" {
			continue
		}
		if strings.Contains(text, "synctest.Test(") {
			t.Errorf("%s: use internal/testutil/simtime instead of synctest (its documentation explains why)", name)
		}
	}
}
