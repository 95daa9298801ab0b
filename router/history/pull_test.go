package history

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

// liveNode is a node of a liveCluster.
type liveNode struct {
	shardrpc.Node
	cluster *liveCluster
	id      shardrpc.NodeID
	store   *Store
	stop    func() // It stops the recorder.

	firstEvent events.Position // The replica lacks the earlier events.
	lag        time.Duration   // The replica receives each event this much later.

	isDown     atomic.Bool
	failsPages atomic.Bool                   // Requests for pages fail.
	afterRead  atomic.Pointer[func(request)] // It runs before the node sends a response.
}

func (n *liveNode) DisconnectedSince() time.Time {
	if n.isDown.Load() {
		return time.Unix(1, 0)
	}
	return time.Time{}
}

func (n *liveNode) CallSalesHistory(ctx context.Context, encoded []byte) ([]byte, error) {
	var q request
	if err := decodeMessage(encoded, &q); err != nil || n.isDown.Load() {
		return nil, errors.New("connection refused")
	}
	if q.Page != nil && n.failsPages.Load() {
		return nil, errors.New("input/output error")
	}
	body, err := n.store.HandleRequest(ctx, encoded)
	if hook := n.afterRead.Load(); hook != nil {
		(*hook)(q)
	}
	return body, err
}

func (n *liveNode) ReadEvents(_ context.Context, q shardrpc.EventsRequest, take func([]byte) error) (shardrpc.EventsResponse, error) {
	c := n.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(c.hosts, string(n.id)) {
		return shardrpc.EventsResponse{Reason: shardrpc.ReasonNoReplica}, nil
	}
	if q.From.Before(n.firstEvent) {
		return shardrpc.EventsResponse{NotRetained: true, Next: n.firstEvent}, nil
	}
	next := q.From
	var entries []byte
	for ; next.Index <= uint64(len(c.sales)) && time.Since(c.sales[next.Index-1]) >= n.lag; next.Index++ {
		sale := []allocator.UnitChange{{SKU: []byte("hat"), Reserved: 1, Sold: 1}}
		at := allocator.Millis(c.sales[next.Index-1].UnixMilli())
		entries = events.AppendEntry(entries, next, allocator.AppendUnitChanges(nil, at, sale))
	}
	return shardrpc.EventsResponse{Next: next}, take(entries)
}

func (n *liveNode) ReadBuckets(context.Context, shardrpc.BucketsRequest) ([]shardrpc.BucketResponse, error) {
	return nil, nil // Another node leads the shard.
}

// liveCluster has running recorders on nodes that can be replaced, and on a router. Its shard starts on n1, n2 and n3.
type liveCluster struct {
	t      *testing.T
	router *Recorder

	mu           sync.Mutex // It guards the remaining fields, which only the test's goroutine changes, except for sales.
	nodes        map[shardrpc.NodeID]*liveNode
	incarnations map[shardrpc.NodeID]string
	hosts        []string
	sales        []time.Time // The time of each log entry.
}

func newLiveCluster(t *testing.T, size int) *liveCluster {
	c := &liveCluster{
		t: t, hosts: []string{"n1", "n2", "n3"},
		nodes: make(map[shardrpc.NodeID]*liveNode), incarnations: make(map[shardrpc.NodeID]string),
	}
	for i := range size {
		c.join(shardrpc.NodeID(fmt.Sprint("n", i+1)))
	}
	for _, node := range c.nodes {
		node.start()
	}
	c.router, _ = c.run(Config{ProcessName: testRouter})
	time.Sleep(2 * pullPlanInterval)
	return c
}

// run starts a recorder, and returns a function that stops it.
func (c *liveCluster) run(cfg Config) (r *Recorder, stop func()) {
	cfg.ShardCount = 1
	cfg.Log = slog.New(slog.DiscardHandler)
	cfg.Nodes = func() map[shardrpc.NodeID]shardrpc.Node {
		c.mu.Lock()
		defer c.mu.Unlock()
		members := make(map[shardrpc.NodeID]shardrpc.Node)
		for id, node := range c.nodes {
			members[id] = node
		}
		return members
	}
	cfg.Cluster = func() Cluster {
		c.mu.Lock()
		defer c.mu.Unlock()
		return Cluster{ActiveShards: 1, ActiveShardHosts: [][]string{c.hosts}, Incarnations: maps.Clone(c.incarnations)}
	}
	r = NewRecorder(cfg)
	ctx, cancel := context.WithCancel(c.t.Context())
	go r.Run(ctx.Done())
	c.t.Cleanup(r.Wait)
	return r, func() {
		cancel()
		r.Wait()
	}
}

