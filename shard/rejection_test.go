package shard

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
)

// reserve makes a command for one line with a key of its own.
func reserve(n int, sku allocator.SKU, q allocator.Quantity) *allocator.Reserve {
	r := &allocator.Reserve{Body: 1, Lines: []allocator.Line{{SKU: sku, Quantity: q}}}
	r.Key[0] = 1
	binary.LittleEndian.PutUint64(r.Key[8:], uint64(n))
	return r
}

// TestRetryIsNotRejectedWhileOriginalIsInLog repeats a request whose time was over while its command was
// in the log, behind a cancellation. What is applied then has nothing left, and a
// refusal of the repetition would be followed by a reservation that nobody knows of.
func TestRetryIsNotRejectedWhileOriginalIsInLog(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		// The followers' disks are slow, the leader's is not: its Raft is never away
		// writing, so that an entry is applied as soon as it is committed.
		slow, leader := time.Duration(0), shardrpc.NodeID("")
		var mu sync.Mutex
		c := newTestCluster(t, 3, 1, nil)
		c.configureNode = func(cfg *Config) {
			id := cfg.NodeID
			cfg.Files = simdisk.New(1, func() time.Duration {
				mu.Lock()
				defer mu.Unlock()
				if id == leader {
					return 0
				}
				return slow
			})
		}
		c.startAll()
		defer c.stopAll()
		n := c.waitForLeader(0)
		propose := func(cmd allocator.Command, within time.Duration) <-chan shardrpc.Response {
			answer := make(chan shardrpc.Response, 2)
			n.Dispatcher().Propose(&shardrpc.Proposal{
				Command: cmd.AppendTo(nil), Deadline: time.Now().Add(within),
				Done: func(r shardrpc.Response) { answer <- r },
			})
			return answer
		}
		ask := func(number int) allocator.Result {
			t.Helper()
			return resultOf(t, <-propose(reserve(number, "hot", 1), time.Minute))
		}
		c.apply(n, 0, putSKU("hot", 2).AppendTo(nil))
		held, back := ask(1), ask(2)
		if r := ask(3); r.Code != allocator.CodeInsufficientStock { // from now on repetitions are looked at before the log
			t.Fatalf("of two units three are sold: %v", r.Code)
		}
		c.apply(n, 0, (&allocator.Cancel{ID: back.Reservation.ID}).AppendTo(nil))

		synctest.Wait() // both followers have it
		mu.Lock()
		slow, leader = 300*time.Millisecond, n.ID()
		mu.Unlock()
		other := propose(reserve(4, "hot", 1), time.Minute)
		<-time.After(10 * time.Millisecond) // it is in an entry of its own
		propose(&allocator.Cancel{ID: held.Reservation.ID}, time.Minute)
		first := propose(reserve(5, "hot", 1), 400*time.Millisecond)
		early := propose(reserve(5, "hot", 1), time.Minute)
		if r := resultOf(t, <-other); r.Code != allocator.CodeOK {
			t.Fatalf("the unit that came back: %v", r.Code)
		}
		if r := <-first; r.Outcome != shardrpc.Unknown {
			t.Fatalf("answered %v while its command is in the log", r.Outcome)
		}
		again := propose(reserve(5, "hot", 1), time.Minute)
		foreign := reserve(5, "hot", 2)
		foreign.Body++
		if r := resultOf(t, <-propose(foreign, time.Minute)); r.Code != allocator.CodeKeyReused {
			t.Errorf("another request with its key: %v", r.Code)
		}
		for name, answer := range map[string]<-chan shardrpc.Response{"before the first is answered": early, "after that": again} {
			if r := resultOf(t, <-answer); r.Code != allocator.CodeOK || !r.Replayed {
				t.Errorf("the repetition %s: %v, replayed: %v", name, r.Code, r.Replayed)
			}
		}
		var left allocator.BucketReport
		n.replica(0).fsm.Read(func(s *ledger.State) { left = s.Bucket("hot") })
		if left.Available != 0 || left.Reserved != 2 {
			t.Errorf("%d left, %d reserved", left.Available, left.Reserved)
		}
	})
}

