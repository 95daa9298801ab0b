package clustersim

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/raftgroup"
	"stockade/shard/shardrpc"
)

const (
	defaultHosts = 3

	// defaultMaxNetworkDelay and defaultMaxSyncDelay bound a network hop and an fsync while there are no faults.
	defaultMaxNetworkDelay = 2 * time.Millisecond
	defaultMaxSyncDelay    = 20 * time.Millisecond

	// walSegmentSize is small, so that even a short run fills several segments.
	walSegmentSize = 64 << 10

	maxDriftPPM = 80 // Two clocks are allowed to differ by 200 ppm.
)

// cluster is a group of simulated hosts with their network.
type cluster struct {
	t           *testing.T
	seed        uint64
	dir         string
	baseConfig  shard.Config
	net         *memnet.Network
	hosts       []*host
	routers     []*host      // the hosts of standalone routers
	lostSectors atomic.Int64 // disk sectors lost in power failures
	trace       *trace       // nil unless the test compares runs
	// recordsHistory makes the hosts run the sales history and the audit log.
	recordsHistory bool
	auditFailures  sync.Map // The keys are the request IDs in the warnings about audit records.

	mu              sync.Mutex // guards the following fields
	rand            *rand.Rand // for the network, the disks and the clocks
	maxNetworkDelay time.Duration
	maxSyncDelay    time.Duration
}

func newCluster(t *testing.T, seed uint64, hosts, shards int) *cluster {
	c := &cluster{
		t:               t,
		seed:            seed,
		dir:             t.TempDir(),
		baseConfig:      shard.DefaultConfig(),
		rand:            rand.New(rand.NewPCG(seed, 7)),
		maxNetworkDelay: defaultMaxNetworkDelay,
		maxSyncDelay:    defaultMaxSyncDelay,
	}
	c.net = memnet.NewWithLinks(memnet.NewLinks(c.randomNetworkDelay, nil))
	c.baseConfig.Shards, c.baseConfig.Logger = shards, newNodeLogger()
	c.baseConfig.Retention = 24 * time.Hour
	c.baseConfig.Storage = shard.Storage{
		Snapshots:   raftgroup.SnapshotPolicy{CheckInterval: 5 * time.Second, Entries: 64, Trailing: 32},
		SegmentSize: walSegmentSize, CacheSize: 64,
		EraseEvery: 10 * time.Second,
	}
	c.addInitialHosts(hosts)
	return c
}

// restoreSeed returns the seed for a cluster that restores a backup. With the seed of the original cluster, it could have
// the same ID and secret, and the restore would not have to replace the secret.
func restoreSeed(original uint64) uint64 { return original + 1 }

// addInitialHosts adds hosts whose nodes take part in forming the cluster.
func (c *cluster) addInitialHosts(count int) {
	for range count {
		h := newHost(c, len(c.hosts))
		c.hosts = append(c.hosts, h)
		c.baseConfig.InitialPeers = append(c.baseConfig.InitialPeers, clusterconfig.Peer{ID: shardrpc.NodeID(h.name), Addr: h.name})
	}
}

// randomDuration returns a random duration below longest(). It calls longest while it holds mu.
func (c *cluster) randomDuration(longest func() time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	duration := time.Duration(c.rand.Int64N(int64(longest())))
	c.trace.add("a packet or an fsync takes %v", duration)
	return duration
}

// randomNetworkDelay returns the delay of one packet.
func (c *cluster) randomNetworkDelay() time.Duration {
	return 50*time.Microsecond + c.randomDuration(func() time.Duration { return c.maxNetworkDelay })
}

func (c *cluster) randomDriftPPM() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rand.Int64N(2*maxDriftPPM+1) - maxDriftPPM
}

// setMaxDelays sets the longest duration of a network hop and of an fsync.
func (c *cluster) setMaxDelays(delay, sync time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.maxNetworkDelay, c.maxSyncDelay = delay, sync
}

// openAll starts the node of every member that has none running.
func (c *cluster) openAll() error { return openStopped(c.members()) }

// openStopped concurrently starts a node on each of the hosts that has none running.
func openStopped(hosts []*host) error {
	errs := make([]error, len(hosts))
	var wg sync.WaitGroup
	for i, h := range hosts {
		wg.Go(func() {
			if h.runningNode() == nil {
				errs[i] = h.open()
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// lastSyncTime is enough virtual time for the fsyncs of killed nodes to fail, even on a slow disk.
const lastSyncTime = 10 * time.Second

// close checks an offline recovery of the cluster. It then stops all processes, and waits until the network and the
// disks are idle.
func (c *cluster) close() {
	c.net.Links().UnblockAll()
	setSyncTime(0, c.hosts...)
	for _, h := range c.hosts {
		h.disk.StallSyncs(false)
	}
	if !c.t.Failed() {
		c.checkOfflineReplay()
	}
	for _, h := range c.routers {
		if h.router != nil {
			h.history.close()
			h.router.Close()
		}
	}
	for _, h := range c.hosts {
		h.stop(c.t)
		h.closingNodes.Wait()
	}
	c.net.Links().WaitConnsClosed()
	<-time.After(lastSyncTime)
}
