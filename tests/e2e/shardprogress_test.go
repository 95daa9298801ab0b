package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"

	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// shardProgressTracker detects whether each shard makes progress, from the number of commands that its leader has
// applied. A campaign keeps every shard busy, because a third of its orders are for a SKU that never runs out, and
// their keys are spread over all shards. The zero value is ready for use by one goroutine.
type shardProgressTracker struct {
	maxApplied map[int]uint64 // the highest count ever seen, by shard
	baseline   map[int]uint64 // the count at the first read after resetBaseline
}

func (s *shardProgressTracker) resetBaseline() { s.baseline = map[int]uint64{} }

// readApplied returns the number of commands that the leader of each shard has applied, from the first node that
// responds. It omits shards whose leader does not respond, because a follower that catches up would look like
// progress.
func (s *shardProgressTracker) readApplied(nodes []*proctest.Process) (applied map[int]uint64, err error) {
	if s.maxApplied == nil {
		s.maxApplied, s.baseline = map[int]uint64{}, map[int]uint64{}
	}
	for _, p := range nodes {
		resp, nodeErr := apitest.CallWith(apitest.ImpatientClient, http.MethodGet, p.Ops, "/v1/cluster", "", nil)
		if nodeErr == nil && resp.Status != http.StatusOK {
			nodeErr = fmt.Errorf("%s: %d %s", p.ID, resp.Status, resp.Body)
		}
		var view api.Cluster
		if nodeErr == nil {
			nodeErr = json.Unmarshal(resp.Body, &view)
		}
		if nodeErr == nil {
			return s.record(&view), nil
		}
		err = errors.Join(err, nodeErr)
	}
	return nil, err
}

// record returns the command count of each active shard's leader in a cluster status, and updates maxApplied.
func (s *shardProgressTracker) record(view *api.Cluster) (applied map[int]uint64) {
	applied = map[int]uint64{}
	for _, shard := range view.Shards {
		if shard.Idle {
			continue
		}
		s.maxApplied[shard.Shard] = max(s.maxApplied[shard.Shard], 0) // This adds the shard to the map.
		for _, r := range shard.Replicas {
			if shard.Leader != nil && r.Node == *shard.Leader {
				applied[shard.Shard] = r.Applied
				s.maxApplied[shard.Shard] = max(s.maxApplied[shard.Shard], r.Applied)
			}
		}
	}
	return applied
}

// checkProgress returns nil if every shard has applied commands since resetBaseline. A shard must exceed every
// count that was seen earlier, because a restarted leader first replays old commands.
func (s *shardProgressTracker) checkProgress(nodes []*proctest.Process) error {
	known := map[int]uint64{}
	maps.Copy(known, s.maxApplied)
	applied, err := s.readApplied(nodes)
	if err != nil || len(s.maxApplied) == 0 {
		return errors.Join(err, fmt.Errorf("%d shards are known", len(s.maxApplied)))
	}
	for shard := range s.maxApplied {
		n, led := applied[shard]
		before, seen := s.baseline[shard]
		switch {
		case !led:
			err = errors.Join(err, fmt.Errorf("shard %d has no responding leader", shard))
		case !seen:
			s.baseline[shard] = max(n, known[shard])
			err = errors.Join(err, fmt.Errorf("shard %d was read for the first time", shard))
		case n <= before:
			err = errors.Join(err, fmt.Errorf("shard %d has still applied only %d commands", shard, n))
		}
	}
	return err
}

// TestShardProgressTracker checks that the tracker notices a single shard without progress.
func TestShardProgressTracker(t *testing.T) {
	leader, view := "n1", api.Cluster{Shards: []api.Shard{{Shard: 0}, {Shard: 1}, {Shard: 2, Idle: true}}}
	replicas := func(shard int, appliedCounts ...uint64) {
		view.Shards[shard].Leader, view.Shards[shard].Replicas = &leader, nil
		for i, applied := range appliedCounts {
			view.Shards[shard].Replicas = append(view.Shards[shard].Replicas, api.Replica{Node: fmt.Sprintf("n%d", i+1), Applied: applied})
		}
	}
	s := httptest.NewServer(http.HandlerFunc(func(tracker http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(tracker).Encode(view); err != nil {
			t.Error(err)
		}
	}))
	defer s.Close()
	nodes := []*proctest.Process{{ID: "away", Addresses: proctest.Addresses{Ops: "127.0.0.1:1"}}, {ID: "n1", Addresses: proctest.Addresses{Ops: s.Listener.Addr().String()}}}
	var tracker shardProgressTracker
	expect := func(what string, wantProgress bool) {
		t.Helper()
		if err := tracker.checkProgress(nodes); (err == nil) != wantProgress {
			t.Errorf("%s: checkProgress returned %v, want progress: %v", what, err, wantProgress)
		}
	}
	tracker.resetBaseline()
	if err := tracker.checkProgress(nodes[:1]); err == nil {
		t.Error("checkProgress returned nil although no node responds, want an error")
	}
	replicas(0, 10, 9)
	expect("the first read, with a leaderless shard", false)
	replicas(1, 20, 20)
	expect("the first read of shard 1", false)
	expect("nothing has changed", false)
	replicas(0, 11, 9)
	expect("only shard 0 advances", false)
	replicas(1, 20, 25)
	expect("a follower of shard 1 advances", false)
	replicas(1, 21, 20)
	expect("both shards advance", true)
	tracker.resetBaseline()
	replicas(0, 5) // a leader that has just started
	expect("the first read after the reset", false)
	replicas(0, 11)
	replicas(1, 22)
	expect("shard 0 has only caught up", false)
	replicas(0, 12)
	expect("both have more", true)
	view.Shards, tracker = nil, shardProgressTracker{}
	expect("there are no shards", false)
}
