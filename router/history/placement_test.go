package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/shard/shardrpc"
)

const (
	testSKUs   = 4
	testRouter = "10.0.0.9:8400"
	// testMinute is the minute in which all test sales happen. Reports then have to combine rows of the same step.
	testMinute = 1_800_000_000
)

// testNode is a node with a real store, whose faults a test controls.
type testNode struct {
	shardrpc.Node
	store *Store

	down         bool // Other processes know that the node is disconnected.
	rejects      bool // The node seems connected, but its requests fail.
	losesReplies bool // The node stores rows, but the sender gets an error.
}

func (n *testNode) DisconnectedSince() time.Time {
	if n.down {
		return time.Unix(1, 0)
	}
	return time.Time{}
}

func (n *testNode) CallSalesHistory(ctx context.Context, request []byte) ([]byte, error) {
	if n.down || n.rejects {
		return nil, errors.New("connection refused")
	}
	response, err := n.store.HandleRequest(ctx, request)
	if n.losesReplies {
		return nil, context.DeadlineExceeded
	}
	return response, err
}

// testCluster has the nodes n1, n2 and so on, and one standalone router.
type testCluster struct {
	t     *testing.T
	nodes map[shardrpc.NodeID]*testNode
	zones map[shardrpc.NodeID]string
	sold  int64 // The reservations of each SKU so far.
	round int64
}

func newTestCluster(t *testing.T, size int) *testCluster {
	t.Helper()
	c := &testCluster{t: t, nodes: make(map[shardrpc.NodeID]*testNode), zones: make(map[shardrpc.NodeID]string)}
	for i := range size {
		c.add(shardrpc.NodeID(fmt.Sprint("n", i+1)))
	}
	return c
}

// add adds a node with an empty store, or replaces the node of that name.
func (c *testCluster) add(id shardrpc.NodeID) {
	store := openStore(c.t, c.t.TempDir())
	store.db.Load().NoSync = true
	c.t.Cleanup(func() { _ = store.Close() })
	c.nodes[id] = &testNode{store: store}
}

func (c *testCluster) members() map[shardrpc.NodeID]shardrpc.Node {
	members := make(map[shardrpc.NodeID]shardrpc.Node)
	for id, node := range c.nodes {
		members[id] = node
	}
	return members
}

// processes returns a recorder for the router and for each running node.
func (c *testCluster) processes() (all []*Recorder) {
	names := []string{testRouter}
	for id, node := range c.nodes {
		if !node.down {
			names = append(names, string(id))
		}
	}
	zones := func() map[shardrpc.NodeID]string { return c.zones }
	for _, name := range names {
		all = append(all, NewRecorder(Config{ProcessName: name, Nodes: c.members, Zones: zones}))
	}
	return all
}

// sell makes each process count one reservation of each SKU, and send the counts.
func (c *testCluster) sell() {
	c.sellWith(func(r *Recorder) { r.sendBatch(r.takeBatch()) })
}

// sellAsFormat5 is like sell, but stores the counts on all nodes, like the rows from formats 4 and 5.
func (c *testCluster) sellAsFormat5() {
	c.sellWith(func(r *Recorder) { sendInParts(r.takeBatch(), c.members(), slices.Collect(maps.Keys(c.nodes)), nil) })
}

func (c *testCluster) sellWith(flush func(*Recorder)) {
	at := time.Unix(testMinute+c.round/2, 0) // Every second is split over two rounds.
	c.round++
	for _, process := range c.processes() {
		for sku := range testSKUs {
			process.CountResponse(fmt.Sprint("sku-", sku), codeOK, at)
		}
		flush(process)
		c.sold++
	}
}

// storedCounts returns how many reservations of one SKU each node stores.
func (c *testCluster) storedCounts() map[shardrpc.NodeID]int64 {
	counts := make(map[shardrpc.NodeID]int64)
	for id, node := range c.nodes {
		rows, err := node.store.storedRows(&RowQuery{SKU: "sku-0", From: testMinute, To: testMinute + 60})
		if err != nil {
			c.t.Fatal(err)
		}
		counts[id] = reservationsIn(rows)
	}
	return counts
}

func (c *testCluster) expectCopies(want int64) {
	c.t.Helper()
	var stored int64
	for _, count := range c.storedCounts() {
		stored += count
	}
	if stored != want*c.sold {
		c.t.Errorf("%d nodes: expected %d copies of %d reservations, got %d in total", len(c.nodes), want, c.sold, stored)
	}
}

