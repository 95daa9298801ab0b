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
	"stockade/internal/overload"
	"stockade/internal/testutil/overloadtest"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/outcome"
)

// The simulated disk takes a fixed time per entry for the fsync, plus a time per command. With entries of 64
// commands, it commits about 1,880 commands per second.
const (
	slowDiskFsync      = 2 * time.Millisecond
	slowDiskPerCommand = 500 * time.Microsecond
	slowDiskBatchSize  = 64
	slowDiskMaxRate    = slowDiskBatchSize * int(time.Second) / int(slowDiskFsync+slowDiskBatchSize*slowDiskPerCommand)
)

// loadGenerator sends requests in an open loop, typically faster than the disk can commit them, and records the
// outcome of each request.
type loadGenerator struct {
	r        *proposerHarness
	deadline time.Duration
	sent     int
	began    time.Time

	mu               sync.Mutex
	served           map[string][]time.Duration // The latencies of successful requests, by client.
	servedAt         []time.Time                // The completion times of successful requests.
	rejected         map[string]int             // The requests that were rejected as overloaded, by client.
	failed           map[string]int             // The requests with any other outcome, by client.
	slowestRejection time.Duration              // The highest latency of a rejection.
}

// withSlowDisk runs a test against a leader with a slow disk.
func withSlowDisk(t *testing.T, deadline time.Duration, test func(c *loadGenerator)) {
	t.Helper()
	withProposer(t, func(l *Limits) { l.MaxBatchCommands = slowDiskBatchSize }, func(r *proposerHarness) {
		arrived := make(chan struct{}, 1)
		r.raft.set(func(f *fakeRaft) { f.entryArrived = arrived })
		go r.raft.commitSlowly(arrived)
		test(&loadGenerator{
			r:        r,
			deadline: deadline,
			served:   make(map[string][]time.Duration),
			rejected: make(map[string]int),
			failed:   make(map[string]int),
		})
		r.raft.set(func(f *fakeRaft) { f.entryArrived = nil })
		close(arrived)
	})
}

// commitSlowly commits the waiting entries one at a time, with the delay of the simulated disk.
func (r *fakeRaft) commitSlowly(arrived chan struct{}) {
	for range arrived {
		for commands := r.nextEntrySize(); commands >= 0; commands = r.nextEntrySize() {
			time.Sleep(slowDiskFsync + time.Duration(commands)*slowDiskPerCommand)
			r.commit(1)
		}
	}
}

// nextEntrySize returns the number of commands in the first waiting entry, or -1 if no entry is waiting.
func (r *fakeRaft) nextEntrySize() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 {
		return -1
	}
	entry, err := DecodeEntry(r.waiting[0].data)
	if err != nil {
		panic(err)
	}
	return entry.CommandCount
}

// offer sends rate requests per second for the given duration. The function newRequest returns the client name and
// the command for each request.
func (c *loadGenerator) offer(rate int, duration time.Duration, newRequest func(n int) (name string, command []byte)) {
	const step = time.Millisecond
	c.began = time.Now()
	owed := 0
	for range duration / step {
		for owed += rate; owed >= 1000; owed -= 1000 {
			c.sent++
			c.submit(newRequest(c.sent))
		}
		time.Sleep(step)
	}
}

// submit sends one request and records its outcome.
func (c *loadGenerator) submit(name string, command []byte) {
	began := time.Now()
	c.r.Submit(&Item{Command: command, Deadline: began.Add(c.deadline), Done: func(done Completion) {
		c.mu.Lock()
		defer c.mu.Unlock()
		took := time.Since(began)
		switch {
		case done.Outcome == outcome.Applied:
			c.served[name] = append(c.served[name], took)
			c.servedAt = append(c.servedAt, time.Now())
		case done.Outcome == outcome.NotApplied && done.Reason == outcome.Overloaded:
			c.rejected[name]++
			c.slowestRejection = max(c.slowestRejection, took)
		default:
			c.failed[name]++
		}
	}})
}

// awaitAll waits until all requests are completed.
func (c *loadGenerator) awaitAll() {
	time.Sleep(c.deadline + time.Second)
	synctest.Wait()
}

