package clustersim

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// timeToFallBehind is long enough for a stopped replica to need a snapshot.
const timeToFallBehind = 9 * time.Second

// takeSnapshotsOften makes the Raft logs short, so that only the event history can provide old events.
func takeSnapshotsOften(sim *simulation) {
	sim.baseConfig.Storage.Snapshots.CheckInterval = time.Second
	sim.baseConfig.Storage.Snapshots.Entries = 8
	sim.baseConfig.Storage.Snapshots.Trailing = 4
	sim.maxOrderPause = time.Second
}

// TestEventHistorySurvives follows the event stream during a series of faults and changes. After each of them, a
// consumer that starts at the oldest event must receive the same events, exactly once and in order.
func TestEventHistorySurvives(t *testing.T) {
	suite.Require(t, suite.Full)
	seed := testseed.Seed(t)
	simulate(t, seed, func(sim *simulation) {
		takeSnapshotsOften(sim)
		spare := newHost(sim.cluster, defaultHosts)
		spare.setNonMember(true)
		sim.hosts = append(sim.hosts, spare)
	}, func(sim *simulation, rng *rand.Rand) {
		live, stop := sim.followEvents()
		defer stop()
		verify := func(after string) { sim.checkReplay(live, sim.members()[rng.IntN(len(sim.members()))], after) }

		sim.leaveHole(sim.hosts[1])
		verify("a catch-up by snapshot")
		sim.powerCycleAll()
		verify("a power failure of all hosts")
		sim.rollingRestart()
		verify("a rolling restart")
		sim.corruptHistory(sim.hosts[2])
		sim.checkReplay(live, sim.hosts[2], "the corruption of a history")
		sim.waitForCompleteHistories()
		for _, h := range sim.members() {
			sim.replaceNode(h)
		}
		verify("the replacement of every node")
		sim.hosts[defaultHosts].setNonMember(false)
		sim.restartStoppedNodes()
		sim.removeNode(sim.hosts[1])
		verify("the move to another node")
		sim.waitForCompleteHistories()
	})
}

// TestHoleWaitsForUnreachableReplica stops the only replica that has some events. A consumer must be told to retry
// until that replica returns, because a 410 would make it skip them.
func TestHoleWaitsForUnreachableReplica(t *testing.T) {
	suite.Require(t, suite.Full)
	simulate(t, testseed.Seed(t), takeSnapshotsOften, func(sim *simulation, _ *rand.Rand) {
		live, stop := sim.followEvents()
		defer stop()
		<-time.After(timeToFallBehind)
		for _, h := range sim.hosts {
			h.stop(t)
		}
		for _, h := range sim.hosts[:2] {
			for shard := range defaultShards {
				if err := os.RemoveAll(clusterconfig.EventHistoryDir(h.dir(), shard)); err != nil {
					t.Fatal(err)
				}
			}
		}
		sim.hosts[2].setNonMember(true) // This keeps the node stopped.
		sim.waitUntilHealthy()
		<-time.After(10 * time.Second)
		if got := sim.replay(sim.hosts[0]); got.status != http.StatusServiceUnavailable {
			t.Errorf("reading the oldest events returned %d, want 503", got.status)
		}
		if ops := sim.pendingOperations(); !slices.ContainsFunc(ops, func(o api.Operation) bool { return o.EventHistory }) {
			t.Errorf("the pending operations are %+v, want a copy of the event history", ops)
		}
		sim.hosts[2].setNonMember(false)
		sim.waitUntilHealthy()
		sim.checkReplay(live, sim.hosts[0], "the return of the replica")
		sim.waitForCompleteHistories()
	})
}

// followEvents starts a consumer at the oldest event. The function stop ends it.
func (sim *simulation) followEvents() (live *eventReader, stop func()) {
	live = &eventReader{sim: sim, cursor: router.OldestCursor}
	ctx, cancel := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	reading.Go(func() { live.follow(ctx, rand.New(rand.NewPCG(sim.seed, 2))) })
	<-time.After(time.Second)
	return live, func() {
		cancel()
		reading.Wait()
	}
}

// replay reads all retained events from a host, over one connection.
func (sim *simulation) replay(h *host) *eventReader {
	e := &eventReader{sim: sim, header: http.Header{}}
	e.resetTables()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	h.mu.Lock()
	handler := h.dataHandler
	h.mu.Unlock()
	target := "http://" + h.name + "/v1/events?after=" + router.OldestCursor
	handler.ServeHTTP(e, httptest.NewRequestWithContext(ctx, http.MethodGet, target, nil))
	return e
}

