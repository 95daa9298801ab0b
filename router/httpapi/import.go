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
	im, err := readImportRequest(c)
	if err != nil {
		return err
	}
	if c.token != nil {
		c.token.Charge(len(im.File.Rows) - 1)
	}
	dryRun := c.boolParam("dry_run")
	if err := im.Prepare(c.ctx, dryRun); err != nil {
		return err
	}
	results := im.Results()
	plan := im.Plan(results)
	if wanted := c.query.Get("plan"); wanted != "" && wanted != plan {
		return imports.Outdated(wanted, plan)
	}
	if !dryRun {
		im.Do(c.ctx)
		results = im.Results()
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(streamIdleTimeout)) // the time for an answer may be over
	summary := im.Summary(results)
	if summary.DryRun, summary.Plan = dryRun, plan; !dryRun {
		c.record.auditDetail = newImportAuditDetail(im, summary, results)
	}
	if strings.Contains(c.r.Header.Get("Accept"), jsonType) {
		return c.writeJSONOrFail(summary, nil)
	}
	c.out = c.out[:0]
	for i := range results {
		c.out = append(appendJSON(c.out, &results[i]), '\n')
	}
	c.write(http.StatusOK, ndjsonType)
	return nil
}

// readImportRequest reads the file, and what shall be done with it.
func readImportRequest(c *call) (*imports.Import, error) {
	im, conflicts := imports.New(c.query.Get)
	im.Router, im.Plain, c.fieldErrors = c.Router, c.decoder.Plain, append(c.fieldErrors, conflicts...)
	c.r.Body = struct {
		io.Reader
		io.Closer
	}{uploadReader{c.r.Body, http.NewResponseController(c.w)}, c.r.Body}
	value, _ := c.singleHeader(headerContentType)
	mediaType, params, _ := mime.ParseMediaType(value) // the file tells what it is
	if strings.HasPrefix(mediaType, "multipart/") {
		c.addHeaderError(headerContentType, "must not be a multipart form: send the file as the request body (with curl, use --data-binary @FILE)")
	}
	if !c.readBody() || c.validationError() != nil {
		return nil, c.validationError()
	}
	err := im.Read(c.body, c.query.Get, stockfile.Options{Charset: params["charset"], Language: c.r.Header.Get("Accept-Language"), Exists: func(sku string) bool {
		_, err := c.Router.AtAnchor(c.ctx, sku)
		return err == nil
	}})
	if err == nil {
		return im, nil
	}
	detail := err.Error()
	if errors.Is(err, stockfile.ErrOneLine) && mediaType == "application/x-www-form-urlencoded" {
		detail += ". If you used curl -d, which strips line breaks, use --data-binary @FILE instead"
	}
	c.addBodyError(detail)
	return nil, &problems.Unread{Cause: c.validationError(), Reading: &im.File.Reading}
}

// importAuditDetail is what the log and the diary say of an import.
type importAuditDetail struct {
	Created  int    `json:"created"`
	Changed  int    `json:"changed,omitzero"`
	Refused  int    `json:"refused"`
	Delivery string `json:"delivery,omitempty"`
	changedSKUs
}

func newImportAuditDetail(im *imports.Import, s *api.ImportSummary, results []api.ImportResult) *importAuditDetail {
	l := &importAuditDetail{Created: s.Created, Changed: s.Changed, Refused: s.Refused, Delivery: im.Delivery}
	for i := range results {
		if o := results[i].Outcome; o == api.ImportCreated || o == api.ImportChanged {
			l.add(results[i].SKU)
		}
	}
	return l
}
