package levels

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	dto "github.com/prometheus/client_model/go"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

var errBroken = errors.New("broken")

// fakeLeader is a node that only serves levels. Each reply contains all subscribed SKUs of the shards in leads.
type fakeLeader struct {
	shardrpc.Node

	mu          sync.Mutex
	leads       map[allocator.ShardID]allocator.BucketReport // the report for every SKU
	proves      bool                                         // Each reply is complete as of its own poll.
	staleAsOf   uint64                                       // the poll number to report if proves is false
	terms       []shardrpc.ShardTerm
	broken      bool
	delay       time.Duration
	streams     int
	received    []shardrpc.LevelsRequest
	activePolls int // the number of polls in flight
}

func newFakeLeader(leads map[allocator.ShardID]allocator.BucketReport) *fakeLeader {
	return &fakeLeader{leads: leads, proves: true}
}

func (f *fakeLeader) Status(context.Context) (shardrpc.Status, error) { return shardrpc.Status{}, nil }

func (f *fakeLeader) OpenLevelStream(context.Context) (shardrpc.LevelStream, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.streams++
	if f.broken {
		return nil, errBroken
	}
	return &fakeStream{leader: f, skus: make(map[allocator.SKU]bool)}, nil
}

func (f *fakeLeader) set(change func(f *fakeLeader)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(f)
}

// takeRequests returns and clears the polls that the node has received.
func (f *fakeLeader) takeRequests() (all []shardrpc.LevelsRequest) {
	f.set(func(f *fakeLeader) { all, f.received = f.received, nil })
	return all
}

// setLevel makes the node lead a shard with the given available units.
func (f *fakeLeader) setLevel(shard allocator.ShardID, units allocator.Quantity) {
	f.set(func(f *fakeLeader) { f.leads[shard] = newReport(shard, 2, units) })
}

func newReport(shard allocator.ShardID, shards int, units allocator.Quantity) allocator.BucketReport {
	return allocator.BucketReport{Shard: shard, ActiveShards: shards, HasBucket: true, Available: units}
}

type fakeStream struct {
	leader *fakeLeader
	skus   map[allocator.SKU]bool
}

func (s *fakeStream) Poll(_ context.Context, r shardrpc.LevelsRequest) (shardrpc.LevelsResponse, error) {
	f := s.leader
	f.mu.Lock()
	defer f.mu.Unlock()
	f.activePolls++
	if f.activePolls > 1 {
		panic("got two concurrent polls on one node, want one at a time")
	}
	if late := f.delay; late > 0 {
		f.mu.Unlock()
		<-time.After(late)
		f.mu.Lock()
	}
	f.activePolls--
	f.received = append(f.received, r)
	if f.broken {
		return shardrpc.LevelsResponse{}, errBroken
	}
	for _, sku := range r.Unsubscribe {
		delete(s.skus, sku)
	}
	for _, sku := range r.Subscribe {
		s.skus[sku] = true
	}
	reply := shardrpc.LevelsResponse{PollNumber: r.PollNumber, Terms: slices.Clone(f.terms)}
	for shard, rep := range f.leads {
		levels := shardrpc.ShardLevels{Shard: shard, AsOfPoll: f.staleAsOf}
		if f.proves {
			levels.AsOfPoll = r.PollNumber
		}
		for sku := range s.skus {
			rep.SKU = sku
			levels.Changed = append(levels.Changed, rep)
		}
		reply.Shards = append(reply.Shards, levels)
	}
	return reply, nil
}

// newTestTable creates a table for two shards, which n1 and n2 lead.
func newTestTable(t *testing.T) (l *Table, n1, n2 *fakeLeader) {
	t.Helper()
	n1 = newFakeLeader(map[allocator.ShardID]allocator.BucketReport{0: newReport(0, 2, 3)})
	n2 = newFakeLeader(map[allocator.ShardID]allocator.BucketReport{1: newReport(1, 2, 4)})
	d := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 2})
	d.SetMember("n1", n1)
	d.SetMember("n2", n2)
	l = NewTable(Config{Directory: d})
	t.Cleanup(func() {
		l.Close()
		d.Close()
	})
	return l, n1, n2
}

