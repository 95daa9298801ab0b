package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/history"
)

// This file downloads exports. Behind an HTTP/1.0 proxy, a truncated response can end like a complete one, so each kind
// of export has a check of its content.

// ExportCheck reads an export to its end, and returns an error if the export is incomplete.
type ExportCheck func(content io.Reader) error

// Download gets a resource in the given media type, and saves it to a file if it passes the check. The file name "-"
// means standard output.
func Download(cmd *cobra.Command, r admin.Request, mediaType, file string, check ExportCheck) error {
	client, err := NewAdminClient(cmd)
	if err != nil {
		return err
	}
	if file != "-" {
		if err := CheckReplaceable(file); err != nil {
			return err
		}
	}
	receivedType := ""
	r.Method = http.MethodGet
	r.Header = map[string]string{"Accept": mediaType}
	stopWaiting := ShowElapsed(cmd, "Preparing the export")
	defer stopWaiting()
	r.OnSuccess = func(h http.Header) {
		stopWaiting()
		receivedType = h.Get("Content-Type")
		if warning := h.Get(history.WarningHeader); warning != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", warning)
		}
	}
	response, err := client.StreamUntilSilent(cmd.Context(), r, admin.MaxDownloadSilence)
	if err != nil {
		return TranslateError(cmd, "", err)
	}
	defer func() { _ = response.Close() }()
	if !strings.HasPrefix(receivedType, mediaType) {
		return fmt.Errorf("cannot export, because the response has the type %q instead of %q: check --ops-url, and any proxy in front of the node",
			receivedType, mediaType)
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
		stop := ShowElapsed(cmd, "Exporting")
		defer stop()
		return SaveFileAtomically(file, content, nil)
	}
	_, err = io.Copy(cmd.OutOrStdout(), content)
	return err
}

// A workbook is a ZIP archive without a comment, so it ends with a record that has this size and signature.
const (
	zipEndRecordBytes     = 22
	zipEndRecordSignature = "PK\x05\x06"
)

// CheckWorkbookEnd is the ExportCheck of a workbook.
func CheckWorkbookEnd(content io.Reader) error {
	var tail TailWriter
	if _, err := io.Copy(&tail, content); err != nil {
		return err
	}
	if len(tail) < zipEndRecordBytes || !bytes.HasPrefix(tail, []byte(zipEndRecordSignature)) {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// TailWriter keeps the last zipEndRecordBytes bytes that were written to it.
type TailWriter []byte

// Write implements io.Writer.
func (w *TailWriter) Write(p []byte) (int, error) {
	*w = append(*w, p...)
	*w = slices.Delete(*w, 0, max(0, len(*w)-zipEndRecordBytes))
	return len(p), nil
}

// IsWorkbookName reports whether a file name has the extension of an Excel workbook.
func IsWorkbookName(file string) bool { return strings.EqualFold(filepath.Ext(file), ".xlsx") }
