package leader

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

// distributionTime is enough for a few SKUs to be distributed, and for the transfers to be acknowledged.
const distributionTime = distributionDelay + 500*time.Millisecond

// traffic counts the requests that leaders send to other shards.
type traffic struct {
	pulls atomic.Int64
	reads atomic.Int64
}

// record is an option that counts the requests of a shard.
func (n *traffic) record(_ *simShard, cfg *Config) { cfg.Cluster = recordedCluster{cfg.Cluster, n} }

type recordedCluster struct {
	Cluster
	traffic *traffic
}

func (c recordedCluster) Propose(p *shardrpc.Proposal) {
	if len(p.WaitingRequests) > 0 {
		c.traffic.pulls.Add(1)
	}
	c.Cluster.Propose(p)
}

func (c recordedCluster) ReadStock(ctx context.Context, r shardrpc.StockRequest) ([]allocator.BucketReport, error) {
	if r.Shard == 0 { // Every read of all shards includes this one.
		c.traffic.reads.Add(1)
	}
	return c.Cluster.ReadStock(ctx, r)
}

// createMany creates SKUs concurrently, as an import does.
func (c *simCluster) createMany(t *testing.T, skus []allocator.SKU, units allocator.Quantity) {
	t.Helper()
	var responses []<-chan shardrpc.Response
	for i, sku := range skus {
		put := &allocator.PutSKU{Key: allocator.Key{4}, SKU: sku, HasOnHand: true, OnHand: units}
		binary.LittleEndian.PutUint64(put.Key[1:], uint64(i))
		responses = append(responses, c.shards[allocator.AnchorShard(sku, len(c.shards))].propose(put, time.Minute, 0))
	}
	for i, response := range responses {
		if r := <-response; r.Outcome != shardrpc.Applied || allocator.ResultCode(r.Result) != allocator.CodeOK {
			t.Fatalf("expected %s to be created, got %+v", skus[i], r)
		}
	}
}

// createUndistributed creates a SKU as an earlier leader would have, so that its stock stays at the anchor.
func (c *simCluster) createUndistributed(sku allocator.SKU, units allocator.Quantity) {
	put := &allocator.PutSKU{Key: allocator.Key{2}, SKU: sku, HasOnHand: true, OnHand: units}
	copy(put.Key[1:], sku)
	c.shards[allocator.AnchorShard(sku, len(c.shards))].apply(put.AppendTo(nil))
}

// skusAnchoredAt returns names of SKUs that one shard anchors.
func skusAnchoredAt(shard allocator.ShardID, shards, count int) []allocator.SKU {
	skus := make([]allocator.SKU, count)
	for i := range skus {
		skus[i] = skuAnchoredAt(shard, shards, fmt.Sprint("item", i))
	}
	return skus
}

// expectLevels checks the available units of a SKU in each shard.
func (c *simCluster) expectLevels(t *testing.T, when string, sku allocator.SKU, want ...allocator.Quantity) {
	t.Helper()
	var got []allocator.Quantity
	for _, s := range c.shards {
		got = append(got, s.report(sku).Available)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: expected the shards to have %v units, got %v", when, want, got)
	}
}

// mustApply applies a command that must succeed.
func (s *simShard) mustApply(t *testing.T, command allocator.Command) allocator.Result {
	t.Helper()
	result, response := s.proposeAndWait(t, command, time.Minute)
	if response.Outcome != shardrpc.Applied || result.Code != allocator.CodeOK {
		t.Fatalf("expected %+v to succeed, got %v (%v)", command, result.Code, response.Reason)
	}
	return result
}

func TestNewStockIsDistributed(t *testing.T) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku, anchor := skuAnchoredAt(0, 3, "lamp"), c.shards[0]
		c.createSKU(t, sku, 30)
		<-time.After(distributionDelay / 2)
		c.expectLevels(t, "right after creation", sku, 30, 0, 0)
		<-time.After(distributionTime)
		c.expectLevels(t, "after the delay", sku, 10, 10, 10)

		c.shards[1].mustApply(t, newReserve(1, sku, 9))
		<-time.After(distributionTime)
		c.expectLevels(t, "after a sale", sku, 10, 1, 10)
		anchor.mustApply(t, &allocator.Restock{Key: allocator.Key{5}, SKU: sku, Quantity: 15})
		<-time.After(distributionTime)
		c.expectLevels(t, "after a restock", sku, 14, 12, 10)

		metrics := anchor.frontend.Metrics
		units, pending := testutil.ToFloat64(metrics.distributedUnits), testutil.ToFloat64(metrics.pendingDistribution)
		if units != 31 || pending != 0 {
			t.Errorf("expected 31 distributed units and no pending SKU, got %v and %v", units, pending)
		}
	})
}

