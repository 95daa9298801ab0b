package skucmd

import (
	"bytes"
	"net/http"
	"slices"
	"strings"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/stockfile"
)

// dropUnsupportedFields removes the export times, the marks of untracked items and "tracked": true from the rows if the
// cluster does not use format 6 yet, because older nodes reject a row that has one of them. The inventory counts then
// rely on the booked column.
func (im *importer) dropUnsupportedFields() error {
	hasNewField := func(row *stockfile.Row) bool {
		return (im.RecordsInventoryCounts && row.ExportedAt != 0) || row.Untracked || row.SetsTracked(true)
	}
	if !slices.ContainsFunc(im.File.Rows, hasNewField) {
		return nil
	}
	cluster, err := cli.FetchJSON[api.Cluster](im.cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"})
	if err != nil || cluster.Format >= int(format.UntrackedSKUs) {
		return err
	}
	im.File.KeepAllTracked()
	for _, row := range im.File.Rows {
		row.ExportedAt = 0
		if row.SetsTracked(true) {
			delete(row.Policy, "tracked")
		}
	}
	return nil
}

// hasRestockTimes reports whether a file has the column happened_at. An older node would ignore that column and add the
// units twice, and the cluster's format does not show whether there is such a node. Every release rejects an unknown
// field in a batch.
func (im *importer) hasRestockTimes(content []byte) bool {
	if im.RestockReference == "" {
		return false
	}
	_ = im.Read(bytes.NewReader(content), im.flagValueForParameter, stockfile.Options{Language: userLanguage()}) // The import reports errors.
	return im.hasRestockTimeColumn()
}

// hasRestockTimeColumn is hasRestockTimes for the file that has been read.
func (im *importer) hasRestockTimeColumn() bool {
	return slices.ContainsFunc(im.File.Reading.Columns, func(c api.ImportColumn) bool { return c.Field == "happened_at" })
}

// explainUnknownRestockTime replaces an older node's advice to remove the field happened_at, which would oversell.
func explainUnknownRestockTime(result *api.ImportResult) {
	if result.Problem == nil {
		return
	}
	for i := range result.Problem.Errors {
		e := &result.Problem.Errors[i]
		if e.Pointer != nil && *e.Pointer == "/happened_at" && strings.Contains(e.Detail, "not a known field") {
			e.Detail = "is not supported by the node's release: upgrade all nodes and routers, or use stockade sku restock --happened-at"
		}
	}
}
