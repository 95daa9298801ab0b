package skucmd

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
)

// newCSVExportCheck returns the ExportCheck for the selected SKUs as CSV. It must be called before the export starts.
//
// CSV has no end mark, so the check compares the rows with the number of selected SKUs. A complete export has fewer rows
// if SKUs leave the selection in the meantime. The check therefore fails only if a SKU also follows the last row.
func newCSVExportCheck(cmd *cobra.Command, selection map[string]string) (cli.ExportCheck, error) {
	selected, err := countSelectedSKUs(cmd, selection)
	if err != nil {
		return nil, err
	}
	return func(content io.Reader) error {
		rows, lastSKU, err := readCSVExport(content)
		if err != nil || rows >= selected {
			return err
		}
		return forEachSelectedSKU(cmd, selection, func(sku string) error {
			if sku > lastSKU {
				return fmt.Errorf("the response ended before the SKU %s", sku)
			}
			return nil
		})
	}, nil
}

// readCSVExport returns the number of SKUs in an export, and the last of them. It fails unless the last row is complete.
func readCSVExport(content io.Reader) (rows int, lastSKU string, err error) {
	var tail cli.TailWriter
	table := csv.NewReader(io.TeeReader(content, &tail))
	for isHeading := true; ; isHeading = false {
		cells, err := table.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return 0, "", err
		}
		if !isHeading {
			rows++
			lastSKU = cells[0]
		}
	}
	if !bytes.HasSuffix(tail, []byte("\n")) {
		return 0, "", io.ErrUnexpectedEOF
	}
	if quoted, isWrapped := strings.CutPrefix(lastSKU, `="`); isWrapped { // See imports.ExportRow.
		lastSKU = strings.ReplaceAll(strings.TrimSuffix(quoted, `"`), `""`, `"`)
	}
	return rows, lastSKU, nil
}

// countSelectedSKUs asks the node for the number of selected SKUs. It lists them if that request fails, because the
// count of a large selection can time out.
func countSelectedSKUs(cmd *cobra.Command, selection map[string]string) (count int, err error) {
	query := maps.Clone(selection)
	query["with"] = "total"
	query["limit"] = "1"
	page, err := cli.FetchJSON[api.SKUPage](cmd, admin.Request{Method: http.MethodGet, Path: "/v1/skus", Query: query})
	if err == nil && page.Total != nil {
		return *page.Total, nil
	}
	err = forEachSelectedSKU(cmd, selection, func(string) error {
		count++
		return nil
	})
	return count, err
}

// forEachSelectedSKU calls visit for each selected SKU, until visit returns an error.
func forEachSelectedSKU(cmd *cobra.Command, selection map[string]string, visit func(sku string) error) error {
	query := maps.Clone(selection)
	query["limit"] = strconv.Itoa(cli.ListPageSize)
	return cli.FetchAllPages(cmd, "/v1/skus", query, func(page *api.SKUPage) (*string, error) {
		for i := range page.Data {
			if err := visit(page.Data[i].SKU); err != nil {
				return nil, err
			}
		}
		return page.NextCursor, nil
	})
}
