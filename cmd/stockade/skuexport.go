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
	cmd := withAPI(&cobra.Command{
		Use:   "export [FILE]",
		Short: "Save all SKUs as a table for spreadsheets",
		Long: `Save all SKUs as comma-separated values, to FILE or standard output: their units and
their policies. "stockade sku import" reads the table again, also when a spreadsheet
has changed it. For programs there is "stockade sku list --json".`,
		Args: cobra.MaximumNArgs(1),
	})
	selection := selectionFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && strings.HasPrefix(strings.ToLower(filepath.Ext(args[0])), ".xls") {
			return usagef(cmd, "an export is comma-separated text, which spreadsheets open: name the file .csv")
		}
		client, err := clientFor(cmd)
		if err != nil {
			return err
		}
		answer, err := client.Stream(cmd.Context(), admin.Request{
			Method: http.MethodGet, Path: "/v1/skus", Query: selection(), Header: map[string]string{"Accept": "text/csv"},
		})
		if err != nil {
			return translate(cmd, "", err)
		}
		defer func() { _ = answer.Close() }()
		if len(args) > 0 && args[0] != "-" {
			return saveFile(args[0], answer, nil)
		}
		_, err = io.Copy(cmd.OutOrStdout(), answer)
		return err
	}
	return cmd
}
