package recovery

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/wal"
)

// node is the opened data directory of a stopped node.
type node struct {
	clusterconfig.DirInfo
	dir string
	log *wal.Reader
}

// openNodes opens the directories of different nodes of one cluster. The caller must close the result, even after an
// error.
func openNodes(dirs []string) (nodes []*node, err error) {
	for _, dir := range dirs {
		n, err := openNode(dir)
		if err != nil {
			return nodes, err
		}
		same := slices.IndexFunc(nodes, func(other *node) bool { return other.Incarnation == n.Incarnation })
		nodes = append(nodes, n)
		if same >= 0 {
			return nodes, fmt.Errorf("%s and %s both belong to node %s: specify only one of them", nodes[same].dir, dir, n.NodeID)
		}
		if n.Cluster.ID != nodes[0].Cluster.ID {
			return nodes, fmt.Errorf("%s and %s belong to different clusters", nodes[0].dir, dir)
		}
	}
	return nodes, nil
}

// openNode opens a data directory for reading. It fails if the node is still running.
func openNode(dir string) (*node, error) {
	found, ok, err := clusterconfig.Inspect(dir)
	switch {
	case err != nil:
		return nil, err
	case !ok || found.Cluster == nil:
		return nil, fmt.Errorf("%s is not the data directory of a cluster member", dir)
	}
	process, err := clusterconfig.LockHolder(dir)
	if err != nil {
		return nil, err
	}
	if process != "" {
		return nil, fmt.Errorf("node %s is still running with data directory %s (process %s): stop it first",
			found.NodeID, dir, process)
	}
	log, err := wal.OpenReader(filepath.Join(dir, clusterconfig.WALDir), found.Shards)
	return &node{DirInfo: found, dir: dir, log: log}, err
}

func closeNodes(nodes []*node) {
	for _, n := range nodes {
		_ = n.log.Close() // The log was only read.
	}
}

// newestConfig returns the newest cluster configuration that any of the nodes has saved.
func newestConfig(nodes []*node) *clusterconfig.Cluster {
	return slices.MaxFunc(nodes, func(a, b *node) int { return cmp.Compare(a.Cluster.Revision, b.Cluster.Revision) }).Cluster
}