// resultOf reads the result of what was applied.
func resultOf(t *testing.T, r shardrpc.Response) (res allocator.Result) {
	t.Helper()
	if r.Outcome != shardrpc.Applied {
		t.Fatalf("outcome %v, reason %v", r.Outcome, r.Reason)
	}
	if err := allocator.DecodeResult(r.Result, &res); err != nil {
		t.Fatal(err)
	}
	return res
}

// newLocalProposer makes attempts of requests at a shard's leader.
func newLocalProposer(t *testing.T, n *Node) func(cmd allocator.Command) allocator.Result {
	return func(cmd allocator.Command) allocator.Result {
		t.Helper()
		answer := make(chan shardrpc.Response, 1)
		n.Local().Propose(&shardrpc.Proposal{
			Command: cmd.AppendTo(nil), Deadline: time.Now().Add(time.Minute), Done: func(r shardrpc.Response) { answer <- r },
		})
		return resultOf(t, <-answer)
	}
}

// TestRejectedConfirmStaysRejected refuses a late confirmation and a correction for which no shard has the unit. When it is back, a
// delayed duplicate comes to the next leader: the confirmation must not do what its client believes to be refused, and
// the correction tells what is so, and is told again until it is taken.
func TestRejectedConfirmStaysRejected(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 2, nil)
		c.startAll()
		defer c.stopAll()
		sku := allocator.SKU("hot")
		shard := allocator.Anchor(sku, 2)
		n := c.waitForLeader(shard)
		ask := func(cmd allocator.Command) allocator.Result {
			t.Helper()
			return resultOf(t, n.Dispatcher().Do(t.Context(), shard, cmd.AppendTo(nil)))
		}
		ask(putSKU("hot", 1))
		confirm := &allocator.Confirm{ID: ask(reserve(1, sku, 1)).Reservation.ID}
		adjust := &allocator.Adjust{Key: allocator.Key{9}, SKU: sku, Delta: -1, Reason: "broken"}
		<-time.After(2 * time.Second) // it has expired
		other := ask(reserve(2, sku, 1))
		if r := ask(adjust); r.Code != allocator.CodeBelowReserved || r.Requested != 1 || r.Available != 0 {
			t.Errorf("the correction: %+v", r)
		}
		confirmed := func(when string) {
			t.Helper()
			if r := ask(confirm); r.Code != allocator.CodeReservationExpired {
				t.Errorf("%s: the confirmation: %v", when, r.Code)
			}
		}
		confirmed("the unit is somebody else's")
		ask(&allocator.Cancel{ID: other.Reservation.ID})
		c.stop(string(n.ID()))
		n = c.waitForLeader(shard)
		confirmed("the unit is back")
		if r := ask(adjust); r.Code != allocator.CodeOK || r.Replayed {
			t.Errorf("the unit is back: the correction: %+v", r)
		}
		if r := ask(reserve(3, sku, 1)); r.Code != allocator.CodeInsufficientStock {
			t.Errorf("the broken unit can be had: %v", r.Code)
		}
	})
}

// TestConcurrentConfirmsGetSameResult sends a late confirmation again while its refusal is on its way
// through the log, and gives the unit back in between: both get the same answer.
func TestConcurrentConfirmsGetSameResult(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const commit = 10 * time.Millisecond // of a disk
		c := newTestCluster(t, 3, 1, nil)
		c.configureNode = func(cfg *Config) { cfg.Files = simdisk.New(1, func() time.Duration { return commit }) }
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		n := c.waitForLeader(0)
		attempt := newLocalProposer(t, n)
		answers := map[[2]allocator.Code]int{}
		for i := range 25 {
			sku := fmt.Sprintf("hot-%d", i)
			c.apply(n, 0, putSKU(sku, 1).AppendTo(nil))
			confirm := &allocator.Confirm{ID: attempt(reserve(1000+i, allocator.SKU(sku), 1)).Reservation.ID}
			<-time.After(2 * time.Second) // it has expired
			other := attempt(reserve(2000+i, allocator.SKU(sku), 1))
			var both [2]allocator.Code
			var under sync.WaitGroup
			under.Go(func() { both[0] = attempt(confirm).Code })
			<-time.After(time.Duration(i) * commit / 5)
			under.Go(func() { c.apply(n, 0, (&allocator.Cancel{ID: other.Reservation.ID}).AppendTo(nil)) })
			under.Go(func() { both[1] = attempt(confirm).Code })
			under.Wait()
			if both[0] != both[1] {
				t.Errorf("the unit is back after %v: the first attempt is told %v, the second %v", time.Duration(i)*commit/5, both[0], both[1])
			}
			answers[both]++
		}
		if len(answers) < 2 {
			t.Errorf("nothing depends on when the unit comes back: %v", answers)
		}
	})
}

