package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const (
	// leaderWaitTimeout limits how long to search for the leader of a shard, and how long to wait for it to be ready.
	leaderWaitTimeout  = 10 * time.Second
	leaderPollInterval = 20 * time.Millisecond
)

// server handles the sessions that the coordinator of a backup or restore opens with this node.
type server struct {
	cfg                *Config
	onHashSecretChange atomic.Pointer[func(context.Context) error] // See Service.OnHashSecretChange.
}

// serve handles one session. The first request determines the kind of session.
func (s *server) serve(c net.Conn, _ string, shard uint16) {
	_ = c.SetDeadline(time.Now().Add(sessionTimeout))
	sess := newSession(c)
	var req request
	err := sess.receive(&req)
	switch {
	case err != nil:
	case req.Op == opFreeze:
		err = s.serveBackup(sess, allocator.ShardID(shard))
	case req.Op == opFreezeCopy:
		err = s.serveCopy(sess, allocator.ShardID(shard))
	case req.Op == opAdoptCluster:
		err = s.serveAdoptCluster(sess, req)
	default:
		err = s.serveRestore(sess, allocator.ShardID(shard), req)
	}
	if err != nil {
		s.cfg.Log.Debug("backup or restore stream ended", "shard", shard, "error", err)
	}
}

// serveBackup freezes and sends the state of a shard that this node leads.
func (s *server) serveBackup(sess *session, shard allocator.ShardID) error {
	ctx, cancel := context.WithTimeout(s.cfg.Streams.Context(), leaderWaitTimeout)
	defer cancel()
	r := s.cfg.Replica(shard)
	if r == nil {
		return sess.send(response{UnavailableReason: shardrpc.ReasonNoReplica})
	}
	if reason, leader := r.CheckServing(ctx, true); reason != shardrpc.ReasonNone {
		return sess.send(response{UnavailableReason: reason, Leader: leader})
	}
	viewCtx, release := r.ViewContext(s.cfg.Streams.Context())
	defer release()
	return s.freezeAndSend(viewCtx, sess, r.FSM, nil)
}

// serveCopy freezes and sends the state of a shard that this node has in memory.
func (s *server) serveCopy(sess *session, shard allocator.ShardID) error {
	c := s.cfg.Copy(shard)
	if c == nil {
		return sess.send(response{UnavailableReason: shardrpc.ReasonNoReplica})
	}
	viewCtx, release := c.ViewContext(s.cfg.Streams.Context())
	defer release()
	return s.freezeAndSend(viewCtx, sess, c.FSM, &c.CopyInfo)
}

// freezeAndSend freezes a state, again for each further opFreeze request, and then sends the last frozen state. It closes
// the session when viewCtx ends. info is nil on a leader.
func (s *server) freezeAndSend(viewCtx context.Context, sess *session, fsm *raftfsm.FSM, info *CopyInfo) error {
	stop := context.AfterFunc(viewCtx, func() { _ = sess.Close() })
	defer stop()
	for {
		header, view, err := fsm.Freeze(viewCtx)
		if err != nil {
			return err
		}
		var req request
		frozen := raftfsm.ShardBackupInfo{LogTime: header.Stamp, Vector: view.TransferVector()}
		cluster := s.cfg.Cluster()
		if err := sess.send(response{Frozen: frozen, WasSplit: cluster.WasSplit, SplitTo: cluster.SplitTo, Copy: info}); err != nil {
			return err
		}
		if err := sess.receive(&req); err != nil {
			return err
		}
		if req.Op == opFreeze {
			continue
		}
		blocks := raftfsm.NewBlockWriter(sess.out)
		if err := raftfsm.WriteCompressedSnapshot(blocks, header, view); err != nil {
			return err
		}
		if err := blocks.Close(); err != nil {
			return err
		}
		return sess.out.Flush()
	}
}

// serveRestore executes the restore requests of a session for a shard that this node leads, starting with req.
func (s *server) serveRestore(sess *session, shard allocator.ShardID, req request) error {
	r := s.cfg.Replica(shard)
	if r == nil {
		return sess.send(response{UnavailableReason: shardrpc.ReasonNoReplica})
	}
	for {
		if !r.Group.IsLeader() {
			return s.declineRestoreStep(r, sess, req)
		}
		var resp response
		var err error
		if req.Op == opSetHashSecret {
			resp.Cluster, err = s.setHashSecret(req)
		} else {
			err = s.runRestoreStep(r, sess, req)
		}
		if raftfsm.IsLeaderChange(err) || errors.Is(err, clusterconfig.ErrNotLeader) {
			return sess.send(response{UnavailableReason: shardrpc.ReasonNotLeader})
		}
		if err != nil {
			resp.Error = err.Error()
		}
		ctx := s.cfg.Streams.Context()
		resp.RestoreState, err = r.FSM.RestoreState(ctx)
		if err != nil {
			return err
		}
		if err := r.FSM.ReadContext(ctx, func(state *ledger.State) { resp.Totals = raftfsm.TotalsOf(state) }); err != nil {
			return err
		}
		if err := sess.send(resp); err != nil {
			return err
		}
		req = request{}
		if err := sess.receive(&req); err != nil {
			return err
		}
	}
}