// join adds a node with an empty store, which replaces any stopped node of that name.
func (c *liveCluster) join(id shardrpc.NodeID) *liveNode {
	node := &liveNode{cluster: c, id: id, store: newTestCluster(c.t, 1).nodes["n1"].store}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[id] = node
	c.incarnations[id] += "i"
	return node
}

func (n *liveNode) start() {
	_, n.stop = n.cluster.run(Config{ProcessName: string(n.id), Store: n.store, LocalNode: n})
}

// replace stops a node, and returns its replacement, which the caller must start.
func (c *liveCluster) replace(id shardrpc.NodeID) *liveNode {
	c.nodes[id].stop()
	c.nodes[id].isDown.Store(true)
	time.Sleep(700 * time.Millisecond)
	return c.join(id)
}

// awaitCopy waits until the node is not copying, and returns how long that took.
func (n *liveNode) awaitCopy() time.Duration {
	n.cluster.t.Helper()
	start := time.Now()
	for n.store.IsCopying() {
		if time.Since(start) > time.Minute {
			n.cluster.t.Fatalf("%s is still copying after a minute", n.id)
		}
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(start)
}

// startSales sells three units per second through the router. Each sale also has a rejection and an audit record, so the
// router flushes every second. The result stops the sales.
func (c *liveCluster) startSales() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var seller sync.WaitGroup
	seller.Go(func() {
		for ctx.Err() == nil {
			now := time.Now()
			c.mu.Lock()
			c.sales = append(c.sales, now)
			c.mu.Unlock()
			c.router.CountResponse("hat", codeOK, now)
			c.router.CountOtherMissedDemand("hat", now)
			c.router.AddAuditRecord(AuditRecord{ID: "sale", At: now.UnixMilli()})
			time.Sleep(330 * time.Millisecond)
		}
	})
	c.t.Cleanup(seller.Wait)
	return func() {
		cancel()
		seller.Wait()
		time.Sleep(2 * flushInterval)
	}
}

// nextEvent returns the position of the next sale.
func (c *liveCluster) nextEvent() events.Position {
	c.mu.Lock()
	defer c.mu.Unlock()
	return events.Position{Index: uint64(len(c.sales)) + 1}
}

func (c *liveCluster) expectEverySaleOnce() {
	c.t.Helper()
	ctx, want := c.t.Context(), int64(len(c.sales))
	period := Period{c.sales[0].Unix() - secondsPerDay, time.Now().Unix()}
	page, err := c.router.QuerySales(ctx, period, "", 1)
	if err != nil || len(page.Sales) != 1 {
		c.t.Fatalf("QuerySales returned %+v and the error %v, want one SKU", page, err)
	}
	total := c.router.Total(ctx, &page.Sales[0], nil, period)
	if total.Sold != want || total.Responses[codeOK] != want || total.OtherMissedDemand != want || len(page.Gaps) > 0 {
		c.t.Errorf("the report has %d units, %d responses, a missed demand of %d and the gaps %v, want %d of each and no gap",
			total.Sold, total.Responses[codeOK], total.OtherMissedDemand, page.Gaps, want)
	}
	records, _ := c.router.QueryAuditLog(ctx, AuditQuery{Before: AuditCursorAt(1000 * period.To), Limit: 10_000})
	records = slices.DeleteFunc(records, func(record AuditRecord) bool { return record.ID != "sale" })
	if int64(len(records)) != want {
		c.t.Errorf("the audit log has %d records of sales, want %d", len(records), want)
	}
}

