package shard

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/atomicfile"
	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// listSnapshots lists the snapshots of a node's replica of shard 0, oldest first.
func listSnapshots(t *testing.T, cfg Config) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(cfg.DataDir, clusterconfig.ShardsDir, "0000", "snapshots", "*-*-*"))
	must(t, err)
	slices.SortFunc(all, func(a, b string) int { return cmp.Compare(snapshotIndex(a), snapshotIndex(b)) })
	return all
}

// snapshotIndex returns the log index in a snapshot name such as 2-17-946684800855.
func snapshotIndex(path string) int {
	i, _ := strconv.Atoi(strings.Split(filepath.Base(path), "-")[1])
	return i
}

// newClusterWithSnapshots returns a stopped single-node cluster that has two snapshots, with commands before,
// between and after them.
func newClusterWithSnapshots(t *testing.T) *testCluster {
	t.Helper()
	c := newTestCluster(t, 1, 1, nil)
	c.startAll()
	n := c.waitForLeader(0)
	for i := range 3 {
		for j := range 5 {
			c.createSKU(n, 0, "sku-"+strconv.Itoa(5*i+j))
		}
		if i < 2 {
			must(t, n.replica(0).group.TakeSnapshot(t.Context()))
		}
	}
	c.stopAll()
	if got := listSnapshots(t, c.config("n1")); len(got) != 2 {
		t.Fatalf("the replica has %d snapshots, want 2", len(got))
	}
	return c
}

func TestSnapshotsAreUsed(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterWithSnapshots(t)
		c.startAll()
		defer c.stopAll()
		n := c.waitForLeader(0)
		for i := range 15 {
			if !hasSKU(n, 0, "sku-"+strconv.Itoa(i)) {
				t.Errorf("sku-%d is missing after the restart, want it to exist", i)
			}
		}
	})
}

// slowRegisterer delays a node's start, as the verification of large snapshots does.
type slowRegisterer struct{ prometheus.Registerer }

func (r slowRegisterer) MustRegister(collectors ...prometheus.Collector) {
	<-time.After(2 * time.Second)
	r.Registerer.MustRegister(collectors...)
}

// TestDamagedSnapshot checks that a node with a corrupt snapshot does not start, and writes nothing while it takes
// seconds to find that out.
func TestDamagedSnapshot(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterWithSnapshots(t)
		newest := listSnapshots(t, c.config("n1"))[1]
		corruptByte(t, filepath.Join(newest, "state.bin"), 0.5)
		replica := filepath.Join(c.config("n1").DataDir, clusterconfig.ShardsDir, "0000")
		cfg := c.config("n1")
		cfg.Metrics = slowRegisterer{cfg.Metrics}
		assertContains(t, mustRejectCorruptNode(t, cfg), newest, "cannot read the snapshot", "move the directory "+replica+" away")
	})
}

// corruptByte inverts one byte of a file. fraction is its relative position, from 0 to 1.
func corruptByte(t *testing.T, path string, fraction float64) {
	t.Helper()
	b := readAll(t, path)
	b[int(fraction*float64(len(b)))] ^= 0xff
	must(t, os.WriteFile(path, b, atomicfile.FileMode))
}

// TestForeignSnapshotIsRejected gives a node a snapshot of another cluster, which has a valid checksum. The state
// machine must reject it, and Raft must not fall back to an older state.
func TestForeignSnapshotIsRejected(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c, other := newClusterWithSnapshots(t), newClusterWithSnapshots(t)
		all, foreign := listSnapshots(t, c.config("n1")), listSnapshots(t, other.config("n1"))
		from := foreign[len(foreign)-1]
		for _, own := range all {
			must(t, os.RemoveAll(own))
		}
		copyDir(t, from, filepath.Join(filepath.Dir(all[0]), filepath.Base(from)))
		err := mustFailToOpen(t, time.Minute, c.config("n1"))[0]
		assertContains(t, err, "is corrupt", "does not match this shard")
	})
}

// TestFollowerCatchesUpBySnapshot checks that a follower receives a snapshot if the leader's log no longer has the
// entries that it lacks.
func TestFollowerCatchesUpBySnapshot(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) {
			keepEntries(cfg, 2)
		})
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leader := c.waitForLeader(0)
		late := shardrpc.NodeID("n1")
		if leader.ID() == late {
			late = "n2"
		}
		c.net.Isolate(string(late), true)
		for i := range 40 {
			c.createLargeSKU(leader, 0, "sku-"+strconv.Itoa(i))
		}
		snapshotWithoutAbsentees(t, leader)
		c.createSKU(leader, 0, "last")
		c.net.Isolate(string(late), false)
		node := c.nodes[string(late)]
		eventually(t, "the follower catches up", func() bool { return hasSKU(node, 0, "last") && hasSKU(node, 0, "sku-0") })
		if len(listSnapshots(t, node.cfg)) == 0 {
			t.Error("the follower has no snapshot, want it to have received one")
		}
		all := listSnapshots(t, node.cfg)
		newest := uint64(snapshotIndex(all[len(all)-1]))
		if first, err := node.wal.Log(0).FirstIndex(); err != nil || first <= newest {
			t.Errorf("the log starts at %d (error %v), want it to start after the snapshot at %d", first, err, newest)
		}
		c.stop(string(late))
		c.start(string(late))
		node = c.nodes[string(late)]
		eventually(t, "the follower has all data after a restart", func() bool { return hasSKU(node, 0, "last") && hasSKU(node, 0, "sku-0") })
	})
}
