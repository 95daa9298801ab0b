package main

import (
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/stockfile"
)

// clusterUsesFormat6 reports whether the cluster accepts the request fields that format 6 has added.
func clusterUsesFormat6(cmd *cobra.Command) (bool, error) {
	cluster, err := fetchJSON[api.Cluster](cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"})
	return cluster.Format >= int(format.Version6), err
}

// dropUnsupportedFields removes the export times and "tracked": true from the rows if the cluster does not use format 6
// yet, because older nodes reject a row that has one of them. The inventory counts then rely on the booked column.
func (im *importer) dropUnsupportedFields() error {
	hasNewField := func(row *stockfile.Row) bool {
		return (im.RecordsInventoryCounts && row.ExportedAt != 0) || row.SetsTracked(true)
	}
	if !slices.ContainsFunc(im.File.Rows, hasNewField) {
		return nil
	}
	supported, err := clusterUsesFormat6(im.cmd)
	if err != nil || supported {
		return err
	}
	for _, row := range im.File.Rows {
		row.ExportedAt = 0
		row.OmitTrackedIfTrue()
	}
	return nil
}
