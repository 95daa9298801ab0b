package history

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

// steppedNode is a cluster of one node and one shard, whose recorder a test runs step by step.
type steppedNode struct {
	*Recorder
	t       *testing.T
	store   *Store
	log     *events.Log
	cluster Cluster
}

func newSteppedNode(t *testing.T) *steppedNode {
	n := &steppedNode{t: t, log: events.NewLog(1 << 20), cluster: Cluster{ActiveShards: 1}}
	n.replace()
	return n
}

func (n *steppedNode) replace() {
	n.store = newTestCluster(n.t, 1).nodes["n1"].store
	n.restart()
}

func (n *steppedNode) restart() {
	nodes := map[shardrpc.NodeID]shardrpc.Node{"n1": sizeLimitedNode{Store: n.store}}
	n.Recorder = NewRecorder(Config{
		ShardCount: 1, LocalNode: eventLogNode{Log: n.log}, Store: n.store, Log: slog.New(slog.DiscardHandler),
		Nodes:   func() map[shardrpc.NodeID]shardrpc.Node { return nodes },
		Cluster: func() Cluster { return n.cluster },
	})
	close(n.done) // Queries do not wait for a flush.
}

// sellAfter waits, and then adds a sale to the shard's events.
func (n *steppedNode) sellAfter(wait time.Duration) {
	time.Sleep(wait)
	sale := []allocator.UnitChange{{SKU: []byte("hat"), Reserved: 1, Sold: 1}}
	n.log.Add(n.log.Retained().Next, allocator.AppendUnitChanges(nil, allocator.Millis(time.Now().UnixMilli()), sale))
}

func (n *steppedNode) flush() {
	n.countShardEvents()
	n.saveUnitRows(time.Now())
}

func (n *steppedNode) installSnapshot() { n.log.Reset(n.log.Retained().Next + 1) }

// TestGaps counts sales in the minutes 0 and 60, runs a scenario, and counts another sale an hour later. The report
// starts in minute -60.
func TestGaps(t *testing.T) {
	for name, test := range map[string]struct {
		scenario    func(*steppedNode)
		wantMinutes []Period
	}{
		"a new cluster": {func(*steppedNode) {}, nil},
		"a restart with all events": {func(n *steppedNode) {
			n.sellAfter(time.Hour)
			n.restart()
		}, nil},
		"a restart with a snapshot": {func(n *steppedNode) {
			time.Sleep(time.Hour)
			n.restart()
			n.flush() // The replica does not know yet that it is behind.
			n.installSnapshot()
		}, []Period{{60, 121}}},
		"a snapshot after a quiet hour": {func(n *steppedNode) {
			time.Sleep(time.Hour)
			n.flush()
			n.installSnapshot()
		}, []Period{{115, 121}}},
		"a replacement with a snapshot": {func(n *steppedNode) {
			n.replace()
			n.installSnapshot()
		}, []Period{{-60, 61}}},
		"a replacement with all events but no response counts": {(*steppedNode).replace, []Period{{-60, 60}}},
		"a restore": {func(n *steppedNode) {
			n.cluster.RestoredBackupAt = time.Now().Unix()
			n.installSnapshot()
		}, []Period{{-60, 61}}},
		"the size limit": {func(n *steppedNode) {
			n.store.maxBytes = transactionSizeDivisor
			noError(n.t, n.store.EnforceRetention(time.Now()))
		}, []Period{{-60, 120}}},
		"a failed write": {func(n *steppedNode) {
			n.sellAfter(time.Hour)
			noError(n.t, n.store.Close())
			n.flush()
			noError(n.t, n.store.open())
		}, []Period{{60, 121}}},
		"a corrupt file": {func(n *steppedNode) {
			noError(n.t, n.store.Close())
			noError(n.t, n.store.replaceCorruptFile(errors.New("test")))
		}, []Period{{-60, 61}}},
		"a file without the bare index": {func(n *steppedNode) {
			noError(n.t, n.store.update(func(tx *bbolt.Tx) error { return tx.Bucket(stateBucket).Delete([]byte("0")) }))
			n.restart()
		}, nil},
		"a file from before format 8": {func(n *steppedNode) {
			noError(n.t, n.store.update(func(tx *bbolt.Tx) error { return tx.Bucket(stateBucket).Delete(progressKey("0")) }))
			n.restart()
		}, []Period{{-60, 0}}},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				start := time.Now().Unix()
				n := newSteppedNode(t)
				n.sellAfter(0)
				n.sellAfter(time.Hour)
				n.flush()
				test.scenario(n)
				n.flush()
				n.sellAfter(time.Hour)
				n.flush()
				page, err := n.QuerySales(t.Context(), Period{start - secondsPerHour, start + secondsPerDay}, "", 9)
				var got []Period
				for _, gap := range page.Gaps {
					got = append(got, Period{(gap.From - start) / 60, (gap.To - start) / 60})
				}
				if err != nil || !slices.Equal(got, test.wantMinutes) {
					t.Errorf("the gaps are the minutes %v (error %v), want %v", got, err, test.wantMinutes)
				}
			})
		})
	}
}

// TestReplicaThatAwaitsSnapshotCoversNothing uses a new replica, whose empty log looks like that of an idle shard.
func TestReplicaThatAwaitsSnapshotCoversNothing(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newSteppedNode(t)
		yesterday := Period{time.Now().Unix() - secondsPerDay, time.Now().Unix()}
		expectGap := func(when string) {
			n.flush()
			page, err := n.QuerySales(t.Context(), yesterday, "", 9)
			if err != nil || !slices.Equal(page.Gaps, []Period{yesterday}) {
				t.Errorf("%s, the gaps are %v (error %v), want %v", when, page.Gaps, err, yesterday)
			}
		}
		n.flush() // The replica has received only a heartbeat.
		isCatchingUp := true
		n.cfg.IsCatchingUp = func(allocator.ShardID) bool { return isCatchingUp }
		expectGap("at the start of the transfer")
		time.Sleep(2 * maxReplicaLag)
		expectGap("at the end of the transfer")
		n.installSnapshot()
		isCatchingUp = false
		expectGap("after the transfer")
	})
}

// TestEveryActiveShardMustBeCovered uses two nodes with different replicas.
func TestEveryActiveShardMustBeCovered(t *testing.T) {
	nodes := []response{
		{Status: &nodeStatus{Covered: map[string][]Period{"0": {{0, 600}}, "1": {{0, 130}}}}},
		{Status: &nodeStatus{Covered: map[string][]Period{"1": {{290, 600}}}}},
	}
	for shards, want := range map[int][]Period{1: nil, 2: {{120, 300}}, 3: {{10, 590}}} {
		if _, got := planReport(Period{10, 590}, nodes, Cluster{ActiveShards: shards}); !slices.Equal(got, want) {
			t.Errorf("with %d active shards, the gaps are %v, want %v", shards, got, want)
		}
	}
}
