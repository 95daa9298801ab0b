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
	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const (
	// leaderPatience is how long the leader of a shard is looked for, or may take to be ready.
	leaderPatience = 10 * time.Second
	leaderPause    = 20 * time.Millisecond
)

// server does what other nodes ask for, each on a connection of its own, to make a backup or to restore one.
type server struct {
	cfg   *Config
	renew atomic.Pointer[func(context.Context) error] // see Backups.OnSecret
}

// serve answers another node.
func (s *server) serve(c net.Conn, _ string, shard uint16) {
	_ = c.SetDeadline(time.Now().Add(holdLimit))
	x := newExchange(c)
	var q question
	err := x.hear(&q)
	switch {
	case err != nil:
	case q.Ask == askFreeze:
		err = s.hold(x, allocator.ShardID(shard))
	case q.Ask == askAdopt:
		err = s.takeCluster(x, q)
	default:
		err = s.takeIn(x, allocator.ShardID(shard), q)
	}
	if err != nil {
		s.cfg.Log.Debug("backup or restore stream ended", "shard", shard, "error", err)
	}
}

// hold freezes the state of a shard that is led here, as often as the other node asks, and sends it.
func (s *server) hold(x *exchange, shard allocator.ShardID) error {
	ctx, cancel := context.WithTimeout(s.cfg.Streams.Context(), leaderPatience)
	defer cancel()
	r := s.cfg.Replica(shard)
	if r == nil {
		return x.say(reply{Reason: shardrpc.ReasonNoReplica})
	}
	if reason, leader := r.Serves(ctx, true); reason != shardrpc.ReasonNone {
		return x.say(reply{Reason: reason, Leader: leader})
	}
	for {
		header, view := r.FSM.Freeze()
		var q question
		frozen := raftfsm.BackupOfOne{Time: header.Stamp, Vector: view.Vector()}
		if err := x.say(reply{Frozen: frozen, Split: s.cfg.Cluster().Split}); err != nil {
			return err
		}
		if err := x.hear(&q); err != nil {
			return err
		}
		if q.Ask == askFreeze {
			continue
		}
		blocks := raftfsm.NewBlockWriter(x.out)
		if err := raftfsm.WriteCompressed(blocks, header, view); err != nil {
			return err
		}
		if err := blocks.Close(); err != nil {
			return err
		}
		return x.out.Flush()
	}
}

// takeIn does what another node asks for to restore a shard that is led here.
func (s *server) takeIn(x *exchange, shard allocator.ShardID, q question) error {
	r := s.cfg.Replica(shard)
	if r == nil {
		return x.say(reply{Reason: shardrpc.ReasonNoReplica})
	}
	for {
		if !r.Group.Leading() {
			reason, leader := r.Serves(s.cfg.Streams.Context(), false)
			return x.say(reply{Reason: reason, Leader: leader})
		}
		var a reply
		var err error
		if q.Ask == askSecret {
			a.Cluster, err = s.rekey(q)
		} else {
			err = s.restoreStep(r, x, q)
		}
		if err != nil {
			a.Error = err.Error()
		}
		a.Restore = r.FSM.RestoreState()
		if err := x.say(a); err != nil {
			return err
		}
		q = question{}
		if err := x.hear(&q); err != nil {
			return err
		}
	}
}

func (s *server) restoreStep(r *Replica, x *exchange, q question) error {
	restore := raftfsm.Restore{Leader: r.Group.Raft, Format: s.cfg.Cluster().Format, Number: q.Number, Now: r.Now()}
	switch q.Ask {
	case askState:
		ctx, cancel := context.WithTimeout(s.cfg.Streams.Context(), leaderPatience)
		defer cancel()
		return r.Group.Barrier(ctx)
	case askClose:
		return restore.Close()
	case askLoad:
		snapshot := raftfsm.NewBlockReader(x.in)
		var err error
		if now := r.FSM.RestoreState(); now.Number != q.Number || !now.Loaded {
			err = restore.Load(snapshot)
		}
		_, rest := io.Copy(io.Discard, snapshot)
		return errors.Join(err, rest)
	case askOpen:
		if err := restore.Open(); err != nil {
			return err
		}
		return s.serving(r)
	}
	return fmt.Errorf("unknown restore step %d", q.Ask)
}

// serving returns when the shard that was opened here is served, or led by somebody else.
func (s *server) serving(r *Replica) error {
	ctx, cancel := context.WithTimeout(s.cfg.Streams.Context(), leaderPatience)
	defer cancel()
	pause := time.NewTicker(leaderPause)
	defer pause.Stop()
	for r.Group.Leading() {
		if reason, _ := r.Serves(ctx, false); reason == shardrpc.ReasonNone {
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

// rekey changes the cluster to the hash secret of a backup and to the shards that it uses, and gives its record.
func (s *server) rekey(q question) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.cfg.Streams.Context(), leaderPatience)
	defer cancel()
	if len(q.Secret) != len([16]byte{}) {
		return nil, errors.New("the hash secret has the wrong length")
	}
	c, err := s.cfg.Change(ctx, clusterconfig.Rekey([16]byte(q.Secret), q.InUse, q.Split))
	if err != nil {
		return nil, err
	}
	return c.Record(), nil
}

// takeCluster adopts the cluster with the hash secret of a backup. It answers when no request is in
// flight here that was hashed with another.
func (s *server) takeCluster(x *exchange, q question) error {
	ctx, cancel := context.WithTimeout(s.cfg.Streams.Context(), openLimit)
	defer cancel()
	c, err := clusterconfig.Parse(q.Cluster, "the cluster configuration in the restore request")
	if err == nil {
		err = s.cfg.Adopt(c)
	}
	if renew := s.renew.Load(); renew != nil && err == nil {
		err = (*renew)(ctx)
	}
	var a reply
	if err != nil {
		a.Error = err.Error()
	}
	return x.say(a)
}
