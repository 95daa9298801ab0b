package clustersim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/shard"
)

// grownCluster is the grown layout as an application uses it. It has the default retention period and return window, and
// all requests go to its routers.
type grownCluster struct {
	*simulation
	skipped  time.Duration // how far advanceTo has moved the clocks
	attempts atomic.Uint64 // selects the router for the next attempt
}

// onGrownCluster starts three nodes, grows them to six, splits the cluster into two shards, and calls run in virtual time.
// It then checks that the replicas agree.
func onGrownCluster(t *testing.T, run func(t *testing.T, g *grownCluster)) {
	seed := testseed.Seed(t)
	inVirtualTime(t, func(t *testing.T) {
		g := &grownCluster{simulation: newSimulation(t, seed)}
		defer g.close()
		g.baseConfig.Retention = shard.DefaultConfig().Retention
		// A business has far more data than other simulations, so their tiny segments and frequent snapshots would be slow.
		g.baseConfig.Storage.SegmentSize = 1 << 20
		g.baseConfig.Storage.Snapshots.Entries = 1024
		g.useLayout(grown)
		g.start()
		g.waitUntilHealthy()
		g.growAndSplit()
		run(t, g)
		g.checkReplicasAgree()
	})
}

// send sends a request to the routers in turn, as a load balancer does. Like a client library, it repeats the same request
// after a 429, a server error or a lost response. It returns an error if retryTimeout passes without another response.
// It is safe for concurrent use.
func (g *grownCluster) send(req httpRequest) (httpResponse, error) {
	const retryInterval = 100 * time.Millisecond
	deadline := time.Now().Add(retryTimeout)
	for {
		router := g.routers[g.attempts.Add(1)%grownRouters]
		resp, err := router.send(req)
		if err == nil && !isRetryableStatus(resp.status) {
			return resp, nil
		}
		if err == nil {
			err = fmt.Errorf("status %d: %s", resp.status, resp.body)
		}
		if time.Now().After(deadline) {
			return resp, fmt.Errorf("%s %s still fails after %v: %w", req.method, req.path, retryTimeout, err)
		}
		time.Sleep(retryInterval)
	}
}

// isRetryableStatus reports whether a client must repeat a request, or an item of a batch, that has this status.
func isRetryableStatus(status int) bool {
	return status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
}

// mustSend calls send, and ends the test unless the response has the status want. It decodes the body if into is not nil.
func (g *grownCluster) mustSend(want int, req httpRequest, into any) {
	g.t.Helper()
	resp, err := g.send(req)
	if err != nil || resp.status != want {
		g.t.Fatalf("%s %s: error %v, status %d, want status %d: %s", req.method, req.path, err, resp.status, want, resp.body)
	}
	if into == nil {
		return
	}
	if err := json.Unmarshal(resp.body, into); err != nil {
		g.t.Fatalf("decoding the response to %s %s failed: %v: %s", req.method, req.path, err, resp.body)
	}
}

// now returns the time of the nodes' wall clocks, without their drift.
func (g *grownCluster) now() time.Time { return time.Now().Add(g.skipped) }

// advanceTo moves the wall clocks and the shards to a later time. Simulating the heartbeats of a night would take minutes.
func (g *grownCluster) advanceTo(later time.Time) {
	g.t.Helper()
	if later.Before(g.now()) {
		g.t.Fatalf("cannot advance the clocks from %v to %v", g.now(), later)
	}
	g.skipped = time.Until(later)
	for _, h := range g.hosts {
		h.clock.wallOffset.Store(int64(g.skipped))
	}
	g.mustSend(http.StatusOK, httpRequest{admin: true, method: http.MethodPost, path: "/v1/cluster/advance-time"}, new(api.TimeAdvance))
	time.Sleep(2 * time.Second)   // The clocks that drift behind pass the new time.
	for _, h := range g.routers { // An idle router asks for the log time only when its estimate is used.
		g.eventually(h.name+" knows the new time", recoveryTimeout, func() error {
			if estimate := h.router.Dispatcher.Directory().EstimatedLogTime(); estimate.Before(later) {
				return fmt.Errorf("its estimate is %v", estimate)
			}
			return nil
		})
	}
}

// killLeaderDuring kills the leader of a shard a few milliseconds after work has started. When work has returned, it restarts
// that node, and waits until the cluster tolerates another failure.
func (g *grownCluster) killLeaderDuring(shardNumber int, work func()) {
	g.t.Helper()
	leader := g.waitForLeader(shardNumber)
	killed := make(chan error, 1)
	time.AfterFunc(5*time.Millisecond, func() { killed <- leader.kill() })
	work()
	if err := <-killed; err != nil {
		g.t.Fatal(err)
	}
	g.waitUntilSettled()
}
