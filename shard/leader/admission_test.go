package leader

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// liveLevels are those of a simCluster, as of now.
type liveLevels struct {
	cluster *simCluster
	tracked *sync.Map
}

func (k liveLevels) Want(sku allocator.SKU) bool { k.tracked.Store(sku, true); return true }

func (k liveLevels) Keep(sku allocator.SKU) bool { return k.Want(sku) }

func (k liveLevels) Cut(sku allocator.SKU) (cut allocator.Cut, asOf time.Time, ok bool) {
	asOf = time.Now()
	if _, wanted := k.tracked.Load(sku); !wanted {
		return nil, asOf, false
	}
	for _, s := range k.cluster.shards {
		r := s.report(sku)
		r.Rate = s.frontend.Rate(sku)
		cut = append(cut, r)
	}
	return cut, asOf, true
}

func (k liveLevels) SoldOut(sku allocator.SKU, units allocator.Quantity) bool {
	cut, _, ok := k.Cut(sku)
	return ok && cut.Consistent() && cut.Known() && cut.Units() < units
}

// runClusterWithLevels runs f with a cluster whose leaders know all levels.
func runClusterWithLevels(t *testing.T, shards int, seed uint64, f func(t *testing.T, c *simCluster), options ...configOption) {
	t.Helper()
	wanted := new(sync.Map)
	known := func(s *simShard, cfg *Config) { cfg.Levels = liveLevels{s.cluster, wanted} }
	runCluster(t, shards, seed, f, append([]configOption{known}, options...)...)
}

// TestRejectionsCostNoLogEntry sells a SKU out. From the first refusal on requests
// are refused from memory, but who repeats a key gets its first answer.
func TestRejectionsCostNoLogEntry(t *testing.T) {
	runClusterWithLevels(t, 4, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 200)
		for i := range 201 {
			res, _ := c.shards[i%4].proposeAndWait(t, newReserve(i, "hot", 1), time.Minute)
			if want := i < 200; want != (res.Code == allocator.CodeOK) {
				t.Fatalf("request %d: %v", i, res.Code)
			}
		}
		for i, s := range c.shards { // each home has to see that it is short once
			s.proposeAndWait(t, newReserve(300+i, "hot", 1), time.Minute)
		}
		<-time.After(100 * time.Millisecond) // for acknowledgements under way
		before := c.appliedCommands()
		for i := range 100 {
			res, _ := c.shards[i%4].proposeAndWait(t, newReserve(1000+i, "hot", 1), time.Minute)
			if res.Code != allocator.CodeInsufficientStock || res.SKU != "hot" || res.Requested != 1 || res.Available != 0 {
				t.Fatalf("%+v", res)
			}
		}
		if n := c.appliedCommands() - before; n != 0 {
			t.Errorf("100 refusals took %d log entries", n)
		}
		for i := range 200 {
			res, _ := c.shards[i%4].proposeAndWait(t, newReserve(i, "hot", 1), time.Minute)
			if res.Code != allocator.CodeOK || !res.Replayed {
				t.Fatalf("request %d again: %v, replayed %v", i, res.Code, res.Replayed)
			}
		}
		again := newReserve(7, "hot", 1)
		again.Body++
		if res, _ := c.shards[3].proposeAndWait(t, again, time.Minute); res.Code != allocator.CodeKeyReused {
			t.Errorf("another body under a used key: %v", res.Code)
		}
	})
}

// TestBundlesCostNoLogEntry: that a SKU has components is said from memory, once a shard knows it, whatever else is lacking.
func TestBundlesCostNoLogEntry(t *testing.T) {
	runClusterWithLevels(t, 4, 1, func(t *testing.T, c *simCluster) {
		put := &allocator.PutSKU{Key: allocator.Key{2}, SKU: "bundle", Policy: allocator.Policy{Composed: true}}
		if res, _ := c.shards[allocator.Anchor("bundle", 4)].proposeAndWait(t, put, time.Minute); res.Code != allocator.CodeOK {
			t.Fatal(res.Code)
		}
		c.createSKU(t, "mug", 1)
		before := uint64(0)
		for i := range 12 {
			cart := newReserve(i, "bundle", 1)
			cart.Lines = append(cart.Lines, allocator.Line{SKU: "mug", Quantity: 9})
			if res, _ := c.shards[i%4].proposeAndWait(t, cart, time.Minute); res.Code != allocator.CodeSKUComposed || res.SKU != "bundle" {
				t.Fatalf("%d: %+v", i, res)
			}
			if i == 7 {
				<-time.After(100 * time.Millisecond) // for acknowledgements under way
				before = c.appliedCommands()
			}
		}
		if n := c.appliedCommands() - before; n != 0 {
			t.Errorf("4 answers took %d log entries", n)
		}
	})
}

