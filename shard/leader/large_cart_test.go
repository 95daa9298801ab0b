package leader

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

// workCountingCluster counts the pulls, and the SKUs that are read from all shards.
type workCountingCluster struct {
	Cluster
	pulls, skusRead atomic.Int64
}

func (c *workCountingCluster) Propose(p *shardrpc.Proposal) {
	if len(p.WaitingRequests) > 0 {
		c.pulls.Add(1)
	}
	c.Cluster.Propose(p)
}

func (c *workCountingCluster) ReadStock(ctx context.Context, r shardrpc.StockRequest) ([]allocator.BucketReport, error) {
	if r.Shard == 0 {
		c.skusRead.Add(int64(len(r.SKUs)))
	}
	return c.Cluster.ReadStock(ctx, r)
}

// createCart creates SKUs at their anchors without distributing them, and returns a cart for all their units.
func (c *simCluster) createCart(lines int, units allocator.Quantity) *allocator.Reserve {
	cart := newReserve(1, "", 0)
	cart.Lines = nil
	for i := range lines {
		sku := allocator.SKU(fmt.Sprintf("s%04d", i))
		create := &allocator.PutSKU{Key: allocator.Key{2, byte(i), byte(i >> 8)}, SKU: sku, HasOnHand: true, OnHand: units}
		c.anchorOf(sku).apply(create.AppendTo(nil))
		cart.Lines = append(cart.Lines, allocator.Line{SKU: sku, Quantity: units})
	}
	return cart
}

func (c *simCluster) anchorOf(sku allocator.SKU) *simShard {
	return c.shards[allocator.AnchorShard(sku, len(c.shards))]
}

// moveAwayFromAnchors sends the units of each line to a shard that is neither its anchor nor shard 0.
func (c *simCluster) moveAwayFromAnchors(lines []allocator.Line) {
	for _, line := range lines {
		anchor := c.anchorOf(line.SKU)
		anchor.apply(allocator.TransferOut{SKU: line.SKU, To: 1 + anchor.shard%2, Quantity: line.Quantity}.AppendTo(nil))
	}
	<-time.After(time.Second)
}

// TestLargeCartNeedsLinearWork reserves a cart at a shard that has never seen two thirds of its SKUs. Pulls are slow,
// so the largest cart waits for many round trips.
func TestLargeCartNeedsLinearWork(t *testing.T) {
	suite.Require(t, suite.Slow)
	const serviceTime = 400 * time.Microsecond
	tests := []struct {
		lines          int
		awayFromAnchor bool
	}{{1, false}, {33, true}, {127, false}, {128, true}, {256, true}, {allocator.MaxLines, false}, {allocator.MaxLines, true}}
	for _, test := range tests {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			work := new(workCountingCluster)
			countWork := func(s *simShard, cfg *Config) {
				if s.shard == 0 {
					work.Cluster = &throttledCluster{Cluster: cfg.Cluster, serviceTime: serviceTime}
					cfg.Cluster = work
				}
			}
			runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
				cart := c.createCart(test.lines, 1)
				if test.awayFromAnchor {
					c.moveAwayFromAnchors(cart.Lines)
				}
				work.skusRead.Store(0)
				result, response := c.shards[0].proposeAndWait(t, cart, shardrpc.DefaultTimeout)
				if response.Outcome != shardrpc.Applied || result.Code != allocator.CodeOK {
					t.Fatalf("the cart returned reason %v and code %v, want success", response.Reason, result.Code)
				}
				// Each SKU is read at most once for the cart, and possibly once more by the scans for stock alerts.
				pulls, skusRead := int(work.pulls.Load()), int(work.skusRead.Load())
				if pulls > 2*test.lines || skusRead > 2*test.lines {
					t.Errorf("%d lines took %d pulls and reads of %d SKUs, want at most two of each per line",
						test.lines, pulls, skusRead)
				}
			}, countWork)
		})
	}
}

