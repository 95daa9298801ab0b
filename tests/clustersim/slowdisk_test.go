package clustersim

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const (
	// slowLeaderBound is how soon latency must be normal again after a leader's disk has become slow.
	slowLeaderBound = 10 * time.Second
	// slowElectionBound is how soon all shards must have leaders while fsyncs take slowestSupportedSync.
	slowElectionBound    = 30 * time.Second
	slowestSupportedSync = 500 * time.Millisecond
	// normalLatency bounds a reservation on disks of the usual speed.
	normalLatency = 200 * time.Millisecond
)

// slowDiskCluster is a cluster with the default number of shards, in which one buyer reserves continuously.
type slowDiskCluster struct {
	*simulation
	buyer sync.WaitGroup
}

// withSlowDiskCluster runs f against a cluster that has not been started yet.
func withSlowDiskCluster(t *testing.T, f func(*testing.T, *slowDiskCluster)) {
	seed := testseed.Seed(t)
	inVirtualTime(t, func(t *testing.T) {
		c := &slowDiskCluster{simulation: newSimulation(t, seed)}
		c.baseConfig.Shards = shard.DefaultShards
		c.baseConfig.InUse = 1
		defer c.close()
		defer c.buyer.Wait()
		defer c.stopping.Store(true)
		f(t, c)
	})
}

// start starts the nodes and the buyer, and waits until the preferred nodes lead.
func (c *slowDiskCluster) start() {
	if err := c.openAll(); err != nil {
		c.t.Fatal(err)
	}
	c.waitForPreferredLeaders()
	resp, err := c.hosts[0].call(true, http.MethodPut, "/v1/skus/a", "", map[string]any{"on_hand": 1_000_000})
	if err != nil || resp.status != http.StatusCreated {
		c.t.Fatalf("creating the SKU returned %d %s (error %v), want 201", resp.status, resp.body, err)
	}
	c.buyer.Go(func() {
		for i := 0; !c.stopping.Load(); i++ {
			_ = c.reserve(c.hosts[i%len(c.hosts)]) // This is only load.
			<-time.After(300 * time.Millisecond)
		}
	})
}

func (c *slowDiskCluster) reserve(via *host) error {
	resp, err := via.call(false, http.MethodPost, "/v1/reservations", "", map[string]any{"sku": "a", "quantity": 1})
	if err == nil && resp.status != http.StatusCreated {
		err = fmt.Errorf("%d %s", resp.status, resp.body)
	}
	return err
}

// shardLeader is the ready leader of a shard, with its term. The host is nil if there is none.
type shardLeader struct {
	host *host
	term uint64
}

func (l shardLeader) String() string {
	if l.host == nil {
		return "none"
	}
	return fmt.Sprintf("%s in term %d", l.host.name, l.term)
}

func (c *slowDiskCluster) leaders() []shardLeader {
	all := make([]shardLeader, shard.DefaultShards)
	for _, h := range c.hosts {
		status, _ := h.status() // A host without a node leads nothing.
		for _, s := range status.Shards {
			if s.IsReadyLeader && s.Term > all[s.Shard].term {
				all[s.Shard] = shardLeader{h, s.Term}
			}
		}
	}
	return all
}

// waitForLeaders waits until every shard has a leader that isWanted accepts.
func (c *slowDiskCluster) waitForLeaders(what string, timeout time.Duration, isWanted func(shard int, h *host) bool) {
	c.t.Helper()
	began := time.Now()
	for {
		leaders := c.leaders()
		done := true
		for shard, l := range leaders {
			done = done && l.host != nil && isWanted(shard, l.host)
		}
		if done {
			c.t.Logf("%s after %v", what, time.Since(began))
			return
		}
		if time.Since(began) > timeout {
			c.t.Fatalf("timed out after %v waiting until %s: the leaders are %v", timeout, what, leaders)
		}
		<-time.After(100 * time.Millisecond)
	}
}

func anyHost(int, *host) bool { return true }

func (c *slowDiskCluster) waitForPreferredLeaders() {
	c.t.Helper()
	c.waitForLeaders("the preferred nodes lead", startTimeout, func(shard int, h *host) bool {
		return h.runningNode().Cluster().Hosts[shard][0] == h.name
	})
}

func (c *slowDiskCluster) expectStableLeaders(duration time.Duration) {
	c.t.Helper()
	before := c.leaders()
	<-time.After(duration)
	if after := c.leaders(); !slices.Equal(before, after) {
		c.t.Errorf("the leaders changed from %v to %v, want no election", before, after)
	}
}

func (c *slowDiskCluster) expectNormalLatency() {
	c.t.Helper()
	for _, h := range c.hosts {
		began := time.Now()
		if err := c.reserve(h); err != nil || time.Since(began) > normalLatency {
			c.t.Errorf("a reservation through %s took %v (error %v), want at most %v", h.name, time.Since(began), err, normalLatency)
		}
	}
}

// changeQuickly sends a request to a host's admin port, and expects it to be accepted within a second.
func (c *slowDiskCluster) changeQuickly(via *host, path string) {
	c.t.Helper()
	began := time.Now()
	resp, err := via.call(true, http.MethodPost, path, "", nil)
	if err != nil || resp.status != http.StatusAccepted || time.Since(began) > time.Second {
		c.t.Errorf("POST %s through %s returned %d %s after %v (error %v), want 202 within a second",
			path, via.name, resp.status, resp.body, time.Since(began), err)
	}
}

