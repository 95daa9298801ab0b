package history

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

// shrinkingCluster has six nodes with running recorders. Its only active shard starts on n4, n5 and n6. Shard 1 is
// inactive and has lost its quorum, so its replica never leaves n4.
type shrinkingCluster struct {
	*testCluster
	log *events.Log

	mu      sync.Mutex // It guards the remaining fields and the map of nodes.
	hosts   []string
	leaving []shardrpc.NodeID
	// The replicas on n1, n2 and n3 lack the events before this position.
	snapshot      events.Position
	isBackfilling bool
}

// movingReplica serves the events of a shrinkingCluster while its node is a host.
type movingReplica struct {
	eventLogNode
	cluster *shrinkingCluster
	node    string
}

func (r movingReplica) ReadEvents(ctx context.Context, q shardrpc.EventsRequest, take func([]byte) error) (shardrpc.EventsResponse, error) {
	c := r.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	if q.Shard == 1 && r.node == "n4" {
		return shardrpc.EventsResponse{Next: q.From}, nil
	}
	if q.Shard == 1 || !slices.Contains(c.hosts, r.node) {
		return shardrpc.EventsResponse{Reason: shardrpc.ReasonNoReplica}, nil
	}
	if r.node <= "n3" && q.From.Before(c.snapshot) {
		return shardrpc.EventsResponse{NotRetained: true, IsBackfilling: c.isBackfilling, Next: c.snapshot}, nil
	}
	return r.eventLogNode.ReadEvents(ctx, q, take)
}

func newShrinkingCluster(t *testing.T) *shrinkingCluster {
	c := &shrinkingCluster{testCluster: newTestCluster(t, 6), log: events.NewLog(1 << 20), hosts: []string{"n4", "n5", "n6"}}
	for id, node := range c.nodes {
		r := NewRecorder(Config{
			ProcessName: string(id), ShardCount: 2, Store: node.store, Log: slog.New(slog.DiscardHandler),
			LocalNode: movingReplica{eventLogNode{Log: c.log}, c, string(id)}, Nodes: c.currentMembers, Cluster: c.config,
		})
		go r.Run(t.Context().Done())
		t.Cleanup(r.Wait)
	}
	time.Sleep(pullPlanInterval) // The nodes pull each other's empty stores.
	return c
}

func (c *shrinkingCluster) change(apply func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	apply()
}

func (c *shrinkingCluster) currentMembers() map[shardrpc.NodeID]shardrpc.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members()
}

func (c *shrinkingCluster) config() Cluster {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Cluster{ActiveShards: 1, ActiveShardHosts: [][]string{c.hosts}, LeavingNodes: c.leaving}
}

func (c *shrinkingCluster) recorder(id shardrpc.NodeID) *Recorder {
	return c.nodes[id].store.recorder.Load()
}

// sellFor sells one unit per second through a node.
func (c *shrinkingCluster) sellFor(seconds int, through shardrpc.NodeID) {
	for range seconds {
		sale := []allocator.UnitChange{{SKU: []byte("hat"), Reserved: 1, Sold: 1}}
		c.log.Add(c.log.Retained().Next, allocator.AppendUnitChanges(nil, allocator.Millis(time.Now().UnixMilli()), sale))
		c.recorder(through).CountResponse("hat", codeOK, time.Now())
		c.sold++
		time.Sleep(time.Second)
	}
}

func (c *shrinkingCluster) startRemoval(hosts []string, leaving ...shardrpc.NodeID) {
	c.change(func() { c.hosts, c.leaving = hosts, leaving })
}

func (c *shrinkingCluster) expectState(want shardrpc.HandoverState) {
	c.t.Helper()
	for _, id := range c.leaving {
		if got := c.nodes[id].store.HandoverState(); got != want {
			c.t.Fatalf("the handover of %s is %s, want %s", id, got, want)
		}
	}
}

func (c *shrinkingCluster) finishRemoval() {
	c.t.Helper()
	c.sellFor(6, "n1")
	c.expectState(shardrpc.HandoverDone)
	for _, id := range c.leaving {
		c.change(func() { delete(c.nodes, id) })
	}
}