func reservationsIn(rows map[string][]Row) (total int64) {
	for _, series := range rows {
		total += totalActivity(series)
	}
	return total
}

// expectCompleteReports checks that every process returns the same reports, which count each reservation once.
func (c *testCluster) expectCompleteReports(failed ...shardrpc.NodeID) {
	c.t.Helper()
	var wantSilent []string
	for _, id := range failed {
		c.nodes[id].down = true
		defer func() { c.nodes[id].down = false }()
		wantSilent = append(wantSilent, string(id))
	}
	span := RowQuery{SKU: "sku-0", From: testMinute, To: testMinute + 60}
	var first []SKUSales
	for _, process := range c.processes() {
		rows, unreachable := process.mergedRows(c.t.Context(), span)
		if got := reservationsIn(rows); got != c.sold || !slices.Equal(unreachable, wantSilent) {
			c.t.Fatalf("history at %s: expected %d reservations with %v silent, got %d with %v silent",
				process.cfg.ProcessName, c.sold, wantSilent, got, unreachable)
		}
		page, _ := process.QuerySales(c.t.Context(), span.period(), "", 100)
		sales := page.Sales
		if first == nil {
			first = sales
		}
		if len(sales) != testSKUs || totalActivity(sales[0].IntervalRows) != c.sold || !reflect.DeepEqual(sales, first) {
			c.t.Fatalf("totals at %s without %v: expected %d reservations per SKU and the report %+v, got %+v",
				process.cfg.ProcessName, failed, c.sold, first, sales)
		}
	}
}

func TestStoredRowsDoNotGrowWithTheCluster(t *testing.T) {
	for _, size := range []int{1, 2, 3, 4, 9} {
		c := newTestCluster(t, size)
		c.sell()
		c.expectCopies(int64(min(size, 3)))
		for id, count := range c.storedCounts() {
			if count > 4 {
				t.Errorf("%d nodes: expected %s to store the rows of at most 3 nodes and the router, got %d", size, id, count)
			}
		}
		c.expectCompleteReports()
	}
}

func TestSmallClusterKeepsItsTargetsWhileOneIsDown(t *testing.T) {
	c := newTestCluster(t, 3)
	source := placeResponseCounts("n1", c.members(), nil, nil).source
	c.nodes["n2"].down = true
	got := placeResponseCounts("n1", c.members(), nil, nil)
	if !reflect.DeepEqual(got.targets, []shardrpc.NodeID{"n1", "n2", "n3"}) || got.source == source {
		t.Errorf("expected all three targets and another source than %s, got %+v", source, got)
	}
}

func TestReportsSurviveAnyTwoFailures(t *testing.T) {
	c := newTestCluster(t, 9)
	c.sell()
	ids := slices.Sorted(maps.Keys(c.nodes))
	for i, first := range ids {
		for _, second := range ids[i+1:] {
			c.expectCompleteReports(first, second)
		}
	}
}

func TestReportsSurviveTheLossOfAZone(t *testing.T) {
	c := newTestCluster(t, 9)
	for i, id := range slices.Sorted(maps.Keys(c.nodes)) {
		c.zones[id] = fmt.Sprint("zone-", i/3)
	}
	c.sell()
	for id, count := range c.storedCounts() {
		if count < 3 || count > 4 {
			t.Errorf("expected %s to store the rows of 3 or 4 processes, got %d", id, count)
		}
	}
	c.expectCompleteReports("n1", "n2", "n3")
	c.expectCompleteReports("n4", "n5", "n6", "n7", "n8", "n9")
}

func TestIncompleteReportNamesTheSilentNodes(t *testing.T) {
	c := newTestCluster(t, 9)
	c.sell()
	c.sold-- // Only n1, n2 and n3 store the rows of n1.
	c.expectCompleteReports("n1", "n2", "n3")
}

