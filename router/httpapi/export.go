package httpapi

import (
	"cmp"
	"encoding/csv"
	"net/http"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/imports"
)

const csvType = "text/csv"

// exportSKUs is GET /v1/skus for who wants a table: all SKUs of a selection. When it fails in the middle the
// connection breaks.
func exportSKUs(c *call, s router.Selection) error {
	c.ctx = c.r.Context()                                  // it takes as long as it needs
	zone, _ := time.LoadLocation(c.query.Get("time_zone")) // it was checked; without one it is UTC
	table := csv.NewWriter(downloadWriter{c, http.NewResponseController(c.w), csvType + "; charset=utf-8", "skus.csv"})
	// A shard rejects counts from before it recorded the times of movements, which an older format may not do yet.
	withExportTime := c.Router.Agreed().Format >= format.Rules
	err := table.Write(imports.Headings())
	err = cmp.Or(err, c.Router.EachPage(c.ctx, s, func(rows []allocator.SKUSummary) error {
		return cmp.Or(c.Router.Look(c.ctx, router.NamesOf(rows), func(s *router.Stock) {
			var exportedAt api.Time
			if withExportTime {
				exportedAt = api.TimeOf(s.AsOf)
			}
			_ = table.Write(imports.Cells(new(s.SKU()), exportedAt, zone)) // the table keeps the error
		}), table.Error())
	}))
	if err == nil {
		table.Flush()
		err = table.Error()
	}
	if err != nil && c.status != 0 {
		c.Log.Warn("SKU export aborted", "request_id", c.requestID(), "error", err)
		panic(http.ErrAbortHandler)
	}
	return err
}
