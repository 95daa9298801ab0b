package server

import (
	"context"
	"log/slog"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peerport"
)

// ClusterConnection is a standalone router's access to the nodes. It implements router.Members.
type ClusterConnection struct {
	*polledClusterConfig
	Dispatcher *shardrpc.Dispatcher

	directory       *shardrpc.Directory
	firstHashSecret string
	log             *slog.Logger
	stopPolling     context.CancelFunc
}

// ConnectToCluster connects to the members of a cluster in the background. The addresses in nodes override those in the
// configuration.
func ConnectToCluster(
	network peerport.Network, cluster *clusterconfig.Cluster, nodes []clusterconfig.Peer, metrics *shardrpc.Metrics, log *slog.Logger,
) *ClusterConnection {
	directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: cluster.Shards, Metrics: metrics})
	c := &ClusterConnection{
		polledClusterConfig: newPolledClusterConfig(network, directory, metrics, log),
		Dispatcher:          shardrpc.NewDispatcher(shardrpc.DispatcherConfig{Directory: directory, Metrics: metrics}),
		directory:           directory,
		firstHashSecret:     cluster.HashSecret,
		log:                 log,
		stopPolling:         func() {},
	}
	c.adoptIfNewer(cluster, nodes)
	return c
}

// OnHashSecretChange sets the function that is called after a restore. Call it before FollowConfig.
func (c *ClusterConnection) OnHashSecretChange(callback func(context.Context) error) {
	c.replaceRouter = callback
}

// FollowConfig keeps the configuration current until Close. The function discover returns further nodes to ask.
func (c *ClusterConnection) FollowConfig(discover func() []clusterconfig.Peer) {
	ctx, stop := context.WithCancel(context.Background())
	c.stopPolling = stop
	c.poller.Go(func() { c.pollCluster(ctx, c.firstHashSecret, discover, c.log) })
}

// Close ends all requests and connections.
func (c *ClusterConnection) Close() {
	c.stopPolling()
	c.poller.Wait()
	c.Dispatcher.Close()
	c.directory.Close()
	c.peers.Close()
}
