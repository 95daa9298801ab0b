package history

import (
	"context"
	"errors"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
	"stockade/tests/harness/ledgertest"
)

// change adds a change of hats to the shard's events.
func (n *steppedNode) change(c allocator.UnitChange) {
	c.SKU = []byte("hat")
	n.log.Add(n.log.Retained().Next, allocator.AppendUnitChanges(nil, allocator.Millis(time.Now().UnixMilli()), []allocator.UnitChange{c}))
}

func (n *steppedNode) reserveLastUnits(units allocator.Quantity) {
	n.change(allocator.UnitChange{Reserved: units, Marks: allocator.MarkChecked | allocator.MarkEmptied})
}

// expectSellOut checks the report and the timeline of a period.
func (n *steppedNode) expectSellOut(period Period, now api.SKU, want int64) Timeline {
	n.t.Helper()
	page, err := n.QuerySales(n.t.Context(), period, "", 9)
	noError(n.t, err)
	query := RowQuery{SKU: "hat", From: period.From, To: period.To, Step: time.Minute}
	timeline, err := n.QueryTimeline(n.t.Context(), query, now, func(int64) error { return nil })
	noError(n.t, err)
	if total := n.Total(n.t.Context(), &page.Sales[0], &now, period); total.SoldOutAt != want || timeline.SoldOutAt != want {
		n.t.Errorf("in %v, the report has the sellout %d and the timeline has %d, want %d", period, total.SoldOutAt, timeline.SoldOutAt, want)
	}
	return timeline
}

// TestSellOutSurvivesLaterChanges sells out, opens pre-orders and restocks, and then lets the rows become daily totals.
func TestSellOutSurvivesLaterChanges(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newSteppedNode(t)
		time.Sleep(time.Hour + 7*time.Second)
		soldOutAt := time.Now().Unix()
		n.reserveLastUnits(5)
		time.Sleep(2 * time.Minute)
		n.change(allocator.UnitChange{PolicyDelta: 100, OnHandDelta: 3})
		n.flush()
		now := api.SKU{
			Sums: api.Sums{OnHand: 8, Reserved: 5, Available: 103}, Policy: api.Policy{BackorderLimit: 100}, Buckets: []api.Bucket{{Reserved: 5}},
		}
		for range 2 {
			for _, seconds := range []int64{secondsPerMinute, secondsPerHour, week} {
				timeline := n.expectSellOut(Period{soldOutAt - seconds, soldOutAt + seconds}, now, soldOutAt)
				if available := timeline.Rows[0].Available; available != 0 {
					t.Errorf("within %d seconds, the row of the sellout has %d available units, want 0", seconds, available)
				}
			}
			time.Sleep(3 * day)
			n.flush()
			buildTotals(t, n.store, 10)
		}
	})
}

// TestSellOutOnSeveralShards empties one of two shards, and polls twice.
func TestSellOutOnSeveralShards(t *testing.T) {
	anchor := allocator.AnchorShard("hat", 2)
	type stock struct {
		reports     [2]allocator.BucketReport
		failedReads int
	}
	for name, test := range map[string]struct {
		scenario    func(*steppedNode, *stock)
		wantSellOut bool
	}{
		"no units are left":       {func(*steppedNode, *stock) {}, true},
		"the anchor has units":    {func(_ *steppedNode, s *stock) { s.reports[anchor].Available = 1 }, false},
		"another shard has units": {func(_ *steppedNode, s *stock) { s.reports[1-anchor].Available = 1 }, false},
		"units are in transit": {func(_ *steppedNode, s *stock) {
			s.reports[0].Flows = []allocator.TransferFlow{{Peer: 1, Sent: 1}}
		}, false},
		"the SKU was deleted":    {func(_ *steppedNode, s *stock) { s.reports = [2]allocator.BucketReport{} }, false},
		"the first read fails":   {func(_ *steppedNode, s *stock) { s.failedReads = 1 }, true},
		"all reads fail":         {func(_ *steppedNode, s *stock) { s.failedReads = 100 }, false},
		"the reservation is old": {func(*steppedNode, *stock) { time.Sleep(2 * maxSellOutCandidateAge) }, false},
		"log time lags behind the clock": {func(n *steppedNode, _ *stock) {
			time.Sleep(time.Minute)
			n.cfg.LogTime = func() time.Time { return time.Now().Add(-time.Minute) }
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				s := stock{reports: [2]allocator.BucketReport{{HasBucket: true}, {HasBucket: true}}}
				n := newSteppedNode(t)
				n.cluster.ActiveShards = 2
				n.cluster.AnchorShards = 2
				n.cfg.ReadStock = func(_ context.Context, q shardrpc.StockRequest) ([]allocator.BucketReport, error) {
					if q.Shard != anchor && s.failedReads > 0 {
						s.failedReads--
						return nil, errors.New("no leader")
					}
					report := s.reports[q.Shard]
					report.SKU = "hat"
					report.Shard = q.Shard
					report.ActiveShards = 2
					return []allocator.BucketReport{report}, nil
				}
				reservedAt := time.Now().Unix()
				n.reserveLastUnits(2)
				test.scenario(n, &s)
				n.flush()
				time.Sleep(time.Second)
				n.flush()
				var want int64
				if test.wantSellOut {
					want = reservedAt
				}
				// A search would find a sellout in this state.
				now := api.SKU{Sums: api.Sums{OnHand: 2, Reserved: 2}, Buckets: []api.Bucket{{Reserved: 2}}}
				n.expectSellOut(Period{reservedAt, reservedAt + secondsPerHour}, now, want)
			})
		})
	}
}

