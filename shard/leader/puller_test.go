package leader

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// newReserve returns a reservation of one line, with an idempotency key that is derived from n.
func newReserve(n int, sku allocator.SKU, q allocator.Quantity) *allocator.Reserve {
	r := &allocator.Reserve{Fingerprint: 1, Lines: []allocator.Line{{SKU: sku, Quantity: q}}}
	r.Key[0] = 1
	binary.LittleEndian.PutUint64(r.Key[8:], uint64(n))
	return r
}

// TestPullsSellToZero sells out a SKU on 1 to 16 shards while messages between shards are lost. Every unit must be
// sold, so no request may be rejected while another shard still has units.
func TestPullsSellToZero(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			shards := 1 + int(seed)%16
			runCluster(t, shards, seed, func(t *testing.T, c *simCluster) {
				c.setLoss(float64(seed%4) / 20)
				units := allocator.Quantity(1 + seed*17)
				c.createSKU(t, "hot", units)
				var sold atomic.Int64
				var wg sync.WaitGroup
				for i := range int(units) + 20 {
					wg.Go(func() {
						res, r := c.shards[i%shards].proposeAndWait(t, newReserve(i, "hot", 1), time.Minute)
						switch {
						case r.Outcome != shardrpc.Applied:
							t.Errorf("request %d returned %v (%v), want applied", i, r.Outcome, r.Reason)
						case res.Code == allocator.CodeOK:
							sold.Add(1)
						case res.Code != allocator.CodeInsufficientStock:
							t.Errorf("request %d returned %v, want success or insufficient stock", i, res.Code)
						}
					})
				}
				wg.Wait()
				c.setLoss(0)
				<-time.After(time.Second) // Let the acknowledgements arrive.
				available, reserved, inTransit := c.totalLevels("hot")
				if sold.Load() != int64(units) || reserved != units || available != 0 || inTransit != 0 {
					t.Errorf("%d units: sold %d, reserved %d, available %d, in transit %d; want all units sold and reserved",
						units, sold.Load(), reserved, available, inTransit)
				}
			})
		})
	}
}

// TestOneRequestPullsFromAllShards requests one unit more than a cluster of 16 shards has, and then all its units.
func TestOneRequestPullsFromAllShards(t *testing.T) {
	runCluster(t, 16, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "wide", 40)
		res, _ := c.shards[3].proposeAndWait(t, newReserve(1, "wide", 41), time.Minute)
		if res.Code != allocator.CodeInsufficientStock || res.Available != 40 || res.Requested != 41 {
			t.Errorf("a request for 41 of 40 units returned %+v, want insufficient stock with 40 available", res)
		}
		res, r := c.shards[3].proposeAndWait(t, newReserve(2, "wide", 40), time.Minute)
		if res.Code != allocator.CodeOK {
			t.Errorf("a request for all 40 units returned %+v with result %+v, want success", r, res)
		}
	})
}

// TestUnknownSKUIsCheckedAtAnchor checks that every shard distinguishes a nonexistent SKU from a sold-out SKU that
// has no bucket in that shard yet.
func TestUnknownSKUIsCheckedAtAnchor(t *testing.T) {
	runCluster(t, 4, 1, func(t *testing.T, c *simCluster) {
		for i, s := range c.shards {
			if res, _ := s.proposeAndWait(t, newReserve(i, "nowhere", 1), time.Minute); res.Code != allocator.CodeSKUNotFound {
				t.Errorf("shard %d returned %v for a nonexistent SKU, want SKU not found", i, res.Code)
			}
		}
		c.createSKU(t, "empty", 0)
		for i, s := range c.shards {
			if res, _ := s.proposeAndWait(t, newReserve(10+i, "empty", 1), time.Minute); res.Code != allocator.CodeInsufficientStock {
				t.Errorf("shard %d returned %v for a SKU without stock, want insufficient stock", i, res.Code)
			}
		}
	})
}

// TestUnreachableStockIsNotSoldOut requests a unit that only an unreachable shard has. The response must name that
// shard instead of reporting the SKU as sold out. The unit must sell once the shard is back.
func TestUnreachableStockIsNotSoldOut(t *testing.T) {
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		anchor := allocator.AnchorShard("far", 2)
		home := c.shards[1-anchor]
		c.createSKU(t, "far", 1)
		c.shards[anchor].setDown(true)
		_, r := home.proposeAndWait(t, newReserve(1, "far", 1), time.Second)
		if r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonStockUnreachable || r.Shard != anchor {
			t.Errorf("the request returned %+v, want not applied because shard %d is unreachable", r, anchor)
		}
		c.shards[anchor].setDown(false)
		if res, _ := home.proposeAndWait(t, newReserve(2, "far", 1), time.Second); res.Code != allocator.CodeOK {
			t.Errorf("a request after the outage returned %v, want success", res.Code)
		}
	})
}

func TestQueuedRequestGetsResponseWhenLeadershipEnds(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		c := newSimCluster(t, ctx, 2, 1)
		anchor := allocator.AnchorShard("far", 2)
		c.createSKU(t, "far", 1)
		c.shards[anchor].setDown(true)
		time.AfterFunc(time.Second, cancel)
		_, r := c.shards[1-anchor].proposeAndWait(t, newReserve(1, "far", 1), time.Minute)
		if r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonNotLeader {
			t.Errorf("the queued request returned %+v, want not applied because the replica does not lead", r)
		}
	})
}