// changeWithLongTimeout sends a request to a host's admin port with the timeout that the CLI uses, and expects it to be
// accepted.
func (c *slowDiskCluster) changeWithLongTimeout(via *host, path string) {
	c.t.Helper()
	r := httptest.NewRequest(http.MethodPost, "http://"+via.name+path, nil)
	r.Header.Set("X-Timeout-Ms", "30000")
	w := httptest.NewRecorder()
	via.adminHandler.ServeHTTP(w, r)
	if w.Code != http.StatusAccepted {
		c.t.Errorf("POST %s through %s returned %d %s, want 202", path, via.name, w.Code, w.Body)
	}
}

func (c *slowDiskCluster) hostOtherThan(h *host) *host {
	return c.hosts[(slices.Index(c.hosts, h)+1)%len(c.hosts)]
}

// TestSlowLeader pins all shards to one node, and slows down its disk.
func TestSlowLeader(t *testing.T) {
	durations := []time.Duration{50 * time.Millisecond, 5 * time.Second}
	if suite.Includes(suite.Full) {
		durations = append(durations, 150*time.Millisecond, 300*time.Millisecond, 1500*time.Millisecond)
	}
	withSlowDiskCluster(t, func(t *testing.T, c *slowDiskCluster) {
		c.setMaxDelays(defaultMaxNetworkDelay, 4*time.Millisecond)
		c.start()
		slow := c.hosts[0]
		pin := clusterconfig.Change{Op: clusterconfig.SetPreferredLeader, Node: shardrpc.NodeID(slow.name)}
		for pin.Shard = range shard.DefaultShards {
			c.commitConfigChange(pin)
		}
		for _, duration := range durations {
			c.waitForPreferredLeaders()
			setSyncTime(duration, slow)
			isOtherHost := func(_ int, h *host) bool { return h != slow }
			c.waitForLeaders(fmt.Sprint("others lead at ", duration), slowLeaderBound, isOtherHost)
			c.expectNormalLatency()
			c.expectStableLeaders(25 * time.Second)
			setSyncTime(0, slow)
		}
		c.waitForPreferredLeaders()
	})
}

// TestDrainAndHandoffBesideSlowDisk sends the commands to the slow node itself. It still leads shard 0 when the
// first command arrives.
func TestDrainAndHandoffBesideSlowDisk(t *testing.T) {
	withSlowDiskCluster(t, func(t *testing.T, c *slowDiskCluster) {
		c.start()
		slow := c.leaders()[0].host
		setSyncTime(5*time.Second, slow)
		c.changeWithLongTimeout(slow, "/v1/cluster/shards/1/handoff")
		<-time.After(slowLeaderBound)
		c.changeQuickly(slow, "/v1/cluster/nodes/"+slow.name+"/drain")
		to := c.hostOtherThan(c.leaders()[0].host)
		if to == slow {
			to = c.hostOtherThan(slow)
		}
		c.changeQuickly(slow, "/v1/cluster/shards/0/handoff?to="+to.name)
		c.waitForLeaders("the handoff is complete", slowLeaderBound, func(shard int, h *host) bool {
			return h != slow && (shard != 0 || h == to)
		})
	})
}

// TestSlowFollower fails over while the only other voter is slow.
func TestSlowFollower(t *testing.T) {
	withSlowDiskCluster(t, func(t *testing.T, c *slowDiskCluster) {
		c.start()
		leader := c.leaders()[0].host
		slow := c.hostOtherThan(leader)
		setSyncTime(slowestSupportedSync, slow)
		<-time.After(slowLeaderBound)
		c.expectNormalLatency()
		if err := leader.kill(); err != nil {
			t.Fatal(err)
		}
		c.waitForLeaders("the cluster has failed over", slowElectionBound, anyHost)
		<-time.After(slowElectionBound) // A slow leader may still pass leadership on, but only once.
		c.expectStableLeaders(10 * time.Second)
	})
}

// TestAllDisksSlow runs a cluster on slow disks. Leadership must stay in place, and elections must succeed.
func TestAllDisksSlow(t *testing.T) {
	withSlowDiskCluster(t, func(t *testing.T, c *slowDiskCluster) {
		openWithinBound := func(what string) {
			t.Helper()
			deadline := time.Now().Add(slowElectionBound)
			if err := c.openAll(); err != nil {
				t.Fatal(err)
			}
			c.waitForLeaders(what, time.Until(deadline), anyHost)
		}
		setSyncTime(slowestSupportedSync, c.hosts...)
		openWithinBound("the cluster has formed")
		setSyncTime(0, c.hosts...)
		c.start()

		setSyncTime(slowestSupportedSync, c.hosts...)
		c.expectStableLeaders(20 * time.Second)
		if err := c.leaders()[0].host.kill(); err != nil {
			t.Fatal(err)
		}
		c.waitForLeaders("the cluster has failed over", slowElectionBound, anyHost)

		var errs []error
		for _, h := range c.hosts {
			errs = append(errs, h.kill())
			h.reconnect()
		}
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
		openWithinBound("the cluster has restarted")
	})
}