// goodput returns the number of successful requests in each second of the load.
func (c *loadGenerator) goodput(duration time.Duration) []int {
	served := make([]int, duration/time.Second)
	for _, at := range c.servedAt {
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
func reserveCommandForSKU(n int, sku allocator.SKU) []byte {
	return (&allocator.Reserve{Key: testKey(n), Fingerprint: 1, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}).AppendTo(nil)
}

// TestTenTimesTheLoad sends ten times what the disk can handle for eight seconds. Throughput must stay at its
// maximum, with latencies within the deadline, and the other requests must be rejected immediately. After the load,
// requests must be fast again.
func TestTenTimesTheLoad(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, deadline := range []time.Duration{200 * time.Millisecond, 2 * time.Second} {
		t.Run(fmt.Sprint(deadline), func(t *testing.T) {
			withSlowDisk(t, deadline, func(c *loadGenerator) {
				const duration = 8 * time.Second
				c.offer(10*slowDiskMaxRate, duration, func(n int) (string, []byte) { return "", reserveCommand(n) })
				c.awaitAll()
				goodput := c.goodput(duration)
				// The first second is needed to estimate the throughput. Its results depend on the size of the first entry.
				for second, n := range goodput {
					if second > 0 && n*100 < 90*slowDiskMaxRate {
						t.Errorf("%d requests were served in second %d, want at least 90%% of %d", n, second, slowDiskMaxRate)
					}
				}
				afterFirstSecond := c.served[""][goodput[0]:]
				if p99 := percentile(afterFirstSecond, 99); p99 > deadline {
					t.Errorf("the p99 latency of successful requests is %v, want at most %v", p99, deadline)
				}
				if c.failed[""] > c.sent/100 || c.rejected[""] < c.sent*8/10 || c.slowestRejection > 0 {
					t.Errorf("of %d requests, %d were rejected after up to %v and %d timed out, "+
						"want at least 80%% rejected immediately and at most 1%% timed out", c.sent, c.rejected[""], c.slowestRejection, c.failed[""])
				}
				before := len(c.served[""])
				c.offer(slowDiskMaxRate/10, time.Second, func(n int) (string, []byte) { return "after", reserveCommand(n) })
				c.awaitAll()
				if after := percentile(c.served["after"], 99); c.rejected["after"]+c.failed["after"] > 0 || after > 20*time.Millisecond {
					t.Errorf("after the overload, p99 is %v with %d rejected and %d failed, want at most 20ms and none",
						after, c.rejected["after"], c.failed["after"])
				}
				t.Logf("%d offered, %d served (p50 %v, p99 %v), %d rejected, %d timed out",
					c.sent, before, percentile(c.served[""], 50), percentile(c.served[""], 99), c.rejected[""], c.failed[""])
			})
		})
	}
}

// TestHotSKUDoesNotDelayOthers sends ten times the capacity to one SKU, and a few requests to forty other SKUs. The
// other SKUs may be delayed only by the entries in flight.
func TestHotSKUDoesNotDelayOthers(t *testing.T) {
	withSlowDisk(t, 2*time.Second, func(c *loadGenerator) {
		crowdFlow := flowForSKU(testSKU)
		c.offer(10*slowDiskMaxRate, 10*time.Second, func(n int) (string, []byte) {
			if n%100 != 0 {
				return "crowd", reserveCommand(n)
			}
			sku := allocator.SKU(fmt.Sprint("quiet-", n/100%40))
			if flowForSKU(sku) == crowdFlow {
				return "unlucky", reserveCommandForSKU(n, sku) // About one SKU in a thousand shares the hot SKU's flow.
			}
			return "quiet", reserveCommandForSKU(n, sku)
		})
		c.awaitAll()
		// A request waits for two entries in flight, and for its own entry.
		entry := slowDiskFsync + slowDiskBatchSize*slowDiskPerCommand
		if p99 := percentile(c.served["quiet"], 99); p99 > 4*entry || c.rejected["quiet"]+c.failed["quiet"] > 0 {
			t.Errorf("quiet SKUs have p99 %v with %d rejected and %d failed, want at most %v and none",
				p99, c.rejected["quiet"], c.failed["quiet"], 4*entry)
		}
		if len(c.served["quiet"]) < 1000 || c.rejected["crowd"] == 0 {
			t.Errorf("%d requests for quiet SKUs were served and %d for the hot SKU were rejected, want at least 1000 and 1",
				len(c.served["quiet"]), c.rejected["crowd"])
		}
	})
}

// TestConfirmationsHavePriority sends confirmations at two thirds of the capacity during an overload. They must
// neither be rejected nor wait behind reservations.
func TestConfirmationsHavePriority(t *testing.T) {
	withSlowDisk(t, 2*time.Second, func(c *loadGenerator) {
		c.offer(10*slowDiskMaxRate, 5*time.Second, func(n int) (string, []byte) {
			if n%15 != 0 {
				return "crowd", reserveCommand(n)
			}
			return "confirm", (&allocator.Confirm{ID: allocator.ReservationID{Seq: uint64(n)}}).AppendTo(nil)
		})
		c.awaitAll()
		entry := slowDiskFsync + slowDiskBatchSize*slowDiskPerCommand
		if p99 := percentile(c.served["confirm"], 99); p99 > 4*entry || c.rejected["confirm"]+c.failed["confirm"] > 0 {
			t.Errorf("confirmations have p99 %v with %d rejected and %d failed, want at most %v and none",
				p99, c.rejected["confirm"], c.failed["confirm"], 4*entry)
		}
	})
}

// TestWaitlistCrowdDelaysNoOtherRequests sends three times the capacity to one waitlist. The excess must be rejected at
// once, and must delay neither confirmations nor the reservations of another SKU.
func TestWaitlistCrowdDelaysNoOtherRequests(t *testing.T) {
	quietSKU := allocator.SKU("quiet")
	for flowForSKU(quietSKU) == flowForSKU(testSKU) {
		quietSKU += "x"
	}
	withSlowDisk(t, 2*time.Second, func(c *loadGenerator) {
		c.offer(3*slowDiskMaxRate, 3*time.Second, func(n int) (string, []byte) {
			switch n % 100 {
			case 0:
				return "confirm", (&allocator.Confirm{ID: allocator.ReservationID{Seq: uint64(n)}}).AppendTo(nil)
			case 50:
				return "quiet", reserveCommandForSKU(n, quietSKU)
			}
			join := allocator.JoinWaitlist{
				Key: testKey(n), Fingerprint: 1, TTL: 60_000, Buyer: allocator.BuyerHash{1}, BuyerID: "buyer",
				Lines: []allocator.Line{{SKU: testSKU, Quantity: 1}},
			}
			return "crowd", join.AppendTo(nil)
		})
		c.awaitAll()
		entry := slowDiskFsync + slowDiskBatchSize*slowDiskPerCommand
		for _, client := range []string{"confirm", "quiet"} {
			if p99 := percentile(c.served[client], 99); p99 > 4*entry || c.rejected[client]+c.failed[client] > 0 {
				t.Errorf("%s has p99 %v with %d rejected and %d failed, want at most %v and none",
					client, p99, c.rejected[client], c.failed[client], 4*entry)
			}
		}
		if c.rejected["crowd"] < c.sent/2 || c.failed["crowd"] > 0 {
			t.Errorf("of %d requests, %d waitlist entries were rejected and %d timed out, want at least half and none",
				c.sent, c.rejected["crowd"], c.failed["crowd"])
		}
		overloadtest.ExpectOnly(t, c.r.metrics.overloadRejections, overload.LogQueueDelay, c.rejected["crowd"])
	})
}

// TestBurstIsAbsorbed checks that requests that can be served within MaxQueueWait are not rejected, even right
// after an overload.
func TestBurstIsAbsorbed(t *testing.T) {
	withSlowDisk(t, 2*time.Second, func(c *loadGenerator) {
		c.offer(3*slowDiskMaxRate, time.Second, func(n int) (string, []byte) { return "crowd", reserveCommand(n) })
		c.awaitAll()
		c.offer(1000*slowDiskMaxRate/3, time.Millisecond, func(n int) (string, []byte) { return "burst", reserveCommand(n) })
		c.awaitAll()
		if got := len(c.served["burst"]); got != slowDiskMaxRate/3 {
			t.Errorf("%d of a burst of %d were served and %d rejected, want all served", got, slowDiskMaxRate/3, c.rejected["burst"])
		}
	})
}

// TestOneSlowWriteRejectsNothing checks that a few hundred requests that fit into the next entry are not rejected
// after one slow entry.
func TestOneSlowWriteRejectsNothing(t *testing.T) {
	const clients = 512
	withProposer(t, nil, func(r *proposerHarness) {
		var all []*submission
		submitWave := func() { all = append(all, r.submitReserves(len(all), len(all)+clients/2)...) }
		submitWave()
		for _, took := range []time.Duration{5 * time.Millisecond, 5 * time.Millisecond, 5 * time.Millisecond, 300 * time.Millisecond} {
			submitWave() // These items queue behind the entries in flight.
			time.Sleep(took)
			r.commit(1)
		}
		submitWave()
		submitWave()
		r.commitAll()
		for _, sub := range all {
			sub.expectOutcome(outcome.Applied, outcome.None)
		}
	})
}

// TestThroughputEstimator compares the estimate with known commit rates, and covers the cases without an estimate.
func TestThroughputEstimator(t *testing.T) {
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