// TestRejectedReserveSucceedsOnRetry asks again, knowing that it was refused, when a unit has come
// back: here, and through another node.
func TestRejectedReserveSucceedsOnRetry(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		for i, n := range []string{"n1", "n2", "n3"} {
			node, sku := c.nodes[n], allocator.SKU(n)
			c.apply(leader, 0, putSKU(n, 1).AppendTo(nil))
			held := c.apply(leader, 0, reserve(10*i+1, sku, 1).AppendTo(nil))
			ask := func() allocator.Result {
				t.Helper()
				return resultOf(t, node.Dispatcher().Do(t.Context(), 0, reserve(10*i+2, sku, 1).AppendTo(nil)))
			}
			if r := ask(); r.Code != allocator.CodeInsufficientStock {
				t.Fatalf("%s: of one unit two are sold: %v", n, r.Code)
			}
			c.apply(leader, 0, (&allocator.Cancel{ID: held.Reservation.ID}).AppendTo(nil))
			if r := ask(); r.Code != allocator.CodeOK {
				t.Errorf("%s: the unit is back, and asked for again: %v", n, r.Code)
			}
		}
	})
}

// TestUnreachableStockNamesItsShard asks real nodes, through the dispatcher, for a unit that
// lies on a shard without a majority. The deadlines along the way must leave the
// home shard the time to say which shard is missing: an unknown outcome would be
// wrong, because nothing was done.
func TestUnreachableStockNamesItsShard(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 4, 2, func(cfg *Config) { cfg.Replicas = 3 })
		c.startAll()
		defer c.stopAll()
		sku := allocator.SKU(skuAnchoredOn(1, 2, "far"))
		c.waitForLeader(1)
		if res := c.apply(c.nodes["n2"], 1, putSKU(string(sku), 1).AppendTo(nil)); !res.Created {
			t.Fatal(res)
		}
		c.stop("n4") // shard 1 lives on n4, n1, n2; shard 0 on n1, n2, n3
		c.stop("n1")
		c.waitForLeader(0)
		<-time.After(3 * time.Second)
		for i := range 5 {
			cmd := &allocator.Reserve{Body: 1, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}
			cmd.Key[0], cmd.Key[1] = 7, byte(i)
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			r := c.nodes["n2"].Dispatcher().Do(ctx, 0, cmd.AppendTo(nil))
			cancel()
			if r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonStockUnreachable || r.Shard != 1 {
				t.Errorf("%v %v, shard %d", r.Outcome, r.Reason, r.Shard)
			}
		}
	})
}

// TestDeposedAnchorDoesNotDenySKU cuts the leader of an anchor off. Until it knows
// that another has taken over it must not say that a SKU does not exist: the other
// may have made it, and sold of it.
func TestDeposedAnchorDoesNotDenySKU(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		old := c.waitForLeader(0)
		ask := func(n *Node) shardrpc.ExistAnswer {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			a, err := n.Local().Exist(ctx, shardrpc.ExistRequest{SKUs: []allocator.SKU{"a", "b"}})
			must(t, err)
			return a
		}
		c.createSKU(old, 0, "a")
		if a := ask(old); a.Reason != shardrpc.ReasonNone || !a.Exist[0] || a.Exist[1] {
			t.Fatalf("%+v", a)
		}
		c.net.Isolate(string(old.ID()), true)
		if !old.replica(0).isReadyLeader() {
			t.Fatal("it knows already that it is cut off")
		}
		if a := ask(old); a.Reason == shardrpc.ReasonNone {
			t.Errorf("who is cut off says %v", a.Exist)
		}
		c.net.Isolate(string(old.ID()), false)
	})
}
