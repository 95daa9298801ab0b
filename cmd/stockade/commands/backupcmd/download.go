package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/raftfsm"
	"stockade/router/api"
)

// backupDownload is a backup that is being streamed from a node. Read yields the whole backup.
type backupDownload struct {
	backup       *raftfsm.BackupStream
	transportErr error // The error that broke the response, or nil.

	nodeClient *admin.Client
	body       io.ReadCloser
}

// downloadError reports that a node did not send a complete backup.
type downloadError struct{ cause error }

// Error implements error.
func (e *downloadError) Error() string { return e.cause.Error() }

func (e *downloadError) Unwrap() error { return e.cause }

// startBackupDownload requests a backup from a node and returns as soon as the backup's header has arrived. All of
// its errors are of type *downloadError.
func startBackupDownload(ctx context.Context, node *admin.Client, request admin.Request) (*backupDownload, error) {
	body, err := node.StreamUntilSilent(ctx, request, admin.MaxDownloadSilence)
	if err != nil {
		return nil, &downloadError{err}
	}
	d := &backupDownload{nodeClient: node, body: body}
	d.backup, err = raftfsm.NewBackupStream(transportReader{d})
	if err == nil {
		return d, nil
	}
	d.close()
	if d.transportErr != nil || errors.Is(err, raftfsm.ErrSnapshotDamaged) { // The response began like a backup.
		return nil, d.incompleteError(err)
	}
	if errors.Is(err, raftfsm.ErrNotBackup) { // Its advice is about a file.
		err = errors.New("check --ops-url and any proxy in between")
	}
	return nil, &downloadError{fmt.Errorf("%s did not respond with a backup: %w", node, err)}
}

// Read implements io.Reader. It returns io.EOF only after it has verified all checksums and the end of the backup,
// because a proxy can make a truncated response look complete. All other errors are of type *downloadError.
func (d *backupDownload) Read(p []byte) (int, error) {
	n, err := d.backup.Read(p)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	return n, d.incompleteError(err)
}

// errDownloadDamaged replaces the errors of the backup reader, which suggest that the cluster's data is corrupt.
var errDownloadDamaged = errors.New("the download ended early or was damaged")

// incompleteError describes why the backup could not be read. It prefers a transport error to err, which is then only
// a consequence.
func (d *backupDownload) incompleteError(err error) error {
	if errors.Is(err, raftfsm.ErrBackupDamaged) {
		err = errDownloadDamaged
	}
	const advice = "run the command again, and if it still fails, check the node's log and any proxy in between"
	cause := cmp.Or(d.transportErr, err)
	return &downloadError{fmt.Errorf("%s sent an incomplete backup (%w): %s", d.nodeClient, cause, advice)}
}

// acknowledgmentTimeout limits how long a node that has stopped responding delays a backup job.
const acknowledgmentTimeout = 10 * time.Second

// acknowledge reports to the node that the backup is stored, unless it may be incomplete.
func (d *backupDownload) acknowledge(ctx context.Context) error {
	if d.backup.MayBeIncomplete {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, acknowledgmentTimeout)
	defer cancel()
	stored := api.StoredBackup{ClusterID: d.backup.ClusterID, TakenAt: api.TimeOf(d.backup.TakenAt)}
	_, err := d.nodeClient.Do(ctx, admin.Request{Method: http.MethodPost, Path: "/v1/cluster/backup/stored", Body: stored})
	return err
}

func (d *backupDownload) close() { _ = d.body.Close() }

// transportReader reads the response body of a download, and records a failure in transportErr.
type transportReader struct{ *backupDownload }

// Read implements io.Reader.
func (r transportReader) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		r.transportErr = err
	}
	return n, err
}
