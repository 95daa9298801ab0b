package server

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"stockade/raftfsm"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi"
	"stockade/router/problems"
	"stockade/shard"
	"stockade/shard/backup"
	"stockade/shard/shardrpc"
)

// nodeBackups implements httpapi.Backups with the backup and restore operations of a node.
type nodeBackups struct{ node *shard.Node }

// Backup implements httpapi.Backups.
func (b nodeBackups) Backup(ctx context.Context, w io.Writer, options httpapi.BackupOptions) error {
	return toBackupProblem(b.node.BackupWithOptions(ctx, w, backup.Options(options)))
}

// RecordBackup implements httpapi.Backups.
func (b nodeBackups) RecordBackup(takenAt time.Time) { b.node.RecordBackup(takenAt) }

// Restore implements httpapi.Backups.
func (b nodeBackups) Restore(ctx context.Context, r io.Reader, requiresTokens bool) (api.Restored, error) {
	header, r := raftfsm.PeekBackupHeader(r)
	if header != nil && len(header.Tokens) > 0 && !requiresTokens {
		_, _ = io.Copy(io.Discard, r) // A client that is still sending would miss the response.
		return api.Restored{}, &problems.Error{
			Code:   problems.BackupSettingsMismatch,
			Detail: "nothing was restored, because the backup's cluster had API tokens, and anyone could use this cluster",
			Advice: `: run "stockade token create NAME --role admin", and restore the backup with that token`,
		}
	}
	done, err := b.node.Restore(ctx, r)
	return api.Restored{
		ClusterID: done.ClusterID, TakenAt: api.TimeOf(done.TakenAt), RestoredAt: api.TimeOf(done.FinishedAt),
		SKUs: done.SKUs, OnHand: done.OnHandUnits, Reservations: done.OpenReservations,
	}, toBackupProblem(err)
}

// RestoreProgress implements httpapi.Backups.
func (b nodeBackups) RestoreProgress() *api.RestoreProgress {
	progress, running := b.node.RestoreProgress()
	if !running {
		return nil
	}
	return &api.RestoreProgress{Phase: string(progress.Phase), Percent: progress.Percent}
}

// toBackupProblem converts a node's backup or restore error to the corresponding API error. It returns nil for nil.
func toBackupProblem(err error) error {
	code := problems.BackupOrRestoreIncomplete
	_, isHalfRestored := errors.AsType[*backup.IncompleteRestoreError](err)
	unavailable, isUnavailable := errors.AsType[*shardrpc.UnavailableError](err)
	switch {
	case err == nil:
		return nil
	case isHalfRestored:
	case isUnavailable:
		return &router.Unavailable{Shard: unavailable.Shard, Reason: unavailable.Reason, Since: unavailable.Since}
	case errors.Is(err, raftfsm.ErrBackupDamaged), errors.Is(err, raftfsm.ErrNotBackup):
		code = problems.BackupDamaged
	case errors.Is(err, backup.ErrSettingsMismatch):
		code = problems.BackupSettingsMismatch
	case errors.Is(err, backup.ErrClusterNotEmpty):
		code = problems.ClusterNotEmpty
	}
	if advised, ok := errors.AsType[*backup.AdvisedError](err); ok {
		advice := ": " + advised.Advice
		return &problems.Error{Code: code, Detail: strings.Replace(err.Error(), advice, "", 1), Advice: advice}
	}
	return &problems.Error{Code: code, Detail: err.Error()}
}
