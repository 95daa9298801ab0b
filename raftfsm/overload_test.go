package raftfsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/outcome"
)

// The simulated disk takes a fixed time per entry for the fsync, plus a time per command. With entries of 64
// commands, it commits about 1,880 commands per second.
const (
	slowSync    = 2 * time.Millisecond
	slowCommand = 500 * time.Microsecond
	slowBatch   = 64
	slowBest    = slowBatch * int(time.Second) / int(slowSync+slowBatch*slowCommand)
)

// loadGenerator sends requests in an open loop, typically faster than the disk can commit them, and records the
// outcome of each request.
type crowd struct {
	r        *rig
	deadline time.Duration
	n        int
	began    time.Time

	mu      sync.Mutex
	served  map[string][]time.Duration // The latencies of successful requests, by client.
	ends    []time.Time                // The completion times of successful requests.
	refused map[string]int             // The requests that were rejected as overloaded, by client.
	lost    map[string]int             // The requests with any other outcome, by client.
	slowest time.Duration              // The highest latency of a rejection.
}

// withSlowDisk runs a test against a leader with a slow disk.
func inCrowd(t *testing.T, deadline time.Duration, test func(c *crowd)) {
	t.Helper()
	inRig(t, func(l *Limits) { l.MaxBatchCommands = slowBatch }, func(r *rig) {
		came := make(chan struct{}, 1)
		r.raft.set(func(f *fakeRaft) { f.came = came })
		go r.raft.serve(came)
		test(&crowd{
			r:        r,
			deadline: deadline,
			served:   make(map[string][]time.Duration),
			refused:  make(map[string]int),
			lost:     make(map[string]int),
		})
		r.raft.set(func(f *fakeRaft) { f.came = nil })
		close(came)
	})
}

// commitSlowly commits the waiting entries one at a time, with the delay of the simulated disk.
func (r *fakeRaft) serve(came chan struct{}) {
	for range came {
		for commands := r.firstWaiting(); commands >= 0; commands = r.firstWaiting() {
			time.Sleep(slowSync + time.Duration(commands)*slowCommand)
			r.commit(1)
		}
	}
}

// nextEntrySize returns the number of commands in the first waiting entry, or -1 if no entry is waiting.
func (r *fakeRaft) firstWaiting() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 {
		return -1
	}
	entry, err := DecodeEntry(r.waiting[0].data)
	if err != nil {
		panic(err)
	}
	return entry.Count
}

// offer sends rate requests per second for the given duration. The function newRequest returns the client name and
// the command for each request.
func (c *crowd) offer(rate int, lasts time.Duration, who func(n int) (name string, command []byte)) {
	const step = time.Millisecond
	c.began = time.Now()
	owed := 0
	for range lasts / step {
		for owed += rate; owed >= 1000; owed -= 1000 {
			c.n++
			c.ask(who(c.n))
		}
		time.Sleep(step)
	}
}

// submit sends one request and records its outcome.
func (c *crowd) ask(name string, command []byte) {
	began := time.Now()
	c.r.Submit(&Item{Command: command, Deadline: began.Add(c.deadline), Done: func(done Completion) {
		c.mu.Lock()
		defer c.mu.Unlock()
		took := time.Since(began)
		switch {
		case done.Outcome == outcome.Applied:
			c.served[name] = append(c.served[name], took)
			c.ends = append(c.ends, time.Now())
		case done.Outcome == outcome.NotApplied && done.Reason == outcome.Overloaded:
			c.refused[name]++
			c.slowest = max(c.slowest, took)
		default:
			c.lost[name]++
		}
	}})
}

// awaitAll waits until all requests are completed.
func (c *crowd) settle() {
	time.Sleep(c.deadline + time.Second)
	synctest.Wait()
}

// goodput returns the number of successful requests in each second of the load.
func (c *crowd) goodput(lasts time.Duration) []int {
	served := make([]int, lasts/time.Second)
	for _, at := range c.ends {
		if second := int(at.Sub(c.began) / time.Second); second < len(served) {
			served[second]++
		}
	}
	return served
}