// useFor lets time pass, and uses the SKUs once per second.
func useFor(l *Table, d time.Duration, skus ...allocator.SKU) {
	for ; d > 0; d -= time.Second {
		for _, sku := range skus {
			l.RecordUse(sku)
		}
		<-time.After(min(d, time.Second))
	}
}

// cachedUnits returns the units in a SKU's cut, or -1 if the cut is unknown.
func cachedUnits(l *Table, sku allocator.SKU) allocator.Quantity {
	cut, _, ok := l.Cut(sku)
	if !ok {
		return -1
	}
	return cut.AvailableOrInTransit()
}

func cacheAge(l *Table, sku allocator.SKU) time.Duration {
	_, asOf, _ := l.Cut(sku)
	return time.Since(asOf)
}

func TestNilTable(t *testing.T) {
	var l *Table
	l.RecordUse("a")
	_, _, ok := l.Cut("a")
	if ok || l.SoldOut("a", 1) || l.ShardsWithStock("a") != nil {
		t.Error("a nil Table returned levels, want none")
	}
	l.Close()
}

func TestLevelsOfAllShards(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, n2 := newTestTable(t)
		if cachedUnits(l, "a") != -1 || l.SoldOut("a", 1) {
			t.Error("got levels before the first use of the SKU, want none")
		}
		n2.set(func(f *fakeLeader) { f.broken = true })
		useFor(l, time.Second, "a")
		if cachedUnits(l, "a") != -1 {
			t.Error("got levels while one shard was unreachable, want none")
		}
		n2.set(func(f *fakeLeader) { f.broken, f.proves = false, false })
		useFor(l, time.Second, "a")
		if cachedUnits(l, "a") != -1 {
			t.Error("got levels without a proof of leadership, want none")
		}
		n2.set(func(f *fakeLeader) { f.proves = true })
		useFor(l, 20*time.Millisecond, "a")
		if cachedUnits(l, "a") != 7 || cacheAge(l, "a") > pollInterval {
			t.Errorf("got %d units that are %v old, want 7 from the last poll", cachedUnits(l, "a"), cacheAge(l, "a"))
		}
		if l.SoldOut("a", 7) || !l.SoldOut("a", 8) {
			t.Error("SoldOut is wrong for a stock of 7 units, want false for 7 and true for 8")
		}
		if got := fmt.Sprint(l.ShardsWithStock("a")); got != "[{1 4} {0 3}]" {
			t.Errorf("the shards with stock are %s, want [{1 4} {0 3}]", got)
		}
		n1.setLevel(0, 5)
		useFor(l, 20*time.Millisecond, "a")
		if all := l.ShardsWithStock("a"); len(all) == 0 || all[0].Shard != 0 || !l.SoldOut("a", 10) || l.SoldOut("a", 9) {
			t.Errorf("the shards with stock are %v with %d units, want shard 0 first and 9 units", all, cachedUnits(l, "a"))
		}
	})
}

// TestLevelsBecomeStale makes a leader stop proving its leadership. Its reports must still be stored, but must not
// justify a rejection once they are older than MaxAgeToReject.
func TestLevelsBecomeStale(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t)
		useFor(l, time.Second, "a")
		synctest.Wait() // Also wait for the polls that are due right now.
		n1.set(func(f *fakeLeader) { f.proves = false })
		_, asOf, _ := l.Cut("a")
		<-time.After(time.Until(asOf.Add(MaxAgeToReject)))
		if _, now, _ := l.Cut("a"); !now.Equal(asOf) || !l.SoldOut("a", 8) {
			t.Errorf("at MaxAgeToReject, asOf has advanced by %v and SoldOut is %v, want 0s and true", now.Sub(asOf), l.SoldOut("a", 8))
		}
		<-time.After(1)
		if l.SoldOut("a", 8) || len(l.ShardsWithStock("a")) != 2 {
			t.Error("beyond MaxAgeToReject, the levels are sold out or list no shards, want them usable only for routing")
		}
		n1.setLevel(0, 1)
		useFor(l, time.Second, "a")
		if cachedUnits(l, "a") != 5 || len(l.ShardsWithStock("a")) != 0 {
			t.Errorf("after a second, got %d units and the shards %v, want 5 and none", cachedUnits(l, "a"), l.ShardsWithStock("a"))
		}
		n1.set(func(f *fakeLeader) { f.staleAsOf = 3 }) // a poll from a second ago
		useFor(l, 100*time.Millisecond, "a")
		if _, now, _ := l.Cut("a"); !now.Equal(asOf) {
			t.Errorf("an old proof moved asOf from %v to %v, want no change", asOf, now)
		}
		n1.set(func(f *fakeLeader) { f.staleAsOf = 1 << 40 })
		useFor(l, 100*time.Millisecond, "a")
		if _, now, _ := l.Cut("a"); !now.Equal(asOf) {
			t.Errorf("the number of an unsent poll moved asOf to %v, want no change", now)
		}
	})
}

