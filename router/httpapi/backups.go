package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"stockade/router"
	"stockade/router/api"
)

// backupMediaType is the Content-Type of a backup.
const backupMediaType = "application/octet-stream"

// streamIdleTimeout is how long a large upload or download may make no progress. Its total duration is not limited.
const streamIdleTimeout = time.Minute

// Backups creates and restores backups of the whole cluster. Its methods return the errors of package router, or a
// *problems.Error.
type Backups interface {
	Backup(ctx context.Context, w io.Writer, options BackupOptions) error
	// RecordBackup makes a backup count for monitoring.
	RecordBackup(takenAt time.Time)
	// Restore leaves all sales stopped. It rejects a backup that lists API tokens, unless requiresTokens is true.
	Restore(ctx context.Context, r io.Reader, requiresTokens bool) (api.Restored, error)
	// RestoreProgress returns nil unless a call of Restore is working on a backup.
	RestoreProgress() *api.RestoreProgress
}

// BackupOptions changes how a backup is taken.
type BackupOptions struct {
	AllowsIncomplete     bool // The backup may lack acknowledged writes.
	AwaitsAcknowledgment bool // The backup counts only with a call of RecordBackup.
}

// isBackupPath reports whether a path belongs to backupRoutes.
func isBackupPath(path string) bool {
	return slices.ContainsFunc(backupRoutes, func(r route) bool { return r.path == path })
}

// createBackup handles GET /v1/cluster/backup. If the backup fails after the response has begun, createBackup
// aborts the connection, so that the client cannot mistake a partial backup for a complete one.
func createBackup(c *call) error {
	options := BackupOptions{
		AllowsIncomplete:     c.boolParam("allow_incomplete"),
		AwaitsAcknowledgment: c.r.Header.Get(api.HeaderWillAcknowledge) == "true",
	}
	if err := c.validationError(); err != nil {
		return err
	}
	if err := c.Router.CheckQuorums(c.ctx); err != nil {
		return err
	}
	err := c.Backups.Backup(c.ctx, c.newDownloadWriter(backupMediaType, "stockade.backup"), options)
	if err != nil && c.status != 0 {
		c.Log.Warn("backup aborted", "request_id", c.requestID(), "error", err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// acknowledgeBackup handles POST /v1/cluster/backup/stored.
func acknowledgeBackup(c *call, body *api.StoredBackup) error {
	if id := c.Router.ClusterConfig().ID; body.ClusterID != id {
		return &router.Invalid{Errors: []api.FieldError{api.FieldAt("/cluster_id", "must be the ID of this cluster, which is "+id)}}
	}
	c.Backups.RecordBackup(body.TakenAt.Time())
	return c.writeNoContentOrFail(nil)
}

// restoreBackup handles POST /v1/cluster/restore. A restore counts as a change of access, because the backup
// contains the secret that signs purchase tokens.
func restoreBackup(c *call) error {
	if err := c.requireTLSIfAvailable(); err != nil {
		return err
	}
	if err := c.validationError(); err != nil {
		return err
	}
	connection := http.NewResponseController(c.w)
	// A restore can take minutes, and HTTP/2 resets the stream as soon as its write deadline passes.
	_ = connection.SetWriteDeadline(time.Time{})
	requiresTokens := c.Access != nil && c.Access.TokensRequired()
	restored, err := c.Backups.Restore(c.ctx, uploadReader{c.r.Body, connection}, requiresTokens)
	if err == nil {
		c.record.auditDetail = &restored
	}
	_ = connection.SetWriteDeadline(time.Now().Add(streamIdleTimeout))
	return c.writeJSONOrFail(&restored, err)
}

// uploadReader reads a large request body, and extends the read deadline with every read.
type uploadReader struct {
	io.Reader
	connection *http.ResponseController
}

// Read implements io.Reader.
func (r uploadReader) Read(p []byte) (int, error) {
	err := r.connection.SetReadDeadline(time.Now().Add(streamIdleTimeout))
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		return 0, err
	}
	return r.Reader.Read(p)
}
