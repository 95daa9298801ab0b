package httpapi

import (
	"cmp"
	"encoding/csv"
	"net/http"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/httpapi/imports"
)

const csvType = "text/csv"

// exportPage is how many SKUs are read before they are written.
const exportPage = 1000

// exportSKUs is GET /v1/skus for who wants a table: all SKUs that begin with prefix. When it fails in the middle the
// connection breaks.
func exportSKUs(c *call, prefix string) error {
	c.ctx = c.r.Context() // it takes as long as it needs
	table := csv.NewWriter(patientWriter{c, http.NewResponseController(c.w), csvType + "; charset=utf-8", "skus.csv"})
	err := table.Write(imports.Headings())
	for cursor, more := "", true; more && err == nil; more = cursor != "" {
		var rows []allocator.SKUSummary
		if rows, cursor, err = c.Router.SKUs(c.ctx, prefix, cursor, exportPage); err != nil {
			break
		}
		names := make([]allocator.SKU, len(rows))
		for i := range rows {
			names[i] = rows[i].SKU
		}
		err = c.Router.Look(c.ctx, names, func(s *router.Stock) {
			sku := s.SKU()
			_ = table.Write(imports.Cells(&sku)) // the table keeps the error
		})
		err = cmp.Or(err, table.Error())
	}
	if err == nil {
		table.Flush()
		err = table.Error()
	}
	if err != nil && c.status != 0 {
		c.Log.Warn("an export was cut off", "request_id", c.id, "error", err)
		panic(http.ErrAbortHandler)
	}
	return err
}
