package main

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
)

func newSKUExportCommand() *cobra.Command {
	cmd := withAPIFlags(&cobra.Command{
		Use:   "export [FILE]",
		Short: "Export SKUs as a CSV file",
		Long: `Export SKUs with their stock levels and policies as CSV, to FILE or to standard
output. By default, the command exports all SKUs.

You can edit the file in a spreadsheet and load it with "stockade sku import". For
scripts, use "stockade sku list --json" instead.`,
		Args: cobra.MaximumNArgs(1),
	})
	selection := addSKUSelectionFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && strings.HasPrefix(strings.ToLower(filepath.Ext(args[0])), ".xls") {
			return usageErrorf(cmd, "cannot export an Excel workbook: use a file name that ends in .csv, which spreadsheets can open")
		}
		client, err := newAdminClient(cmd)
		if err != nil {
			return err
		}
		response, err := client.Stream(cmd.Context(), admin.Request{
			Method: http.MethodGet, Path: "/v1/skus", Query: selection(), Header: map[string]string{"Accept": "text/csv"},
		})
		if err != nil {
			return translateError(cmd, "", err)
		}
		defer func() { _ = response.Close() }()
		if len(args) > 0 && args[0] != "-" {
			return saveFileAtomically(args[0], response, nil)
		}
		_, err = io.Copy(cmd.OutOrStdout(), response)
		return err
	}
	return cmd
}
