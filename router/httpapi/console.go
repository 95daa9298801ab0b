package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"stockade/internal/manual"
	"stockade/internal/manual/search"
	"stockade/router/api"
	"stockade/router/console"
	"stockade/router/imports"
	"stockade/router/input"
)

// consoleContentSecurityPolicy lets the console load resources only from this port, and forbids embedding it in
// frames.
const consoleContentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// writeTimeout is how long a client may take to read one update of a stream, or the response to a long operation.
const writeTimeout = 10 * time.Second

// serveFrontPage handles GET /. Browsers get the console, and other clients get a JSON list of the admin port's
// pages.
func serveFrontPage(c *call) error {
	if !c.wantsHTML() {
		return c.writeJSONOrFail(adminPages, nil)
	}
	writeConsolePage(c, console.IndexHTML())
	return nil
}

// writeConsolePage responds to a browser with HTML, at a path where other clients get another format.
func writeConsolePage(c *call, page []byte) {
	h := c.w.Header()
	h.Set("Content-Security-Policy", consoleContentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Vary", "Accept")
	c.out = append(c.out[:0], page...)
	c.write(http.StatusOK, htmlUTF8Type)
}

// serveConsoleFile handles GET /console/*. It serves the console's assets, the import template and the manual.
// /console/time is the shard time, as a JSON string, and /console/search returns sections of the manual.
func serveConsoleFile(c *call) {
	if c.r.URL.Path == "/console/time" {
		c.out = appendJSON(c.out[:0], api.TimeOf(c.Router.LogTime()))
		c.write(http.StatusOK, jsonType)
		return
	}
	if c.r.URL.Path == "/console/search" {
		c.out = appendJSON(c.out[:0], search.Find(c.r.URL.Query().Get("q")))
		c.write(http.StatusOK, jsonType)
		return
	}
	if c.r.URL.Path == "/console/template.xlsx" {
		c.w.Header().Set("Content-Type", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet")
		_ = imports.WriteTemplate(c.w) // A write error means that the client has disconnected.
		return
	}
	name := strings.TrimPrefix(c.r.URL.Path, "/console/")
	if !writeManualFile(c, name) {
		http.StripPrefix("/console/", http.FileServerFS(console.Assets())).ServeHTTP(c.w, c.r)
	}
}

// writeManualFile responds with a file of the manual, and reports whether that file exists.
func writeManualFile(c *call, name string) bool {
	content, contentType, err := readManualFile(name)
	if err != nil {
		return false
	}
	c.w.Header().Set("X-Content-Type-Options", "nosniff")
	c.writeBody(http.StatusOK, contentType, content)
	return true
}

// readManualFile returns a file of the manual with its content type. NAME.html is the page NAME.md as an HTML fragment.
// Every other file except an image is plain text, so that a browser shows it and never runs it.
func readManualFile(name string) (content []byte, contentType string, err error) {
	if page, isPage := strings.CutSuffix(name, ".html"); isPage {
		content, err = manual.RenderPage(page + ".md")
		return content, htmlUTF8Type, err
	}
	content, err = manual.ReadFile(name)
	switch path.Ext(name) {
	case ".svg":
		return content, "image/svg+xml", err
	case ".png":
		return content, "image/png", err
	}
	return content, "text/plain; charset=utf-8", err
}

// isManualPath reports whether a path is /docs or below it. People type such paths, and alerts name runbooks by them.
func isManualPath(urlPath string) bool { return strings.HasPrefix(urlPath+"/", "/docs/") }

// manualContents is the page that lists all other pages.
const manualContents = "README"

// serveManual handles GET /docs and /docs/NAME. A browser is sent to the console, and other clients get the Markdown.
func serveManual(c *call) error {
	page := strings.TrimSuffix(strings.Trim(strings.TrimPrefix(c.r.URL.Path, "/docs"), "/"), ".md")
	page = cmp.Or(page, manualContents)
	c.w.Header().Set("Vary", "Accept")
	if c.wantsHTML() {
		redirectToManual(c, page)
	} else if !writeManualFile(c, page+".md") {
		return noRouteError(c)
	}
	return nil
}

// manualRedirect is a page whose script follows its link. The arguments are the console's root and the manual's page.
const manualRedirect = `<!doctype html>
<html lang="en">
<meta name="color-scheme" content="light dark">
<title>Stockade</title>
<link rel="icon" href="%[1]sconsole/icon.svg">
<script type="module" src="%[1]sconsole/manual-link.js"></script>
<a href="%[1]s#/docs%[2]s">Open the manual</a>
`

// redirectToManual sends a browser to a page in the console, which also reports an unknown page. An HTTP redirect would
// replace the section that the browser's address names. The addresses are relative, so that they also work behind a proxy
// that adds a prefix.
func redirectToManual(c *call, page string) {
	escapedPage := (&url.URL{Path: "/" + page}).EscapedPath()
	root := "./" + strings.Repeat("../", strings.Count(c.r.URL.EscapedPath(), "/")-1)
	writeConsolePage(c, fmt.Appendf(nil, manualRedirect, root, html.EscapeString(escapedPage)))
}

// listConsoleDraws handles GET /console/draws.
func listConsoleDraws(c *call) error {
	return c.writeReport(c.ConsoleAggregator.Draws(c.ctx, c.Router))
}

// listConsoleGroup handles GET /console/group.
func listConsoleGroup(c *call) error {
	selection := input.ParseSelection("", "", c.query.Get("filter"))
	return c.writeJSONOrFail(console.ListGroup(c.ctx, c.Router, c.query.Get("limit_group"), selection))
}

// getRestrictedConsoleView handles GET /console/restricted.
func getRestrictedConsoleView(c *call) error {
	prefix, maxSKUs := "", 0
	if c.isRestrictedToPrefix() && c.query.Has("limit") {
		prefix, maxSKUs = c.token.SKUPrefix, c.pageSize()
	}
	return c.writeJSONOrFail(console.ReadRestrictedView(c.ctx, c.Router, prefix, maxSKUs))
}

// nextConsoleUpdate returns the next update of the stream that the request asks for.
func (c *call) nextConsoleUpdate(viewer *console.ViewerState) (*api.Moment, error) {
	query := c.r.URL.Query()
	selection := console.ProductSelection{SKU: query.Get("sku"), Group: query.Get("limit_group")}
	if selection.Group == "" && query.Get("show") != "product" {
		return c.ConsoleAggregator.NextUpdate(c.r.Context(), c.Router, selection.SKU, viewer)
	}
	return c.ConsoleAggregator.NextProductUpdate(c.r.Context(), c.Router, selection, viewer)
}

// serveConsoleStream handles GET /console/stream. It sends one server-sent event with the console's live data per
// second, until the client disconnects or loses access, or the process stops.
func serveConsoleStream(c *call) {
	control := http.NewResponseController(c.w)
	h := c.w.Header()
	h.Set("Content-Type", sseMediaType)
	h.Set("X-Accel-Buffering", "no") // Proxies must not buffer the stream.
	if err := control.SetReadDeadline(time.Time{}); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return
	}
	for last := new(console.ViewerState); ; {
		m, err := c.nextConsoleUpdate(last)
		if err != nil || !c.isStillAuthorized() {
			return
		}
		m.Node = string(c.Node)
		m.Demo = c.Demo != nil
		if c.token != nil {
			m.Viewer = &api.Viewer{Name: c.token.Name, Role: api.Role(c.token.Role)}
		}
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // If this fails, the server's own deadline applies.
		c.out = append(c.out[:0], "data: "...)
		c.out = appendJSON(c.out, m)
		c.out = append(c.out, "\n\n"...)
		if c.writeStreamPart() != nil || control.Flush() != nil {
			return
		}
		select {
		case <-c.ShuttingDown:
			return
		default:
		}
	}
}
