package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"stockade/internal/testutil/apitest"
	"stockade/router/api"
)

// lookTimeout limits one look at the cluster, which takes a second while a node is down.
const lookTimeout = 3 * time.Second

// works reports whether each shard makes progress, by how many commands its leader has
// applied. A campaign gives every shard something to do: a third of its orders are for a
// SKU that never runs short, with keys spread over all shards. The zero value is ready for
// use by one goroutine.
type works struct {
	most   map[int]uint64 // most commands ever seen of each shard
	before map[int]uint64 // commands when its leader was first seen since begin
}

func (w *works) begin() { w.before = map[int]uint64{} }

// look asks one node after the other for the number of commands that the leader of each
// shard has applied. Shards whose leader does not answer are left out: a replica that
// catches up would look like progress.
func (w *works) look(nodes []*process) (applied map[int]uint64, err error) {
	if w.most == nil {
		w.most, w.before = map[int]uint64{}, map[int]uint64{}
	}
	client := &http.Client{Timeout: lookTimeout, Transport: apitest.Client.Transport}
	for _, p := range nodes {
		a, failed := apitest.CallWith(client, http.MethodGet, p.Ops, "/v1/cluster", "", nil)
		if failed == nil && a.Status != http.StatusOK {
			failed = fmt.Errorf("%s: %d %s", p.id, a.Status, a.Body)
		}
		var view api.Cluster
		if failed == nil {
			failed = json.Unmarshal(a.Body, &view)
		}
		if failed == nil {
			return w.note(&view), nil
		}
		err = errors.Join(err, failed)
	}
	return nil, err
}

// note takes what a node knows of the leaders.
func (w *works) note(view *api.Cluster) (applied map[int]uint64) {
	applied = map[int]uint64{}
	for _, s := range view.Shards {
		w.most[s.Shard] = max(w.most[s.Shard], 0) // adds the shard
		for _, r := range s.Replicas {
			if s.Leader != nil && r.Node == *s.Leader {
				applied[s.Shard] = r.Applied
				w.most[s.Shard] = max(w.most[s.Shard], r.Applied)
			}
		}
	}
	return applied
}

// goOn is nil when each shard has applied commands since begin. Everything ever seen
// counts, since a new leader starts with the shard's earlier commands.
func (w *works) goOn(nodes []*process) error {
	known := map[int]uint64{}
	for shard, n := range w.most {
		known[shard] = n
	}
	applied, err := w.look(nodes)
	if err != nil || len(w.most) == 0 {
		return errors.Join(err, fmt.Errorf("%d shards are known", len(w.most)))
	}
	for shard := range w.most {
		n, led := applied[shard]
		before, seen := w.before[shard]
		switch {
		case !led:
			err = errors.Join(err, fmt.Errorf("shard %d has no leader that answers", shard))
		case !seen:
			w.before[shard] = max(n, known[shard])
			err = errors.Join(err, fmt.Errorf("shard %d is there", shard))
		case n <= before:
			err = errors.Join(err, fmt.Errorf("shard %d has applied %d commands, as before", shard, n))
		}
	}
	return err
}

// TestWorks: a shard without progress must be noticed among others.
func TestWorks(t *testing.T) {
	leader, view := "n1", api.Cluster{Shards: []api.Shard{{Shard: 0}, {Shard: 1}}}
	replicas := func(shard int, of ...uint64) {
		view.Shards[shard].Leader, view.Shards[shard].Replicas = &leader, nil
		for i, applied := range of {
			view.Shards[shard].Replicas = append(view.Shards[shard].Replicas, api.Replica{Node: fmt.Sprintf("n%d", i+1), Applied: applied})
		}
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(w).Encode(view); err != nil {
			t.Error(err)
		}
	}))
	defer s.Close()
	nodes := []*process{{id: "away", addresses: addresses{Ops: "127.0.0.1:1"}}, {id: "n1", addresses: addresses{Ops: s.Listener.Addr().String()}}}
	var w works
	want := func(what string, works bool) {
		t.Helper()
		if err := w.goOn(nodes); (err == nil) != works {
			t.Errorf("%s: %v", what, err)
		}
	}
	w.begin()
	if err := w.goOn(nodes[:1]); err == nil {
		t.Error("it works, and nobody answers")
	}
	replicas(0, 10, 9)
	want("the first look, with a shard without a leader", false)
	replicas(1, 20, 20)
	want("the first look at shard 1", false)
	want("nothing has changed", false)
	replicas(0, 11, 9)
	want("shard 0 alone goes on", false)
	replicas(1, 20, 25)
	want("a replica of shard 1 that does not lead goes on", false)
	replicas(1, 21, 20)
	want("both go on", true)
	w.begin()
	replicas(0, 5) // a leader that has just started
	want("the first look since", false)
	replicas(0, 11)
	replicas(1, 22)
	want("shard 0 has what it had", false)
	replicas(0, 12)
	want("both have more", true)
	view.Shards, w = nil, works{}
	want("there are no shards", false)
}
