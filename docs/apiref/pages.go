package main

import (
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"stockade/docs"
)

const (
	indexPage    = "README.md"
	objectsPage  = "objects.md"
	webhooksPage = "webhooks.md"

	generatedNotice = `<!-- Generated from router/httpapi/openapi.json by "go generate ./docs". Do not edit. -->`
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
	row := "|"
	for _, cell := range cells {
		oneLine := strings.Join(strings.Fields(cell), " ")
		row += " " + strings.ReplaceAll(oneLine, "|", `\|`) + " |"
	}
	return row
}

func (p *page) String() string { return strings.Join(p.blocks, "\n\n") + "\n" }

// renderer writes the pages of one document.
type renderer struct {
	*spec

	// These collect what the resource pages link to, so that the shared pages can describe it.
	linkedObjects map[string]bool
	commonErrors  map[string]response // by status
}

// renderPages returns the text of every page by file name.
func renderPages(s *spec) (map[string]string, error) {
	r := &renderer{spec: s, linkedObjects: make(map[string]bool), commonErrors: make(map[string]response)}
	byTag, err := s.operationsByTag()
	if err != nil {
		return nil, err
	}
	pages := make(map[string]string)
	for _, t := range s.Tags {
		if len(byTag[t.Name]) > 0 {
			pages[resourcePageName(t)] = r.resourcePage(t, byTag[t.Name])
		}
	}
	pages[webhooksPage] = r.webhooksPage()
	pages[indexPage] = r.indexPage(byTag)
	pages[objectsPage] = r.objectsPage()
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

func resourcePageName(t tag) string { return docs.Anchor(t.Name) + ".md" }

func (r *renderer) resourcePage(t tag, operations []operation) string {
	p := newPage(t.Name)
	p.add(t.Description)
	p.addf("This page is part of the [API reference](%s).", indexPage)
	addOperationList(p, "", operations)
	for _, op := range operations {
		r.addOperation(p, op)
	}
	return p.String()
}

// addOperationList appends a table of links to operations that are described on the named page.
func addOperationList(p *page, pageName string, operations []operation) {
	var rows [][]string
	for _, op := range operations {
		link := fmt.Sprintf("[`%s`](%s#%s)", op.heading(), pageName, docs.Anchor(op.heading()))
		rows = append(rows, []string{link, op.Summary, op.ports()})
	}
	p.addTable([]string{"Operation", "Purpose", "Port"}, rows)
}

func (r *renderer) webhooksPage() string {
	p := newPage("Webhooks")
	p.add("`stockade events` sends these requests to your server. See [Events](../events.md#webhooks) for the setup.")
	for _, op := range r.operations(r.Webhooks) {
		p.addf("## %s to your webhook URL", op.method)
		p.addf("**%s**", op.Summary)
		p.add(op.Description)
		r.addParameters(p, op)
		r.addRequestBody(p, op.RequestBody)
		if _, example := firstExample(op.RequestBody.Content); example != nil {
			p.add("### Example body")
			p.addCode("json", formatJSON(example))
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
		"[API conventions](../api.md) and [Idempotency and retries](../idempotency.md).")
	p.add("It is generated from the OpenAPI 3.1 document [openapi.json](../../router/httpapi/openapi.json). " +
		"The admin port serves that document at `/openapi.json`, and this reference at `/#/docs/reference/README`.")
	p.add("The examples use the addresses of `stockade dev`, which needs no token. " +
		"They need curl 7.82 or later. Replace the IDs, names and times with your own.")
	for _, t := range r.Tags {
		if len(byTag[t.Name]) > 0 {
			p.addf("## %s", t.Name)
			addOperationList(p, resourcePageName(t), byTag[t.Name])
		}
	}
	p.add("## Webhooks and objects")
	p.addf("- [Webhooks](%s) describes the requests that Stockade sends to your server.\n"+
		"- [Objects](%s) lists the fields of every response object and nested object.", webhooksPage, objectsPage)
	p.add("## Common errors")
	p.addf("Every error response is a %s. [Error codes](../errors.md) explains each `code`.", r.objectLink("Problem"))
	var items []string
	for _, status := range slices.Sorted(maps.Keys(r.commonErrors)) {
		shared := r.Components.Responses[path.Base(r.commonErrors[status].Ref)]
		items = append(items, listItem(statusLine(status), shared.Description))
	}
	p.add(strings.Join(items, "\n"))
	return p.String()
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

// listItem returns a Markdown list item with a bold label. The text may have several blocks.
func listItem(label, text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if i > 0 && line != "" {
			lines[i] = "  " + line
		}
	}
	separator := " "
	if strings.HasPrefix(text, "- ") {
		separator = "\n  "
	}
	return "- **" + label + ":**" + separator + strings.Join(lines, "\n")
}
