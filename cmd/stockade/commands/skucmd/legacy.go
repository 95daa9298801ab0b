package skucmd

import (
	"net/http"
	"slices"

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