func TestFirstPullDistributesOldStock(t *testing.T) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := skuAnchoredAt(0, 3, "lamp")
		c.createUndistributed(sku, 61)
		<-time.After(distributionTime)
		c.expectLevels(t, "without demand", sku, 61, 0, 0)
		c.shards[1].mustApply(t, newReserve(1, sku, 1))
		<-time.After(distributionTime)
		c.expectLevels(t, "after the first pull", sku, 30, 10, 20)
	})
}

func TestUnsoldStockStaysWhereItIs(t *testing.T) {
	var sent traffic
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku, buyers := skuAnchoredAt(0, 3, "lamp"), c.shards[1]
		c.createSKU(t, sku, 30)
		<-time.After(distributionTime)
		held := buyers.mustApply(t, newReserve(1, sku, 18))
		buyers.mustApply(t, &allocator.Cancel{ID: held.Reservation.ID})
		<-time.After(distributionTime)

		commands, reads := c.appliedCommands(), sent.reads.Load()
		<-time.After(time.Minute)
		if c.appliedCommands() != commands || sent.reads.Load() != reads {
			t.Errorf("expected an idle cluster, got %d commands and %d reads", c.appliedCommands()-commands, sent.reads.Load()-reads)
		}
		c.shards[2].mustApply(t, newReserve(2, sku, 30))
	}, sent.record)
}

// TestReturnedUnitsAreNotDistributedAgain checks that units that move back to the anchor stay there.
func TestReturnedUnitsAreNotDistributedAgain(t *testing.T) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := skuAnchoredAt(0, 3, "lamp")
		c.createSKU(t, sku, 30)
		<-time.After(distributionTime)
		c.shards[1].mustApply(t, &allocator.TransferOut{SKU: sku, To: 0, Quantity: 10})
		<-time.After(time.Minute)
		c.expectLevels(t, "after the return", sku, 20, 0, 10)
	})
}

func TestCatalogueSellsOutWithFewPulls(t *testing.T) {
	const shards, skus, units = 6, 20, 120
	var sent traffic
	runCluster(t, shards, 1, func(t *testing.T, c *simCluster) {
		var catalogue, orders []allocator.SKU
		for i := range skus {
			catalogue = append(catalogue, allocator.SKU(fmt.Sprint("item", i)))
		}
		for range units {
			orders = append(orders, catalogue...)
		}
		c.createMany(t, catalogue, units)
		<-time.After(distributionTime)

		random := rand.New(rand.NewPCG(1, 1))
		for i, sku := range orders {
			if i == len(orders)/2 && sent.pulls.Load() > int64(i/100) {
				t.Errorf("expected at most %d pulls for the first half of the stock, got %d", i/100, sent.pulls.Load())
			}
			c.shards[random.IntN(shards)].mustApply(t, newReserve(i, sku, 1))
		}
		if pulls := int(sent.pulls.Load()); pulls > len(orders)/5 {
			t.Errorf("expected at most %d pulls for the whole stock, got %d", len(orders)/5, pulls)
		}
		t.Logf("%d pulls for %d reservations", sent.pulls.Load(), len(orders))
		for _, sku := range catalogue {
			c.expectLevels(t, "after the sale", sku, make([]allocator.Quantity, shards)...)
		}
	}, sent.record)
}