func percentile(took []time.Duration, p int) time.Duration {
	slices.Sort(took)
	return took[len(took)*p/100]
}

// reserveCommandForSKU returns an encoded command that reserves one unit of a SKU with the key number n. The SKU
// need not exist, because a rejection takes space in an entry too.
func reserveOf(n int, sku allocator.SKU) []byte {
	return (&allocator.Reserve{Key: key(n), Body: 1, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}).AppendTo(nil)
}

// TestTenTimesTheLoad sends ten times what the disk can handle for eight seconds. Throughput must stay at its
// maximum, with latencies within the deadline, and the other requests must be rejected immediately. After the load,
// requests must be fast again.
func TestTenTimesTheLoad(t *testing.T) {
	for _, deadline := range []time.Duration{200 * time.Millisecond, 2 * time.Second} {
		t.Run(fmt.Sprint(deadline), func(t *testing.T) {
			inCrowd(t, deadline, func(c *crowd) {
				const lasts = 8 * time.Second
				c.offer(10*slowBest, lasts, func(n int) (string, []byte) { return "", reserve(n) })
				c.settle()
				goodput := c.goodput(lasts)
				for second, n := range goodput { // The first second is needed to estimate the throughput.
					if second > 0 && n*100 < 90*slowBest {
						t.Errorf("%d requests were served in second %d, want at least 90%% of %d", n, second, slowBest)
					}
				}
				if p99 := percentile(c.served[""], 99); p99 > deadline {
					t.Errorf("the p99 latency of successful requests is %v, want at most %v", p99, deadline)
				}
				if c.lost[""] > c.n/100 || c.refused[""] < c.n*8/10 || c.slowest > 0 {
					t.Errorf("of %d requests, %d were rejected after up to %v and %d timed out, "+
						"want at least 80%% rejected immediately and at most 1%% timed out", c.n, c.refused[""], c.slowest, c.lost[""])
				}
				before := len(c.served[""])
				c.offer(slowBest/10, time.Second, func(n int) (string, []byte) { return "after", reserve(n) })
				c.settle()
				if after := percentile(c.served["after"], 99); c.refused["after"]+c.lost["after"] > 0 || after > 20*time.Millisecond {
					t.Errorf("after the overload, p99 is %v with %d rejected and %d failed, want at most 20ms and none",
						after, c.refused["after"], c.lost["after"])
				}
				t.Logf("%d offered, %d served (p50 %v, p99 %v), %d rejected, %d timed out",
					c.n, before, percentile(c.served[""], 50), percentile(c.served[""], 99), c.refused[""], c.lost[""])
			})
		})
	}
}

// TestHotSKUDoesNotDelayOthers sends ten times the capacity to one SKU, and a few requests to forty other SKUs. The
// other SKUs may be delayed only by the entries in flight.
func TestCrowdDelaysNobodyElse(t *testing.T) {
	inCrowd(t, 2*time.Second, func(c *crowd) {
		crowdFlow := flowOf(testSKU)
		c.offer(10*slowBest, 10*time.Second, func(n int) (string, []byte) {
			if n%100 != 0 {
				return "crowd", reserve(n)
			}
			sku := allocator.SKU(fmt.Sprint("quiet-", n/100%40))
			if flowOf(sku) == crowdFlow {
				return "unlucky", reserveOf(n, sku) // About one SKU in a thousand shares the hot SKU's flow.
			}
			return "quiet", reserveOf(n, sku)
		})
		c.settle()
		// A request waits for two entries in flight, and for its own entry.
		entry := slowSync + slowBatch*slowCommand
		if p99 := percentile(c.served["quiet"], 99); p99 > 4*entry || c.refused["quiet"]+c.lost["quiet"] > 0 {
			t.Errorf("quiet SKUs have p99 %v with %d rejected and %d failed, want at most %v and none",
				p99, c.refused["quiet"], c.lost["quiet"], 4*entry)
		}
		if len(c.served["quiet"]) < 1000 || c.refused["crowd"] == 0 {
			t.Errorf("%d requests for quiet SKUs were served and %d for the hot SKU were rejected, want at least 1000 and 1",
				len(c.served["quiet"]), c.refused["crowd"])
		}
	})
}

