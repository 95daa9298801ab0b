// Package raftgroup runs one node's member of a shard's Raft group, with its log, snapshots and messages. Package
// raftfsm interprets the log entries, and the caller performs the duties of a leader.
//
// The package also works around weaknesses of hashicorp/raft, which DESIGN.md lists:
//   - transport.go checks outgoing RPCs, and rpc_filter.go checks incoming RPCs. Both ask log_tracker.go which
//     entries are committed, applied or durable.
//   - rebuild.go and peer_acks.go stop a replica from voting after it has lost acknowledged entries.
//   - coldstart.go avoids reusing terms after a long time without a leader.
//   - lost_leader.go starts an election on time, and campaign.go keeps its candidates from splitting the vote.
//   - election.go lets elections succeed on slow disks.
//   - lagging_voter.go lets a replica vote although it knows only an outdated leader or outdated members.
//   - heartbeats.go keeps a leader from stepping down while its followers respond slowly.
//   - read_lease.go keeps such a leader from serving reads once it could have a successor.
//   - commitnotice.go informs followers of the last commit without delay.
//   - compactor.go, snapshot_policy.go and state_machine.go fit snapshots and the log to the size of the state.
//   - operation.go ends every wait for Raft when the group stops.
//   - watchdog.go and followers.go detect a stuck leader and stuck followers.
package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"stockade/raftfsm"
	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// Group is the local member of one shard's Raft group. Call Open, Bootstrap, Start, Run, PrepareShutdown and
// Shutdown in this order. After Start, the methods are safe for concurrent use.
type Group struct {
	raft              *raft.Raft // Set by Start.
	cfg               Config
	ctx               context.Context // Ends with PrepareShutdown.
	cancel            context.CancelFunc
	fsm               *raftfsm.FSM
	compactor         *compactor
	logAdapter        *logAdapter
	logStore          *wal.Log
	snapshots         *snapshots.Store
	logTracker        *logTracker
	transport         *transport
	barriers          *barrierBatcher
	leader            leaderTracker
	hadStateOnDisk    bool        // Open found Raft state on disk.
	positionAtStartup ackPosition // The term and last index that Open found.

	membershipMu   sync.Mutex // Guards pendingChanges.
	pendingChanges int        // The calls of ChangeMembership whose outcome Raft has not reported yet.

	reloadMu sync.Mutex // Serializes the changes of Raft's timeouts.
}

// Open opens the stored Raft state of a shard on this node. If the state is corrupt, it fails without modifying
// anything.
func Open(cfg Config) (g *Group, err error) {
	g = &Group{cfg: cfg, logAdapter: newLogAdapter(cfg.Log), logStore: cfg.WAL.Log(int(cfg.Shard))}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g, cfg.WAL.RunAndCatchFailure(g.open)
}

func (g *Group) open() (err error) {
	if err := g.resetLogIfDirMissing(); err != nil {
		return err
	}
	g.snapshots, err = snapshots.Open(snapshots.Config{
		Dir:       g.cfg.Dir,
		Log:       g.logStore,
		Watcher:   g.cfg.Watcher,
		Logger:    g.cfg.Log,
		Fatal:     g.cfg.Fatal,
		OnWritten: g.cfg.Metrics.snapshotObserver(g.cfg.Shard),
	})
	if err != nil {
		return err
	}
	g.logTracker, err = newLogTracker(g.cfg.Self, g.logStore, g.snapshots, g.cfg.Fatal)
	if err != nil {
		return err
	}
	g.logStore.ProtectCommitted(g.cfg.Dir, g.logTracker.snapshotAndCommitIndexes)
	g.logStore.AllowAsyncAppend(g.logTracker.canDeferSync)
	g.positionAtStartup = g.logTracker.positionOnDisk()
	g.hadStateOnDisk, err = raft.HasExistingState(g.logStore, g.logStore.Votes(), g.snapshots)
	return err
}

// resetLogIfDirMissing clears the log of a replica whose directory is missing. Operators move the directory of a
// corrupt replica away to have it rebuilt from the other replicas.
func (g *Group) resetLogIfDirMissing() error {
	_, err := os.Stat(g.cfg.Dir)
	if errors.Is(err, fs.ErrNotExist) && g.cfg.Bootstrapped {
		return g.logStore.ResetForRebuild()
	}
	return nil
}

