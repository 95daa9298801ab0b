package levels

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/ledgertest"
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
	state := ledgertest.New(t, ledger.Config{Shard: shard, Shards: shards})
	return &fakeReplica{state: state}
}

func (r *fakeReplica) Shard() allocator.ShardID         { return r.state.BriefBucketReport("any").Shard }
func (r *fakeReplica) VotingTerm() (uint64, bool)       { return 7, true }
func (r *fakeReplica) ServingTerm() (uint64, bool)      { return 7, true }
func (r *fakeReplica) Voters() []shardrpc.NodeID        { return []shardrpc.NodeID{"n1"} }
func (r *fakeReplica) AppliedIndex() uint64             { return r.applied }
func (r *fakeReplica) Read(look func(*ledger.State))    { look(r.state) }
func (r *fakeReplica) DemandRate(allocator.SKU) float64 { return 0 }

// put creates a SKU with 100 units.
func (r *fakeReplica) put(t *testing.T, sku allocator.SKU) {
	t.Helper()
	r.applied++
	cmd := &allocator.PutSKU{SKU: sku, HasOnHand: true, OnHand: 100}
	copy(cmd.Key[:], sku)
	out, err := r.state.Apply(cmd.AppendTo(nil), nil)
	if err != nil || allocator.ResultCode(out) != allocator.CodeOK {
		t.Fatalf("creating %s returned %v (error: %v), want success", sku, allocator.ResultCode(out), err)
	}
}

// openStream opens a stream to a node with the given replicas. It returns a function that sends the next poll.
func openStream(t *testing.T, replicas ...Replica) func(add, drop []allocator.SKU) (shardrpc.LevelsResponse, error) {
	t.Helper()
	d := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: len(replicas)})
	table := NewTable(Config{Directory: d})
	t.Cleanup(func() {
		if table.shouldPoll() {
			t.Error("the only voter polls for terms, want no polling")
		}
		table.Close()
		d.Close()
	})
	stream := table.OpenStream("n1", func() []Replica { return replicas }, prometheus.NewCounter(prometheus.CounterOpts{Name: "sent"}))
	probe := uint64(0)
	return func(add, drop []allocator.SKU) (shardrpc.LevelsResponse, error) {
		probe++
		return stream.Poll(t.Context(), shardrpc.LevelsRequest{PollNumber: probe, Subscribe: add, Unsubscribe: drop})
	}
}

// TestStreamReportsChanges polls a node that is the only voter, so each reply is complete as of its own poll.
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
			if asOf := reply.Shards[0].AsOfPoll; got != step.want || asOf != uint64(i+1) || reply.Terms[0].Term != 7 {
				t.Errorf("poll %d is complete as of poll %d, with terms %v and changes %q; want the same poll, term 7 and %q",
					i+1, asOf, reply.Terms, got, step.want)
			}
		}
	})
}

// TestLongRepliesAreSplit subscribes to more reports than fit into one reply, and then to more SKUs than a stream
// allows. A shard whose changes were cut off must not be reported as complete.
func TestLongRepliesAreSplit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const shards = 30
		var replicas []Replica
		for i := range allocator.ShardID(shards) {
			replicas = append(replicas, newFakeReplica(t, i, shards))
		}
		var skus []allocator.SKU
		for i := range shardrpc.MaxSKUsPerLevelStream {
			skus = append(skus, allocator.SKU(fmt.Sprint("sku-", i)))
		}
		poll := openStream(t, replicas...)
		first, _ := poll(skus, nil)
		second, _ := poll(nil, nil)
		var rows, whole, total int
		for i := range shards {
			rows += len(first.Shards[i].Changed)
			total += len(first.Shards[i].Changed) + len(second.Shards[i].Changed)
			if first.Shards[i].AsOfPoll != 0 {
				whole++
			}
			if second.Shards[i].AsOfPoll != 2 {
				t.Errorf("in the second reply, shard %d is complete as of poll %d, want 2", i, second.Shards[i].AsOfPoll)
			}
		}
		if rows != maxReplyRows || whole != maxReplyRows/shardrpc.MaxSKUsPerLevelStream || total != shards*shardrpc.MaxSKUsPerLevelStream {
			t.Errorf("got %d rows and %d complete shards in the first reply, and %d rows in total; want %d, %d and %d",
				rows, whole, total, maxReplyRows, maxReplyRows/shardrpc.MaxSKUsPerLevelStream, shards*shardrpc.MaxSKUsPerLevelStream)
		}
		if _, err := poll([]allocator.SKU{"one-more"}, nil); err == nil {
			t.Error("a poll beyond the SKU limit succeeded, want an error")
		}
	})
}