// TestIdleTimeDoesNotCountAsAge checks that the age metric ignores the time during which no SKU was tracked.
func TestIdleTimeDoesNotCountAsAge(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t)
		useFor(l, time.Second, "a")
		<-time.After(time.Hour)
		n1.set(func(f *fakeLeader) { f.delay = 30 * time.Millisecond })
		useFor(l, time.Second, "a")
		var m dto.Metric
		if err := l.metrics.cacheAge.Write(&m); err != nil {
			t.Fatal(err)
		}
		if n, sum := m.GetHistogram().GetSampleCount(), m.GetHistogram().GetSampleSum(); n < 100 || sum/float64(n) > 0.05 {
			t.Errorf("got %d samples with an average age of %.3f s, want at least 100 and at most 0.05 s", n, sum/float64(n))
		}
	})
}

// TestNewerProofWins lets a second node lead shard 0 while the first still believes that it does. The table must
// use the levels of the node with the newer proof.
func TestNewerProofWins(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, n2 := newTestTable(t)
		useFor(l, time.Second, "a")
		step := func(what string, want allocator.Quantity, fresh bool) {
			t.Helper()
			useFor(l, 100*time.Millisecond, "a")
			if got := cachedUnits(l, "a"); got != want || cacheAge(l, "a") <= MaxAgeToReject != fresh {
				t.Errorf("%s: got %d units that are %v old, want %d units and fresh=%v", what, got, cacheAge(l, "a"), want, fresh)
			}
		}
		n1.set(func(f *fakeLeader) { f.proves = false })
		step("no proof", 7, false)
		n1.setLevel(0, 2)
		step("a change without a proof", 6, false)
		n2.set(func(f *fakeLeader) { f.leads[0] = newReport(0, 2, 10) })
		step("the new leader", 14, true)
		n1.setLevel(0, 1)
		step("a change at the old leader", 14, true)
		n1.set(func(f *fakeLeader) { delete(f.leads, 0) })
		step("the old leader has stepped down", 14, true)
		n2.set(func(f *fakeLeader) { delete(f.leads, 0) })
		step("no leader", 14, false)
		n1.setLevel(0, 8)
		n1.set(func(f *fakeLeader) { f.proves = true })
		step("the first node leads again", 12, true)
	})
}

// TestLevelsAfterAReconnect breaks a stream. The levels must age until the stream is reopened, and the new stream
// must subscribe to all SKUs again.
func TestLevelsAfterAReconnect(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t)
		useFor(l, time.Second, "a", "b")
		n1.set(func(f *fakeLeader) { f.broken = true })
		useFor(l, time.Second, "a", "b")
		_, before, ok := l.Cut("a")
		if !ok || time.Since(before) < 900*time.Millisecond {
			t.Errorf("during the outage, known is %v and the age is %v, want true and at least 900ms", ok, time.Since(before))
		}
		n1.set(func(f *fakeLeader) {
			if f.streams > 15 {
				t.Errorf("the table opened %d streams in a second, want at most 15", f.streams)
			}
			f.broken = false
			f.received = nil
			f.leads[0] = newReport(0, 2, 1)
		})
		useFor(l, time.Second, "a", "b")
		first := n1.takeRequests()[0]
		if got := slices.Sorted(slices.Values(first.Subscribe)); !slices.Equal(got, []allocator.SKU{"a", "b"}) || first.PollNumber != 1 {
			t.Errorf("the new stream subscribed to %v in poll %d, want [a b] in poll 1", got, first.PollNumber)
		}
		if cachedUnits(l, "b") != 5 || cacheAge(l, "b") > MaxAgeToReject {
			t.Errorf("after the reconnect, got %d units that are %v old, want 5 within MaxAgeToReject", cachedUnits(l, "b"), cacheAge(l, "b"))
		}
	})
}

