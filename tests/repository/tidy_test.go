package repository

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"

	"stockade/internal/manual"
	"stockade/internal/testutil/linktest"
	"stockade/internal/testutil/testfile"
)

// These tests enforce the rules of the repository for which .golangci.yml has no linter.

func readRepositoryFiles(t *testing.T) map[string]string {
	t.Helper()
	return testfile.ReadRepository(t, "../..")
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
	exists := make(map[string]bool)
	for name := range readRepositoryFiles(t) {
		for ; !exists[name]; name = path.Dir(name) { // A link can also lead to a directory.
			exists[name] = true
		}
	}
	linktest.Check(t, renderedPages(t), func(name string) error {
		if !exists[name] {
			return fs.ErrNotExist
		}
		return nil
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
		"glossary.md", "evaluating/performance.md", "operations/restore.md", "operations/launch.md", "operations/shards.md",
		"operations/kubernetes.md#restore-a-backup", "operations/sizing.md#connections", "operations/security.md#roles",
		"operations/deployment.md#keep-requests-away-from-the-leader", "operations/troubleshooting.md#create-a-support-bundle",
		"selling/carts.md", "selling/crash-safe-checkout.md", "selling/one-drop.md", "selling/waiting-room.md", "selling/waitlists.md",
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
