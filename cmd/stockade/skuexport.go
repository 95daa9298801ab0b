package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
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
		mediaType := "text/csv"
		if isWorkbookName(file) {
			mediaType = xlsx.MediaType
		} else if strings.HasPrefix(strings.ToLower(filepath.Ext(file)), ".xls") {
			return usageErrorf(cmd, "cannot export to this kind of workbook: use a file name that ends in .xlsx or .csv")
		}
		query := selection()
		query["time_zone"] = *zone
		return download(cmd, admin.Request{Path: "/v1/skus", Query: query}, mediaType, file)
	}
	return cmd
}

func addTimeZoneFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("time-zone", "", "time `ZONE` of the times in the file, such as Europe/Berlin (default: UTC)")
}

func isWorkbookName(file string) bool { return strings.EqualFold(filepath.Ext(file), ".xlsx") }

// download gets a resource in the given media type, and saves it to a file. The file name "-" means standard output.
func download(cmd *cobra.Command, r admin.Request, mediaType, file string) error {
	client, err := newAdminClient(cmd)
	if err != nil {
		return err
	}
	receivedType := ""
	r.Method = http.MethodGet
	r.Header = map[string]string{"Accept": mediaType}
	r.OnSuccess = func(h http.Header) { receivedType = h.Get("Content-Type") }
	response, err := client.Stream(cmd.Context(), r)
	if err != nil {
		return translateError(cmd, "", err)
	}
	defer func() { _ = response.Close() }()
	if !strings.HasPrefix(receivedType, mediaType) {
		return fmt.Errorf("cannot export in this format, because the node responded with %q: upgrade the node", receivedType)
	}
	content := &exportReader{body: response}
	if file != "-" {
		return saveFileAtomically(file, content, nil)
	}
	_, err = io.Copy(cmd.OutOrStdout(), content)
	return err
}

// exportReader reads the response body of an export, and reports an error if the export is incomplete.
type exportReader struct {
	body    io.Reader
	hasData bool
}

// Read implements io.Reader.
func (r *exportReader) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	r.hasData = r.hasData || n > 0
	// Every export has headings. Behind an HTTP/1.0 proxy, a response that breaks before its first byte ends normally.
	if errors.Is(err, io.EOF) && !r.hasData {
		err = io.ErrUnexpectedEOF
	}
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("the export is incomplete, because the response ended early (%w): run the command again", err)
	}
	return n, err
}
