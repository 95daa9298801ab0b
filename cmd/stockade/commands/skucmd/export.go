package skucmd

import (
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/httpapi/xlsx"
)

func newSKUExportCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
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
	zone := cli.AddTimeZoneFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		file := "-"
		if len(args) > 0 {
			file = args[0]
		}
		if !cli.IsWorkbookName(file) && strings.HasPrefix(strings.ToLower(filepath.Ext(file)), ".xls") {
			return cli.UsageErrorf(cmd, "cannot export to this kind of workbook: use a file name that ends in .xlsx or .csv")
		}
		query := selection()
		query["time_zone"] = *zone
		request := admin.Request{Path: "/v1/skus", Query: query}
		if cli.IsWorkbookName(file) {
			return cli.Download(cmd, request, xlsx.MediaType, file, cli.CheckWorkbookEnd)
		}
		checkEnd, err := newCSVExportCheck(cmd, selection())
		if err != nil {
			return err
		}
		return cli.Download(cmd, request, "text/csv", file, checkEnd)
	}
	return cmd
}
