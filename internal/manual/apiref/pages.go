package main

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"stockade/internal/manual"
)

const (
	indexPage    = "README.md"
	objectsPage  = "objects.md"
	webhooksPage = "webhooks.md"

	generatedNotice = `<!-- Generated from router/httpapi/openapi.json by "go generate ./internal/manual". Do not edit. -->`

	createExampleSKUsCommand = `curl http://127.0.0.1:8401/v1/skus/import -H 'Content-Type: text/csv' --data-binary 'sku,on_hand
mug,500
outlet:mug,0
tee-m,120
tee-l,80
cap,50
poster,0
sticker,0'`
)

// page collects the blocks of a Markdown page.
type page struct{ blocks []string }

func newPage(title string) *page {
	return &page{blocks: []string{generatedNotice, "# " + title}}
}

// add appends a block, unless it is empty.
func (p *page) add(block string) {
	if block != "" {
		p.blocks = append(p.blocks, strings.TrimRight(block, "\n"))
	}
}

func (p *page) addf(format string, args ...any) { p.add(fmt.Sprintf(format, args...)) }

func (p *page) addCode(language, text string) {
	p.addf("```%s\n%s\n```", language, strings.TrimRight(text, "\n"))
}

// addTable appends a table, unless it has no rows.
func (p *page) addTable(headings []string, rows [][]string) {
	if len(rows) == 0 {
		return
	}
	lines := []string{tableRow(headings), strings.Repeat("|---", len(headings)) + "|"}
	for _, row := range rows {
		lines = append(lines, tableRow(row))
	}
	p.add(strings.Join(lines, "\n"))
}

func tableRow(cells []string) string {
	var row strings.Builder
	row.WriteString("|")
	for _, cell := range cells {
		oneLine := strings.Join(strings.Fields(cell), " ")
		row.WriteString(" " + strings.ReplaceAll(oneLine, "|", `\|`) + " |")
	}
	return row.String()
}

func (p *page) String() string { return strings.Join(p.blocks, "\n\n") + "\n" }

// renderer writes the pages of one document.
type renderer struct {
	*spec

	linkReplacer  *strings.Replacer // turns the name of an operation, such as `GET /v1/skus`, into a link
	linkedObjects map[string]bool   // the objects that the objects page must describe
}

// renderPages returns the text of every page by file name.
func renderPages(s *spec) (map[string]string, error) {
	byTag, err := s.operationsByTag()
	if err != nil {
		return nil, err
	}
	r := &renderer{spec: s, linkReplacer: newLinkReplacer(s.operations(s.Paths)), linkedObjects: make(map[string]bool)}
	pages := make(map[string]string)
	for _, t := range s.Tags {
		if len(byTag[t.Name]) > 0 {
			pages[resourcePageName(t.Name)] = r.resourcePage(t, byTag[t.Name])
		}
	}
	pages[webhooksPage] = r.webhooksPage()
	pages[indexPage] = r.indexPage(byTag)
	pages[objectsPage] = r.objectsPage() // last, because the other pages determine its contents
	return pages, nil
}

// operationsByTag groups the operations by resource. It returns an error for an operation that
// the reference could not show completely.
func (s *spec) operationsByTag() (map[string][]operation, error) {
	byTag := make(map[string][]operation)
	for _, op := range s.operations(s.Paths) {
		declared := len(op.Tags) == 1 && slices.ContainsFunc(s.Tags, func(t tag) bool { return t.Name == op.Tags[0] })
		if !declared {
			return nil, fmt.Errorf("%s has the tags %q: give it exactly one tag from the top-level list", op.heading(), op.Tags)
		}
		if op.Example == nil {
			return nil, fmt.Errorf("%s has no example request: add x-example to the operation", op.heading())
		}
		byTag[op.Tags[0]] = append(byTag[op.Tags[0]], op)
	}
	return byTag, nil
}

func resourcePageName(tagName string) string { return manual.Anchor(tagName) + ".md" }

func (op operation) link() string {
	return fmt.Sprintf("[`%s`](%s#%s)", op.heading(), resourcePageName(op.Tags[0]), manual.Anchor(op.heading()))
}

// newLinkReplacer returns a replacer that turns mentions of operations, and of pages of the manual, into links.
func newLinkReplacer(operations []operation) *strings.Replacer {
	pairs := []string{
		"`docs/operations/upgrades.md`", "[Upgrades](../operations/upgrades.md)",
		"`docs/operations/deployment.md`", "[Deployment](../operations/deployment.md#keep-requests-away-from-the-leader)",
	}
	for _, op := range operations {
		pairs = append(pairs, "`"+op.heading()+"`", op.link())
	}
	return strings.NewReplacer(pairs...)
}

