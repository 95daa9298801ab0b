package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/raftfsm"
)

// backupIdleTimeout is how long a download waits for the next bytes from a node. It is long because the shards may
// need half a minute to agree on a consistent cut.
const backupIdleTimeout = 2 * time.Minute

// backupDownload is a backup that is being streamed from a node. Its Reader yields the whole backup.
type backupDownload struct {
	io.Reader
	clusterID string
	readErr   error // The *downloadError that ended the stream early, or nil.

	nodeClient *admin.Client
	ctx        context.Context
	cancel     context.CancelCauseFunc
	idleTimer  *time.Timer // Cancels ctx after backupIdleTimeout without data.
	body       io.ReadCloser
}

// downloadError reports that a node did not send a complete backup.
type downloadError struct{ cause error }

// Error implements error.
func (e *downloadError) Error() string { return e.cause.Error() }

func (e *downloadError) Unwrap() error { return e.cause }

// startBackupDownload requests a backup from a node and returns as soon as the backup's header has arrived. All of
// its errors are of type *downloadError.
func startBackupDownload(ctx context.Context, node *admin.Client) (*backupDownload, error) {
	d := &backupDownload{nodeClient: node}
	d.ctx, d.cancel = context.WithCancelCause(ctx)
	d.idleTimer = time.AfterFunc(backupIdleTimeout, func() { d.cancel(fmt.Errorf("no data received for %v", backupIdleTimeout)) })
	body, err := node.Stream(d.ctx, admin.Request{Method: http.MethodGet, Path: "/v1/cluster/backup"})
	if err != nil {
		d.cancel(nil)
		return nil, &downloadError{err}
	}
	d.body = body
	var headerBytes bytes.Buffer
	header, err := raftfsm.NewBackupReader(io.TeeReader(idleTimeoutReader{d}, &headerBytes))
	// A backup in a newer format is accepted, because the download only copies it.
	if header == nil || errors.Is(err, raftfsm.ErrBackupDamaged) {
		d.close()
		return nil, cmp.Or(d.readErr, error(&downloadError{fmt.Errorf("%s did not respond with a backup: %w", node, err)}))
	}
	d.clusterID = header.Header.ClusterID
	d.Reader = io.MultiReader(&headerBytes, idleTimeoutReader{d})
	return d, nil
}

func (d *backupDownload) close() {
	d.idleTimer.Stop()
	d.cancel(nil)
	_ = d.body.Close()
}

// idleTimeoutReader reads the response body of a download. It enforces backupIdleTimeout and records a failure in
// readErr.
type idleTimeoutReader struct{ *backupDownload }

// Read implements io.Reader.
func (r idleTimeoutReader) Read(p []byte) (int, error) {
	r.idleTimer.Reset(backupIdleTimeout)
	n, err := r.body.Read(p)
	// Time that the caller spends between reads does not count as idle time of the node.
	r.idleTimer.Stop()
	if err != nil && !errors.Is(err, io.EOF) {
		r.readErr = &downloadError{fmt.Errorf("%s sent an incomplete backup: %w", r.nodeClient, cmp.Or(context.Cause(r.ctx), err))}
	}
	return n, err
}
