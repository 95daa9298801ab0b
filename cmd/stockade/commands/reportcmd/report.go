package reportcmd

import (
	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/settings"
	"stockade/router/httpapi/xlsx"
)

// NewCommand returns the "stockade report" command with its subcommands.
func NewCommand() *cobra.Command {
	group := &cobra.Command{
		Use:     "report",
		Short:   "Export sales or the audit log as an Excel workbook",
		GroupID: "use",
		Long: `Export the sales report or the audit log as an Excel workbook. To export SKUs,
run "stockade sku export".`,
		Example: `  stockade report sales sales.xlsx --since 7d --time-zone Europe/Berlin
  stockade report audit-log changes.xlsx --sku sneaker`,
	}
	group.AddCommand(newSalesReportCommand(), newAuditLogReportCommand())
	return group
}

func newSalesReportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sales FILE",
		Short: "Export the sales of a period",
		Long: `Export the sales of a period, with one row for each SKU that had requests, sales,
releases or returns. The name of FILE must end in .xlsx.

If the history of the period is incomplete, the command prints a warning, which is
also the last row of the workbook. During a large sale, the export slows down so
that it does not delay buyers.`,
	}
	sku := cmd.Flags().String("sku", "", "export the sales history of this `SKU` instead, without the intervals that have only stock movements")
	return withReportFlags(cmd, "24h", func(query map[string]string) admin.Request {
		if *sku != "" {
			return admin.Request{Path: cli.SKUPath(*sku, "/history"), Query: query}
		}
		return admin.Request{Path: "/v1/sales", Query: query}
	})
}

func newAuditLogReportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit-log FILE",
		Short: "Export the audit log",
		Long:  "Export the audit log, newest entry first. The name of FILE must end in .xlsx.",
	}
	cli.UseWallClock(cmd)
	sku := cmd.Flags().String("sku", "", "export only the changes to this `SKU`")
	return withReportFlags(cmd, "60d", func(query map[string]string) admin.Request {
		query["sku"] = *sku
		return admin.Request{Path: "/v1/diary", Query: query}
	})
}

// withReportFlags adds the flags for a report's period and time zone. When the command runs, it passes their query
// parameters to newRequest, and saves the response as a workbook.
func withReportFlags(cmd *cobra.Command, defaultSince string, newRequest func(map[string]string) admin.Request) *cobra.Command {
	settings.AddFlags(cmd, settings.ForClientCommands)
	period := cli.AddPeriodFlags(cmd, defaultSince)
	zone := cli.AddTimeZoneFlag(cmd)
	cmd.Args = cobra.ExactArgs(1)
	cmd.ValidArgsFunction = cli.CompleteFiles
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !cli.IsWorkbookName(args[0]) {
			return cli.UsageErrorf(cmd, "cannot export to %s: use a file name that ends in .xlsx", args[0])
		}
		query, err := period()
		if err != nil {
			return err
		}
		query["time_zone"] = *zone
		return cli.Download(cmd, newRequest(query), xlsx.MediaType, args[0], cli.CheckWorkbookEnd)
	}
	return cmd
}