// TestFullMemoryRejectsNewReservations: those that there are can be asked for again, prolonged and ended, and then
// there may be room. Who asks for what is sold out is told so.
func TestFullMemoryRejectsNewReservations(t *testing.T) {
	runClusterWithLevels(t, 2, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 100)
		c.createSKU(t, "gone", 0)
		home := c.shards[1]
		res, _ := home.proposeAndWait(t, newReserve(1, "hot", 1), time.Minute)
		home.proposeAndWait(t, newReserve(2, "gone", 1), time.Minute) // from here on it is known to be sold out
		home.full.Store(true)
		if _, r := home.proposeAndWait(t, newReserve(3, "hot", 1), time.Minute); r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonMemoryFull {
			t.Errorf("a new reservation: %v, %v", r.Outcome, r.Reason)
		}
		if again, _ := home.proposeAndWait(t, newReserve(1, "hot", 1), time.Minute); again.Code != allocator.CodeOK || !again.Replayed {
			t.Errorf("the same reservation again: %v", again.Code)
		}
		if sold, r := home.proposeAndWait(t, newReserve(4, "gone", 1), time.Minute); sold.Code != allocator.CodeInsufficientStock {
			t.Errorf("what is sold out: %v, %v", sold.Code, r.Reason)
		}
		for _, end := range []allocator.Command{&allocator.Extend{ID: res.Reservation.ID, TTL: 1000}, &allocator.Confirm{ID: res.Reservation.ID}} {
			if done, _ := home.proposeAndWait(t, end, time.Minute); done.Code != allocator.CodeOK {
				t.Errorf("%T: %v", end, done.Code)
			}
		}
		home.full.Store(false)
		if next, _ := home.proposeAndWait(t, newReserve(3, "hot", 1), time.Minute); next.Code != allocator.CodeOK {
			t.Errorf("when there is room again: %v", next.Code)
		}
	})
}

// successorLevels are levels of a time when another leads shard 1, once they are on.
type successorLevels struct {
	Levels
	enabled *atomic.Bool
}

func (n successorLevels) Cut(sku allocator.SKU) (allocator.Cut, time.Time, bool) {
	cut, asOf, ok := n.Levels.Cut(sku)
	if ok && n.enabled.Load() {
		cut[1].Applied++
	}
	return cut, asOf, ok
}

// TestDeposedLeaderRejectsNothing: a leader that does not know yet that another has
// taken over may lack the key of a reservation that the other made. Who repeats it
// is not refused, though all levels say that nothing is left.
func TestDeposedLeaderRejectsNothing(t *testing.T) {
	var deposed atomic.Bool
	runClusterWithLevels(t, 4, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 4)
		for i := range 4 {
			c.shards[i].proposeAndWait(t, newReserve(i, "hot", 1), time.Minute)
		}
		home := c.shards[1]
		if res, _ := home.proposeAndWait(t, newReserve(10, "hot", 1), time.Minute); res.Code != allocator.CodeInsufficientStock {
			t.Fatalf("sold out: %v", res.Code)
		}
		deposed.Store(true)
		for i := range 2 {
			_, r := home.proposeAndWait(t, newReserve(20+i, "hot", 1), 500*time.Millisecond)
			if r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonDeadline {
				t.Errorf("%+v", r)
			}
		}
	}, func(_ *simShard, cfg *Config) { cfg.Levels = successorLevels{cfg.Levels, &deposed} })
}

