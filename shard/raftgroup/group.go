// Package raftgroup is a node's part in the Raft group of one shard: Raft, its log and snapshots, and its
// messages. What the entries mean is the business of package raftfsm, and what follows from leading that of
// the caller.
//
// hashicorp/raft has weak spots. What makes up for them stands between it and the other replicas:
//
//   - transport.go for what this replica sends, gate.go for what it is sent. Both ask history.go which
//     entries are committed, applied or on the disk;
//   - rebuild.go and remembered.go for a replica that lacks what it once had, coldstart.go for a group that
//     had no leader for long;
//   - commitnotice.go for followers that would learn of the last commit late;
//   - watch.go for a leader that hangs, and for followers (followers.go) that do.
package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"

	"github.com/hashicorp/raft"

	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// A Group is used in this order: Open, Bootstrap, Start, Run, Stop, Shutdown. After Start its methods may be
// called from any goroutine.
type Group struct {
	Raft *raft.Raft // set by Start

	cfg             Config
	logAdapter      *logAdapter
	store           *wal.Log
	snapshots       *snapshots.Store
	logTracker      *logTracker
	transport       *transport
	barriers        *barrierBatcher
	leader          leaderTracker
	hasState        bool        // something was on disk when it was opened
	initialPosition ackPosition // what that was
}

// Open opens what this node has of a shard on disk. Nothing is changed when that is damaged.
func Open(cfg Config) (g *Group, err error) {
	g = &Group{cfg: cfg, logAdapter: newLogAdapter(cfg.Log), store: cfg.Journal.Log(int(cfg.Shard))}
	return g, cfg.Journal.Try(g.open)
}

func (g *Group) open() (err error) {
	if err := g.resetIfMovedAway(); err != nil {
		return err
	}
	if g.snapshots, err = snapshots.Open(snapshots.Config{
		Dir: g.cfg.Dir, Log: g.store, Logger: g.cfg.Log, Fatal: g.cfg.Fatal, Written: g.cfg.Metrics.snapshotObserver(g.cfg.Shard),
	}); err != nil {
		return err
	}
	if g.logTracker, err = newLogTracker(g.cfg.Self, g.store, g.snapshots, g.cfg.Fatal); err != nil {
		return err
	}
	g.store.Protect(g.cfg.Dir, g.logTracker.protectedIndexes)
	g.store.Early(g.logTracker.canDeferSync)
	g.initialPosition = g.logTracker.positionOnDisk()
	g.hasState, err = raft.HasExistingState(g.store, g.store.Votes(), g.snapshots)
	return err
}

// resetIfMovedAway empties the log of a replica whose directory is gone: somebody moved it away
// because the replica was damaged, so that the others fill it anew.
func (g *Group) resetIfMovedAway() error {
	_, err := os.Stat(g.cfg.Dir)
	if errors.Is(err, fs.ErrNotExist) && g.cfg.Formed {
		return g.store.Reset()
	}
	return nil
}

// Bootstrap writes the first entry of a new group, unless that is there. It names the servers that vote, and is
// the same on every replica.
func (g *Group) Bootstrap(servers []string) error {
	if g.hasState {
		return nil
	}
	var first raft.Configuration
	for _, s := range servers {
		first.Servers = append(first.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(s), Address: raft.ServerAddress(s)})
	}
	err := g.cfg.Journal.Try(func() error {
		return raft.BootstrapCluster(g.raftConfig(nil), g.store, g.store.Votes(), g.snapshots, nil, first)
	})
	if err != nil {
		return fmt.Errorf("bootstrap shard %d: %w", g.cfg.Shard, err)
	}
	return nil
}

// raftConfig is Raft's configuration in this group.
func (g *Group) raftConfig(notifications chan<- bool) *raft.Config {
	conf := g.cfg.Raft
	conf.LocalID, conf.Logger, conf.NotifyCh = g.cfg.Self, g.logAdapter.logger(), notifications
	return &conf
}

// Start joins the group with a state machine. Raft tells notices when it begins and ends to lead,
// and waits until they are read.
func (g *Group) Start(fsm *raftfsm.FSM, notifications chan<- bool) error {
	g.logTracker.terms = fsm.Terms
	filter := newRPCFilter(g.logTracker, g.cfg.Log)
	if g.store.Votes().Withheld() || g.hasState {
		filter.votes = new(voteFilter)
	}
	if !g.hasState {
		filter.coldStart.recordLeaderContact() // there was no term before
	}
	g.transport = newTransport(&g.cfg, filter, g.logTracker.leaderProgress)
	return g.cfg.Journal.Try(func() (err error) {
		if g.Raft, err = raft.NewRaft(g.raftConfig(notifications), strictFSM{fsm, g}, g.store, g.store.Votes(), g.snapshots, g.transport); err == nil {
			g.logTracker.raft.Store(g.Raft)
			g.barriers = newBarrierBatcher(g.Raft)
		}
		return err
	})
}

// strictFSM is the state machine as Raft sees it. A snapshot that can't be
// restored ends the node: Raft would log it and fall back to an older one.
type strictFSM struct {
	*raftfsm.FSM
	group *Group
}

// Restore implements raft.FSM.
func (f strictFSM) Restore(content io.ReadCloser) error {
	err := f.FSM.Restore(content)
	if err != nil && !errors.Is(err, format.ErrUnknown) {
		err = f.group.snapshots.Damaged(err)
	}
	if err != nil {
		f.group.cfg.Journal.Fail(err)
	}
	return nil
}

// Run takes part in the group until ctx ends and Stop is called.
func (g *Group) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(g.transport.Run) // until Stop
	running.Go(func() {
		(&rebuilder{cfg: &g.cfg, votes: g.transport.filter.votes, logTracker: g.logTracker, initialPosition: g.initialPosition}).run(ctx)
	})
	g.leader.watch(ctx, g.Raft)
}

// Stop ends what Raft's shutdown would wait for.
func (g *Group) Stop(ctx context.Context) {
	g.logAdapter.quiet.Store(true)
	if g.transport != nil {
		_ = g.transport.Close() // first, so that no RPC is waited for
	}
	if g.barriers != nil {
		g.barriers.close(ctx)
	}
}

// Shutdown ends Raft, and waits for that.
func (g *Group) Shutdown() {
	if g.Raft != nil {
		_ = g.Raft.Shutdown().Error() // it has none
	}
}