// TestLargeCartWaitsInVain checks that the rejection at the end of a long wait lists all short lines.
func TestLargeCartWaitsInVain(t *testing.T) {
	const lines = 200
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprint(shards, " shards"), func(t *testing.T) {
			runCluster(t, shards, 1, func(t *testing.T, c *simCluster) {
				cart := c.createCart(lines, 20)
				for i := 0; i < lines; i += 2 {
					cart.Lines[i].Quantity++
				}
				result := decodeApplied(t, <-c.shards[0].propose(cart, shardrpc.DefaultTimeout, 300*time.Millisecond))
				if result.Code != allocator.CodeInsufficientStock || len(result.Shortages) != lines/2 {
					t.Errorf("the cart returned %v with %d shortages, want insufficient stock with %d",
						result.Code, len(result.Shortages), lines/2)
				}
			})
		})
	}
}

// TestTransferSharesItsLogEntryWithOneLargeCart has three large carts wait for the same SKU.
func TestTransferSharesItsLogEntryWithOneLargeCart(t *testing.T) {
	const carts = 3
	var mostInOneEntry atomic.Int64
	recordBatches := func(s *simShard, _ *Config) {
		s.intercept = func(item *raftfsm.Item) bool {
			if size := int64(len(item.BatchWith)); size > 0 {
				mostInOneEntry.Store(max(mostInOneEntry.Load(), size))
			}
			return false
		}
	}
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		lines := c.createCart(33, 100).Lines
		var responses []<-chan shardrpc.Response
		for i := range lines {
			lines[i].Quantity = 1
		}
		for n := range carts {
			cart := newReserve(n, "", 0)
			cart.Lines = lines
			responses = append(responses, c.shards[0].propose(cart, shardrpc.DefaultTimeout, 0))
		}
		for _, response := range responses {
			if result := decodeApplied(t, <-response); result.Code != allocator.CodeOK {
				t.Errorf("a cart returned %v, want success", result.Code)
			}
		}
	}, recordBatches)
	if got := mostInOneEntry.Load(); got != 1 {
		t.Errorf("a transfer shared its log entry with %d carts, want 1", got)
	}
}

// decodeApplied returns the result of a response, which must have been applied.
func decodeApplied(t *testing.T, response shardrpc.Response) (result allocator.Result) {
	t.Helper()
	if response.Outcome != shardrpc.Applied {
		t.Fatalf("the request returned %v (%v), want applied", response.Outcome, response.Reason)
	}
	if err := allocator.DecodeResult(response.Result, &result); err != nil {
		t.Fatal(err)
	}
	return result
}

// TestCompetingLargeCartsHaveAPromptWinner has every shard request the only unit of many SKUs at once.
func TestCompetingLargeCartsHaveAPromptWinner(t *testing.T) {
	suite.Require(t, suite.Slow)
	const shards, lines = 6, allocator.MaxLines
	race := func(buyers int) (untilWinner time.Duration) {
		machine := &throttledCluster{serviceTime: 200 * time.Microsecond} // The pulls of all shards share one machine.
		throttle := func(_ *simShard, cfg *Config) {
			machine.Cluster = cfg.Cluster
			cfg.Cluster = machine
		}
		runCluster(t, shards, 1, func(t *testing.T, c *simCluster) {
			lines := c.createCart(lines, 1).Lines
			began := time.Now()
			var winners atomic.Int64
			var carts sync.WaitGroup
			for n := range buyers {
				carts.Go(func() {
					cart := newReserve(n, "", 0)
					cart.Lines = lines
					result, response := c.shards[n].proposeAndWait(t, cart, 5*time.Second)
					switch {
					case response.Outcome != shardrpc.Applied:
						t.Errorf("cart %d returned %v, want a decision", n, response.Reason)
					case result.Code == allocator.CodeOK && winners.Add(1) == 1:
						untilWinner = time.Since(began)
					}
				})
			}
			carts.Wait()
			if winners.Load() != 1 {
				t.Errorf("%d of %d carts succeeded, want 1", winners.Load(), buyers)
			}
		}, throttle)
		return untilWinner
	}
	if alone, contended := race(1), race(shards); contended > 4*alone {
		t.Errorf("the winner took %v, want at most four times the %v of a single cart", contended, alone)
	}
}