// TestReplacingAllNodesLosesNothing replaces each node as soon as the previous one has its copy, while sales continue.
func TestReplacingAllNodesLosesNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, test := range map[string]struct {
		nodes             int
		haveEventsExpired bool
		lag               time.Duration
	}{
		"three nodes":       {nodes: 3},
		"six nodes":         {nodes: 6},
		"expired events":    {nodes: 3, haveEventsExpired: true},
		"a lagging replica": {nodes: 3, lag: 12 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				c := newLiveCluster(t, test.nodes)
				stopSales := c.startSales()
				time.Sleep(10 * time.Second)
				firstRetained := c.nextEvent()
				time.Sleep(70 * time.Second)
				for _, id := range slices.Sorted(maps.Keys(c.nodes)) {
					node := c.replace(id)
					node.lag = test.lag
					if test.haveEventsExpired {
						node.firstEvent = firstRetained
					}
					node.start()
					node.awaitCopy()
				}
				stopSales()
				c.expectEverySaleOnce()
			})
		})
	}
}

// TestNewReplicaPullsUnitCounts moves the shard to nodes that lack its first events, and then replaces its former nodes.
func TestNewReplicaPullsUnitCounts(t *testing.T) {
	suite.Require(t, suite.Slow)
	simtime.Test(t, func(t *testing.T) {
		c := newLiveCluster(t, 6)
		stopSales := c.startSales()
		time.Sleep(10 * time.Second)
		firstRetained := c.nextEvent()
		time.Sleep(70 * time.Second)
		newHosts := []string{"n4", "n5", "n6"}
		c.mu.Lock()
		c.hosts = newHosts
		for _, node := range c.nodes {
			node.firstEvent = firstRetained
		}
		c.mu.Unlock()
		for _, id := range newHosts {
			c.nodes[shardrpc.NodeID(id)].awaitCopy()
		}
		for _, id := range []shardrpc.NodeID{"n1", "n2", "n3"} {
			node := c.replace(id)
			node.start()
			node.awaitCopy()
		}
		stopSales()
		c.expectEverySaleOnce()
		rows, err := c.nodes["n1"].store.storedRows(&RowQuery{SKU: "hat", To: time.Now().Unix()})
		if err != nil || len(rows["0"]) > 0 {
			t.Errorf("a node without a replica has %d rows of unit counts (error %v), want none", len(rows["0"]), err)
		}
	})
}

// TestPullWaitsForWriteInFlight delivers a batch to the new node as late as a spare can receive it.
func TestPullWaitsForWriteInFlight(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newLiveCluster(t, 3)
		node := c.replace("n1")
		now := time.Now().Unix()
		write := encodeMessage(request{Write: &Batch{Series: []Series{{Key{"hat", testRouter}, []Row{{At: now, OtherMissedDemand: 1}}}}}})
		_, err := c.nodes["n2"].CallSalesHistory(t.Context(), write)
		noError(t, err)
		node.start()
		time.Sleep(2*requestTimeout - time.Millisecond)
		_, err = node.CallSalesHistory(t.Context(), write)
		noError(t, err)
		node.awaitCopy()
		rows, err := node.store.storedRows(&RowQuery{SKU: "hat", To: now + 1})
		if got := totalActivity(rows[testRouter]); got != 1 || err != nil {
			t.Errorf("the new node has %d responses (error %v), want 1", got, err)
		}
	})
}

// TestPageHasPositionOfItsRows reads a page after a flush has written its rows, but before it has published its progress.
func TestPageHasPositionOfItsRows(t *testing.T) {
	n := newSteppedNode(t)
	n.sellAfter(0)
	n.countShardEvents()
	noError(t, n.store.WriteBatch(&Batch{Series: groupIntoSeries(n.unsavedUnitRows)}, n.progress))
	page, _, err := n.readPage(t.Context(), share{Shards: []string{"0"}}, pageCursor{})
	if want := n.progress["0"].Next; err != nil || len(page.Batch.Series) != 1 || page.Counted["0"] != want {
		t.Errorf("the page has %d series and the position %v (error %v), want 1 and %v", len(page.Batch.Series), page.Counted, err, want)
	}
}

// TestPageCoversOnlyCountedEvents reads the periods of a node that is keeping up, and therefore covers the future.
func TestPageCoversOnlyCountedEvents(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := newSteppedNode(t)
		n.sellAfter(0)
		n.flush()
		page, _, err := n.readPage(t.Context(), share{Shards: []string{"0"}}, pageCursor{Kind: coveragePage})
		if want := []Period{{To: time.Now().Unix()}}; err != nil || !slices.Equal(page.Covered["0"], want) {
			t.Errorf("the page covers %v (error %v), want %v", page.Covered, err, want)
		}
	})
}

