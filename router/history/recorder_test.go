package history

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/ledgertest"
)

// eventLogNode is a node that serves the events of one shard.
type eventLogNode struct {
	shardrpc.Node
	*events.Log
}

func (s eventLogNode) ReadEvents(_ context.Context, q shardrpc.EventsRequest, take func([]byte) error) (shardrpc.EventsResponse, error) {
	entries, next, err := s.EntriesFrom(q.From)
	if errors.Is(err, events.ErrNotRetained) {
		return shardrpc.EventsResponse{Next: next, NotRetained: true}, nil
	}
	return shardrpc.EventsResponse{Next: next}, take(entries)
}

func (s eventLogNode) ReadBuckets(context.Context, shardrpc.BucketsRequest) ([]shardrpc.BucketResponse, error) {
	return nil, nil // Another node leads the shard.
}

// sellOneOfEach returns the events of reserving one unit of each SKU in a catalog, with 1,000 SKUs per log entry.
func sellOneOfEach(t *testing.T, skus int) *events.Log {
	t.Helper()
	shard := ledgertest.New(t, ledger.Config{Shards: 1})
	sold := events.NewLog(64 << 20)
	for i := range skus {
		if i%1000 == 0 {
			if err := shard.BeginBatch(allocator.Millis(time.Now().UnixMilli())); err != nil {
				t.Fatal(err)
			}
		}
		sku := allocator.SKU(fmt.Sprint("c-", i))
		for _, c := range []allocator.Command{
			&allocator.PutSKU{SKU: sku, HasOnHand: true, OnHand: 3},
			&allocator.Reserve{Key: allocator.Key{byte(i), byte(i >> 8), byte(i >> 16), 1}, TTL: 60_000, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}},
		} {
			if _, err := shard.Apply(c.AppendTo(nil), nil); err != nil {
				t.Fatal(err)
			}
		}
		if i%1000 == 999 {
			sold.Add(uint64(i/1000+1), shard.EncodedEventsOfBatch())
		}
	}
	return sold
}

// TestRestartCountsRemainingEvents stops a recorder that has more events to count than fit into its memory limit.
// The next start must count the rest, and a further start must count nothing twice.
func TestRestartCountsRemainingEvents(t *testing.T) {
	suite.Require(t, suite.Slow)
	const rowLimit, skus = 10_000, 13_000
	s, sold := openStore(t, t.TempDir()), sellOneOfEach(t, skus)
	defer s.Close()
	stop := make(chan struct{})
	close(stop)
	for _, want := range []int{rowLimit, skus, skus} {
		r := NewRecorder(Config{
			ShardCount: 1, LocalNode: eventLogNode{Log: sold}, Store: s, Log: slog.Default(), Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nil },
		})
		r.maxUnitRows = rowLimit
		r.Run(stop)
		counted := int64(0)
		for i := range skus {
			rows, err := s.storedRows(&RowQuery{SKU: fmt.Sprint("c-", i), To: 1 << 31})
			if err != nil {
				t.Fatal(err)
			}
			for _, row := range rows["0"] {
				counted += row.Reserved
			}
		}
		if counted < int64(want) || want < skus && counted == skus {
			t.Errorf("%d units were counted, want at least %d, and fewer than all on the first run", counted, want)
		}
	}
}

// TestQueryIncludesUnflushedCounts checks that a query returns a sale without waiting for the periodic flush.
func TestQueryIncludesUnflushedCounts(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s := openStore(t, t.TempDir())
		defer s.Close()
		nodes := map[shardrpc.NodeID]shardrpc.Node{"n1": sizeLimitedNode{Store: s}}
		r := NewRecorder(Config{
			ProcessName: "n1", ShardCount: 1, LocalNode: eventLogNode{Log: sellOneOfEach(t, 1000)}, Store: s, Log: slog.Default(), Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nodes },
		})
		stop := make(chan struct{})
		go r.Run(stop)
		defer r.Wait()
		defer close(stop)
		r.CountResponse("c-1", "ok", time.Now())
		rows, unreachable := r.mergedRows(t.Context(), RowQuery{SKU: "c-1", To: 1 << 40})
		source := r.placeOnRemainingNodes(r.cfg.Nodes()).source
		if len(unreachable) > 0 || len(rows["0"]) != 1 || rows["0"][0].Reserved != 1 || len(rows[source]) != 1 {
			t.Errorf("got the rows %+v and the unreachable nodes %v, want one row from the shard and one from n1", rows, unreachable)
		}
	})
}

// TestSalesBeforeTheFirstRead checks that a new node counts the sales from before its recorder started.
func TestSalesBeforeTheFirstRead(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer s.Close()
	r := NewRecorder(Config{
		ShardCount: 1, LocalNode: eventLogNode{Log: sellOneOfEach(t, 1000)}, Store: s, Log: slog.Default(),
		Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nil },
	})
	stop := make(chan struct{})
	close(stop)
	r.Run(stop)
	if rows, err := s.storedRows(&RowQuery{SKU: "c-1", To: 1 << 40}); len(rows["0"]) != 1 {
		t.Errorf("got the rows %+v (error %v), want one with the reservation", rows, err)
	}
}

// TestRestartSkipsEventsWithoutUnitChanges checks that events are not read again after a restart, although they gave the
// recorder no rows to save.
func TestRestartSkipsEventsWithoutUnitChanges(t *testing.T) {
	shard := ledgertest.New(t, ledger.Config{Shards: 1})
	err := shard.BeginBatch(allocator.Millis(time.Now().UnixMilli()))
	if err == nil {
		_, err = shard.Apply((&allocator.PutSKU{SKU: "empty", HasOnHand: true}).AppendTo(nil), nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	log := events.NewLog(1 << 20)
	log.Add(1, shard.EncodedEventsOfBatch())
	s := openStore(t, t.TempDir())
	defer s.Close()
	r := NewRecorder(Config{
		ShardCount: 1, LocalNode: eventLogNode{Log: log}, Store: s, Log: slog.Default(),
		Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nil },
	})
	r.countShardEvents()
	if len(r.unsavedUnitRows) > 0 {
		t.Fatalf("the events changed units: %v", r.unsavedUnitRows)
	}
	r.saveUnitRows(time.Now())
	if at := s.readProgress("0").Next; at.Index != 2 {
		t.Errorf("a restart would continue at entry %d, want 2", at.Index)
	}
}