// TestTransfersSurviveLoss makes random transfers while half of all requests and responses are lost. No unit may be
// lost or duplicated, and all units must arrive once the network recovers.
func TestTransfersSurviveLoss(t *testing.T) {
	for seed := range uint64(10) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			runCluster(t, 4, seed, func(t *testing.T, c *simCluster) {
				c.createSKU(t, "moving", 1000)
				c.setLoss(0.5)
				r := rand.New(rand.NewPCG(seed, 1))
				for range 200 {
					from, to := r.IntN(4), r.IntN(4)
					if from == to {
						continue
					}
					out := &allocator.TransferOut{SKU: "moving", To: allocator.ShardID(to), Quantity: allocator.Quantity(1 + r.IntN(50))}
					c.shards[from].proposeAndWait(t, out, time.Minute)
				}
				c.setLoss(0)
				<-time.After(10 * time.Second)
				available, _, inTransit := c.totalLevels("moving")
				if balance := c.balance(t, "moving"); available != 1000 || inTransit != 0 || !balance.Balanced {
					t.Errorf("got %d available units, %d in transit and the balance %+v, want 1000, 0 and balanced stock",
						available, inTransit, balance)
				}
			})
		})
	}
}

// TestCartIsRejectedForTheRightReason combines a line that is out of stock with a SKU that has no bucket in the
// home shard. If that SKU does not exist, the rejection must say so instead of reporting the shortage.
func TestCartIsRejectedForTheRightReason(t *testing.T) {
	runCluster(t, 4, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "few", 4)
		c.createSKU(t, "other", 0)
		home := c.shards[(allocator.AnchorShard("other", 4)+1)%4]
		cart := func(n int, second allocator.SKU) allocator.Result {
			r := newReserve(n, "few", 5)
			r.Lines = append(r.Lines, allocator.Line{SKU: second, Quantity: 1})
			res, _ := home.proposeAndWait(t, r, time.Minute)
			return res
		}
		if res := cart(1, "nowhere"); res.Code != allocator.CodeSKUNotFound || res.SKU != "nowhere" {
			t.Errorf("a cart with a nonexistent SKU returned %v for %s, want SKU not found for that SKU", res.Code, res.SKU)
		}
		res := cart(2, "other")
		if res.Code != allocator.CodeInsufficientStock || res.SKU != "few" || res.Requested != 5 || res.Available != 4 {
			t.Errorf("with a SKU that exists elsewhere: expected a rejection that names the first line, got %+v", res)
		}
	})
}

// TestShardsDoNotSwapUnitsForever has two shards each request the whole stock, first of one SKU and then of a cart
// of two. One request must succeed, and the other must be rejected. With nearly equal delays, the shards would swap
// units in lockstep if wound-wait did not prevent it.
func TestShardsDoNotSwapUnitsForever(t *testing.T) {
	for _, jitter := range []time.Duration{4 * time.Millisecond, 200 * time.Microsecond, 20 * time.Microsecond, 1} {
		for seed := range uint64(25) {
			t.Run(fmt.Sprint("jitter", jitter, "seed", seed), func(t *testing.T) {
				runCluster(t, 2, seed, func(t *testing.T, c *simCluster) {
					c.jitter = jitter
					one := []allocator.Line{{SKU: "pair", Quantity: 2}}
					cart := []allocator.Line{{SKU: skuAnchoredAt(0, 2, "a"), Quantity: 1}, {SKU: skuAnchoredAt(1, 2, "b"), Quantity: 1}}
					c.createSKU(t, "pair", 2)
					c.createSKU(t, cart[0].SKU, 1)
					c.createSKU(t, cart[1].SKU, 1)
					for _, lines := range [][]allocator.Line{one, cart} {
						if sold := c.reserveOnAllShards(t, lines); sold != 1 {
							t.Errorf("%v was sold %d times, want once", lines, sold)
						}
					}
				})
			})
		}
	}
}

// reserveOnAllShards requests the same lines from every shard at once, and returns how many requests succeeded. The
// others must be rejected as out of stock before their deadline.
func (c *simCluster) reserveOnAllShards(t *testing.T, lines []allocator.Line) (sold int64) {
	t.Helper()
	var won atomic.Int64
	var wg sync.WaitGroup
	for i, s := range c.shards {
		r := newReserve(100*len(lines)+i, "", 0)
		r.Lines = lines
		wg.Go(func() {
			res, resp := s.proposeAndWait(t, r, 2*time.Second)
			switch {
			case resp.Outcome != shardrpc.Applied:
				t.Errorf("shard %d returned %v (%v), want applied", i, resp.Outcome, resp.Reason)
			case res.Code == allocator.CodeOK:
				won.Add(1)
			case res.Code != allocator.CodeInsufficientStock:
				t.Errorf("shard %d returned %v, want success or insufficient stock", i, res.Code)
			}
		})
	}
	wg.Wait()
	return won.Load()
}
