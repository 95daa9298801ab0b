package main

import (
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/httpapi/xlsx"
)

func newSKUExportCommand() *cobra.Command {
	cmd := withAPIFlags(&cobra.Command{
		Use:   "export [FILE]",
		Short: "Export SKUs as an Excel workbook or a CSV file",
		Long: `Export SKUs with their stock levels and policies, to FILE or to standard output.
By default, the command exports all SKUs.

If the name of FILE ends in .xlsx, the command writes an Excel workbook. Use this
format for spreadsheets, because it keeps SKUs such as 000417 unchanged. Otherwise,
the command writes CSV.

You can edit the file and load it with "stockade sku import". For scripts, use
"stockade sku list --json" instead.`,
		Example: `  stockade sku export skus.xlsx --time-zone Europe/Berlin
  stockade sku export --prefix tee- > tees.csv`,
		Args: cobra.MaximumNArgs(1),
	})
	selection := addSKUSelectionFlags(cmd)
	zone := addTimeZoneFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		file := "-"
		if len(args) > 0 {
			file = args[0]
		}
		if !isWorkbookName(file) && strings.HasPrefix(strings.ToLower(filepath.Ext(file)), ".xls") {
			return usageErrorf(cmd, "cannot export to this kind of workbook: use a file name that ends in .xlsx or .csv")
		}
		query := selection()
		query["time_zone"] = *zone
		request := admin.Request{Path: "/v1/skus", Query: query}
		if isWorkbookName(file) {
			return download(cmd, request, xlsx.MediaType, file, checkWorkbookEnd)
		}
		checkEnd, err := newCSVExportCheck(cmd, selection())
		if err != nil {
			return err
		}
		return download(cmd, request, "text/csv", file, checkEnd)
	}
	return cmd
}

func addTimeZoneFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("time-zone", "", "time `ZONE` of the times in the file, such as Europe/Berlin (default: UTC)")
}

func isWorkbookName(file string) bool { return strings.EqualFold(filepath.Ext(file), ".xlsx") }
