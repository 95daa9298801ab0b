package httpapi

import (
	_ "embed"
	"html/template"
	"net/http"
	"strconv"
	"strings"

	"stockade/router/api"
	"stockade/router/problems"
)

const (
	htmlType      = "text/html"
	htmlUTF8Type  = htmlType + "; charset=utf-8"
	plainTextType = "text/plain; charset=utf-8"
)

//go:embed pages.html
var problemPagesHTML string

// pageTemplates renders the explanation of an error code, and the index of all codes, as HTML.
var pageTemplates = template.Must(template.New("").Parse(problemPagesHTML))

// adminPages lists the pages of the admin port that are useful to an operator.
var adminPages = api.Pages{Pages: []api.Page{
	{Path: "/v1/cluster", About: "status of the nodes and shards"},
	{Path: "/v1/cluster/operations", About: "pending cluster operations"},
	{Path: "/v1/skus", About: "SKUs and their stock levels"},
	{Path: "/readyz?verbose=1", About: "readiness of this node, by shard"},
	{Path: "/metrics", About: "Prometheus metrics"},
	{Path: "/problems", About: "error codes and how to handle them"},
	{Path: "/#/docs/reference/README", About: "API reference (open in a browser)"},
	{Path: "/openapi.json", About: "OpenAPI description of the data port and the admin port"},
	{Path: "/debug/pprof/", About: "Go runtime profiles"},
}}

// explainErrorCode handles GET /problems/{code}.
func explainErrorCode(c *call) error {
	e, ok := problems.Explain(c.pathArgs[0])
	if !ok {
		return &problems.Error{Code: problems.PathNotFound, Detail: "unknown error code " + strconv.Quote(c.pathArgs[0]), Advice: ". GET /problems lists all codes"}
	}
	return c.writeJSONOrHTML("problem", e)
}

// listErrorCodes handles GET /problems.
func listErrorCodes(c *call) error {
	return c.writeJSONOrHTML("problems", api.Explanations{Problems: problems.AllExplanations()})
}

// writeJSONOrHTML responds with doc as JSON. If the client prefers HTML, as browsers do, it renders doc with the
// named template instead.
func (c *call) writeJSONOrHTML(templateName string, doc any) error {
	if !c.wantsHTML() {
		return c.writeJSONOrFail(doc, nil)
	}
	return c.writeHTML(templateName, doc)
}

// wantsHTML reports whether the Accept header lists HTML before JSON.
func (q *request) wantsHTML() bool {
	before, _, _ := strings.Cut(q.head.Header.Get("Accept"), jsonType)
	return strings.Contains(before, htmlType)
}

// openAPIDocument describes both ports. It is written by hand, and tests check the routes and real responses
// against it.
//
//go:embed openapi.json
var openAPIDocument []byte

// serveOpenAPI handles GET /openapi.json.
func serveOpenAPI(c *call) error {
	c.out = append(c.out[:0], openAPIDocument...)
	c.write(http.StatusOK, jsonType)
	return nil
}
