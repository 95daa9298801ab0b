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

// A node opens the data directory of each format: its identity, the cluster, the journal with the votes, a
// snapshot, and log entries of all kinds. Without the snapshot all entries are applied again. Then the cluster
// can use the newest format.
func TestDataDirFixtures(t *testing.T) {
	formattest.Fixtures(t, "node", func() []byte { return newDataDir(t) }, func(t *testing.T, _ format.Version, b []byte) {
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
						t.Errorf("with snapshots: %v: %s is missing", snapshots, sku)
					}
				}
				_, err = n.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.Upgrade, Format: format.Newest})
				must(t, err)
			})
		}
	})
}

// newDataDir is a data directory in a zip file. A backup was restored there.
func newDataDir(t *testing.T) []byte {
	var packed, backup bytes.Buffer
	simtime.Test(t, func(t *testing.T) {
		small := func(cfg *Config) { cfg.Storage.SegmentSize = testSegment }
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
		must(t, n.replica(0).group.Raft.Snapshot().Error())
		c.createSKU(n, 0, "in-the-log")
		c.stopAll()
		z := zip.NewWriter(&packed)
		must(t, z.AddFS(os.DirFS(c.config("n1").DataDir)))
		must(t, z.Close())
	})
	return packed.Bytes()
}
