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

// exportSKUs handles GET /v1/skus for clients that accept CSV, and streams all selected SKUs. If the export fails
// after the response has begun, exportSKUs aborts the connection, so that the client notices that the file is
// incomplete.
func exportSKUs(c *call, s router.SKUSelection) error {
	c.ctx = c.r.Context()                                  // An export has no timeout.
	zone, _ := time.LoadLocation(c.query.Get("time_zone")) // The parameter was validated. The default is UTC.
	table := csv.NewWriter(downloadWriter{c, http.NewResponseController(c.w), csvType + "; charset=utf-8", "skus.csv"})
	// Older formats may not record the times of stock movements, and a shard rejects a timed count from before it
	// did.
	withExportTime := c.Router.ClusterConfig().Format >= format.Version6
	err := table.Write(imports.ExportHeadings())
	err = cmp.Or(err, c.Router.ForEachSKUPage(c.ctx, s, func(rows []allocator.SKUSummary) error {
		return cmp.Or(c.Router.ForEachStock(c.ctx, router.SKUNames(rows), func(s *router.Stock) {
			var exportedAt api.Time
			if withExportTime {
				exportedAt = api.TimeOf(s.AsOf)
			}
			_ = table.Write(imports.ExportRow(new(s.Document()), exportedAt, zone)) // table.Error reports a failure.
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