// TestPullFromUnavailablePeer uses a peer that has the only erased copy of a record. The peer must not delay the new node,
// which must remember the peer across a restart.
func TestPullFromUnavailablePeer(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newLiveCluster(t, 3)
		peer := c.nodes["n3"]
		noError(t, c.nodes["n2"].store.WriteBatch(recordOfAnn(), nil))
		noError(t, peer.store.WriteBatch(recordOfAnn(), nil))
		noError(t, peer.store.eraseBuyer("ann"))
		node := c.replace("n1")
		peer.isDown.Store(true)
		noError(t, peer.store.WriteBatch(&Batch{TokenUses: map[string]TokenUse{"shop": {At: 1}}}, nil))
		node.start()
		if took := node.awaitCopy(); took > time.Second {
			t.Errorf("the copy took %v of virtual time, want at most a second", took)
		}
		if got := node.store.UncopiedPeers(); !slices.Equal(got, []shardrpc.NodeID{"n3"}) {
			t.Errorf("the uncopied peers are %v, want n3", got)
		}
		node.stop()
		peer.isDown.Store(false)
		peer.failsPages.Store(true)
		node.start()
		time.Sleep(erasureMemory)
		peer.failsPages.Store(false)
		time.Sleep(2 * handoverRetryInterval)
		if uses, err := node.store.readTokenUses(); len(uses) != 1 || err != nil {
			t.Errorf("the new node has the token uses %v (error %v), want those of the peer", uses, err)
		}
		if got := node.store.UncopiedPeers(); len(got) > 0 {
			t.Errorf("the uncopied peers are %v after the copy, want none", got)
		}
		expectErasedRecord(t, node.store)
	})
}

// TestErasureOvertakesPulledPage erases a buyer after the peer has read the record, and before the new node stores it.
func TestErasureOvertakesPulledPage(t *testing.T) {
	for _, delay := range []time.Duration{0, erasureMemory + time.Second} {
		simtime.Test(t, func(t *testing.T) {
			c := newLiveCluster(t, 2)
			noError(t, c.nodes["n2"].store.WriteBatch(recordOfAnn(), nil))
			node := c.replace("n1")
			c.nodes["n2"].afterRead.Store(new(func(q request) {
				if q.Page != nil && q.Page.Cursor.Kind == auditRecordPages {
					c.nodes["n2"].afterRead.Store(nil)
					c.router.EraseBuyer(t.Context(), "ann")
					time.Sleep(delay)
				}
			}))
			node.start()
			time.Sleep(delay)
			node.awaitCopy()
			expectErasedRecord(t, node.store)
		})
	}
}

// TestWhichStoresArePulled restarts a node whose peer has a record that the node lacks.
func TestWhichStoresArePulled(t *testing.T) {
	for name, test := range map[string]struct {
		change      func(*Store) error
		wantRecords int
	}{
		"a complete store": {func(*Store) error { return nil }, 0},
		"the store of an earlier release": {func(s *Store) error {
			return s.update(func(tx *bbolt.Tx) error { return tx.Bucket(stateBucket).Delete(pullPlanKey) })
		}, 0},
		"a corrupt store": {func(s *Store) error { return errors.Join(s.Close(), s.replaceCorruptFile(errors.New("test"))) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				c := newLiveCluster(t, 2)
				node := c.nodes["n1"]
				node.stop()
				noError(t, c.nodes["n2"].store.WriteBatch(recordOfAnn(), nil))
				noError(t, test.change(node.store))
				node.start()
				time.Sleep(time.Second)
				records, err := node.store.ReadAuditLog(t.Context(), &AuditQuery{Before: AuditCursorAt(time.Now().UnixMilli()), Limit: 9})
				if len(records) != test.wantRecords || err != nil || node.store.IsCopying() {
					t.Errorf("the node has %d records (error %v), and IsCopying is %t, want %d and false", len(records), err, node.store.IsCopying(), test.wantRecords)
				}
			})
		})
	}
}