// resourcePage describes the operations of a tag. Sections in the tag's description follow the list of operations.
func (r *renderer) resourcePage(t tag, operations []operation) string {
	p := newPage(t.Name)
	introduction, sections, hasSections := strings.Cut(r.linkReplacer.Replace(t.Description), "\n\n## ")
	p.add(introduction)
	var links []string
	for _, guide := range t.GuidePathsByTitle {
		links = append(links, fmt.Sprintf("[%s](../%s)", guide.name, guide.value))
	}
	links = append(links, "[Common request headers]("+indexPage+"#common-request-headers)")
	p.addf("See also: %s.", strings.Join(links, ", "))
	if len(operations) > 1 {
		addOperationList(p, operations)
	}
	if hasSections {
		p.add("## " + sections)
	}
	for _, op := range operations {
		r.addOperation(p, op)
	}
	return p.String()
}

func addOperationList(p *page, operations []operation) {
	var rows [][]string
	for _, op := range operations {
		rows = append(rows, []string{op.link(), op.Summary, op.describePorts()})
	}
	p.addTable([]string{"Operation", "Purpose", "Port"}, rows)
}

func (r *renderer) webhooksPage() string {
	p := newPage("Webhooks")
	p.add("`stockade events` sends these requests to your server. " +
		"[Webhooks and files](../selling/webhooks.md) explains how to set it up and how to resend failed events.")
	for _, op := range r.operations(r.Webhooks) {
		p.addf("## %s to your webhook URL", op.method)
		p.addf("**%s**", op.Summary)
		p.add(r.linkReplacer.Replace(op.Description))
		r.addParameters(p, op)
		p.add("### Request body")
		p.addf("The body is one %s. %s", r.typeName(op.RequestBody.Content[0].value.Schema), op.RequestBody.Description)
		if media, body := firstExample(op.RequestBody.Content); body != nil && op.Example != nil {
			p.add("### Example")
			p.add(op.Example.Note)
			requestLine := op.method + " " + op.Example.Target + " HTTP/1.1"
			p.addCode("http", requestLine+formatHeaders(op.Example.Headers)+"\n\n"+formatBody(media, body))
		}
		p.add("### Your response")
		var items []string
		for _, res := range op.Responses {
			items = append(items, listItem(statusLine(res.name), res.value.Description))
		}
		p.add(strings.Join(items, "\n"))
	}
	return p.String()
}

func (r *renderer) indexPage(byTag map[string][]operation) string {
	p := newPage("API reference")
	p.add("This reference describes every HTTP operation. If you are new to the API, start with " +
		"[API conventions and retries](../api.md).")
	p.add("It is generated from the OpenAPI 3.1 document [openapi.json](../../router/httpapi/openapi.json). " +
		"The admin port serves that document at `/openapi.json`. " +
		"To read this reference in the web console, open `/#/docs/reference/README` on the admin port.")
	p.add("## About the examples")
	p.add("Each example shows a real request and response, recorded with `stockade dev`. " +
		"The examples are illustrations, and you cannot run them in sequence. " +
		"Many assume some state that is not shown, such as an existing reservation or an earlier restock.")
	p.add("To try an example, use curl 7.82 or later, and replace the IDs and times with your own. " +
		"`stockade dev` needs no API token until you create one. " +
		"If [authentication](../operations/security.md) is on, add `-H 'Authorization: Bearer TOKEN'`.")
	p.add("The following command creates the SKUs that most examples use. " +
		"To try `PUT /v1/skus/mug`, which creates `mug`, leave out that row.")
	p.addCode("sh", createExampleSKUsCommand)
	for _, t := range r.Tags {
		if len(byTag[t.Name]) > 0 {
			p.addf("## %s", t.Name)
			addOperationList(p, byTag[t.Name])
		}
	}
	p.add("## Webhooks and objects")
	p.addf("- [Webhooks](%s) describes the requests that Stockade sends to your server.\n"+
		"- [Objects](%s) lists the fields of every response object and nested object.", webhooksPage, objectsPage)
	r.addCommonSections(p)
	return p.String()
}

// addCommonSections describes the headers and errors that the sections of the operations omit.
func (r *renderer) addCommonSections(p *page) {
	p.add("## Common request headers")
	p.add("The following headers apply to all operations, so they are described only once. " +
		"If an operation has its own rules for a header, its parameter table lists that header again.")
	var parameters []parameter
	for _, name := range commonParameters {
		parameters = append(parameters, r.Components.Parameters[name])
	}
	r.addParameterTable(p, parameters)

	p.add("## Response headers")
	var rows [][]string
	for _, header := range r.Components.Headers {
		rows = append(rows, []string{"`" + header.name + "`", header.value.Description})
	}
	p.addTable([]string{"Name", "Description"}, rows)

	p.add("## Common errors")
	p.addf("Every error response is a %s. The following errors are not specific to an operation. "+
		"The errors about API tokens do not apply to operations that need no token.", r.objectLink("Problem"))
	r.addErrorTable(p, r.commonErrors())
}

// statusLine returns a status with its reason phrase, such as "404 Not Found".
func statusLine(status string) string {
	code, err := strconv.Atoi(status)
	switch {
	case status == "default":
		return "Any other status"
	case err != nil:
		return status // a range, such as 2XX
	}
	return status + " " + http.StatusText(code)
}

// listItem returns a Markdown list item with a bold label.
func listItem(label, text string) string { return "- **" + label + ":** " + text }