// TestHotSKUNeedsFewPulls starts each sale before the stock is distributed. The anchor sells nothing itself.
func TestHotSKUNeedsFewPulls(t *testing.T) {
	for _, tt := range []struct {
		name        string
		units       int
		anchorEmpty bool
		maxPulls    int64
	}{
		{name: "large stock", units: 3000, maxPulls: 60},
		{name: "small stock", units: 100, maxPulls: 40},
		{name: "only the anchor is empty", units: 3000, anchorEmpty: true, maxPulls: 60},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var sent traffic
			runCluster(t, 4, 1, func(t *testing.T, c *simCluster) {
				sku, units := skuAnchoredAt(0, 4, "hot"), allocator.Quantity(tt.units)
				c.createUndistributed(sku, units)
				if tt.anchorEmpty {
					c.shards[0].mustApply(t, &allocator.TransferOut{SKU: sku, To: 1, Quantity: units})
				}
				for i := range tt.units {
					c.shards[1+i%3].mustApply(t, newReserve(i, sku, 1))
				}
				c.expectLevels(t, "after the sale", sku, 0, 0, 0, 0)
				t.Logf("%d pulls for %d reservations", sent.pulls.Load(), tt.units)
				if pulls := sent.pulls.Load(); pulls > tt.maxPulls {
					t.Errorf("expected at most %d pulls, got %d", tt.maxPulls, pulls)
				}
			}, sent.record)
		})
	}
}

func TestCorrectionsOfDistributedStock(t *testing.T) {
	key := allocator.Key{5}
	sku := skuAnchoredAt(0, 3, "lamp")
	for name, correction := range map[string]allocator.Command{
		"adjustment":   &allocator.Adjust{Key: key, SKU: sku, Delta: -28},
		"count":        &allocator.InventoryCount{Key: key, SKU: sku, Counted: 2, Booked: 30},
		"safety stock": &allocator.PutSKU{Key: key, SKU: sku, Policy: allocator.Policy{SafetyStock: 28}},
	} {
		t.Run(name, func(t *testing.T) {
			runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
				c.createSKU(t, sku, 30)
				<-time.After(distributionTime)
				c.shards[0].mustApply(t, correction)
				<-time.After(distributionTime)
				if available, _, inTransit := c.totalLevels(sku); available != 2 || inTransit != 0 {
					t.Errorf("expected 2 available units, got %d, and %d in transit", available, inTransit)
				}
				if balance := c.balance(t, sku); !balance.Balanced {
					t.Errorf("expected balanced stock, got %v", balance.Problems)
				}
			})
		})
	}
}

func TestDistributedStockReturnsWhenBackordersAreAllowed(t *testing.T) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := createWithBackorders(t, c, 30, 0)
		<-time.After(distributionTime)
		c.shards[0].mustApply(t, &allocator.PutSKU{Key: allocator.Key{5}, SKU: sku, Policy: allocator.Policy{BackorderLimit: 5}})
		<-time.After(distributionTime)
		c.expectLevels(t, "with a backorder limit", sku, 35, 0, 0)
	})
}

func TestDistributionStaysWithinItsBudget(t *testing.T) {
	const shards = 32
	const budget = maxNonAnchorBuckets / shards
	runCluster(t, shards, 1, func(t *testing.T, c *simCluster) {
		anchor := c.shards[0]
		skus := skusAnchoredAt(0, shards, budget/(shards-1)+10)
		c.createMany(t, skus[:len(skus)-1], 2*shards)
		<-time.After(2 * distributionTime)
		buckets := 0
		for _, s := range c.shards[1:] {
			s.Read(func(state *ledger.State) { buckets += len(state.SKUs()) })
		}
		if buckets != budget {
			t.Errorf("expected %d buckets in other shards, got %d", budget, buckets)
		}

		// Beyond the budget, only a shard that has pulled a SKU is topped up.
		late := skus[len(skus)-1]
		c.createSKU(t, late, 100*shards+1)
		c.shards[1].mustApply(t, newReserve(1, late, 1))
		anchor.mustApply(t, &allocator.Restock{Key: allocator.Key{5}, SKU: late, Quantity: 100 * shards})
		<-time.After(distributionTime)
		if units, other := c.shards[1].report(late).Available, c.shards[2].report(late); units != 200 || other.HasBucket {
			t.Errorf("expected 200 units in shard 1 and no bucket in shard 2, got %d units and bucket %v", units, other.HasBucket)
		}
	})
}

