package leader

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
)

// TestSoldOutIsReportedOnce checks that the anchor reports a SKU as sold out when another shard confirms its last
// units, but not while they are only reserved. A returned unit must be reported too, even if the cluster is
// otherwise idle.
func TestSoldOutIsReportedOnce(t *testing.T) {
	var reports levelReports
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku, buyers := skuAnchoredAt(0, 3, "lamp"), c.shards[1]
		c.createSKU(t, sku, 4)
		res, _ := buyers.proposeAndWait(t, newReserve(1, sku, 4), time.Minute)
		<-time.After(30 * time.Second)
		reports.expect(t, "while all units were reserved", sku, "[]")
		buyers.proposeAndWait(t, &allocator.Confirm{ID: res.Reservation.ID}, time.Minute)
		<-time.After(30 * time.Second)
		reports.expect(t, "after all units were sold", sku, "[0]")
		buyers.proposeAndWait(t, &allocator.Return{ID: res.Reservation.ID, Key: allocator.Key{3}, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}, time.Minute)
		<-time.After(2 * time.Minute)
		reports.expect(t, "after one unit was returned", sku, "[0 1]")
	}, reports.record)
}

// levelReports records the levels that anchors propose for stock alerts.
type levelReports struct {
	mu     sync.Mutex
	levels map[allocator.SKU][]allocator.Quantity
}

// record is an option that records the proposals of a shard.
func (n *levelReports) record(s *simShard, _ *Config) {
	n.levels = make(map[allocator.SKU][]allocator.Quantity)
	s.intercept = func(it *raftfsm.Item) bool {
		command, _ := allocator.DecodeCommand(it.Command)
		if note, ok := command.(*allocator.ReportStockLevel); ok {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.levels[note.SKU] = append(n.levels[note.SKU], note.Unsold)
		}
		return false
	}
}

func (n *levelReports) expect(t *testing.T, when string, sku allocator.SKU, want string) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if got := fmt.Sprint(n.levels[sku]); got != want {
		t.Errorf("%s: expected the reported levels %s, got %s", when, want, got)
	}
}

// sell reserves and confirms units, and returns the reservation.
func (s *simShard) sell(t *testing.T, order int, sku allocator.SKU, units allocator.Quantity) allocator.ReservationID {
	t.Helper()
	id := s.mustApply(t, newReserve(order, sku, units)).Reservation.ID
	s.mustApply(t, &allocator.Confirm{ID: id})
	return id
}

func TestStockAlertsCountAllShards(t *testing.T) {
	var notes levelReports
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := skuAnchoredAt(0, 3, "lamp")
		c.shards[0].mustApply(t, &allocator.PutSKU{SKU: sku, HasOnHand: true, OnHand: 30, Policy: allocator.Policy{LowAt: 12}})
		<-time.After(distributionTime)
		c.shards[0].sell(t, 1, sku, 13) // The anchor has kept LowAt+1 units.
		<-time.After(time.Second)
		notes.expect(t, "only the anchor is empty", sku, "[]")
		c.shards[1].sell(t, 2, sku, 10)
		<-time.After(time.Second)
		notes.expect(t, "two shards are empty", sku, "[7]")
		last := c.shards[2].sell(t, 3, sku, 7)
		<-time.After(time.Second)
		notes.expect(t, "all shards are empty", sku, "[7 0]")

		<-time.After(time.Minute)
		c.shards[2].mustApply(t, &allocator.Return{ID: last, Key: allocator.Key{3}, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}})
		<-time.After(backInStockScanInterval + time.Second)
		notes.expect(t, "after a return", sku, "[7 0 1]")
		c.expectLevels(t, "after a return", sku, 0, 0, 1)
	}, notes.record)
}

func TestSoldOutSKUsCostFewReads(t *testing.T) {
	const skus = 600
	var notes levelReports
	var sent traffic
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		catalogue := skusAnchoredAt(0, 2, skus)
		c.createMany(t, catalogue, 1)
		for i, sku := range catalogue[1:] {
			c.shards[1].sell(t, i, sku, 1)
		}
		<-time.After(time.Minute)

		before := sent.reads.Load()
		<-time.After(10 * backInStockScanInterval)
		if reads := sent.reads.Load() - before; reads == 0 || reads > 10 {
			t.Errorf("expected up to 10 reads in an idle cluster, got %d", reads)
		}
		c.shards[1].sell(t, skus, catalogue[0], 1)
		<-time.After(2 * alertScanInterval)
		notes.expect(t, "among many sold-out SKUs", catalogue[0], "[0]")
	}, notes.record, sent.record)
}