// TestNewClusterDoesNotWait starts nodes that are all empty, and that pull from each other.
func TestNewClusterDoesNotWait(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newLiveCluster(t, 0)
		nodes := []*liveNode{c.join("n1"), c.join("n2"), c.join("n3")}
		for _, node := range nodes {
			if !node.store.IsCopying() {
				t.Errorf("%s is not copying before it has started", node.id)
			}
			node.start()
			time.Sleep(10 * time.Millisecond)
		}
		for _, node := range nodes {
			if took := node.awaitCopy(); took > 100*time.Millisecond {
				t.Errorf("%s copied for %v of virtual time, want at most 100 ms", node.id, took)
			}
		}
	})
}

// TestPullOutlastsPageTimeout uses a replica that must keep each page of rows for longer than an audit page is valid.
func TestPullOutlastsPageTimeout(t *testing.T) {
	suite.Require(t, suite.Slow)
	simtime.Test(t, func(t *testing.T) {
		c := newLiveCluster(t, 2)
		stopSales := c.startSales()
		defer stopSales()
		time.Sleep(2 * time.Second)
		node := c.replace("n1")
		node.lag = handoverPageTimeout + 2*time.Second
		node.start()
		time.Sleep(node.lag)
		node.awaitCopy()
	})
}

// loseFile replaces the file of a running node, as if it were corrupt.
func (n *liveNode) loseFile() error {
	n.store.writeMu.Lock()
	defer n.store.writeMu.Unlock()
	n.store.reopenMu.Lock()
	defer n.store.reopenMu.Unlock()
	return errors.Join(n.store.db.Load().Close(), n.store.replaceCorruptFile(errors.New("test")))
}

// TestPullResumes disconnects the peer for a moment, after it has sent its rows.
func TestPullResumes(t *testing.T) {
	for name, test := range map[string]struct {
		losesFile  bool
		wantStarts int64
	}{
		"the peer keeps its file": {false, 1},
		"the peer loses its file": {true, 2},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				c := newLiveCluster(t, 2)
				peer, node := c.nodes["n2"], c.replace("n1")
				var starts atomic.Int64
				disconnect := sync.OnceFunc(func() { peer.isDown.Store(true) })
				peer.afterRead.Store(new(func(q request) {
					if q.Page != nil && q.Page.Cursor.Kind == rowPages && q.Page.Cursor.Hour == 0 {
						starts.Add(1)
					}
					if q.Page != nil && q.Page.Cursor.Kind == tokenUsePage {
						disconnect()
					}
				}))
				node.start()
				time.Sleep(500 * time.Millisecond)
				if test.losesFile {
					noError(t, peer.loseFile())
				}
				peer.isDown.Store(false)
				node.awaitCopy()
				if got := starts.Load(); got != test.wantStarts {
					t.Errorf("the first page was requested %d times, want %d", got, test.wantStarts)
				}
			})
		})
	}
}

// TestPullAfterCorruptionOnIdleShard loses the file of a running node, which then gets no further events.
func TestPullAfterCorruptionOnIdleShard(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newLiveCluster(t, 2)
		c.mu.Lock()
		c.sales = append(c.sales, time.Now())
		c.mu.Unlock()
		time.Sleep(2 * flushInterval)
		node := c.nodes["n1"]
		noError(t, node.loseFile())
		time.Sleep(2 * pullPlanInterval)
		node.awaitCopy()
		rows, err := node.store.storedRows(&RowQuery{SKU: "hat", To: time.Now().Unix()})
		if err != nil || len(rows["0"]) != 1 || rows["0"][0].Sold != 1 {
			t.Errorf("the node has the unit counts %+v (error %v), want one sale", rows["0"], err)
		}
	})
}

// TestKnownPageIsNotCommitted stores the same page twice, as a node does that pulls from two peers.
func TestKnownPageIsNotCommitted(t *testing.T) {
	store := newTestCluster(t, 1).nodes["n1"].store
	now := time.Now()
	receive := func() (lastCommit int) {
		_, err := store.receivePage(t.Context(), &handoverPage{Batch: &Batch{
			Series:       []Series{{Key{"hat", testRouter}, []Row{{At: now.Unix(), OtherMissedDemand: 1}}}},
			AuditRecords: []AuditRecord{{ID: "1", At: now.UnixMilli()}},
		}})
		noError(t, err)
		noError(t, store.view(func(tx *bbolt.Tx) error {
			lastCommit = tx.ID()
			return nil
		}))
		return lastCommit
	}
	if first, second := receive(), receive(); second != first {
		t.Errorf("the second page caused %d commits, want none", second-first)
	}
}