// TestWaitQueueServesInArrivalOrder lets requests wait for units that come back: they are served in
// order of arrival and before a newcomer, and refused when their time is over.
func TestWaitQueueServesInArrivalOrder(t *testing.T) {
	runClusterWithLevels(t, 1, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 3)
		home := c.shards[0]
		var held []allocator.ReservationID
		for i := range 3 {
			res, _ := home.proposeAndWait(t, newReserve(i, "hot", 1), time.Minute)
			held = append(held, res.Reservation.ID)
		}
		order := make(chan int, 10)
		var rejected atomic.Int64
		wait := func(n int, maxWait time.Duration) {
			home.frontend.Propose(&shardrpc.Proposal{
				Command: newReserve(n, "hot", 1).AppendTo(nil), Deadline: time.Now().Add(time.Minute), WaitUntil: time.Now().Add(maxWait),
				Done: func(r shardrpc.Response) {
					if allocator.ResultCode(r.Result) == allocator.CodeOK {
						order <- n
					} else {
						rejected.Add(1)
					}
				},
			})
			synctest.Wait()
			<-time.After(20 * time.Millisecond)
		}
		began := time.Now()
		wait(10, 30*time.Second)
		wait(11, time.Second)
		wait(12, 30*time.Second)
		<-time.After(5 * time.Second)
		if rejected.Load() != 1 || len(order) != 0 {
			t.Fatalf("after 5 s %d are refused and %d served", rejected.Load(), len(order))
		}
		home.proposeAndWait(t, &allocator.Cancel{ID: held[0]}, time.Minute)
		if first := <-order; first != 10 {
			t.Errorf("%d was served first", first)
		}
		// One unit comes back and somebody new asks at the same moment.
		newcomer := make(chan allocator.Code, 1)
		home.frontend.Propose(&shardrpc.Proposal{
			Command: (&allocator.Cancel{ID: held[1]}).AppendTo(nil), Deadline: time.Now().Add(time.Minute), Done: func(shardrpc.Response) {},
		})
		go func() {
			res, _ := home.proposeAndWait(t, newReserve(20, "hot", 1), time.Minute)
			newcomer <- res.Code
		}()
		if second := <-order; second != 12 {
			t.Errorf("%d was served second", second)
		}
		if code := <-newcomer; code != allocator.CodeInsufficientStock {
			t.Errorf("the newcomer: %v", code)
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// TestDisconnectedRequestGetsNoUnits: units go to who is next in line, and are not held for somebody whose node has died.
func TestDisconnectedRequestGetsNoUnits(t *testing.T) {
	runClusterWithLevels(t, 1, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 1)
		home := c.shards[0]
		first, _ := home.proposeAndWait(t, newReserve(1, "hot", 1), time.Minute)
		served := make(chan int, 2)
		for n, dead := range []bool{true, false} {
			home.frontend.Propose(&shardrpc.Proposal{
				Command: newReserve(10+n, "hot", 1).AppendTo(nil), Deadline: time.Now().Add(time.Minute), WaitUntil: time.Now().Add(30 * time.Second),
				Unheard: func() bool { return dead },
				Done: func(r shardrpc.Response) {
					if allocator.ResultCode(r.Result) == allocator.CodeOK {
						served <- n
					}
				},
			})
			<-time.After(20 * time.Millisecond)
		}
		home.proposeAndWait(t, &allocator.Cancel{ID: first.Reservation.ID}, time.Minute)
		if n := <-served; n != 1 {
			t.Error("the unit is held for nobody")
		}
	})
}