// declineRestoreStep responds that req was not executed, because this node is not the leader of the shard.
func (s *server) declineRestoreStep(r *Replica, sess *session, req request) error {
	if req.Op == opLoadShard {
		// The coordinator reads the response only after it has sent the whole snapshot.
		if _, err := io.Copy(io.Discard, raftfsm.NewBlockReader(sess.in)); err != nil {
			return err
		}
	}
	reason, leader := r.CheckServing(s.cfg.Streams.Context(), false)
	if reason == shardrpc.ReasonNone {
		// The node was elected in the meantime, but a response without a reason would mean success.
		reason = shardrpc.ReasonNotLeader
	}
	return sess.send(response{UnavailableReason: reason, Leader: leader})
}

// runRestoreStep executes one restore request on the local leader of a shard.
func (s *server) runRestoreStep(r *Replica, sess *session, req request) error {
	cluster := s.cfg.Cluster()
	restore := raftfsm.ShardRestore{
		Leader: r.Group, Format: cluster.Format, BackupID: req.RestoreID, Now: r.LogTime(), SalesGeneration: cluster.Sales.Generation,
	}
	ctx := s.cfg.Streams.Context()
	switch req.Op {
	case opGetRestoreState:
		ctx, cancel := context.WithTimeout(ctx, leaderWaitTimeout)
		defer cancel()
		return r.Group.Barrier(ctx)
	case opCloseShard:
		return restore.CloseShard(ctx)
	case opLoadShard:
		snapshot := raftfsm.NewBlockReader(sess.in)
		state, err := r.FSM.RestoreState(ctx)
		if err == nil && (state.BackupID != req.RestoreID || !state.SnapshotLoaded) {
			err = restore.Load(ctx, snapshot)
		}
		_, drainErr := io.Copy(io.Discard, snapshot)
		return errors.Join(err, drainErr)
	case opOpenShard:
		if err := restore.OpenShard(ctx); err != nil {
			return err
		}
		return s.waitUntilServing(r)
	}
	return fmt.Errorf("unknown restore step %d", req.Op)
}

// waitUntilServing waits until a reopened shard serves requests, or until this node is no longer its leader.
func (s *server) waitUntilServing(r *Replica) error {
	ctx, cancel := context.WithTimeout(s.cfg.Streams.Context(), leaderWaitTimeout)
	defer cancel()
	pause := time.NewTicker(leaderPollInterval)
	defer pause.Stop()
	for r.Group.IsLeader() {
		if reason, _ := r.CheckServing(ctx, false); reason == shardrpc.ReasonNone {
			return nil
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			return fmt.Errorf("the shard is open, but its leader is not ready: %w", ctx.Err())
		}
	}
	return nil
}

// setHashSecret changes the cluster configuration to the hash secret and active shards of a backup. It returns the new
// configuration, encoded.
func (s *server) setHashSecret(req request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.cfg.Streams.Context(), leaderWaitTimeout)
	defer cancel()
	if len(req.Secret) != len([16]byte{}) {
		return nil, errors.New("the hash secret has the wrong length")
	}
	tokens, err := clusterconfig.ParseRecordedTokens(req.Tokens)
	if err != nil {
		return nil, err
	}
	change := clusterconfig.BackupSettingsChange([16]byte(req.Secret), req.AnchorShards, req.WasSplit, req.SplitTo, req.BackupAt)
	backup := clusterconfig.RestoredBackup{ID: req.RestoreID, End: req.BackupEnd, Tokens: tokens}
	changed, err := s.cfg.ChangeCluster(ctx, change.WithBackup(backup))
	if err != nil {
		return nil, err
	}
	return changed.After.Encode(), nil
}

// serveAdoptCluster adopts the configuration that contains the backup's hash secret. It responds only when no
// request that was hashed with the old secret is in flight on this node.
func (s *server) serveAdoptCluster(sess *session, req request) error {
	ctx, cancel := context.WithTimeout(s.cfg.Streams.Context(), reopenTimeout)
	defer cancel()
	c, err := clusterconfig.Parse(req.Cluster, "the cluster configuration in the restore request")
	if err == nil {
		err = s.cfg.AdoptCluster(c)
	}
	if callback := s.onHashSecretChange.Load(); callback != nil && err == nil {
		err = (*callback)(ctx)
	}
	var resp response
	if err != nil {
		resp.Error = err.Error()
	}
	return sess.send(resp)
}
