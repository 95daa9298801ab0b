package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"stockade/internal/manual"
	"stockade/internal/testutil/linktest"
)

// installPages installs the manual, and returns its files and the HTML of its pages.
func installPages(t *testing.T) (fs.FS, map[string]string) {
	t.Helper()
	dir := t.TempDir()
	if err := install(dir); err != nil {
		t.Fatal(err)
	}
	files := os.DirFS(dir)
	pages := make(map[string]string)
	err := fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		markdown, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		html, err := manual.Render(markdown)
		pages[name] = string(html)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files, pages
}

func TestInstalledManualHasNoBrokenLinks(t *testing.T) {
	files, pages := installPages(t)
	linktest.Check(t, pages, func(name string) error {
		_, err := fs.ReadFile(files, name)
		return err
	})
}

// TestUsersNeedNoRepository finds pages of the directory docs that link to a file which the manual omits.
func TestUsersNeedNoRepository(t *testing.T) {
	// Contributors have the repository, and the Helm chart is released separately.
	mayBeOmitted := []string{"ARCHITECTURE.md", "CONTRIBUTING.md", "docs/contributing/", "DESIGN.md", "deploy/kubernetes/"}
	omitted := regexp.MustCompile(`<code>([^<]*)</code> \(?in the source repository\)`)
	_, pages := installPages(t)
	for name, html := range pages {
		if _, err := os.Stat("../../../docs/" + name); err != nil {
			continue
		}
		for _, match := range omitted.FindAllStringSubmatch(html, -1) {
			if !slices.ContainsFunc(mayBeOmitted, func(part string) bool { return strings.Contains(match[1], part) }) {
				t.Errorf("docs/%s links to %s: add that file to manual_sources.go", name, match[1])
			}
		}
	}
	if !omitted.MatchString(pages["README.md"]) {
		t.Error("the table of contents does not give the path of CONTRIBUTING.md")
	}
}
