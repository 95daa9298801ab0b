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

// nodePatience is how long a node may send nothing. The shards may take half a minute to agree on one
// moment.
const nodePatience = 2 * time.Minute

// nodeBackup is a backup that a node sends.
type nodeBackup struct {
	io.Reader
	clusterID string
	failed    error // a *nodeError: why it ended too early

	node    *admin.Client
	ctx     context.Context
	cancel  context.CancelCauseFunc
	silence *time.Timer // ends ctx
	body    io.ReadCloser
}

// nodeError: a node gave no whole backup.
type nodeError struct{ reason error }

// Error implements error.
func (e *nodeError) Error() string { return e.reason.Error() }

func (e *nodeError) Unwrap() error { return e.reason }

// askForBackup returns when a node has sent the beginning of a backup. Its errors are *nodeErrors.
func askForBackup(ctx context.Context, node *admin.Client) (*nodeBackup, error) {
	n := &nodeBackup{node: node}
	n.ctx, n.cancel = context.WithCancelCause(ctx)
	n.silence = time.AfterFunc(nodePatience, func() { n.cancel(fmt.Errorf("no data received for %v", nodePatience)) })
	body, err := node.Stream(n.ctx, admin.Request{Method: http.MethodGet, Path: "/v1/cluster/backup"})
	if err != nil {
		n.cancel(nil)
		return nil, &nodeError{err}
	}
	n.body = body
	var beginning bytes.Buffer
	header, err := raftfsm.NewBackupReader(io.TeeReader(nodeReader{n}, &beginning))
	if header == nil || errors.Is(err, raftfsm.ErrBackupDamaged) { // a newer format is no matter
		n.close()
		return nil, cmp.Or(n.failed, error(&nodeError{fmt.Errorf("%s did not respond with a backup: %w", node, err)}))
	}
	n.clusterID, n.Reader = header.Header.ClusterID, io.MultiReader(&beginning, nodeReader{n})
	return n, nil
}

func (n *nodeBackup) close() {
	n.silence.Stop()
	n.cancel(nil)
	_ = n.body.Close()
}

// nodeReader reads what the node sends.
type nodeReader struct{ *nodeBackup }

// Read implements io.Reader.
func (r nodeReader) Read(p []byte) (int, error) {
	r.silence.Reset(nodePatience)
	n, err := r.body.Read(p)
	r.silence.Stop() // whoever reads may take his time
	if err != nil && !errors.Is(err, io.EOF) {
		r.failed = &nodeError{fmt.Errorf("%s sent an incomplete backup: %w", r.node, cmp.Or(context.Cause(r.ctx), err))}
	}
	return n, err
}
