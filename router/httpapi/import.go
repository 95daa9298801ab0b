package httpapi

import (
	"errors"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"stockade/router/api"
	"stockade/router/httpapi/imports"
	"stockade/router/httpapi/problems"
	"stockade/router/stockfile"
)

var importParameters = slices.Concat([]string{"plan"}, imports.Parameters, stockfile.Parameters)

// importSKUs is POST /v1/skus/import: it does what a file says of each SKU, and answers with a line for each, or with a
// summary. What is wrong with one row does not keep the others.
func importSKUs(c *call) error {
	im, err := newImport(c)
	if err != nil {
		return err
	}
	if c.token != nil {
		c.token.Charge(len(im.File.Rows) - 1)
	}
	dry := c.yes("dry_run")
	if err := im.Prepare(c.ctx, dry); err != nil {
		return err
	}
	results := im.Results()
	plan := im.Plan(results)
	if wanted := c.query.Get("plan"); wanted != "" && wanted != plan {
		return imports.Outdated(wanted, plan)
	}
	if !dry {
		im.Do(c.ctx)
		results = im.Results()
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(backupPause)) // the time for an answer may be over
	summary := im.Summary(results)
	if summary.DryRun, summary.Plan = dry, plan; !dry {
		c.seen.detail = logged(im, summary, results)
	}
	if strings.Contains(c.r.Header.Get("Accept"), jsonType) {
		return c.answer(summary, nil)
	}
	c.out = c.out[:0]
	for i := range results {
		c.out = append(appendDocument(c.out, &results[i]), '\n')
	}
	c.write(http.StatusOK, linesType)
	return nil
}

// newImport reads the file, and what shall be done with it.
func newImport(c *call) (*imports.Import, error) {
	im, wrong := imports.New(c.query.Get)
	im.Router, im.Plain, c.errs = c.Router, c.doc.Plain, append(c.errs, wrong...)
	c.r.Body = struct {
		io.Reader
		io.Closer
	}{patientReader{c.r.Body, http.NewResponseController(c.w)}, c.r.Body}
	value, _ := c.header(headerContentType)
	kind, params, _ := mime.ParseMediaType(value) // the file tells what it is
	if strings.HasPrefix(kind, "multipart/") {
		c.badHeader(headerContentType, "must not be a multipart form: send the file as the request body (with curl, use --data-binary @FILE)")
	}
	if !c.readBody() || c.faults() != nil {
		return nil, c.faults()
	}
	err := im.Read(c.body, c.query.Get, stockfile.Options{Charset: params["charset"], Language: c.r.Header.Get("Accept-Language"), Exists: func(sku string) bool {
		_, err := c.Router.AtAnchor(c.ctx, sku)
		return err == nil
	}})
	if err == nil {
		return im, nil
	}
	detail := err.Error()
	if errors.Is(err, stockfile.ErrOneLine) && kind == "application/x-www-form-urlencoded" {
		detail += ". If you used curl -d, which strips line breaks, use --data-binary @FILE instead"
	}
	c.badBody(detail)
	return nil, &problems.Unread{Cause: c.faults(), Reading: &im.File.Reading}
}

// importLog is what the log and the diary say of an import.
type importLog struct {
	Created  int    `json:"created"`
	Changed  int    `json:"changed,omitzero"`
	Refused  int    `json:"refused"`
	Delivery string `json:"delivery,omitempty"`
	changedSKUs
}

func logged(im *imports.Import, s *api.ImportSummary, results []api.ImportResult) *importLog {
	l := &importLog{Created: s.Created, Changed: s.Changed, Refused: s.Refused, Delivery: im.Delivery}
	for i := range results {
		if o := results[i].Outcome; o == api.ImportCreated || o == api.ImportChanged {
			l.add(results[i].SKU)
		}
	}
	return l
}
