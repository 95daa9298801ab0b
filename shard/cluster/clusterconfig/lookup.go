package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"stockade/shard/shardrpc"
)

// Found is what a data directory was made for at its first start.
type Found struct {
	NodeID    shardrpc.NodeID
	Peer      string // where the cluster looks for the node; empty until it has formed
	Shards    int
	Retention time.Duration // 0 until the cluster has formed

	Incarnation string // its beginning, which is no secret
	Created     time.Time
	Cluster     *Cluster // nil until it has formed
}

// Inspect reads whose data directory path is. It takes no lock and changes
// nothing. It reports false when no node was made there yet. With ErrRemoved comes all that was found.
func Inspect(path string) (Found, bool, error) {
	var id identity
	found, err := readJSON(filepath.Join(path, nodeFile), &id)
	if err != nil || !found {
		return Found{}, false, err
	}
	if err := id.checkMatches(id, path); err != nil {
		return Found{}, false, err
	}
	f := Found{NodeID: id.NodeID, Shards: id.Shards, Incarnation: id.Incarnation[:shortIncarnationLen], Created: id.Created}
	cluster, err := id.readCluster(path)
	if cluster == nil {
		return f, err == nil, err
	}
	self, _ := cluster.Member(id.NodeID)
	f.Peer, f.Retention, f.Cluster = self.Address, cluster.Retention(), &cluster.Cluster
	return f, true, err
}

// LookUp asks nodes, one after the other until one answers, which cluster they belong to. If the node knows only
// an older revision than the given one, its answer takes a second, or until it learns of a newer one.
func LookUp(ctx context.Context, d Dialer, nodes []Peer, revision uint64) (*Cluster, error) {
	errs := []error{errors.New("no node returned a cluster configuration")}
	for _, node := range nodes {
		c, err := requestCluster(ctx, d, node, pathCluster, clusterRequest{revision})
		if err == nil {
			return c, nil
		}
		errs = append(errs, fmt.Errorf("node %s at %s: %w", node.ID, node.Addr, err))
	}
	return nil, errors.Join(errs...)
}

// requestCluster asks a node something that it answers with its cluster.
func requestCluster(ctx context.Context, d Dialer, node Peer, path string, request any) (*Cluster, error) {
	resp, err := callPeer(ctx, d, node, path, request)
	if err != nil {
		return nil, err
	}
	if resp.Cluster == nil {
		return nil, errors.New("the response contains no cluster configuration")
	}
	return resp.Cluster, resp.Cluster.validate("the returned cluster configuration")
}