func (c *shrinkingCluster) removeOneByOne() {
	c.t.Helper()
	order := []string{"n4", "n5", "n6", "n1", "n2", "n3"}
	for i := range 3 {
		c.startRemoval(order[i+1:i+4], shardrpc.NodeID(order[i]))
		c.finishRemoval()
	}
}

// eachAlone returns a reader for each node, which queries only that node.
func (c *shrinkingCluster) eachAlone() map[shardrpc.NodeID]*Recorder {
	readers := make(map[shardrpc.NodeID]*Recorder)
	for id, node := range c.nodes {
		only := func() map[shardrpc.NodeID]shardrpc.Node { return map[shardrpc.NodeID]shardrpc.Node{id: node} }
		readers[id] = NewRecorder(Config{ShardCount: 1, Nodes: only})
	}
	return readers
}

func (c *shrinkingCluster) expectEverySaleOnEveryNode() {
	c.t.Helper()
	time.Sleep(2 * flushInterval)
	for id, reader := range c.eachAlone() {
		summary, err := reader.QuerySummary(c.t.Context())
		noError(c.t, err)
		page, err := reader.QuerySales(c.t.Context(), summary.Period, "", 1)
		noError(c.t, err)
		for _, total := range []Row{summary.Total, reader.Total(c.t.Context(), &page.Sales[0], nil, summary.Period)} {
			if total.Sold != c.sold || total.Responses[codeOK] != c.sold || len(page.Gaps) > 0 {
				c.t.Errorf("%s has %d units, %d responses and the gaps %v, want %d and no gap", id, total.Sold, total.Responses[codeOK], page.Gaps, c.sold)
			}
		}
	}
}

// TestHandoverKeepsSalesWhoseEventsHaveExpired removes all nodes that recorded the start of a sale, while it continues.
func TestHandoverKeepsSalesWhoseEventsHaveExpired(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newShrinkingCluster(t)
		c.sellFor(70, "n4")
		c.change(func() { c.snapshot.Index = c.log.Retained().Next })
		c.sellFor(70, "n4")
		c.removeOneByOne()
		c.expectEverySaleOnEveryNode()
	})
}

// TestHandoverWaitsForNewReplicas removes three nodes at once. The new replicas receive the old events late, and must
// neither skip them nor add them to the rows of the handover.
func TestHandoverWaitsForNewReplicas(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newShrinkingCluster(t)
		c.sellFor(20, "n4")
		c.change(func() { c.snapshot.Index, c.isBackfilling = c.log.Retained().Next, true })
		c.startRemoval([]string{"n1", "n2", "n3"}, "n4", "n5", "n6")
		c.sellFor(25, "n4")
		c.expectState(shardrpc.HandoverStalled)
		c.change(func() { c.snapshot = events.Position{} })
		c.finishRemoval()
		c.expectEverySaleOnEveryNode()
	})
}

// TestHandoverOfManyPages gives one node data that needs several pages and requests of each kind.
func TestHandoverOfManyPages(t *testing.T) {
	suite.Require(t, suite.Slow)
	simtime.Test(t, func(t *testing.T) {
		c := newShrinkingCluster(t)
		now := time.Now().Unix()
		batch := &Batch{TokenUses: map[string]TokenUse{"shop": {At: now}}}
		for i := range int64(2 * rowsPerPage) {
			key := Key{fmt.Sprint("sku-", i%7), testRouter}
			batch.Series = append(batch.Series, Series{key, []Row{{At: now - 1 - i, Responses: ResponseCounts{rand.Text() + rand.Text(): 1}}}})
		}
		for i := range int64(auditRecordsPerPage + 1) {
			record := AuditRecord{ID: fmt.Sprint(i), At: 1000 * (now - 1 - 30*i), Op: "import", Detail: json.RawMessage(`{"more_skus":1}`)}
			batch.AuditRecords = append(batch.AuditRecords, record)
			batch.SKUListParts = append(batch.SKUListParts, splitSKUList(&record, []SKUChange{{SKU: "sku-0"}})...)
		}
		batch.Series = coalesceSeries(batch.Series)
		noError(t, c.nodes["n6"].store.WriteBatch(batch, nil))
		readAll := func(r *Recorder) []any {
			records, _ := r.QueryAuditLog(t.Context(), AuditQuery{Before: AuditCursorAt(1000 * now), SKU: "sku-0", Limit: 1000})
			all := []any{records, r.QueryTokenUses(t.Context())}
			for _, series := range batch.Series {
				rows, _ := r.mergedRows(t.Context(), RowQuery{SKU: series.SKU, To: now})
				all = append(all, rows)
			}
			return all
		}
		want := readAll(c.eachAlone()["n6"])
		c.removeOneByOne()
		for id, reader := range c.eachAlone() {
			if !reflect.DeepEqual(readAll(reader), want) {
				t.Errorf("the data on %s differs from that of the removed node", id)
			}
		}
	})
}

