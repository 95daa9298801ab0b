package clustersim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
)

const (
	hosts = 3

	// usualDelay and usualSync are the longest times of a network hop and of a
	// sync without faults.
	usualDelay = 2 * time.Millisecond
	usualSync  = 20 * time.Millisecond

	segment = 64 << 10 // small, so that segments change in a short run

	maxDrift = 80 // ppm; two clocks may differ by 200
)

// cluster is a group of hosts with their network.
type cluster struct {
	t     *testing.T
	dir   string
	base  shard.Config
	net   *memnet.Network
	hosts []*host
	lost  atomic.Int64 // sectors lost in power failures

	mu    sync.Mutex // guards the following fields
	rand  *rand.Rand // of the network and the disks
	delay time.Duration
	sync  time.Duration
}

func newCluster(t *testing.T, seed uint64, hosts, shards int) *cluster {
	c := &cluster{t: t, dir: t.TempDir(), base: shard.DefaultConfig(), rand: rand.New(rand.NewPCG(seed, 7)), delay: usualDelay, sync: usualSync}
	c.net = memnet.NewOver(memnet.NewWires(c.hop, nil))
	for i := range hosts {
		name := fmt.Sprintf("n%d", i+1)
		c.base.Initial = append(c.base.Initial, clusterconfig.Peer{ID: shardrpc.NodeID(name), Addr: name})
	}
	c.base.Shards, c.base.Logger = shards, quiet()
	c.base.Retention = 24 * time.Hour
	c.base.Storage = shard.Storage{
		SnapshotEvery: 5 * time.Second, SnapshotAfter: 64, Trailing: 32, SegmentSize: segment, CacheSize: 64,
	}
	for i := range hosts {
		c.hosts = append(c.hosts, newHost(c, i))
	}
	return c
}

// upTo draws a time.
func (c *cluster) upTo(longest func() time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Duration(c.rand.Int64N(int64(longest())))
}

// hop is the delay of a packet.
func (c *cluster) hop() time.Duration {
	return 50*time.Microsecond + c.upTo(func() time.Duration { return c.delay })
}

func (c *cluster) drift() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rand.Int64N(2*maxDrift+1) - maxDrift
}

func (c *cluster) newDisk() *simdisk.Disk {
	c.mu.Lock()
	defer c.mu.Unlock()
	return simdisk.New(c.rand.Uint64(), func() time.Duration {
		return 100*time.Microsecond + c.upTo(func() time.Duration { return c.sync })
	})
}

// slow changes the maximum times of hops and syncs.
func (c *cluster) slow(delay, sync time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.delay, c.sync = delay, sync
}

// openAll opens all nodes concurrently.
func (c *cluster) openAll() error {
	members := c.members()
	errs := make([]error, len(members))
	var wg sync.WaitGroup
	for i, h := range members {
		wg.Go(func() {
			if h.running() == nil {
				errs[i] = h.open()
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// close ends everything.
func (c *cluster) close() {
	c.net.Wires().Resume()
	for _, h := range c.hosts {
		h.disk.Stall(false)
		h.stop(c.t)
		h.ending.Wait()
	}
	c.net.Wires().Wait()
}
