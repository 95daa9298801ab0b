package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"stockade/internal/manual"
	"stockade/internal/manual/search"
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

func TestDocsRedirectsBrowsersToTheManual(t *testing.T) {
	h := newHarness(t)
	for path, want := range map[string]string{
		"/docs":                          "README",
		"/docs/":                         "README",
		"/docs/guides/deploy":            "guides/deploy",
		"/docs/runbooks/StockadeDown.md": "runbooks/StockadeDown",
		"/docs//example.com/a%2Fb":       "example.com/a/b",
		"/docs/no%20such%23page":         "no%20such%23page",
		"/docs/%22%3E%3Cb%3E":            "%22%3E%3Cb%3E",
	} {
		response := httptest.NewRecorder()
		h.admin.ServeHTTP(response, newRequest("GET", path, "", "Accept: text/html"))
		behindProxy, _ := url.Parse("https://proxy/stockade" + path)
		_, link, _ := strings.Cut(response.Body.String(), `<a href="`)
		link, _, _ = strings.Cut(link, `"`)
		target, err := behindProxy.Parse(link)
		if response.Code != http.StatusOK || err != nil || target.String() != "https://proxy/stockade/#/docs/"+want {
			t.Errorf("%s returned %d and led to %v (error %v), want a redirect to the page %s", path, response.Code, target, err, want)
		}
	}
}

func TestDocsServesMarkdownWithoutBrowser(t *testing.T) {
	h, _ := newHarnessWithTokens(t)
	for path, page := range map[string]string{
		"/docs":                          "README.md",
		"/docs/":                         "README.md",
		"/docs/guides/deploy":            "guides/deploy.md",
		"/docs/runbooks/StockadeDown.md": "runbooks/StockadeDown.md",
	} {
		response := httptest.NewRecorder()
		h.admin.ServeHTTP(response, newRequest("GET", path, "", "Accept: */*"))
		want := h.do("GET", "/console/"+page, "").wantStatus(http.StatusOK).body
		if response.Code != http.StatusOK || response.Body.String() != string(want) {
			t.Errorf("%s returned %d and %.100q, want the text of %s", path, response.Code, response.Body, page)
		}
	}
}

func TestSearchOfManualNeedsNoToken(t *testing.T) {
	h, _ := newHarnessWithTokens(t)
	var results []search.Result
	h.do("GET", "/console/search?q=insufficient-stock", "").wantStatus(http.StatusOK).decode(&results)
	if len(results) == 0 || results[0].Anchor != "insufficient-stock" {
		t.Errorf("the search returned %v, want the section of the error code first", results)
	}
	if body := h.do("GET", "/console/search?q=", "").wantStatus(http.StatusOK).body; strings.TrimSpace(string(body)) != "[]" {
		t.Errorf("an empty search returned %s, want an empty list", body)
	}
}
