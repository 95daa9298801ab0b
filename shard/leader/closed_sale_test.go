package leader

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/ledgertest"
)

// setPolicy replaces the policy of a SKU at its anchor, and waits until all shards have it.
func (c *simCluster) setPolicy(t *testing.T, sku allocator.SKU, policy allocator.Policy) {
	t.Helper()
	c.anchorOf(sku).applyPolicy(t, sku, policy)
	if len(c.shards) > 1 {
		time.Sleep(time.Second)
	}
}

// applyPolicy applies a command that replaces the policy of a SKU.
func (s *simShard) applyPolicy(t *testing.T, sku allocator.SKU, policy allocator.Policy) {
	t.Helper()
	put := &allocator.PutSKU{Key: allocator.Key{4, byte(s.report(sku).Policy.Version)}, SKU: sku, Policy: policy}
	if code := allocator.ResultCode(s.apply(put.AppendTo(nil)).Result); code != allocator.CodeOK {
		t.Fatalf("replacing the policy returned %v, want success", code)
	}
}

// opensInAnHour returns a policy whose sale has not started.
func (s *simShard) opensInAnHour() allocator.Policy {
	return allocator.Policy{SaleStarts: s.Now() + 3_600_000}
}

// demandInLog counts the reservations and waitlist entries that are proposed to any shard's log.
type demandInLog struct{ atomic.Int64 }

func (d *demandInLog) record(s *simShard, _ *Config) {
	s.intercept = func(item *raftfsm.Item) bool {
		if allocator.CommandClass(item.Command) == allocator.ClassDemand {
			d.Add(1)
		}
		return false
	}
}

// TestCallsBeforeTheTurnCostNoCommand lets programs call in a loop during a draw, each with one key. The draw has far
// more units than buyers, and the first buyers succeed while the others are still early.
func TestCallsBeforeTheTurnCostNoCommand(t *testing.T) {
	const buyers, drawSeconds = 12, 2
	for _, shards := range []int{1, 3} {
		for _, pause := range []time.Duration{3 * time.Millisecond, 300 * time.Millisecond} {
			t.Run(fmt.Sprintf("%d shards, a call every %v", shards, pause), func(t *testing.T) {
				var proposed demandInLog
				runCluster(t, shards, 1, func(t *testing.T, c *simCluster) {
					home := c.shards[0]
					sku := skuAnchoredAt(allocator.ShardID(shards-1), shards, "cup")
					c.placeUnits(sku, 0, 1000)
					policy := allocator.Policy{SaleStarts: home.Now() + 1200, DrawLength: drawSeconds * 1000}
					c.setPolicy(t, sku, policy)
					began, barriersBefore := time.Now(), c.barrierCount()
					var programs sync.WaitGroup
					for n := range buyers {
						request := newReserve(n, sku, 1)
						request.Buyer, request.BuyerID = allocator.BuyerHash{byte(n + 1)}, "buyer"
						programs.Go(func() { callUntilTheTurn(t, home, request, policy.OpensFor(&request.Buyer), pause) })
					}
					programs.Wait()
					if got := proposed.Load(); got != buyers {
						t.Errorf("%d reservations were proposed, want %d", got, buyers)
					}
					limit := int(45*time.Since(began).Seconds()) * shards
					if barriers := c.barrierCount() - barriersBefore; barriers > limit {
						t.Errorf("the calls cost %d barriers, want at most %d", barriers, limit)
					}
				}, proposed.record)
			})
		}
	}
}

// callUntilTheTurn repeats a request until it succeeds. It must be rejected before the turn, and only then.
func callUntilTheTurn(t *testing.T, home *simShard, request *allocator.Reserve, turn allocator.Millis, pause time.Duration) {
	for ; ; time.Sleep(pause) {
		result, _ := home.proposeAndWait(t, request, time.Second)
		if result.Code == allocator.CodeOK && !result.Replayed && result.At >= turn {
			return
		}
		isEarly := result.Code == allocator.CodeSaleNotOpen && result.At < turn
		if !isEarly || result.Turn() != turn || result.SKU != request.Lines[0].SKU {
			t.Errorf("a call returned %+v, want success from %d on, and a rejection with that turn before", result, turn)
			return
		}
	}
}