// checkReplay checks that the retained events start with all events that a live consumer has received.
func (sim *simulation) checkReplay(live *eventReader, h *host, after string) {
	sim.t.Helper()
	received := live.receivedIDs()
	if len(received) != defaultShards {
		sim.t.Fatalf("after %s, the live consumer has events of %d shards, want all", after, len(received))
	}
	sim.eventually("the events are replayed after "+after, recoveryTimeout, func() error {
		replayed := sim.replay(h).receivedIDs()
		for shard, want := range received {
			if got := replayed[shard]; len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
				return fmt.Errorf("shard %s replays %v, want it to start with %v", shard, got, want)
			}
		}
		return nil
	})
}

// leaveHole keeps a host down until its replicas need snapshots.
func (sim *simulation) leaveHole(h *host) {
	sim.logf("%s is killed and falls behind", h.name)
	if err := h.kill(); err != nil {
		sim.t.Error(err)
	}
	<-time.After(timeToFallBehind)
	sim.waitUntilHealthy()
}

// corruptHistory restarts a host after it has changed a byte in each segment of its event history.
func (sim *simulation) corruptHistory(h *host) {
	h.stop(sim.t)
	files, _ := filepath.Glob(filepath.Join(clusterconfig.EventHistoryDir(h.dir(), 0), "*.seg"))
	if len(files) == 0 {
		sim.t.Errorf("%s has no segments, want some to corrupt", h.name)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err == nil {
			data[len(data)/2] ^= 1
			err = os.WriteFile(file, data, 0o600)
		}
		if err != nil {
			sim.t.Error(err)
		}
	}
	sim.waitUntilHealthy()
}

// replaceNode replaces a node with an empty one. Like an operator, it waits only until no operation is pending.
func (sim *simulation) replaceNode(h *host) {
	sim.logf("%s is replaced", h.name)
	if err := h.kill(); err != nil {
		sim.t.Error(err)
	}
	h.dirGeneration, h.disk = h.dirGeneration+1, h.newDisk()
	sim.changeMember(clusterconfig.Replace, h)
	sim.restartStoppedNodes()
	sim.eventually("no operation is pending", startTimeout, func() error {
		<-time.After(100 * time.Millisecond)
		if ops := sim.pendingOperations(); len(ops) > 0 {
			return fmt.Errorf("%+v", ops)
		}
		return nil
	})
}

// removeNode removes a node from the cluster, and waits until its replicas have moved.
func (sim *simulation) removeNode(h *host) {
	sim.logf("%s is removed", h.name)
	h.setNonMember(true)
	sim.changeMember(clusterconfig.Remove, h)
	sim.waitForPlacement()
}

// pendingOperations returns the operations that the admin API of the first host reports.
func (sim *simulation) pendingOperations() []api.Operation {
	var list api.Operations
	sim.eventually("the operations are listed", recoveryTimeout, func() error {
		resp, err := sim.hosts[0].call(true, http.MethodGet, "/v1/cluster/operations", "", nil)
		if err != nil || resp.status != http.StatusOK {
			return fmt.Errorf("%d %s %w", resp.status, resp.body, err)
		}
		return json.Unmarshal(resp.body, &list)
	})
	return list.Operations
}

// waitForCompleteHistories waits until each replica can serve all its events without the help of another.
func (sim *simulation) waitForCompleteHistories() {
	sim.eventually("all histories are complete", startTimeout, func() error {
		<-time.After(200 * time.Millisecond)
		for _, h := range sim.members() {
			status, err := h.status()
			if err != nil {
				return err
			}
			for _, s := range status.Shards {
				request := shardrpc.EventsRequest{Shard: s.Shard}
				request.From.Index = 1
				for {
					resp, err := h.runningNode().LocalRPC().ReadEvents(context.Background(), request, func([]byte) error { return nil })
					if err != nil || resp.NotRetained || resp.Reason != shardrpc.ReasonNone {
						return fmt.Errorf("%s responds to %+v with %+v, %w", h.name, request, resp, err)
					}
					if resp.Next == request.From {
						break
					}
					request.From = resp.Next
				}
			}
		}
		return nil
	})
}
