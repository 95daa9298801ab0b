package shard

import (
	"archive/zip"
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
	"stockade/shard/cluster/clusterconfig"
)

// TestDataDirFixtures checks that a node opens a data directory of each format. A fixture contains the identity,
// the cluster configuration, the write-ahead log with the votes, a snapshot, and all kinds of log entries. The test
// also runs without the snapshot, so that all entries are replayed. The cluster must then upgrade to the newest
// format.
func TestDataDirFixtures(t *testing.T) {
	formattest.ForEachVersionFixture(t, "node", func() []byte { return newDataDir(t) }, func(t *testing.T, _ format.Version, b []byte) {
		for _, snapshots := range []bool{true, false} {
			simtime.Test(t, func(t *testing.T) {
				c := newTestCluster(t, 1, 1, nil)
				files, err := zip.NewReader(bytes.NewReader(b), int64(len(b)))
				must(t, err)
				dir := c.config("n1").DataDir
				must(t, os.CopyFS(dir, files))
				if !snapshots {
					must(t, os.RemoveAll(filepath.Join(clusterconfig.ReplicaDir(dir, 0), "snapshots")))
				}
				c.startAll()
				defer c.stopAll()
				n := c.waitForLeader(0)
				for _, sku := range []string{"restored", "in-the-snapshot", "in-the-log"} {
					if !hasSKU(n, 0, sku) {
						t.Errorf("SKU %s is missing (snapshots kept: %v), want it to exist", sku, snapshots)
					}
				}
				_, err = n.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.UpgradeFormat, Format: format.Newest})
				must(t, err)
			})
		}
	})
}

// newDataDir returns a zipped data directory into which a backup was restored.
func newDataDir(t *testing.T) []byte {
	var packed, backup bytes.Buffer
	simtime.Test(t, func(t *testing.T) {
		small := func(cfg *Config) {
			cfg.Storage.SegmentSize = testSegment
			cfg.Storage.Snapshots.Adaptive = false // The log must keep all entries, so that it opens without the snapshot.
			cfg.Storage.Snapshots.Trailing = 1000
		}
		old, c := newTestCluster(t, 1, 1, small), newTestCluster(t, 1, 1, small)
		old.startAll()
		old.createSKU(old.waitForLeader(0), 0, "restored")
		must(t, old.waitForLeader(0).Backup(context.Background(), &backup))
		old.stopAll()

		c.startAll()
		n := c.waitForLeader(0)
		_, err := n.Restore(context.Background(), &backup)
		must(t, err)
		c.createSKU(c.waitForLeader(0), 0, "in-the-snapshot")
		must(t, n.replica(0).group.TakeSnapshot(t.Context()))
		c.createSKU(n, 0, "in-the-log")
		c.stopAll()
		z := zip.NewWriter(&packed)
		must(t, z.AddFS(os.DirFS(c.config("n1").DataDir)))
		must(t, z.Close())
	})
	return packed.Bytes()
}