// TestRejectionNamesNoTurnAfterTheSale gets its first rejection from the log, and its second one from a prediction.
func TestRejectionNamesNoTurnAfterTheSale(t *testing.T) {
	for _, turnComes := range []bool{false, true} {
		var proposed demandInLog
		runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
			home := c.shards[0]
			c.createSKU(t, "cup", 1000)
			home.expectCode(t, newReserve(0, "cup", 1), allocator.CodeOK)
			policy := allocator.Policy{SaleStarts: home.Now(), DrawLength: 60_000}
			policy.SaleEnds = policy.OpensForAll()
			var want allocator.Millis
			if turnComes {
				policy.SaleEnds++
				want = policy.OpensForAll()
			}
			c.setPolicy(t, "cup", policy)
			proposed.Store(0)
			for n := 1; n <= 2; n++ {
				result, _ := home.proposeAndWait(t, newReserve(n, "cup", 1), time.Second)
				if result.Code != allocator.CodeSaleNotOpen || result.SKU != "cup" || result.Turn() != want {
					t.Errorf("call %d returned %+v, want sale-not-open with the turn %d", n, result, want)
				}
			}
			if got := proposed.Load(); got != 1 {
				t.Errorf("the log decided %d calls, want 1", got)
			}
		}, proposed.record)
	}
}

// TestClosedSaleCostsOneCommandAtMost closes a sale in which the leader has been proposing requests without a prediction.
func TestClosedSaleCostsOneCommandAtMost(t *testing.T) {
	reserveCup := func(n int) allocator.Command { return newReserve(n, "cup", 1) }
	for _, test := range []struct {
		name    string
		closed  allocator.SKU
		policy  func(now allocator.Millis) allocator.Policy
		request func(n int) allocator.Command
	}{
		{"next drop", "cup", func(now allocator.Millis) allocator.Policy { return allocator.Policy{SaleStarts: now + 60_000} }, reserveCup},
		{"ended", "cup", func(now allocator.Millis) allocator.Policy { return allocator.Policy{SaleEnds: now} }, reserveCup},
		{
			"bundle", "set",
			func(now allocator.Millis) allocator.Policy {
				return allocator.Policy{IsBundle: true, SaleStarts: now + 60_000}
			},
			func(n int) allocator.Command {
				cart := newReserve(n, "cup", 1)
				cart.Bundles = []allocator.Line{{SKU: "set", Quantity: 1}}
				return cart
			},
		},
		{
			"waitlist", "cup",
			func(now allocator.Millis) allocator.Policy { return allocator.Policy{SaleStarts: now + 60_000} },
			func(n int) allocator.Command {
				join := (*allocator.JoinWaitlist)(newReserve(n, "cup", 1))
				join.TTL = allocator.MaxTTL
				join.Buyer, join.BuyerID = allocator.BuyerHash{byte(n)}, "buyer"
				return join
			},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			var proposed demandInLog
			runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
				home := c.shards[0]
				c.createSKU(t, "cup", 1000)
				home.expectCode(t, reserveCup(0), allocator.CodeOK)
				c.setPolicy(t, test.closed, test.policy(home.Now()))
				proposed.Store(0)
				for n := 1; n <= 10; n++ {
					home.expectCode(t, test.request(n), allocator.CodeSaleNotOpen)
				}
				if got := proposed.Load(); got > 1 {
					t.Errorf("10 rejections cost %d commands, want at most 1", got)
				}
			}, proposed.record)
		})
	}
}

// TestClosedSaleLeavesOtherResultsToTheLog sends requests right after a rejection, while the leader needs no read.
func TestClosedSaleLeavesOtherResultsToTheLog(t *testing.T) {
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		home := c.shards[0]
		c.createSKU(t, "cup", 10)
		home.expectCode(t, newReserve(1, "cup", 1), allocator.CodeOK)
		c.setPolicy(t, "cup", home.opensInAnHour())
		early := newReserve(2, "cup", 1)
		home.expectCode(t, early, allocator.CodeSaleNotOpen)

		home.expectCode(t, newReserve(1, "cup", 1), allocator.CodeOK) // a retry
		home.apply((&allocator.SetPaused{SKU: "cup", Paused: true}).AppendTo(nil))
		home.expectCode(t, early, allocator.CodeSKUPaused)
		home.apply((&allocator.SetPaused{SKU: "cup"}).AppendTo(nil))
		home.expectCode(t, early, allocator.CodeSaleNotOpen)
		c.setPolicy(t, "cup", allocator.Policy{})
		home.expectCode(t, early, allocator.CodeOK)
	})
}

// TestSaleOpensWhileAnEarlyCallWaits opens a sale during the read for which a request waits.
func TestSaleOpensWhileAnEarlyCallWaits(t *testing.T) {
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "cup", 10)
		c.setPolicy(t, "cup", allocator.Policy{SaleStarts: c.shards[0].Now() + 1})
		c.shards[0].expectCode(t, newReserve(1, "cup", 1), allocator.CodeOK)
	})
}

