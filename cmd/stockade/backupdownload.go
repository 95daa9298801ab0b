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

// backupIdleTimeout is how long a node may send nothing. The shards may take half a minute to agree on one
// moment.
const backupIdleTimeout = 2 * time.Minute

// backupDownload is a backup that a node sends.
type backupDownload struct {
	io.Reader
	clusterID string
	readErr   error // a *downloadError: why it ended too early

	node      *admin.Client
	ctx       context.Context
	cancel    context.CancelCauseFunc
	idleTimer *time.Timer // ends ctx
	body      io.ReadCloser
}

// downloadError: a node gave no whole backup.
type downloadError struct{ cause error }

// Error implements error.
func (e *downloadError) Error() string { return e.cause.Error() }

func (e *downloadError) Unwrap() error { return e.cause }

// startBackupDownload returns when a node has sent the beginning of a backup. Its errors are *nodeErrors.
func startBackupDownload(ctx context.Context, node *admin.Client) (*backupDownload, error) {
	d := &backupDownload{node: node}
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
	if header == nil || errors.Is(err, raftfsm.ErrBackupDamaged) { // a newer format is no matter
		d.close()
		return nil, cmp.Or(d.readErr, error(&downloadError{fmt.Errorf("%s did not respond with a backup: %w", node, err)}))
	}
	d.clusterID, d.Reader = header.Header.ClusterID, io.MultiReader(&headerBytes, idleTimeoutReader{d})
	return d, nil
}

func (d *backupDownload) close() {
	d.idleTimer.Stop()
	d.cancel(nil)
	_ = d.body.Close()
}

// idleTimeoutReader reads what the node sends.
type idleTimeoutReader struct{ *backupDownload }

// Read implements io.Reader.
func (r idleTimeoutReader) Read(p []byte) (int, error) {
	r.idleTimer.Reset(backupIdleTimeout)
	n, err := r.body.Read(p)
	r.idleTimer.Stop() // whoever reads may take his time
	if err != nil && !errors.Is(err, io.EOF) {
		r.readErr = &downloadError{fmt.Errorf("%s sent an incomplete backup: %w", r.node, cmp.Or(context.Cause(r.ctx), err))}
	}
	return n, err
}