// Bootstrap writes the first term and log entry of a new group, unless the replica is already beyond that. The entry
// lists the voters, and must be the same on every replica.
func (g *Group) Bootstrap(servers []string) error {
	const firstTerm = 1
	if g.positionAtStartup.index > 0 || g.positionAtStartup.term > firstTerm {
		return nil
	}
	var first raft.Configuration
	for _, s := range servers {
		voter := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(s), Address: raft.ServerAddress(s)}
		first.Servers = append(first.Servers, voter)
	}
	err := g.cfg.WAL.RunAndCatchFailure(func() error {
		if err := g.logStore.Votes().SetUint64([]byte(wal.KeyCurrentTerm), firstTerm); err != nil {
			return err
		}
		// Raft must not see the stored term. After a crash between the two writes, it would decline to write the entry.
		return raft.BootstrapCluster(g.raftConfig(nil), g.logStore, raft.NewInmemStore(), g.snapshots, nil, first)
	})
	if err != nil {
		return fmt.Errorf("bootstrap shard %d: %w", g.cfg.Shard, err)
	}
	return nil
}

// raftConfig returns the configured Raft settings, completed with this replica's ID, logger and notification
// channel.
func (g *Group) raftConfig(notifications chan<- bool) *raft.Config {
	conf := g.cfg.Raft
	conf.LocalID = g.cfg.Self
	conf.Logger = g.logAdapter.logger()
	conf.NotifyCh = notifications
	// The compactor starts snapshots and trims the log.
	conf.SnapshotInterval = 24 * time.Hour
	conf.SnapshotThreshold = math.MaxUint64
	conf.TrailingLogs = math.MaxUint64
	return &conf
}

// Start starts Raft with the given state machine. Raft sends true to notifications when it gains leadership and
// false when it loses it, and blocks until the value is received.
func (g *Group) Start(fsm *raftfsm.FSM, notifications chan<- bool) error {
	g.fsm = fsm
	g.logTracker.appliedTerms = fsm.Terms
	filter := newRPCFilter(g.logTracker, g.cfg.Log)
	filter.beforeVote = g.prepareVote
	if g.logStore.Votes().Withheld() || g.hadStateOnDisk {
		filter.votes = new(voteFilter)
	}
	if !g.hadStateOnDisk {
		filter.coldStart.recordLeaderContact() // A new replica needs no cold start.
	}
	g.transport = newTransport(&g.cfg, filter, g.logTracker.leaderProgress)
	g.transport.campaign = &campaign{
		cfg:         &g.cfg,
		logTracker:  g.logTracker,
		elections:   &filter.elections,
		votes:       filter.votes,
		isConnected: g.transport.IsConnected,
		stopping:    g.ctx.Done(),
		retryNow:    make(chan struct{}),
	}
	filter.rejectsRival = g.transport.campaign.rejectsRival
	g.compactor = &compactor{
		policy:    g.cfg.Snapshots,
		fsm:       fsm,
		log:       g.logStore,
		snapshots: g.snapshots,
		followers: g.transport.followers,
		turn:      g.cfg.SnapshotTurn,
	}
	if err := g.compactor.resume(); err != nil {
		return err
	}
	votes := voteWriter{Votes: g.logStore.Votes(), logTracker: g.logTracker, elections: &filter.elections}
	return g.cfg.WAL.RunAndCatchFailure(func() (err error) {
		g.raft, err = raft.NewRaft(
			g.raftConfig(notifications), stateMachine{fsm, g}, g.logStore, votes, g.snapshots, g.transport)
		if err == nil {
			g.logTracker.raft.Store(g.raft)
			g.barriers = newBarrierBatcher(g.raft)
		}
		return err
	})
}

// Run serves the transport, takes snapshots, rebuilds the replica if necessary, and tracks the leader. It returns after
// ctx has ended and Shutdown has been called.
func (g *Group) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(g.transport.Run)                                               // It returns after PrepareShutdown.
	running.Go(func() { g.compactor.run(ctx, func() { g.raft.Snapshot() }) }) // Raft logs a failed snapshot.
	running.Go(func() {
		r := &rebuilder{
			cfg:               &g.cfg,
			votes:             g.transport.filter.votes,
			logTracker:        g.logTracker,
			positionAtStartup: g.positionAtStartup,
		}
		r.run(ctx)
	})
	running.Go(func() { g.watchForLostLeader(ctx) })
	g.WatchLeader(ctx, g.leader.set)
}

// PrepareShutdown cancels a snapshot that is being written, closes the transport, and waits for pending barriers and
// membership changes until ctx ends. The snapshot and the transport could block Shutdown, and a pending operation might
// never complete.
func (g *Group) PrepareShutdown(ctx context.Context) {
	g.logAdapter.shuttingDown.Store(true)
	g.cancel()
	if g.transport != nil {
		_ = g.transport.Close() // This comes first, so that nothing waits for an RPC.
	}
	if g.barriers != nil {
		g.barriers.close(ctx)
	}
	g.waitForPendingChanges(ctx)
}

// Shutdown stops Raft and waits until it has stopped.
func (g *Group) Shutdown() {
	if g.raft != nil {
		_ = g.raft.Shutdown().Error() // The error is always nil.
	}
}
