package stockade_test

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"stockade/docs"
)

// These tests enforce the rules of the repository for which .golangci.yml has no linter.

// readRepositoryFiles returns the content of every file except Git data, build output and dependencies, by its path
// from the root.
func readRepositoryFiles(t *testing.T) map[string]string {
	t.Helper()
	files := make(map[string]string)
	err := filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		// In a linked worktree, .git is a file instead of a directory.
		if slices.Contains([]string{".git", "bin", "dist", "node_modules"}, entry.Name()) {
			if entry.IsDir() {
				return filepath.SkipDir
			}
			return nil
		}
		if !entry.Type().IsRegular() {
			return nil
		}
		text, err := os.ReadFile(name)
		files[filepath.ToSlash(name)] = string(text)
		return err
	})
	if err != nil || files["go.mod"] == "" {
		t.Fatalf("read the repository: %v, %d files", err, len(files))
	}
	return files
}

var (
	linkTarget = regexp.MustCompile(`<(?:a href|img src)="([^"]*)"`)
	headingID  = regexp.MustCompile(`<h\d id="([^"]*)"`)
)

// renderedPages returns the HTML of every Markdown file, by path from the root.
func renderedPages(t *testing.T) map[string]string {
	t.Helper()
	pages := make(map[string]string)
	for name, text := range readRepositoryFiles(t) {
		if !strings.HasSuffix(name, ".md") {
			continue
		}
		html, err := docs.Render([]byte(text))
		if err != nil {
			t.Fatalf("cannot render %s: %v", name, err)
		}
		pages[name] = string(html)
	}
	return pages
}

// TestDocumentLinks finds links in Markdown files to files and sections that do not exist.
func TestDocumentLinks(t *testing.T) {
	pages := renderedPages(t)
	for name, html := range pages {
		for _, match := range linkTarget.FindAllStringSubmatch(html, -1) {
			if strings.Contains(match[1], ":") {
				continue // an external link
			}
			file, anchor, _ := strings.Cut(match[1], "#")
			target := name
			if file != "" {
				target = path.Join(path.Dir(name), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s has a broken link: %v", name, err)
			} else if anchor != "" && !hasSection(pages[target], anchor) {
				t.Errorf("%s: %s has no section #%s", name, target, anchor)
			}
		}
	}
}

func hasSection(html, anchor string) bool {
	return slices.ContainsFunc(headingID.FindAllStringSubmatch(html, -1), func(m []string) bool { return m[1] == anchor })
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
	} {
		name, anchor, _ := strings.Cut(link, "#")
		if html, exists := pages["docs/"+name]; !exists || anchor != "" && !hasSection(html, anchor) {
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

// TestPackagesContainTheManual finds pages that the Linux packages omit.
func TestPackagesContainTheManual(t *testing.T) {
	const definition = "deploy/release/nfpm.yaml"
	files := readRepositoryFiles(t)
	for name := range files {
		dir := path.Dir(name)
		if path.Dir(dir) == "docs" && path.Ext(name) == ".md" && !strings.Contains(files[definition], "src: ../../"+dir+"/,") {
			t.Errorf("%s does not list the directory of %s", definition, name)
		}
	}
}

// TestVirtualTimeUsesSimtime finds tests that start virtual time in a way that can crash the race detector.
func TestVirtualTimeUsesSimtime(t *testing.T) {
	for name, text := range readRepositoryFiles(t) {
		if !strings.HasSuffix(name, "_test.go") || name == "tidy_test.go" {
			continue
		}
		if strings.Contains(text, "synctest.Test(") {
			t.Errorf("%s: use internal/testutil/simtime instead of synctest (its documentation explains why)", name)
		}
	}
}
