package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"stockade/internal/manual"
	"stockade/internal/testutil/linktest"
)

// TestServedManualHasNoBrokenLinks requests every page of the manual, and every file and image that a page links to.
func TestServedManualHasNoBrokenLinks(t *testing.T) {
	h := newHarness(t)
	pages := make(map[string]string)
	for _, name := range manual.Names() {
		if page, isPage := strings.CutSuffix(name, ".md"); isPage {
			pages[name] = string(h.do("GET", "/console/"+page+".html", "").wantStatus(http.StatusOK).body)
		}
	}
	linktest.Check(t, pages, func(name string) error {
		if pages[name] != "" {
			return nil
		}
		if a := h.do("GET", "/console/"+name, ""); a.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", a.StatusCode)
		}
		return nil
	})
}

func TestManualFilesAreTextOrImages(t *testing.T) {
	h := newHarness(t)
	for name, want := range map[string]string{
		"runbooks/StockadeDown.md":       "text/plain; charset=utf-8",
		"examples/shop/static/launch.js": "text/plain; charset=utf-8",
		"guides/cluster.svg":             "image/svg+xml",
		"console-light.png":              "image/png",
	} {
		if got := h.do("GET", "/console/"+name, "").wantStatus(http.StatusOK).Header.Get("Content-Type"); got != want {
			t.Errorf("%s has the content type %q, want %q", name, got, want)
		}
	}
}
