package main

import (
	"net/http"
	"slices"

	"stockade/cmd/stockade/admin"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/stockfile"
)

// dropUnsupportedExportTimes removes the export times from the rows if the cluster does not use format 6 yet, because
// older nodes reject a row that has one. The inventory counts then rely on the booked column.
func (im *importer) dropUnsupportedExportTimes() error {
	hasExportTime := func(row *stockfile.Row) bool { return row.ExportedAt != 0 }
	if !im.RecordsInventoryCounts || !slices.ContainsFunc(im.File.Rows, hasExportTime) {
		return nil
	}
	var cluster api.Cluster
	text, err := callAPI(im.cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"})
	if err == nil {
		err = decodeResponse(text, &cluster)
	}
	if err != nil || cluster.Format >= int(format.Version6) {
		return err
	}
	for _, row := range im.File.Rows {
		row.ExportedAt = 0
	}
	return nil
}