// TestLargeImportIsDistributedInBatches uses one anchor for all SKUs, as in a cluster that was split.
func TestLargeImportIsDistributedInBatches(t *testing.T) {
	suite.Require(t, suite.Slow)
	const skus = 20_000
	var proposed, mostProposed atomic.Int64
	countProposed := func(s *simShard, _ *Config) {
		s.intercept = func(it *raftfsm.Item) bool {
			if allocator.CommandKind(it.Command) == allocator.KindTransferOut {
				mostProposed.Store(max(mostProposed.Load(), proposed.Add(1)))
				done := it.Done
				it.Done = func(c raftfsm.Completion) {
					proposed.Add(-1)
					done(c)
				}
			}
			return false
		}
	}
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		c.createMany(t, skusAnchoredAt(0, 2, skus), 4)
		<-time.After(5 * time.Second)
		c.shards[1].Read(func(state *ledger.State) {
			if got := len(state.SKUs()); got != skus {
				t.Errorf("expected %d distributed SKUs after 5 seconds, got %d", skus, got)
			}
		})
		if limit := mostProposed.Load(); limit > maxTransfersPerBatch {
			t.Errorf("expected at most %d transfers in the proposal queue, got %d", maxTransfersPerBatch, limit)
		}
	}, countProposed)
}

func TestDistributionWaitsForDelivery(t *testing.T) {
	const skus = 2 * maxOutboxBacklogToDistribute
	var stalled atomic.Bool
	stallDelivery := func(s *simShard, _ *Config) {
		s.intercept = func(it *raftfsm.Item) bool {
			if !stalled.Load() || allocator.CommandKind(it.Command) != allocator.KindTransferIn {
				return false
			}
			it.Complete(raftfsm.Completion{Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonOverloaded})
			return true
		}
	}
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		stalled.Store(true)
		c.createMany(t, skusAnchoredAt(0, 2, skus), 4)
		<-time.After(2 * distributionTime)
		c.shards[0].Read(func(state *ledger.State) {
			if backlog := state.UnacknowledgedMessageCount(1); backlog >= maxOutboxBacklogToDistribute+maxTransfersPerBatch {
				t.Errorf("expected the outbox to stop growing at %d messages, got %d", maxOutboxBacklogToDistribute, backlog)
			}
		})
		stalled.Store(false)
		<-time.After(2 * distributionTime)
		c.shards[1].Read(func(state *ledger.State) {
			if got := len(state.SKUs()); got != skus {
				t.Errorf("expected %d distributed SKUs after delivery resumed, got %d", skus, got)
			}
		})
	}, stallDelivery)
}

func TestDistributionSkipsAnUnreachableShard(t *testing.T) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := skuAnchoredAt(0, 3, "lamp")
		c.shards[2].setDown(true)
		c.createSKU(t, sku, 30)
		<-time.After(distributionTime)
		c.expectLevels(t, "while shard 2 is down", sku, 20, 10, 0)
	})
}

func TestDistributionRepeatsAnIncompleteRead(t *testing.T) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := skuAnchoredAt(0, 3, "lamp")
		c.shards[2].setDown(true)
		c.createSKU(t, sku, 30)
		<-time.After(distributionDelay + levelReadPause/2)
		c.shards[2].setDown(false)
		<-time.After(distributionTime)
		c.expectLevels(t, "after shard 2 responded", sku, 10, 10, 10)
	})
}

func TestDistributionWaitsForFreeMemory(t *testing.T) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := skuAnchoredAt(0, 3, "lamp")
		c.createSKU(t, sku, 30)
		c.shards[0].full.Store(true)
		<-time.After(distributionTime)
		c.expectLevels(t, "while memory is full", sku, 30, 0, 0)
		c.shards[0].full.Store(false)
		<-time.After(distributionTime)
		c.expectLevels(t, "after memory was freed", sku, 10, 10, 10)
	})
}

func TestOneShardDistributesNothing(t *testing.T) {
	var sent traffic
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "lamp", 30)
		<-time.After(distributionTime)
		if reads := sent.reads.Load(); reads != 0 {
			t.Errorf("expected no reads, got %d", reads)
		}
	}, sent.record)
}
