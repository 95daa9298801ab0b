package main

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/history"
)

// This file downloads exports. Behind an HTTP/1.0 proxy, a truncated response can end like a complete one, so each kind
// of export has a check of its content.

// exportCheck reads an export to its end, and returns an error if the export is incomplete.
type exportCheck func(content io.Reader) error

// download gets a resource in the given media type, and saves it to a file if it passes the check. The file name "-"
// means standard output.
func download(cmd *cobra.Command, r admin.Request, mediaType, file string, check exportCheck) error {
	client, err := newAdminClient(cmd)
	if err != nil {
		return err
	}
	receivedType := ""
	r.Method = http.MethodGet
	r.Header = map[string]string{"Accept": mediaType}
	r.OnSuccess = func(h http.Header) {
		receivedType = h.Get("Content-Type")
		if warning := h.Get(history.WarningHeader); warning != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", warning)
		}
	}
	response, err := client.Stream(cmd.Context(), r)
	if err != nil {
		return translateError(cmd, "", err)
	}
	defer func() { _ = response.Close() }()
	if !strings.HasPrefix(receivedType, mediaType) {
		return fmt.Errorf("cannot export in this format, because the node responded with %q: upgrade the node", receivedType)
	}
	content, passed := io.Pipe()
	defer func() { _ = content.Close() }()
	go func() { // It ends with the response, or when the deferred calls close the response and the pipe.
		err := check(io.TeeReader(response, passed))
		if err != nil {
			err = fmt.Errorf("the export is incomplete (%w): run the command again", err)
		}
		_ = passed.CloseWithError(err)
	}()
	if file != "-" {
		return saveFileAtomically(file, content, nil)
	}
	_, err = io.Copy(cmd.OutOrStdout(), content)
	return err
}

// A workbook is a ZIP archive without a comment, so it ends with a record that has this size and signature.
const (
	zipEndRecordBytes     = 22
	zipEndRecordSignature = "PK\x05\x06"
)

// checkWorkbookEnd is the exportCheck of a workbook.
func checkWorkbookEnd(content io.Reader) error {
	var tail tailWriter
	if _, err := io.Copy(&tail, content); err != nil {
		return err
	}
	if len(tail) < zipEndRecordBytes || !bytes.HasPrefix(tail, []byte(zipEndRecordSignature)) {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// tailWriter keeps the last zipEndRecordBytes bytes that were written to it.
type tailWriter []byte

// Write implements io.Writer.
func (w *tailWriter) Write(p []byte) (int, error) {
	*w = append(*w, p...)
	*w = slices.Delete(*w, 0, max(0, len(*w)-zipEndRecordBytes))
	return len(p), nil
}

// newCSVExportCheck returns the exportCheck for the selected SKUs as CSV. It must be called before the export starts.
//
// CSV has no end mark, so the check compares the rows with the number of selected SKUs. A complete export has fewer rows
// if SKUs leave the selection in the meantime. The check therefore fails only if a SKU also follows the last row.
func newCSVExportCheck(cmd *cobra.Command, selection map[string]string) (exportCheck, error) {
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
	var tail tailWriter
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

// countSelectedSKUs asks the node for the number of selected SKUs. It lists them if the node cannot count them, as
// before format 5.
func countSelectedSKUs(cmd *cobra.Command, selection map[string]string) (count int, err error) {
	query := maps.Clone(selection)
	query["with"] = "total"
	query["limit"] = "1"
	page, err := fetchJSON[api.SKUPage](cmd, admin.Request{Method: http.MethodGet, Path: "/v1/skus", Query: query})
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
	query["limit"] = strconv.Itoa(listPageSize)
	return fetchAllPages(cmd, "/v1/skus", query, func(page *api.SKUPage) (*string, error) {
		for i := range page.Data {
			if err := visit(page.Data[i].SKU); err != nil {
				return nil, err
			}
		}
		return page.NextCursor, nil
	})
}