// TestEarlyCallIsNotALongWait sends an early call with a wait while the shard has no room for another long wait.
func TestEarlyCallIsNotALongWait(t *testing.T) {
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		home := c.shards[0]
		c.createSKU(t, "gone", 0)
		c.createSKU(t, "cup", 10)
		c.setPolicy(t, "cup", home.opensInAnHour())
		for n := range waitqueue.MaxLongWaitEntries {
			home.propose(newReserve(n+1, "gone", 1), time.Minute, 30*time.Second)
		}
		time.Sleep(3 * waitqueue.MaxViewAgeToReject)
		response := <-home.propose(newReserve(0, "cup", 1), time.Minute, 30*time.Second)
		if response.Outcome != shardrpc.Applied || allocator.ResultCode(response.Result) != allocator.CodeSaleNotOpen {
			t.Errorf("the early call returned %+v, want sale-not-open", response)
		}
	})
}

// TestEarlyCallNeedsOnlyItsOwnShard checks that a slow read of the home shard, or of another one, delays a rejection by
// less than a second. The log must decide only if the read of the home shard is overdue.
func TestEarlyCallNeedsOnlyItsOwnShard(t *testing.T) {
	for _, test := range []struct {
		slow         *slowCluster
		wantCommands int64
	}{
		{&slowCluster{shard: 1, delay: time.Minute}, 0},
		{&slowCluster{shard: 0, delay: 2 * waitqueue.MaxViewAgeToReject}, 0},
		{&slowCluster{shard: 0, delay: time.Minute}, 1},
	} {
		var proposed demandInLog
		runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
			c.placeUnits("cup", 0, 10)
			c.setPolicy(t, "cup", c.shards[0].opensInAnHour())
			result, _ := c.shards[0].proposeAndWait(t, newReserve(1, "cup", 1), time.Second)
			if result.Code != allocator.CodeSaleNotOpen || proposed.Load() != test.wantCommands {
				t.Errorf("while shard %d needs %v, the call returned %v after %d commands, want sale-not-open after %d",
					test.slow.shard, test.slow.delay, result.Code, proposed.Load(), test.wantCommands)
			}
		}, test.slow.wrapAtShard0, proposed.record)
	}
}

// electingCluster routes reads to a successor once it has been elected. The former leader's log then accepts nothing.
type electingCluster struct {
	Cluster
	successor *simShard
	elected   atomic.Bool
}

func (c *electingCluster) wrap(s *simShard, cfg *Config) {
	c.Cluster, cfg.Cluster = cfg.Cluster, c
	s.intercept = func(item *raftfsm.Item) bool {
		if !c.elected.Load() {
			return false
		}
		item.Complete(raftfsm.Completion{Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonNotLeader})
		return true
	}
}

func (c *electingCluster) ReadStock(ctx context.Context, r shardrpc.StockRequest) ([]allocator.BucketReport, error) {
	if c.elected.Load() {
		return c.successor.stock(r.SKUs)
	}
	return c.Cluster.ReadStock(ctx, r)
}

// TestDeposedLeaderDoesNotRejectAnOpenedSale lets a successor open a sale while the former leader rejects a flood of
// early calls. The response to that change is delayed by 50 ms.
func TestDeposedLeaderDoesNotRejectAnOpenedSale(t *testing.T) {
	state := ledgertest.New(t, ledger.Config{Shards: 1, Retention: allocator.DefaultRetention, ExpiryPerStamp: 4096})
	election := &electingCluster{successor: &simShard{state: state, nextApply: make(chan struct{})}}
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		deposed := c.shards[0]
		create := &allocator.PutSKU{Key: allocator.Key{2}, SKU: "cup", HasOnHand: true, OnHand: 1000, Policy: deposed.opensInAnHour()}
		deposed.apply(create.AppendTo(nil))
		election.successor.apply(create.AppendTo(nil))
		requests := newFlood(deposed)
		go requests.keepRequesting(t.Context(), "cup")
		time.Sleep(3 * waitqueue.MaxViewAgeToReject)
		if len(requests.reserve("cup")) == 0 {
			t.Fatal("the request waits, want a rejection from memory")
		}

		election.elected.Store(true)
		election.successor.applyPolicy(t, "cup", allocator.Policy{})
		time.Sleep(waitqueue.MaxViewAgeToReject)
		if response := <-requests.reserve("cup"); response.Reason != shardrpc.ReasonNotLeader {
			t.Errorf("the deposed leader returned %+v, want no decision", response)
		}
	}, election.wrap)
}
