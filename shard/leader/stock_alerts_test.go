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
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku, buyers := skuAnchoredAt(0, 3, "lamp"), c.shards[1]
		c.createSKU(t, sku, 4)
		var reported []allocator.Quantity
		c.shards[0].intercept = func(it *raftfsm.Item) bool {
			if cmd, err := allocator.DecodeCommand(it.Command); err == nil && cmd.Kind() == allocator.KindReportStockLevel {
				reported = append(reported, cmd.(*allocator.ReportStockLevel).Unsold)
			}
			return false
		}
		res, _ := buyers.proposeAndWait(t, newReserve(1, sku, 4), time.Minute)
		time.Sleep(30 * time.Second)
		if len(reported) > 0 {
			t.Errorf("while all units were reserved, the anchor reported the levels %v, want no report", reported)
		}
		buyers.proposeAndWait(t, &allocator.Confirm{ID: res.Reservation.ID}, time.Minute)
		time.Sleep(30 * time.Second)
		if len(reported) != 1 || reported[0] != 0 {
			t.Errorf("after all units were sold, the reported levels are %v, want [0]", reported)
		}
		buyers.proposeAndWait(t, &allocator.Return{ID: res.Reservation.ID, Key: allocator.Key{3}, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}, time.Minute)
		time.Sleep(2 * time.Minute)
		if len(reported) != 2 || reported[1] != 1 {
			t.Errorf("after one unit was returned, the reported levels are %v, want [0 1]", reported)
		}
	})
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
		time.Sleep(distributionTime)
		c.shards[0].sell(t, 1, sku, 13) // The anchor has kept LowAt+1 units.
		time.Sleep(time.Second)
		notes.expect(t, "only the anchor is empty", sku, "[]")
		c.shards[1].sell(t, 2, sku, 10)
		time.Sleep(time.Second)
		notes.expect(t, "two shards are empty", sku, "[7]")
		last := c.shards[2].sell(t, 3, sku, 7)
		time.Sleep(time.Second)
		notes.expect(t, "all shards are empty", sku, "[7 0]")

		time.Sleep(time.Minute)
		c.shards[2].mustApply(t, &allocator.Return{ID: last, Key: allocator.Key{3}, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}})
		time.Sleep(backInStockScanInterval + time.Second)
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
		time.Sleep(time.Minute)

		before := sent.reads.Load()
		time.Sleep(10 * backInStockScanInterval)
		if reads := sent.reads.Load() - before; reads == 0 || reads > 10 {
			t.Errorf("expected up to 10 reads in an idle cluster, got %d", reads)
		}
		c.shards[1].sell(t, skus, catalogue[0], 1)
		time.Sleep(2 * alertScanInterval)
		notes.expect(t, "among many sold-out SKUs", catalogue[0], "[0]")
	}, notes.record, sent.record)
}