// TestPauseRejectsQueuedRequests pauses a SKU that somebody waits for: he is told so, and
// not at the end of his wait that there were no units.
func TestPauseRejectsQueuedRequests(t *testing.T) {
	runClusterWithLevels(t, 4, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 1)
		<-time.After(time.Second)
		anchor := c.shards[allocator.Anchor("hot", 4)]
		anchor.proposeAndWait(t, newReserve(1, "hot", 1), time.Minute)
		responses := make(chan allocator.Code, 2)
		for i, home := range []*simShard{anchor, c.shards[(anchor.shard+1)%4]} {
			home.frontend.Propose(&shardrpc.Proposal{
				Shard: home.shard, Command: newReserve(10+i, "hot", 1).AppendTo(nil),
				Deadline: time.Now().Add(time.Minute), WaitUntil: time.Now().Add(30 * time.Second),
				Done: func(r shardrpc.Response) { responses <- allocator.ResultCode(r.Result) },
			})
		}
		<-time.After(2 * time.Second)
		anchor.proposeAndWait(t, &allocator.SetPaused{SKU: "hot", Paused: true}, time.Minute)
		began := time.Now()
		for range 2 {
			if code := <-responses; code != allocator.CodeSKUPaused {
				t.Errorf("who waited was told %v", code)
			}
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// TestWaitQueueIsBounded parks more than there is room for: the rest is refused at
// once, as overload.
func TestWaitQueueIsBounded(t *testing.T) {
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		anchor := allocator.Anchor("far", 2)
		c.createSKU(t, "far", 1)
		<-time.After(time.Second)
		home := c.shards[1-anchor]
		home.proposeAndWait(t, newReserve(0, "far", 1), time.Minute) // opens the bucket and takes the unit
		c.shards[anchor].setDown(true)
		var overloaded, unreachable atomic.Int64
		var wg sync.WaitGroup
		for i := range waitqueue.MaxEntries + 100 {
			wg.Add(1)
			home.frontend.Propose(&shardrpc.Proposal{
				Command: newReserve(1+i, "far", 1).AppendTo(nil), Deadline: time.Now().Add(2 * time.Second),
				Done: func(r shardrpc.Response) {
					defer wg.Done()
					switch r.Reason {
					case shardrpc.ReasonOverloaded:
						overloaded.Add(1)
					case shardrpc.ReasonStockUnreachable:
						unreachable.Add(1)
					}
				},
			})
		}
		wg.Wait()
		if overloaded.Load() != 100 || unreachable.Load() != waitqueue.MaxEntries {
			t.Errorf("%d overloaded, %d unreachable", overloaded.Load(), unreachable.Load())
		}
	})
}

// deposedCluster answers looks as a leader does that has been deposed: by what shard 1 had before it got
// its units. It passes no barrier, so strong looks find the other one.
type deposedCluster struct {
	Cluster
	staleReport allocator.BucketReport
}

func (c deposedCluster) ReadStock(ctx context.Context, query shardrpc.StockQuery) []shardrpc.Gathered {
	results := c.Cluster.ReadStock(ctx, query)
	for _, stock := range results {
		if report := stock.Cut.Of(c.staleReport.Shard); report != nil && !query.Strong {
			*report = c.staleReport
		}
	}
	return results
}

// TestStaleReportCausesNoRejection: levels have no room for a SKU, and one of the shards that are asked
// instead is answered for by a leader that another has followed. Nobody is refused by its word.
func TestStaleReportCausesNoRejection(t *testing.T) {
	sku := skuAnchoredAt(1, 3, "hot")
	empty := allocator.BucketReport{SKU: sku, Shard: 1, Shards: 3, Known: true}
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, sku, 0)
		home := c.shards[0]
		if res, _ := home.proposeAndWait(t, newReserve(1, sku, 1), time.Minute); res.Code != allocator.CodeInsufficientStock {
			t.Fatal(res.Code)
		}
		c.shards[1].proposeAndWait(t, &allocator.Restock{Key: allocator.Key{3}, SKU: sku, Quantity: 1}, time.Minute)
		if res, r := home.proposeAndWait(t, newReserve(2, sku, 1), time.Second); r.Outcome == shardrpc.Applied && res.Code != allocator.CodeOK {
			t.Errorf("refused while there is a unit: %+v", res)
		}
	}, func(_ *simShard, cfg *Config) { cfg.Cluster = deposedCluster{cfg.Cluster, empty} })
}