func TestSellOutCheckSparesBusyLeaders(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newSteppedNode(t)
		n.cluster.ActiveShards = 2
		n.cluster.AnchorShards = 2
		start := time.Now()
		timeouts := 0
		n.cfg.ReadStock = func(ctx context.Context, q shardrpc.StockRequest) ([]allocator.BucketReport, error) {
			if time.Since(start) < 9*time.Second {
				timeouts++
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return []allocator.BucketReport{{SKU: "hat", Shard: q.Shard, ActiveShards: 2, HasBucket: true}}, nil
		}
		n.reserveLastUnits(2)
		for range 15 {
			n.flush()
			time.Sleep(time.Second)
		}
		if timeouts > 2 {
			t.Errorf("the busy leader got %d reads, want at most 2", timeouts)
		}
		n.expectSellOut(Period{start.Unix(), start.Unix() + secondsPerHour}, api.SKU{}, start.Unix())
	})
}

// TestSellOutWithoutAnchorReplica records on a node that has no replica of the anchor shard, as in a cluster with more
// nodes than replicas. Its shard has 2 hats, and the anchor has 8. All steps of a case happen between two polls.
func TestSellOutWithoutAnchorReplica(t *testing.T) {
	anchor := allocator.AnchorShard("hat", 2)
	local := 1 - anchor
	type step struct {
		shard   allocator.ShardID
		at      allocator.Millis // The shard's log time, from the start of the test.
		command allocator.Command
	}
	reserve := func(shard allocator.ShardID, at allocator.Millis, units allocator.Quantity) step {
		key := ledgertest.KeyForShard(allocator.Key{15: 1}, shard, 2)
		return step{shard, at, &allocator.Reserve{Key: key, TTL: 60_000, Lines: []allocator.Line{{SKU: "hat", Quantity: units}}}}
	}
	remove := func(at allocator.Millis, units allocator.Quantity) step {
		return step{anchor, at, &allocator.Adjust{Key: allocator.Key{2}, SKU: "hat", Delta: -units, Reason: "unsold"}}
	}
	for name, test := range map[string]struct {
		steps       []step
		wantSellOut bool
	}{
		"the unsold units are removed":               {[]step{reserve(local, 10, 2), remove(20, 8)}, false},
		"the last units sell after a removal":        {[]step{remove(10, 8), reserve(local, 11, 2)}, true},
		"an anchor with a fast clock sells the rest": {[]step{remove(500, 7), reserve(anchor, 500, 1), reserve(local, 20, 2)}, true},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				start := time.Now()
				cluster := fakeshards.New(t, 2, format.Newest)
				n := newSteppedNode(t)
				n.cluster.ActiveShards = 2
				n.cluster.AnchorShards = 2
				apply := func(s step) {
					cluster.LogTime = allocator.Millis(start.UnixMilli()) + s.at
					if result := cluster.MustApply(s.shard, s.command.AppendTo(nil)); result.Code != allocator.CodeOK {
						t.Fatalf("%T returned %v, want success", s.command, result.Code)
					}
					if s.shard == local {
						n.log.Add(n.log.Retained().Next, cluster.Ledgers[local].EncodedEventsOfBatch())
					}
				}
				apply(step{anchor, 0, &allocator.PutSKU{SKU: "hat", HasOnHand: true, OnHand: 2}})
				cluster.TransferAllAvailableTo(local, "hat")
				apply(step{anchor, 5, &allocator.Restock{Key: allocator.Key{3}, SKU: "hat", Quantity: 8}})
				for _, s := range test.steps {
					apply(s)
				}
				n.cfg.ReadStock = cluster.Dispatcher(t).ReadStock // The dispatcher reads LogTime in the background.
				time.Sleep(time.Second)
				n.flush()
				var want int64
				if test.wantSellOut {
					want = start.Unix()
				}
				n.expectSellOut(Period{start.Unix(), start.Unix() + secondsPerHour}, api.SKU{}, want)
			})
		})
	}
}

// TestRejectionAfterRemovalIsNoSellOut uses rows from before format 9. Staff remove 8 of 10 units between a reservation
// and a rejection.
func TestRejectionAfterRemovalIsNoSellOut(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newSteppedNode(t)
		start := time.Now().Unix()
		n.change(allocator.UnitChange{Reserved: 2})
		time.Sleep(3 * time.Second)
		n.change(allocator.UnitChange{OnHandDelta: -8})
		time.Sleep(3 * time.Second)
		n.CountResponse("hat", CodeInsufficientStock, time.Now())
		n.flush()
		n.sendBatch(n.takeBatch())
		now := api.SKU{Sums: api.Sums{OnHand: 2, Reserved: 2}, Buckets: []api.Bucket{{Reserved: 2}}}
		n.expectSellOut(Period{start, start + secondsPerHour}, now, 0)
	})
}
