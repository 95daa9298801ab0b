package shard

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/heapsize"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm"
	"stockade/shard/backup"
	"stockade/tests/harness/agedshop"
)

// restoreProbe is a cluster of one node, so that the heap of the process is the heap of that node. It measures the
// live heap whenever the node logs the progress of a restore.
type restoreProbe struct {
	t          *testing.T
	node       *Node
	backup     []byte
	stateBytes int64 // The size of the backup's state in memory.
	emptyBytes int64 // The live heap of the empty node.

	phases    []backup.Phase
	liveBytes []int64 // For each entry of phases, without emptyBytes.
}

func withRestoreProbe(t *testing.T, activeShards int, test func(*testing.T, *restoreProbe)) {
	suite.Require(t, suite.Full) // It generates a large state.
	simtime.Test(t, func(t *testing.T) {
		p := &restoreProbe{t: t}
		before := heapsize.Live()
		shop := agedshop.Generate(t, agedshop.Config{Orders: 100_000, ActiveShards: activeShards, Now: futureClock{simtime.Clock{}}.Wall()})
		p.stateBytes = heapsize.Live() - before
		var saved bytes.Buffer
		must(t, shop.WriteBackup(&saved))
		p.backup = saved.Bytes()

		c := newTestCluster(t, 1, agedshop.Shards, func(cfg *Config) {
			cfg.InUse = 1
			cfg.Storage.CacheSize = 1 // The cache has a fixed size, which would dominate such a small state.
			cfg.Logger = slog.New(slog.NewTextHandler(p, nil))
		})
		c.startAll()
		defer c.stopAll()
		for shard := range allocator.ShardID(agedshop.Shards) {
			p.node = c.waitForLeader(shard)
		}
		p.emptyBytes = heapsize.Live()
		test(t, p)
		runtime.KeepAlive(p)
	})
}

// Write receives the node's log.
func (p *restoreProbe) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(`msg="restoring a backup"`)) {
		progress, _ := p.node.RestoreProgress()
		p.phases = append(p.phases, progress.Phase)
		p.liveBytes = append(p.liveBytes, heapsize.Live()-p.emptyBytes)
	}
	return len(line), nil
}

func (p *restoreProbe) restore() (backup.RestoreResult, error) {
	return p.node.Restore(p.t.Context(), bytes.NewReader(p.backup))
}

// interruptRestore leaves shard 0 loaded and closed. The backup's ID is increased by idOffset.
func (p *restoreProbe) interruptRestore(idOffset uint64) {
	reader, err := raftfsm.NewBackupReader(bytes.NewReader(p.backup))
	must(p.t, err)
	restore := raftfsm.ShardRestore{Leader: p.node.replica(0).group, Format: reader.Header.Format, BackupID: reader.Header.BackupID + idOffset}
	must(p.t, restore.CloseShard(p.t.Context()))
	must(p.t, restore.Load(p.t.Context(), reader.NextShard()))
}

func (p *restoreProbe) wantAtMost(what string, size, percentOfState int64) {
	p.t.Helper()
	percent := size * 100 / p.stateBytes
	p.t.Logf("%s: %d%% of the state", what, percent)
	if percent > percentOfState {
		p.t.Errorf("want at most %d%%", percentOfState)
	}
}

// heapSampler discards a backup, and measures the live heap at each write.
type heapSampler struct{ peakBytes int64 }

func (s *heapSampler) Write(p []byte) (int, error) {
	s.peakBytes = max(s.peakBytes, heapsize.Live())
	return len(p), nil
}

// The limits in these tests are far below the size of a second state, but allow for buffers of a few megabytes.
func TestBackupAndRestoreKeepOneState(t *testing.T) {
	for _, activeShards := range []int{1, agedshop.Shards} {
		t.Run(fmt.Sprint(activeShards, " active shards"), func(t *testing.T) {
			withRestoreProbe(t, activeShards, func(t *testing.T, p *restoreProbe) {
				_, err := p.restore()
				must(t, err)
				p.wantAtMost("live heap after the verification", p.liveBytes[slices.Index(p.phases, backup.PhaseReplicating)], 25)
				p.wantAtMost("live heap during the restore", slices.Max(p.liveBytes), 140)
				want := []backup.Phase{backup.PhaseVerifying, backup.PhaseReplicating, backup.PhaseLoading}
				if got := slices.Compact(p.phases); !slices.Equal(got[:len(want)], want) {
					t.Errorf("the restore reported the phases %v, want them to start with %v", got, want)
				}

				steady := heapsize.Live()
				var sampler heapSampler
				must(t, p.node.Backup(t.Context(), &sampler))
				p.wantAtMost("additional live heap during a backup", sampler.peakBytes-steady, 30)

				p.wantAtMost("allocations of a rejected restore", heapsize.AllocatedDuring(func() { _, err = p.restore() }), 25)
				if !errors.Is(err, backup.ErrClusterNotEmpty) {
					t.Errorf("a second Restore returned %v, want ErrClusterNotEmpty", err)
				}
			})
		})
	}
}

func TestRepeatedRestoreKeepsOneState(t *testing.T) {
	withRestoreProbe(t, 1, func(t *testing.T, p *restoreProbe) {
		_, want, err := raftfsm.VerifyBackup(bytes.NewReader(p.backup), nil)
		must(t, err)
		p.interruptRestore(0)
		var result backup.RestoreResult
		p.wantAtMost("allocations", heapsize.AllocatedDuring(func() { result, err = p.restore() }), 80)
		if err != nil || result.BackupTotals != want {
			t.Errorf("Restore returned %+v and %v, want %+v", result.BackupTotals, err, want)
		}
	})
}

func TestRestoreDropsAnUnfinishedRestoreFirst(t *testing.T) {
	withRestoreProbe(t, 1, func(t *testing.T, p *restoreProbe) {
		p.interruptRestore(1)
		_, err := p.restore()
		must(t, err)
		p.wantAtMost("live heap before the verification", p.liveBytes[slices.Index(p.phases, backup.PhaseVerifying)], 40)
	})
}