// TestPageMergesWithOtherResolution stores each page twice, in a store that has a part of the same minute and its daily total.
func TestPageMergesWithOtherResolution(t *testing.T) {
	const at = 10 * secondsPerDay
	key := Key{"hat", "0"}
	for _, received := range [][]Row{{{At: at, Sold: 5}}, {{At: at + 1, Sold: 2}, {At: at + 2, Sold: 3}}} {
		for _, age := range []int64{0, 2 * secondsPerDay} {
			s := newTestCluster(t, 1).nodes["n1"].store
			noError(t, s.WriteBatch(&Batch{Series: []Series{{key, []Row{{At: at + 2, Sold: 3}, {At: at + 61, Sold: 10}}}}}, nil))
			noError(t, s.EnforceRetention(time.Unix(at+age, 0)))
			noError(t, s.FinishLoad(Period{}, 0))
			for range 2 {
				_, err := sendPage(t.Context(), sizeLimitedNode{Store: s}, handoverPage{Batch: &Batch{Series: []Series{{key, received}}}})
				noError(t, err)
			}
			rows, err := s.storedRows(&RowQuery{SKU: "hat", To: 2 * at, Step: day, SumsOnly: true})
			if got := totalSales(rows["0"]); got != 15 || err != nil {
				t.Errorf("after %d rows at an age of %d s, %d units are sold (error %v), want 15", len(received), age, got, err)
			}
		}
	}
}

func recordOfAnn() *Batch {
	return &Batch{AuditRecords: []AuditRecord{{ID: "1", At: time.Now().UnixMilli(), Op: "reset", Target: map[string]string{"buyer": "ann"}}}}
}

func expectErasedRecord(t *testing.T, s *Store) {
	t.Helper()
	records, err := s.ReadAuditLog(t.Context(), &AuditQuery{Before: AuditCursorAt(time.Now().UnixMilli() + 1), Limit: 9})
	records = slices.DeleteFunc(records, func(record AuditRecord) bool { return record.Op != "reset" }) // Nodes have reconnected.
	if err != nil || len(records) != 1 || len(records[0].Target) > 0 {
		t.Errorf("the store has the records %+v (error %v), want one without a buyer", records, err)
	}
}

// TestHandoverAfterMissedErasure removes a node that was down while a buyer was erased.
func TestHandoverAfterMissedErasure(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newShrinkingCluster(t)
		for _, id := range []shardrpc.NodeID{"n1", "n3", "n4"} {
			noError(t, c.nodes[id].store.WriteBatch(recordOfAnn(), nil))
		}
		noError(t, c.nodes["n3"].store.eraseBuyer("ann"))
		time.Sleep(erasureMemory)
		c.removeOneByOne()
		for _, node := range c.nodes {
			expectErasedRecord(t, node.store)
		}
	})
}

func TestErasureOvertakesPage(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		node := newTestCluster(t, 1).nodes["n1"]
		noError(t, node.store.eraseBuyer("ann"))
		_, err := sendPage(t.Context(), node, handoverPage{Batch: recordOfAnn()})
		noError(t, err)
		expectErasedRecord(t, node.store)
	})
}

// TestLeavingNodeRejectsRows uses senders that do not know about the removal.
func TestLeavingNodeRejectsRows(t *testing.T) {
	c := newTestCluster(t, 4)
	c.nodes["n4"].store.noteHandoverProgress()
	c.sell()
	delete(c.nodes, "n4")
	c.expectCopies(responseCountCopies)
}