// Each change happens within one minute, so the nodes store different parts of the same rows.
func TestReportsStayCompleteThroughChanges(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, change := range map[string]func(c *testCluster){
		"nodes join": func(c *testCluster) {
			c.add("n1a")
			c.sell()
			c.add("n1b")
		},
		"a node is removed":  func(c *testCluster) { delete(c.nodes, "n2") },
		"a node is replaced": func(c *testCluster) { c.add("n2") },
		"rolling restart": func(c *testCluster) {
			for _, id := range slices.Sorted(maps.Keys(c.nodes)) {
				c.nodes[id].down = true
				c.sell()
				c.nodes[id].down = false
			}
		},
		"a connected node rejects rows": func(c *testCluster) {
			c.nodes["n2"].rejects = true
			c.sell()
			c.nodes["n2"].rejects = false
		},
		"acknowledgements are lost": func(c *testCluster) {
			c.nodes["n2"].losesReplies = true
			c.sell()
			c.nodes["n2"].losesReplies = false
		},
		"rows from format 5": (*testCluster).sellAsFormat5,
	} {
		t.Run(name, func(t *testing.T) {
			c := newTestCluster(t, 9)
			c.sell()
			change(c)
			c.sell()
			c.expectCompleteReports()
			for id := range c.nodes {
				c.expectCompleteReports(id)
			}
		})
	}
}

func TestReportsStayCompleteWhenASmallClusterGrows(t *testing.T) {
	c := newTestCluster(t, 3)
	c.sell()
	c.add("n4")
	c.sell()
	c.expectCompleteReports("n1", "n2")
}

func TestOtherNodesStandInForFailedNodes(t *testing.T) {
	c := newTestCluster(t, 9)
	c.nodes["n2"].down = true
	c.nodes["n5"].rejects = true
	c.sell()
	c.expectCopies(3)
}

func TestAuditRecordsAndTokenUsesReachAllNodes(t *testing.T) {
	c := newTestCluster(t, 9)
	c.sellWith(func(r *Recorder) {
		if r.cfg.ProcessName == testRouter {
			r.AddAuditRecord(AuditRecord{ID: "pause"})
			r.audit.awaitIdle(t.Context())
			r.RecordTokenUse("checkout", TokenUse{At: 1})
		}
		r.sendBatch(r.takeBatch())
	})
	for id, node := range c.nodes {
		records, notesErr := node.store.ReadAuditLog(t.Context(), &AuditQuery{Before: AuditCursorAt(1), Limit: 9})
		uses, usesErr := node.store.readTokenUses()
		if err := errors.Join(notesErr, usesErr); err != nil || len(records) != 1 || len(uses) != 1 {
			t.Errorf("expected one note and one token use on %s, got %v and %v (error %v)", id, records, uses, err)
		}
	}
}

// TestReportsIncludeRowsThatOnlySparesStore uses targets that have joined together, and that are connected before their
// stores are open.
func TestReportsIncludeRowsThatOnlySparesStore(t *testing.T) {
	c := newTestCluster(t, 6)
	router := NewRecorder(Config{ProcessName: testRouter, Nodes: c.members})
	targets := router.placeOnRemainingNodes(c.members()).targets
	for _, isStarting := range []bool{true, true, false} {
		for _, id := range targets {
			c.nodes[id].rejects = isStarting
		}
		for sku := range testSKUs {
			router.CountResponse(fmt.Sprint("sku-", sku), codeOK, time.Unix(testMinute+1, 0))
		}
		router.sendBatch(router.takeBatch())
		c.sold++
	}
	c.expectCompleteReports()
}

// TestReportsSurviveRollingRestartOfThreeNodes lets each node miss rows of a router that keeps running.
func TestReportsSurviveRollingRestartOfThreeNodes(t *testing.T) {
	for name, stop := range map[string]func(n *testNode, isStopped bool){
		"the router notices the restart": func(n *testNode, isStopped bool) { n.down = isStopped },
		"the node seems connected":       func(n *testNode, isStopped bool) { n.rejects = isStopped },
	} {
		t.Run(name, func(t *testing.T) {
			c := newTestCluster(t, 3)
			router := NewRecorder(Config{ProcessName: testRouter, Nodes: c.members})
			for _, id := range []shardrpc.NodeID{"n1", "n2", "n3", "n1"} {
				stop(c.nodes[id], true)
				for range 2 {
					for sku := range testSKUs {
						router.CountResponse(fmt.Sprint("sku-", sku), codeOK, time.Unix(testMinute+1, 0))
					}
					router.sendBatch(router.takeBatch())
					c.sold++
				}
				stop(c.nodes[id], false)
			}
			c.expectCompleteReports()
		})
	}
}