// TestUnusedLevelsAreDropped stops using one of two SKUs and then uses it again. It then does the same with both.
func TestUnusedLevelsAreDropped(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t)
		useFor(l, time.Second, "a", "b")
		n1.takeRequests()
		useFor(l, trackingTTL+time.Second, "a")
		var drop []allocator.SKU
		for _, r := range n1.takeRequests() {
			drop = append(drop, r.Unsubscribe...)
		}
		if !slices.Equal(drop, []allocator.SKU{"b"}) || cachedUnits(l, "b") != -1 || cachedUnits(l, "a") != 7 {
			t.Errorf("dropped %v and got %d and %d units, want [b], 7 and -1", drop, cachedUnits(l, "a"), cachedUnits(l, "b"))
		}
		l.RecordUse("b")
		if cachedUnits(l, "b") != -1 {
			t.Error("got old levels of a dropped SKU, want none")
		}
		useFor(l, 20*time.Millisecond, "b")
		if cachedUnits(l, "b") != 7 {
			t.Errorf("after using the SKU again, got %d units, want 7", cachedUnits(l, "b"))
		}
		<-time.After(trackingTTL + time.Second)
		n1.takeRequests()
		<-time.After(time.Minute)
		if n := len(n1.takeRequests()); n > 0 {
			t.Errorf("an idle table sent %d polls, want 0", n)
		}
		useFor(l, 30*time.Millisecond, "b")
		if cachedUnits(l, "b") != 7 || l.SoldOut("b", 7) || !l.SoldOut("b", 8) {
			t.Errorf("after the idle period, got %d units, want 7 fresh units", cachedUnits(l, "b"))
		}
	})
}

func TestTrackedSKUsAreBounded(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, _, _ := newTestTable(t)
		for i := range shardrpc.MaxSKUsPerLevelStream {
			l.Track(allocator.SKU(fmt.Sprint("sku-", i)))
		}
		l.Track("one more")
		l.Track("not a SKU!")
		useFor(l, 50*time.Millisecond, "one-more", "sku-7")
		if cachedUnits(l, "sku-7") != 7 || cachedUnits(l, "one-more") != -1 || l.tracked.len() != shardrpc.MaxSKUsPerLevelStream {
			t.Errorf("got %d and %d units with %d tracked SKUs, want 7, -1 and a full table",
				cachedUnits(l, "sku-7"), cachedUnits(l, "one-more"), l.tracked.len())
		}
		for range 10 { // The SKUs that are still used stay tracked.
			useFor(l, 100*time.Millisecond, "sku-7", "one-more")
		}
		if cachedUnits(l, "sku-7") != 7 || cachedUnits(l, "one-more") != 7 || cachedUnits(l, "sku-8") != -1 {
			t.Errorf("got %d, %d and %d units, want 7, 7 and -1",
				cachedUnits(l, "sku-7"), cachedUnits(l, "one-more"), cachedUnits(l, "sku-8"))
		}
	})
}

// TestCutsThatDoNotProveSoldOut lists the reports that prevent a rejection from cached levels.
func TestCutsThatDoNotProveSoldOut(t *testing.T) {
	for what, change := range map[string]func(r *allocator.BucketReport){
		"paused":            func(r *allocator.BucketReport) { r.Policy.Paused = true },
		"unknown":           func(r *allocator.BucketReport) { *r = allocator.BucketReport{Shard: 0, ActiveShards: 2} },
		"inconsistent":      func(r *allocator.BucketReport) { r.Flows = []allocator.TransferFlow{{Peer: 1, Sent: 5, Acked: 5}} },
		"in transit":        func(r *allocator.BucketReport) { r.Flows = []allocator.TransferFlow{{Peer: 1, Sent: 5}} },
		"wrong shard count": func(r *allocator.BucketReport) { r.ActiveShards = 3 },
	} {
		t.Run(what, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				l, n1, n2 := newTestTable(t)
				n1.setLevel(0, 0)
				n2.set(func(f *fakeLeader) { f.leads[1] = allocator.BucketReport{Shard: 1, ActiveShards: 2} })
				useFor(l, 30*time.Millisecond, "a")
				if !l.SoldOut("a", 1) {
					t.Error("SoldOut returned false for a SKU without units, want true")
				}
				n1.set(func(f *fakeLeader) {
					r := f.leads[0]
					change(&r)
					f.leads[0] = r
				})
				useFor(l, 30*time.Millisecond, "a")
				if l.SoldOut("a", 1) {
					t.Error("SoldOut returned true, want false")
				}
			})
		})
	}
}

