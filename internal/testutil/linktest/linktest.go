// Package linktest follows the links of rendered Markdown pages.
package linktest

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	linkTarget = regexp.MustCompile(`<(?:a href|img src)="([^"]*)"`)
	headingID  = regexp.MustCompile(`<h\d id="([^"]*)"`)
)

// Check reports every link and image that leads to no file, or to no section of a page. pages has the HTML of each
// Markdown file by its path, and open returns an error for a path without a file. External links are not followed.
func Check(t *testing.T, pages map[string]string, open func(path string) error) {
	t.Helper()
	followed := 0
	for name, html := range pages {
		for _, match := range linkTarget.FindAllStringSubmatch(html, -1) {
			link, err := url.Parse(match[1])
			if err != nil {
				t.Errorf("%s has an invalid link: %v", name, err)
				continue
			}
			if link.IsAbs() {
				continue
			}
			followed++
			target := name
			if link.Path != "" {
				target = path.Join(path.Dir(name), link.Path)
			}
			if strings.HasPrefix(target, "..") {
				t.Errorf("%s has a link to %s, which is outside the tree", name, target)
			} else if err := open(target); err != nil {
				t.Errorf("%s has a broken link to %s: %v", name, target, err)
			} else if link.Fragment != "" && !HasSection(pages[target], link.Fragment) {
				t.Errorf("%s: %s has no section #%s", name, target, link.Fragment)
			}
		}
	}
	if followed == 0 {
		t.Errorf("found no links in %d pages", len(pages))
	}
}

// HasSection reports whether a page has a heading with the given anchor.
func HasSection(html, anchor string) bool {
	return slices.ContainsFunc(headingID.FindAllStringSubmatch(html, -1), func(m []string) bool { return m[1] == anchor })
}
