package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"stockade/router/api"
)

// backupType is the media type of a backup.
const backupType = "application/octet-stream"

// backupPause is how long a client may take nothing of a backup, or send nothing. In all it may take
// as long as it needs.
const backupPause = time.Minute

// Backups are what a node does for its whole cluster. Errors are those of package router, and a Problem.
type Backups interface {
	Backup(ctx context.Context, w io.Writer) error
	Restore(ctx context.Context, r io.Reader) (api.Restored, error)
}

// backup is GET /v1/cluster/backup. When it fails in the middle the connection breaks.
func backup(c *call) error {
	if err := c.faults(); err != nil {
		return err
	}
	if err := c.Router.Majorities(c.ctx); err != nil {
		return err
	}
	err := c.Backups.Backup(c.ctx, patientWriter{c, http.NewResponseController(c.w), backupType, "stockade.backup"})
	if err != nil && c.status != 0 {
		c.Log.Warn("backup aborted", "request_id", c.requestID(), "error", err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// restore is POST /v1/cluster/restore. A backup brings the secret that purchase tokens are signed with.
func restore(c *call) error {
	if err := c.lasting(); err != nil {
		return err
	}
	if err := c.faults(); err != nil {
		return err
	}
	connection := http.NewResponseController(c.w)
	done, err := c.Backups.Restore(c.ctx, patientReader{c.r.Body, connection})
	if err == nil {
		c.seen.detail = &done
	}
	_ = connection.SetWriteDeadline(time.Now().Add(backupPause)) // the time for an answer may be over
	return c.answer(&done, err)
}

// patientWriter is the body of an answer that may take long, a file to keep. It begins with the first bytes.
type patientWriter struct {
	c          *call
	connection *http.ResponseController
	mediaType  string
	name       string
}

// Write implements io.Writer.
func (w patientWriter) Write(p []byte) (int, error) {
	if w.c.status == 0 {
		w.c.status = http.StatusOK
		h := w.c.commonHeader()
		h[headerContentType] = []string{w.mediaType}
		h["Content-Disposition"] = []string{`attachment; filename="` + w.name + `"`}
		w.c.w.WriteHeader(http.StatusOK)
	}
	if err := w.connection.SetWriteDeadline(time.Now().Add(backupPause)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return 0, err
	}
	return w.c.w.Write(p)
}

// patientReader is the body of a request that may take long.
type patientReader struct {
	io.Reader
	connection *http.ResponseController
}

// Read implements io.Reader.
func (r patientReader) Read(p []byte) (int, error) {
	if err := r.connection.SetReadDeadline(time.Now().Add(backupPause)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return 0, err
	}
	return r.Reader.Read(p)
}