// TestPauseTakesPrecedenceOverShortage: the SKU is paused while somebody waits in line. When
// his time is over he is told that, which comes before any lack of units.
func TestPauseTakesPrecedenceOverShortage(t *testing.T) {
	runClusterWithLevels(t, 1, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 0)
		home := c.shards[0]
		response := make(chan shardrpc.Response, 1)
		home.frontend.Propose(&shardrpc.Proposal{
			Command: newReserve(1, "hot", 1).AppendTo(nil), Deadline: time.Now().Add(time.Minute), WaitUntil: time.Now().Add(time.Second),
			Done: func(r shardrpc.Response) { response <- r },
		})
		home.proposeAndWait(t, &allocator.SetPaused{SKU: "hot", Paused: true}, time.Minute)
		if r := <-response; allocator.ResultCode(r.Result) != allocator.CodeSKUPaused {
			t.Errorf("%v: %v", r.Outcome, allocator.ResultCode(r.Result))
		}
	})
}

// TestRetryOfQueuedCommandIsNotRejected: a correction of the count and a late confirmation lack
// units that another shard has, and are sent again while they wait for these. The first
// attempt takes them. The second one finds none, and must not be told that nothing was
// done.
func TestRetryOfQueuedCommandIsNotRejected(t *testing.T) {
	tests := map[string]func(t *testing.T, home *simShard, sku allocator.SKU) allocator.Command{
		"adjustment": func(_ *testing.T, _ *simShard, sku allocator.SKU) allocator.Command {
			return &allocator.Adjust{Key: allocator.Key{9}, Body: 1, SKU: sku, Delta: -3}
		},
		"late confirmation": func(t *testing.T, home *simShard, sku allocator.SKU) allocator.Command {
			hold := newReserve(8, sku, 3)
			hold.TTL = 1000
			res, _ := home.proposeAndWait(t, hold, time.Minute)
			<-time.After(2 * time.Second)
			if late, _ := home.proposeAndWait(t, &allocator.Extend{ID: res.Reservation.ID, TTL: 1}, time.Minute); late.Code != allocator.CodeReservationExpired {
				t.Fatal(late.Code)
			}
			return &allocator.Confirm{ID: res.Reservation.ID}
		},
	}
	for name, prepare := range tests {
		t.Run(name, func(t *testing.T) {
			runClusterWithLevels(t, 2, 1, func(t *testing.T, c *simCluster) {
				sku := skuAnchoredAt(0, 2, "hot")
				c.createSKU(t, sku, 3)
				home := c.shards[0]
				cmd := prepare(t, home, sku).AppendTo(nil)
				moved, _ := c.shards[1].proposeAndWait(t, newReserve(1, sku, 3), time.Minute)
				c.shards[1].proposeAndWait(t, &allocator.Cancel{ID: moved.Reservation.ID}, time.Minute)
				responses := make(chan shardrpc.Response, 2)
				for range 2 {
					home.frontend.Propose(&shardrpc.Proposal{
						Command: cmd, Deadline: time.Now().Add(time.Minute), Done: func(r shardrpc.Response) { responses <- r },
					})
				}
				for range 2 {
					if r := <-responses; r.Outcome != shardrpc.Applied || allocator.ResultCode(r.Result) != allocator.CodeOK {
						t.Errorf("%v: %v", r.Outcome, allocator.ResultCode(r.Result))
					}
				}
			})
		})
	}
}

// TestPullForUnknownShardFails: a pull names a shard that the cluster does not have. The log refuses it; nothing
// breaks before.
func TestPullForUnknownShardFails(t *testing.T) {
	runClusterWithLevels(t, 2, 1, func(t *testing.T, c *simCluster) {
		sku := skuAnchoredAt(0, 2, "hot")
		c.createSKU(t, sku, 100)
		home := c.shards[0]
		home.frontend.Levels.Want(sku)
		response := make(chan shardrpc.Response, 1)
		home.frontend.Propose(&shardrpc.Proposal{
			Command: (&allocator.TransferOut{SKU: sku, To: 7, Quantity: 1}).AppendTo(nil), Deadline: time.Now().Add(time.Minute),
			Claims: []shardrpc.Claim{{Units: 1}}, Final: true, Done: func(r shardrpc.Response) { response <- r },
		})
		if code := allocator.ResultCode((<-response).Result); code == allocator.CodeOK {
			t.Error("units were sent to nobody")
		}
	})
}
