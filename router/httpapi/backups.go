package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"stockade/router/api"
)

// backupMediaType is the media type of a backup.
const backupMediaType = "application/octet-stream"

// streamIdleTimeout is how long a client may take nothing of a backup, or send nothing. In all it may take
// as long as it needs.
const streamIdleTimeout = time.Minute

// Backups are what a node does for its whole cluster. Errors are those of package router, and a Problem.
type Backups interface {
	Backup(ctx context.Context, w io.Writer) error
	Restore(ctx context.Context, r io.Reader) (api.Restored, error)
}

// createBackup is GET /v1/cluster/backup. When it fails in the middle the connection breaks.
func createBackup(c *call) error {
	if err := c.validationError(); err != nil {
		return err
	}
	if err := c.Router.Majorities(c.ctx); err != nil {
		return err
	}
	err := c.Backups.Backup(c.ctx, downloadWriter{c, http.NewResponseController(c.w), backupMediaType, "stockade.backup"})
	if err != nil && c.status != 0 {
		c.Log.Warn("backup aborted", "request_id", c.requestID(), "error", err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// restoreBackup is POST /v1/cluster/restore. A backup brings the secret that purchase tokens are signed with.
func restoreBackup(c *call) error {
	if err := c.requireTLSIfAvailable(); err != nil {
		return err
	}
	if err := c.validationError(); err != nil {
		return err
	}
	connection := http.NewResponseController(c.w)
	restored, err := c.Backups.Restore(c.ctx, uploadReader{c.r.Body, connection})
	if err == nil {
		c.record.auditDetail = &restored
	}
	_ = connection.SetWriteDeadline(time.Now().Add(streamIdleTimeout)) // the time for an answer may be over
	return c.writeJSONOrFail(&restored, err)
}

// downloadWriter is the body of an answer that may take long, a file to keep. It begins with the first bytes.
type downloadWriter struct {
	c          *call
	connection *http.ResponseController
	mediaType  string
	fileName   string
}

// Write implements io.Writer.
func (w downloadWriter) Write(p []byte) (int, error) {
	if w.c.status == 0 {
		w.c.status = http.StatusOK
		h := w.c.headerWithDefaults()
		h[headerContentType] = []string{w.mediaType}
		h["Content-Disposition"] = []string{`attachment; filename="` + w.fileName + `"`}
		w.c.w.WriteHeader(http.StatusOK)
	}
	if err := w.connection.SetWriteDeadline(time.Now().Add(streamIdleTimeout)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return 0, err
	}
	return w.c.w.Write(p)
}

// uploadReader is the body of a request that may take long.
type uploadReader struct {
	io.Reader
	connection *http.ResponseController
}

// Read implements io.Reader.
func (r uploadReader) Read(p []byte) (int, error) {
	if err := r.connection.SetReadDeadline(time.Now().Add(streamIdleTimeout)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return 0, err
	}
	return r.Reader.Read(p)
}
