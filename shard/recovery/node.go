package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/wal"
)

// node is the data directory of a stopped node.
type node struct {
	clusterconfig.SalvagedDir
	dir string
	log *wal.Salvaged // It is nil until openLogs.
}

// identifyNodes returns the directories that belong to different nodes of one cluster, and sets r.Cluster to the newest
// configuration among them.
func (r *Recovery) identifyNodes(dirs []string) (nodes []*node, err error) {
	for _, dir := range dirs {
		n, err := identifyNode(dir)
		if err != nil {
			return nil, err
		}
		r.Damage = append(r.Damage, n.Damage...)
		if n.ClusterID == "" {
			r.Damage = append(r.Damage, fmt.Errorf("%s was skipped, because no file shows to which cluster it belongs: "+
				"to use it, copy the cluster.json of another node into it", dir))
			continue
		}
		for _, other := range nodes {
			if n.Incarnation != "" && other.Incarnation == n.Incarnation {
				return nil, fmt.Errorf("%s and %s both belong to node %s: specify only one of them", other.dir, dir, n.NodeID)
			}
			if n.ClusterID != other.ClusterID {
				return nil, fmt.Errorf("%s and %s belong to different clusters", other.dir, dir)
			}
		}
		nodes = append(nodes, n)
		if n.Cluster != nil {
			r.adoptCluster(n.Cluster)
		}
	}
	if r.Cluster == nil {
		return nil, fmt.Errorf("no directory has a readable cluster configuration, so add the directory of any other node, "+
			"or put the original cluster.json back: %w", errors.Join(r.Damage...))
	}
	return nodes, nil
}

// identifyNode reads the identity in a data directory. It fails if the node is still running.
func identifyNode(dir string) (*node, error) {
	found, err := clusterconfig.Salvage(dir, func(shards int) ([]string, error) { return findServers(dir, shards) })
	if err != nil {
		return nil, err
	}
	found.NodeID = cmp.Or(found.NodeID, shardrpc.NodeID(dir))
	process, err := clusterconfig.LockHolder(dir)
	if err != nil {
		return nil, err
	}
	if process != "" {
		return nil, fmt.Errorf("node %s is still running with data directory %s (process %s): stop it first",
			found.NodeID, dir, process)
	}
	return &node{SalvagedDir: found, dir: dir}, nil
}

// openLogs opens the write-ahead logs. The caller must call closeLogs, even after an error.
func (r *Recovery) openLogs(nodes []*node) (err error) {
	for _, n := range nodes {
		n.log, err = wal.Salvage(filepath.Join(n.dir, clusterconfig.WALDir), r.Cluster.Shards)
		if err != nil {
			return err
		}
		if n.log.Damage != nil {
			r.addDamage(n, n.log.Damage)
		}
	}
	return nil
}

func closeLogs(nodes []*node) {
	for _, n := range nodes {
		if n.log != nil {
			_ = n.log.Close() // The log was only read.
		}
	}
}

// addDamage records damage that keeps a node from starting.
func (r *Recovery) addDamage(n *node, damage error) {
	n.Damage = append(n.Damage, damage)
	r.Damage = append(r.Damage, damage)
}

// canServe reports whether the node can start, and whether a configuration places a shard on it.
func (n *node) canServe(cluster *clusterconfig.Cluster, shard int) bool {
	member, ok := cluster.Member(n.NodeID)
	return len(n.Damage) == 0 && ok && member.ShortIncarnation() == n.Incarnation && slices.Contains(cluster.Hosts[shard], string(member.ID))
}
