package httpapi

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"stockade/docs"
	"stockade/router/api"
	"stockade/router/console"
	"stockade/router/httpapi/imports"
)

// consoleContentSecurityPolicy lets the page load only what this port serves, and nobody frame it.
const consoleContentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// writeTimeout is how long a viewer may take to read one Moment.
const writeTimeout = 10 * time.Second

// serveFrontPage is GET /: the console for browsers, a list of what there is for programs.
func serveFrontPage(c *call) error {
	if !c.wantsHTML() {
		return c.writeJSONOrFail(adminPages, nil)
	}
	h := c.w.Header()
	h.Set("Content-Security-Policy", consoleContentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Vary", "Accept")
	c.out = append(c.out[:0], console.Index()...)
	c.write(http.StatusOK, htmlPageType)
	return nil
}

// serveConsoleFile is GET /console/*. It serves the console's assets, each page of the manual as an HTML
// fragment, and the runbooks as Markdown too.
func serveConsoleFile(c *call) {
	if c.r.URL.Path == "/console/template.xlsx" {
		c.w.Header().Set("Content-Type", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet")
		_ = imports.Template(c.w) // a client that left can't be told
		return
	}
	files := console.Assets()
	if name, isPage := strings.CutSuffix(strings.TrimPrefix(c.r.URL.Path, "/console/"), ".html"); isPage {
		if html, err := docs.HTML(name + ".md"); err == nil {
			c.setHeader(headerContentType, htmlPageType)
			c.w.Write(html)
			return
		}
	}
	if strings.HasPrefix(c.r.URL.Path, "/console/runbooks/") {
		files = docs.Pages
		c.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	}
	http.StripPrefix("/console/", http.FileServerFS(files)).ServeHTTP(c.w, c.r)
}

// serveConsoleStream is GET /console/stream: a Moment a second as server-sent events, until the viewer
// leaves or the process stops.
func serveConsoleStream(c *call) {
	control := http.NewResponseController(c.w)
	h := c.w.Header()
	h.Set("Content-Type", eventStreamType)
	h.Set("X-Accel-Buffering", "no") // for proxies
	if err := control.SetReadDeadline(time.Time{}); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return
	}
	sku := c.r.URL.Query().Get("sku")
	for last := new(console.Last); ; {
		m, err := c.Watch.Next(c.r.Context(), c.Router, sku, last)
		if err != nil || !c.isStillAuthorized() {
			return
		}
		if m.Node, m.Demo = string(c.Node), c.Demo != nil; c.token != nil {
			m.Viewer = &api.Viewer{Name: c.token.Name, Role: api.Role(c.token.Role)}
		}
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // without it the server's own applies
		c.out = append(appendJSON(append(c.out[:0], "data: "...), m), "\n\n"...)
		c.w.Write(c.out)
		if control.Flush() != nil {
			return
		}
		select {
		case <-c.Ending:
			return
		default:
		}
	}
}
