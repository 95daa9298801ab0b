package levels

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// fakeReplica leads its shard, with n1 as the only voter.
type fakeReplica struct {
	state   *ledger.State
	applied uint64
}

func newFakeReplica(t *testing.T, shard allocator.ShardID, shards int) *fakeReplica {
	t.Helper()
	state, err := ledger.New(ledger.Config{Shard: shard, Shards: shards})
	if err != nil {
		t.Fatal(err)
	}
	return &fakeReplica{state: state}
}

func (r *fakeReplica) Shard() allocator.ShardID      { return r.state.Level("any").Shard }
func (r *fakeReplica) VotingTerm() (uint64, bool)    { return 7, true }
func (r *fakeReplica) ServingTerm() (uint64, bool)   { return 7, true }
func (r *fakeReplica) Voters() []shardrpc.NodeID     { return []shardrpc.NodeID{"n1"} }
func (r *fakeReplica) AppliedIndex() uint64          { return r.applied }
func (r *fakeReplica) Read(look func(*ledger.State)) { look(r.state) }
func (r *fakeReplica) Rate(allocator.SKU) float64    { return 0 }

// put creates a SKU with 100 units.
func (r *fakeReplica) put(t *testing.T, sku allocator.SKU) {
	t.Helper()
	r.applied++
	cmd := &allocator.PutSKU{SKU: sku, HasOnHand: true, OnHand: 100}
	copy(cmd.Key[:], sku)
	out, err := r.state.Apply(cmd.AppendTo(nil), nil)
	if err != nil || allocator.ResultCode(out) != allocator.CodeOK {
		t.Fatal(err, allocator.ResultCode(out))
	}
}

// openStream opens a stream of replicas, and gives a way to poll it that numbers the polls.
func openStream(t *testing.T, replicas ...Replica) func(add, drop []allocator.SKU) (shardrpc.LevelsReply, error) {
	t.Helper()
	d := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: len(replicas)})
	table := NewTable(Config{Directory: d})
	t.Cleanup(func() {
		if table.shouldPoll() {
			t.Error("a node without others polls them for their terms")
		}
		table.Close()
		d.Close()
	})
	stream := table.Stream("n1", func() []Replica { return replicas }, prometheus.NewCounter(prometheus.CounterOpts{Name: "sent"}))
	probe := uint64(0)
	return func(add, drop []allocator.SKU) (shardrpc.LevelsReply, error) {
		probe++
		return stream.Poll(t.Context(), shardrpc.LevelsRequest{Probe: probe, Add: add, Drop: drop})
	}
}

// TestStreamReportsChanges polls a node that is alone, so that each answer is as of its poll.
func TestStreamReportsChanges(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newFakeReplica(t, 0, 1)
		r.put(t, "a")
		poll := openStream(t, r)
		skus := func(names string) (all []allocator.SKU) {
			for _, name := range strings.Fields(names) {
				all = append(all, allocator.SKU(name))
			}
			return all
		}
		for i, step := range []struct{ put, add, drop, want string }{
			{want: ""},
			{add: "a aa", want: " a=100 aa=0"},
			{want: ""},
			{put: "aa", want: " aa=100"},
			{put: "b", want: ""},
			{add: "b", want: " b=100"},
			{drop: "b", want: ""},
			{add: "b", want: " b=100"},
			{drop: "b", add: "b", want: " b=100"},
			{add: "a", want: ""},
		} {
			if step.put != "" {
				r.put(t, allocator.SKU(step.put))
			}
			reply, err := poll(skus(step.add), skus(step.drop))
			if err != nil {
				t.Fatal(err)
			}
			got, changed := "", reply.Shards[0].Changed
			slices.SortFunc(changed, func(a, b allocator.BucketReport) int { return len(a.SKU) - len(b.SKU) })
			for _, c := range changed {
				got += fmt.Sprintf(" %s=%d", c.SKU, c.Available)
			}
			if asOf := reply.Shards[0].AsOf; got != step.want || asOf != uint64(i+1) || reply.Terms[0].Term != 7 {
				t.Errorf("poll %d, as of %d, terms %v:%s, want%s", i+1, asOf, reply.Terms, got, step.want)
			}
		}
	})
}

// TestLongRepliesAreSplit asks for more than one reply takes, and for more than a stream does.
// What was not told to the end is not as of anything.
func TestLongRepliesAreSplit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const shards = 30
		var replicas []Replica
		for i := range allocator.ShardID(shards) {
			replicas = append(replicas, newFakeReplica(t, i, shards))
		}
		var skus []allocator.SKU
		for i := range shardrpc.MaxLevels {
			skus = append(skus, allocator.SKU(fmt.Sprint("sku-", i)))
		}
		poll := openStream(t, replicas...)
		first, _ := poll(skus, nil)
		second, _ := poll(nil, nil)
		rows, whole, total := 0, 0, 0
		for i := range shards {
			rows += len(first.Shards[i].Changed)
			total += len(first.Shards[i].Changed) + len(second.Shards[i].Changed)
			if first.Shards[i].AsOf != 0 {
				whole++
			}
			if second.Shards[i].AsOf != 2 {
				t.Errorf("shard %d as of %d after all", i, second.Shards[i].AsOf)
			}
		}
		if rows != maxReplyRows || whole != maxReplyRows/shardrpc.MaxLevels || total != shards*shardrpc.MaxLevels {
			t.Errorf("first %d rows, %d whole shards; in all %d", rows, whole, total)
		}
		if _, err := poll([]allocator.SKU{"one-more"}, nil); err == nil {
			t.Error("too many SKUs are taken")
		}
	})
}