func TestChangesAreNotified(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, n2 := newTestTable(t)
		n2.set(func(f *fakeLeader) { f.proves = false })
		var mu sync.Mutex
		notified := make(map[allocator.Quantity]int) // by the units that were cached during the callback
		l.cfg.OnChange = func(skus []allocator.SKU) {
			mu.Lock()
			defer mu.Unlock()
			for _, sku := range skus {
				notified[cachedUnits(l, sku)]++
			}
		}
		useFor(l, time.Second, "a")
		n2.set(func(f *fakeLeader) { f.proves = true })
		useFor(l, time.Second, "a")
		n1.setLevel(0, 30)
		useFor(l, time.Second, "a")
		mu.Lock()
		defer mu.Unlock()
		if notified[7] == 0 || notified[34] == 0 {
			t.Errorf("the notifications by cached units are %v, want some for 7 and for 34", notified)
		}
	})
}

// TestOnePollAtATime makes a node reply slowly. Each poll must wait for the previous reply, and the levels must be
// as old as the last poll that has a reply.
func TestOnePollAtATime(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t) // The fake panics on concurrent polls.
		useFor(l, time.Second, "a")
		n1.set(func(f *fakeLeader) { f.delay, f.received = 35*time.Millisecond, nil })
		useFor(l, time.Second, "a")
		if n := len(n1.takeRequests()); n < 20 || n > 30 {
			t.Errorf("got %d polls in a second, want 20 to 30", n)
		}
		n1.set(func(f *fakeLeader) { f.delay = 0 })
		if got := cacheAge(l, "a"); got > 2*35*time.Millisecond {
			t.Errorf("the levels are %v old, want at most 70ms", got)
		}
		useFor(l, 100*time.Millisecond, "a")
	})
}

// TestPeerTermsAreConfirmed checks that a term in a node's reply counts as confirmed from just before the poll was
// sent.
func TestPeerTermsAreConfirmed(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t)
		n1.set(func(f *fakeLeader) { f.terms = []shardrpc.ShardTerm{{Shard: 5, Term: 2}, {Shard: 1, Term: 7}} })
		if l.terms.lastSeqConfirmedInTerm("n1", 1, 7) != 0 {
			t.Error("the term is confirmed before the first poll, want it unconfirmed")
		}
		before := l.terms.nextSequence()
		l.extendTermPolling()
		<-time.After(100 * time.Millisecond)
		if at := l.terms.lastSeqConfirmedInTerm("n1", 1, 7); at <= before || at >= l.terms.nextSequence() {
			t.Errorf("the term is confirmed at sequence %d, want after %d and before now", at, before)
		}
		for _, no := range []shardrpc.ShardTerm{{Shard: 1, Term: 6}, {Shard: 1, Term: 8}, {Shard: 5, Term: 7}, {}} {
			if l.terms.lastSeqConfirmedInTerm("n1", no.Shard, no.Term) != 0 {
				t.Errorf("the term %v is confirmed, want it unconfirmed", no)
			}
		}
		<-time.After(2 * termPollDuration)
		n1.takeRequests()
		l.extendTermPolling()
		<-time.After(2 * termPollDuration)
		if n := len(n1.takeRequests()); n < 90 || n > 110 {
			t.Errorf("got %d polls for terms, want 90 to 110", n)
		}
	})
}

func BenchmarkSoldOut(b *testing.B) {
	n1 := newFakeLeader(map[allocator.ShardID]allocator.BucketReport{0: newReport(0, 1, 3)})
	d := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 1})
	d.SetMember("n1", n1)
	l := NewTable(Config{Directory: d})
	defer d.Close()
	defer l.Close()
	for !l.SoldOut("a", 4) {
		l.RecordUse("a")
		<-time.After(time.Millisecond)
	}
	b.ReportAllocs()
	b.RunParallel(func(p *testing.PB) {
		for p.Next() {
			l.RecordUse("a")
			l.SoldOut("a", 4)
		}
	})
}
