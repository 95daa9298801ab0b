package raftgroup

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
	"stockade/shard/storage/wal"
	"stockade/shard/transport/peernet"
	"stockade/shard/transport/raftnet"
)

var testClusterID = strings.Repeat("a1", 16)

// testLogger returns a logger that writes to standard error in verbose tests, and otherwise discards its output.
func testLogger() *slog.Logger {
	if !testing.Verbose() {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually polls until f returns true, and fails the test after 30 seconds. In virtual time, the waiting is free.
func eventually(t testing.TB, what string, f func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !f(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after 30s waiting until %s", what)
		}
	}
}

// openNet starts a network endpoint that carries only Raft messages. name is both its server ID and its address.
func openNet(t *testing.T, n *memnet.Network, name string) *raftnet.Net {
	t.Helper()
	l, err := n.Host(name).Listen(name)
	must(t, err)
	e := peernet.New(peernet.Config{
		Cluster: testClusterID, Self: name, Format: newestFormat, NewestFormat: format.Newest, Log: testLogger(),
		Dial: func(ctx context.Context, to string) (net.Conn, error) { return n.Host(name).Dial(ctx, to, to) },
	})
	var done sync.WaitGroup
	done.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			done.Go(func() {
				var magic [len(peernet.Magic)]byte
				if _, err := io.ReadFull(c, magic[:]); err == nil {
					_ = e.Accept(c)
				}
			})
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		e.Close()
		done.Wait()
	})
	return raftnet.New(e, raftnet.Config{
		Self:           raft.ServerID(name),
		Shards:         1,
		Timeout:        10 * time.Second,
		HeartbeatDelay: 50 * time.Millisecond,
		Log:            testLogger(),
	})
}

func newestFormat() format.Version { return format.Newest }

// testReplica is a standalone replica whose state machine stores only a raftfsm.MetaRecord.
type testReplica struct {
	*Group
	fsm     *raftfsm.FSM
	disk    *simdisk.Disk
	fatal   chan error
	network *memnet.Network

	fsyncLatency atomic.Int64 // A time.Duration.
}

// isolate disconnects the replica from the network, or reconnects it.
func (r *testReplica) isolate(isolated bool) { r.network.Isolate(string(r.cfg.Self), isolated) }

func (r *testReplica) stop(t *testing.T) {
	r.PrepareShutdown(t.Context())
	r.Shutdown()
}

// startReplicas starts the replicas of a new group, and stops them when the test ends.
func startReplicas(t *testing.T, names ...string) (all []*testReplica) {
	t.Helper()
	return startReplicasOn(t, memnet.New(), testConfig(), names...)
}

// startReplicasOn is like startReplicas, with the given network and Raft settings.
func startReplicasOn(t *testing.T, n *memnet.Network, conf raft.Config, names ...string) (all []*testReplica) {
	t.Helper()
	for _, name := range names {
		s := &testReplica{fatal: make(chan error, 1), network: n}
		s.disk = simdisk.New(1, func() time.Duration { return time.Duration(s.fsyncLatency.Load()) })
		fail := func(err error) {
			select {
			case s.fatal <- err:
			default:
			}
		}
		dir := t.TempDir()
		log, err := wal.Open(wal.Config{
			Dir:           filepath.Join(dir, "journal"),
			Shards:        1,
			SegmentSize:   1 << 20,
			CachedEntries: 64,
			WriteTimeout:  time.Hour,
			Files:         s.disk,
			Fatal:         fail,
		})
		must(t, err)
		t.Cleanup(func() { _ = log.Close() })
		s.fsm, err = raftfsm.NewFSM(raftfsm.FSMConfig{
			ActiveShards: func(raftfsm.MetaRecord) int { return 1 },
			ClusterID:    testClusterID,
			Ledger:       ledger.Config{Shards: 1, Retention: allocator.DefaultRetention, ExpiryPerStamp: 1024},
			Format:       newestFormat,
			NewestFormat: format.Newest,
			Clock:        raftfsm.NewLogClock(simtime.Clock{}),
			Metrics:      raftfsm.NewMetrics(nil, 0),
			Fatal:        fail,
		})
		must(t, err)
		s.Group, err = Open(Config{
			Snapshots:             SnapshotPolicy{CheckInterval: time.Hour, Entries: 1000},
			SnapshotTurn:          NewSnapshotTurn(),
			Self:                  raft.ServerID(name),
			Dir:                   filepath.Join(dir, "replica"),
			WAL:                   log,
			Net:                   openNet(t, n, name),
			Raft:                  conf,
			PeerStatusesAtStartup: func(context.Context) []shardrpc.Status { return nil },
			Ranking:               func() []string { return names },
			WallClock:             time.Now,
			Metrics:               NewMetrics(nil),
			Fatal:                 fail,
			Log:                   testLogger(),
		})
		must(t, err)
		must(t, s.Bootstrap(names))
		all = append(all, s)
	}
	for _, s := range all {
		must(t, s.Start(s.fsm, nil))
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() { s.Run(ctx) })
		t.Cleanup(func() {
			cancel()
			s.PrepareShutdown(context.Background()) // Shutdown would leave a pending barrier blocked.
			s.Shutdown()
			running.Wait()
		})
	}
	return all
}

func testConfig() raft.Config {
	conf := raft.DefaultConfig()
	conf.HeartbeatTimeout = 500 * time.Millisecond
	conf.ElectionTimeout = 500 * time.Millisecond
	conf.LeaderLeaseTimeout = 500 * time.Millisecond
	conf.NoLegacyTelemetry = true
	return *conf
}

// waitForLeader waits until a replica leads and has applied all earlier entries. It also returns one other replica,
// if there is any.
func waitForLeader(t *testing.T, all []*testReplica) (leader, other *testReplica) {
	t.Helper()
	eventually(t, "there is a leader", func() bool {
		for _, s := range all {
			if s.IsLeader() && s.Barrier(context.Background()) == nil {
				leader = s
			} else {
				other = s
			}
		}
		return leader != nil
	})
	return leader, other
}

// commitNextRecord commits a record with the next revision, and returns that revision.
func commitNextRecord(t *testing.T, leader *testReplica) (revision uint64) {
	t.Helper()
	revision = leader.fsm.MetaRecord().Revision + 1
	must(t, raftfsm.SetMetaRecord(context.Background(), leader, format.Newest, raftfsm.MetaRecord{Revision: revision}))
	return revision
}

// stallDisk blocks a replica's disk until release is called.
func stallDisk(s *testReplica) (release func()) {
	s.disk.StallSyncs(true)
	return sync.OnceFunc(func() { s.disk.StallSyncs(false) })
}
