package shard

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
	"stockade/shard/backup"
)

// phaseHook is a log handler that calls onReplicating when a restore begins to send a snapshot.
type phaseHook struct{ onReplicating func() }

func (phaseHook) Enabled(context.Context, slog.Level) bool { return true }
func (h phaseHook) WithAttrs([]slog.Attr) slog.Handler     { return h }
func (h phaseHook) WithGroup(string) slog.Handler          { return h }

func (h phaseHook) Handle(_ context.Context, record slog.Record) error {
	for attr := range record.Attrs {
		if attr.Key == "phase" && attr.Value.String() == string(backup.PhaseReplicating) {
			h.onReplicating()
		}
	}
	return nil
}

func TestRestoreSurvivesLeaderChange(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		old := newTestCluster(t, 1, 2, nil)
		old.startAll()
		sku := skuAnchoredOn(1, 2, "sku")
		old.createSKU(old.waitForLeader(1), 1, sku)
		var saved bytes.Buffer
		must(t, old.waitForLeader(0).Backup(t.Context(), &saved))
		old.stopAll()

		var first *replica
		changeLeader := sync.OnceFunc(func() { must(t, first.group.TransferLeadership(t.Context(), "")) })
		c := newTestCluster(t, 3, 2, func(cfg *Config) { cfg.Logger = slog.New(phaseHook{changeLeader}) })
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		first = c.waitForLeader(1).replica(1)
		term := first.group.Term()
		_, err := c.waitForLeader(0).Restore(t.Context(), &saved)
		must(t, err)
		if first.group.Term() == term {
			t.Error("the leader did not change")
		}
		if !hasSKU(c.waitForLeader(1), 1, sku) {
			t.Errorf("shard 1 lacks %s after the restore", sku)
		}
	})
}

// TestClosedShardIsIdle checks that a shard that a restore has closed neither grows its log nor follows a new placement.
func TestClosedShardIsIdle(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 2, nil)
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leader := c.waitForLeader(1)
		r := leader.replica(1)
		restore := raftfsm.ShardRestore{Leader: r.group, Format: leader.Cluster().Format, BackupID: 1}
		must(t, restore.CloseShard(t.Context()))
		time.Sleep(time.Second)
		index, term, servers := r.group.LastIndex(), r.group.Term(), r.group.Servers()
		for _, name := range []string{"n4", "n5", "n6"} {
			c.join(name)
		}
		time.Sleep(30 * time.Second)
		if added := r.group.LastIndex() - index; added > 0 {
			t.Errorf("the log grew by %d entries, want none", added)
		}
		if r.group.Term() != term || !slices.Equal(r.group.Servers(), servers) {
			t.Error("the leader or the replicas of the closed shard moved")
		}
		must(t, restore.OpenShard(t.Context()))
		c.waitForPlacement()
		if slices.Equal(c.waitForLeader(1).replica(1).group.Servers(), servers) {
			t.Error("the replicas did not move after the shard was opened")
		}
	})
}