// TestConfirmationsHavePriority sends confirmations at two thirds of the capacity during an overload. They must
// neither be rejected nor wait behind reservations.
func TestEndsGoFirst(t *testing.T) {
	inCrowd(t, 2*time.Second, func(c *crowd) {
		c.offer(10*slowBest, 5*time.Second, func(n int) (string, []byte) {
			if n%15 != 0 {
				return "crowd", reserve(n)
			}
			return "confirm", (&allocator.Confirm{ID: allocator.ReservationID{Seq: uint64(n)}}).AppendTo(nil)
		})
		c.settle()
		entry := slowSync + slowBatch*slowCommand
		if p99 := percentile(c.served["confirm"], 99); p99 > 4*entry || c.refused["confirm"]+c.lost["confirm"] > 0 {
			t.Errorf("confirmations have p99 %v with %d rejected and %d failed, want at most %v and none",
				p99, c.refused["confirm"], c.lost["confirm"], 4*entry)
		}
	})
}

// TestBurstIsAbsorbed checks that requests that can be served within MaxQueueWait are not rejected, even right
// after an overload.
func TestBurstIsAbsorbed(t *testing.T) {
	inCrowd(t, 2*time.Second, func(c *crowd) {
		c.offer(3*slowBest, time.Second, func(n int) (string, []byte) { return "crowd", reserve(n) })
		c.settle()
		c.offer(1000*slowBest/3, time.Millisecond, func(n int) (string, []byte) { return "burst", reserve(n) })
		c.settle()
		if got := len(c.served["burst"]); got != slowBest/3 {
			t.Errorf("%d of a burst of %d were served and %d rejected, want all served", got, slowBest/3, c.refused["burst"])
		}
	})
}

// TestOneSlowWriteRejectsNothing checks that a few hundred requests that fit into the next entry are not rejected
// after one slow entry.
func TestHiccupRefusesNobody(t *testing.T) {
	const clients = 512
	inRig(t, nil, func(r *rig) {
		var all []*ticket
		come := func() { all = append(all, r.submitAll(len(all), len(all)+clients/2)...) }
		come()
		for _, took := range []time.Duration{5 * time.Millisecond, 5 * time.Millisecond, 5 * time.Millisecond, 300 * time.Millisecond} {
			come() // These items queue behind the entries in flight.
			time.Sleep(took)
			r.commit(1)
		}
		come()
		come()
		r.commitAll()
		for _, tk := range all {
			tk.got(outcome.Applied, outcome.None)
		}
	})
}

// TestThroughputEstimator compares the estimate with known commit rates, and covers the cases without an estimate.
func TestPace(t *testing.T) {
	var p throughputEstimator
	now := time.Now()
	if p.estimateWait(100) != 0 {
		t.Error("estimateWait returned an estimate before the first entry, want 0")
	}
	random := rand.New(rand.NewPCG(3, 4))
	for range 200 { // Commit 10,000 commands per second, in uneven steps.
		n := 1 + random.IntN(100)
		now = now.Add(time.Duration(n) * 100 * time.Microsecond)
		p.recordCommit(n, true, now)
	}
	if wait := p.estimateWait(1000); wait < 95*time.Millisecond || wait > 105*time.Millisecond {
		t.Errorf("the estimate for 1,000 commands is %v, want about 100ms", wait)
	}
	for range 100 { // Slow down to a tenth of that rate.
		now = now.Add(10 * time.Millisecond)
		p.recordCommit(10, true, now)
	}
	if wait := p.estimateWait(100); wait < 90*time.Millisecond || wait > 110*time.Millisecond {
		t.Errorf("after the slowdown, the estimate for 100 commands is %v, want about 100ms", wait)
	}
	now = now.Add(time.Millisecond)
	p.recordCommit(1, false, now)
	if wait := p.estimateWait(100); wait != 0 {
		t.Errorf("with an empty queue, the estimate for 100 commands is %v, want 0", wait)
	}
}
