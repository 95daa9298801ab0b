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

// fakeLeader is a node of which only the levels are asked. It tells of the
// shards in leads, each time everything, or what a test lets it tell.
type fakeLeader struct {
	shardrpc.Node

	mu          sync.Mutex
	leads       map[allocator.ShardID]allocator.BucketReport // for every SKU the same
	proves      bool                                         // claims the probe at hand
	staleAsOf   uint64                                       // else this one
	terms       []shardrpc.ShardTerm
	broken      bool
	delay       time.Duration
	streams     int
	received    []shardrpc.LevelsRequest
	activePolls int // polls under way
}

func newFakeLeader(leads map[allocator.ShardID]allocator.BucketReport) *fakeLeader {
	return &fakeLeader{leads: leads, proves: true}
}

func (f *fakeLeader) Status(context.Context) (shardrpc.Status, error) { return shardrpc.Status{}, nil }

func (f *fakeLeader) Levels(context.Context) (shardrpc.LevelStream, error) {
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

// takeRequests gives what it was asked, and forgets it.
func (f *fakeLeader) takeRequests() (all []shardrpc.LevelsRequest) {
	f.set(func(f *fakeLeader) { all, f.received = f.received, nil })
	return all
}

// setLevel makes it lead a shard with so many units available.
func (f *fakeLeader) setLevel(shard allocator.ShardID, units allocator.Quantity) {
	f.set(func(f *fakeLeader) { f.leads[shard] = newReport(shard, 2, units) })
}

func newReport(shard allocator.ShardID, shards int, units allocator.Quantity) allocator.BucketReport {
	return allocator.BucketReport{Shard: shard, Shards: shards, Known: true, Available: units}
}

type fakeStream struct {
	leader *fakeLeader
	skus   map[allocator.SKU]bool
}

func (s *fakeStream) Poll(_ context.Context, r shardrpc.LevelsRequest) (shardrpc.LevelsReply, error) {
	f := s.leader
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.activePolls++; f.activePolls > 1 {
		panic("two questions at once")
	}
	if late := f.delay; late > 0 {
		f.mu.Unlock()
		<-time.After(late)
		f.mu.Lock()
	}
	f.activePolls--
	f.received = append(f.received, r)
	if f.broken {
		return shardrpc.LevelsReply{}, errBroken
	}
	for _, sku := range r.Drop {
		delete(s.skus, sku)
	}
	for _, sku := range r.Add {
		s.skus[sku] = true
	}
	reply := shardrpc.LevelsReply{Probe: r.Probe, Terms: slices.Clone(f.terms)}
	for shard, rep := range f.leads {
		levels := shardrpc.ShardLevels{Shard: shard, AsOf: f.staleAsOf}
		if f.proves {
			levels.AsOf = r.Probe
		}
		for sku := range s.skus {
			rep.SKU = sku
			levels.Changed = append(levels.Changed, rep)
		}
		reply.Shards = append(reply.Shards, levels)
	}
	return reply, nil
}

// newTestTable makes a table over two shards, led by n1 and n2.
func newTestTable(t *testing.T) (l *Table, n1, n2 *fakeLeader) {
	t.Helper()
	n1 = newFakeLeader(map[allocator.ShardID]allocator.BucketReport{0: newReport(0, 2, 3)})
	n2 = newFakeLeader(map[allocator.ShardID]allocator.BucketReport{1: newReport(1, 2, 4)})
	d := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 2})
	d.SetMember("n1", n1)
	d.SetMember("n2", n2)
	l = NewTable(Config{Directory: d})
	t.Cleanup(func() { l.Close(); d.Close() })
	return l, n1, n2
}

// useFor lets time pass while a SKU is wanted.
func useFor(l *Table, d time.Duration, skus ...allocator.SKU) {
	for ; d > 0; d -= time.Second {
		for _, sku := range skus {
			l.Want(sku)
		}
		<-time.After(min(d, time.Second))
	}
}

// cachedUnits are those of a SKU's cut; -1: it is not known.
func cachedUnits(l *Table, sku allocator.SKU) allocator.Quantity {
	cut, _, ok := l.Cut(sku)
	if !ok {
		return -1
	}
	return cut.Units()
}

func cacheAge(l *Table, sku allocator.SKU) time.Duration {
	_, asOf, _ := l.Cut(sku)
	return time.Since(asOf)
}

func TestNilTable(t *testing.T) {
	var l *Table
	l.Want("a")
	_, _, ok := l.Cut("a")
	if ok || l.SoldOut("a", 1) || l.Stocked("a") != nil {
		t.Error("nobody knows something")
	}
	l.Close()
}

func TestLevelsOfAllShards(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, n2 := newTestTable(t)
		if cachedUnits(l, "a") != -1 || l.SoldOut("a", 1) {
			t.Error("known before it was wanted")
		}
		n2.set(func(f *fakeLeader) { f.broken = true })
		useFor(l, time.Second, "a")
		if cachedUnits(l, "a") != -1 {
			t.Error("known with one shard only")
		}
		n2.set(func(f *fakeLeader) { f.broken, f.proves = false, false })
		useFor(l, time.Second, "a")
		if cachedUnits(l, "a") != -1 {
			t.Error("known without a proof")
		}
		n2.set(func(f *fakeLeader) { f.proves = true })
		useFor(l, 20*time.Millisecond, "a")
		if cachedUnits(l, "a") != 7 || cacheAge(l, "a") > pollInterval {
			t.Errorf("%d units, %v old", cachedUnits(l, "a"), cacheAge(l, "a"))
		}
		if l.SoldOut("a", 7) || !l.SoldOut("a", 8) {
			t.Error("there are 7")
		}
		if got := fmt.Sprint(l.Stocked("a")); got != "[{1 4} {0 3}]" {
			t.Error(got)
		}
		n1.setLevel(0, 5)
		useFor(l, 20*time.Millisecond, "a")
		if all := l.Stocked("a"); len(all) == 0 || all[0].Shard != 0 || !l.SoldOut("a", 10) || l.SoldOut("a", 9) {
			t.Errorf("stocked %v, %d units", all, cachedUnits(l, "a"))
		}
	})
}

// TestLevelsBecomeStale lets a leader lose its proof: what it tells is still taken,
// and at the age of MaxAge nothing is refused by it any more.
func TestLevelsBecomeStale(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t)
		useFor(l, time.Second, "a")
		synctest.Wait() // also for the questions of this very moment
		n1.set(func(f *fakeLeader) { f.proves = false })
		_, asOf, _ := l.Cut("a")
		<-time.After(time.Until(asOf.Add(MaxAge)))
		if _, now, _ := l.Cut("a"); !now.Equal(asOf) || !l.SoldOut("a", 8) {
			t.Errorf("as of %v later, sold out %v", now.Sub(asOf), l.SoldOut("a", 8))
		}
		<-time.After(1)
		if l.SoldOut("a", 8) || len(l.Stocked("a")) != 2 {
			t.Error("too old to refuse, not too old to choose")
		}
		n1.setLevel(0, 1)
		useFor(l, time.Second, "a")
		if cachedUnits(l, "a") != 5 || len(l.Stocked("a")) != 0 {
			t.Errorf("%d units, stocked %v", cachedUnits(l, "a"), l.Stocked("a"))
		}
		n1.set(func(f *fakeLeader) { f.staleAsOf = 3 }) // of a second ago
		useFor(l, 100*time.Millisecond, "a")
		if _, now, _ := l.Cut("a"); !now.Equal(asOf) {
			t.Errorf("it went from %v to %v", asOf, now)
		}
		n1.set(func(f *fakeLeader) { f.staleAsOf = 1 << 40 })
		useFor(l, 100*time.Millisecond, "a")
		if _, now, _ := l.Cut("a"); !now.Equal(asOf) {
			t.Errorf("a probe that was never sent made it %v", now)
		}
	})
}

// TestIdleTimeDoesNotCountAsAge: what was known before a time without wants
// does not count as old when the next one comes.
func TestIdleTimeDoesNotCountAsAge(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t)
		useFor(l, time.Second, "a")
		<-time.After(time.Hour)
		n1.set(func(f *fakeLeader) { f.delay = 30 * time.Millisecond })
		useFor(l, time.Second, "a")
		var m dto.Metric
		if err := l.metrics.age.Write(&m); err != nil {
			t.Fatal(err)
		}
		if n, sum := m.GetHistogram().GetSampleCount(), m.GetHistogram().GetSampleSum(); n < 100 || sum/float64(n) > 0.05 {
			t.Errorf("%d samples, %.3f s old on average", n, sum/float64(n))
		}
	})
}

// TestNewerProofWins lets a second node lead shard 0 while the first one still
// believes that it does: what counts is told by the one with the newer proof.
func TestNewerProofWins(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, n2 := newTestTable(t)
		useFor(l, time.Second, "a")
		step := func(what string, want allocator.Quantity, fresh bool) {
			t.Helper()
			useFor(l, 100*time.Millisecond, "a")
			if got := cachedUnits(l, "a"); got != want || cacheAge(l, "a") <= MaxAge != fresh {
				t.Errorf("%s: %d units, want %d; %v old", what, got, want, cacheAge(l, "a"))
			}
		}
		n1.set(func(f *fakeLeader) { f.proves = false })
		step("no proof", 7, false)
		n1.setLevel(0, 2)
		step("news without a proof are no older", 6, false)
		n2.set(func(f *fakeLeader) { f.leads[0] = newReport(0, 2, 10) })
		step("the new leader", 14, true)
		n1.setLevel(0, 1)
		step("news of the old one", 14, true)
		n1.set(func(f *fakeLeader) { delete(f.leads, 0) })
		step("the old one has noticed", 14, true)
		n2.set(func(f *fakeLeader) { delete(f.leads, 0) })
		step("nobody", 14, false)
		n1.setLevel(0, 8)
		n1.set(func(f *fakeLeader) { f.proves = true })
		step("the first one again", 12, true)
	})
}

// TestLevelsAfterAReconnect breaks a stream: everything is asked for again, and
// until there is an answer nothing is as of later than before.
func TestLevelsAfterAReconnect(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t)
		useFor(l, time.Second, "a", "b")
		n1.set(func(f *fakeLeader) { f.broken = true })
		useFor(l, time.Second, "a", "b")
		_, before, ok := l.Cut("a")
		if !ok || time.Since(before) < 900*time.Millisecond {
			t.Errorf("known %v, as of %v ago", ok, time.Since(before))
		}
		n1.set(func(f *fakeLeader) {
			if f.streams > 15 {
				t.Errorf("tried %d times in a second", f.streams)
			}
			f.broken, f.received, f.leads[0] = false, nil, newReport(0, 2, 1)
		})
		useFor(l, time.Second, "a", "b")
		first := n1.takeRequests()[0]
		if got := slices.Sorted(slices.Values(first.Add)); !slices.Equal(got, []allocator.SKU{"a", "b"}) || first.Probe != 1 {
			t.Errorf("asked for %v by probe %d", got, first.Probe)
		}
		if cachedUnits(l, "b") != 5 || cacheAge(l, "b") > MaxAge {
			t.Errorf("%d units, %v old", cachedUnits(l, "b"), cacheAge(l, "b"))
		}
	})
}

// TestUnusedLevelsAreDropped lets the interest in one SKU of two end, and come
// again; then in both.
func TestUnusedLevelsAreDropped(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t)
		useFor(l, time.Second, "a", "b")
		n1.takeRequests()
		useFor(l, trackingTTL+time.Second, "a")
		var drop []allocator.SKU
		for _, r := range n1.takeRequests() {
			drop = append(drop, r.Drop...)
		}
		if !slices.Equal(drop, []allocator.SKU{"b"}) || cachedUnits(l, "b") != -1 || cachedUnits(l, "a") != 7 {
			t.Errorf("dropped %v; units %d and %d", drop, cachedUnits(l, "a"), cachedUnits(l, "b"))
		}
		l.Want("b")
		if cachedUnits(l, "b") != -1 {
			t.Error("known from before")
		}
		useFor(l, 20*time.Millisecond, "b")
		if cachedUnits(l, "b") != 7 {
			t.Errorf("%d units", cachedUnits(l, "b"))
		}
		<-time.After(trackingTTL + time.Second)
		n1.takeRequests()
		<-time.After(time.Minute)
		if n := len(n1.takeRequests()); n > 0 {
			t.Errorf("asked %d times for nothing", n)
		}
		useFor(l, 30*time.Millisecond, "b")
		if cachedUnits(l, "b") != 7 || l.SoldOut("b", 7) || !l.SoldOut("b", 8) {
			t.Errorf("%d units", cachedUnits(l, "b"))
		}
	})
}

func TestTrackedSKUsAreBounded(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, _, _ := newTestTable(t)
		for i := range shardrpc.MaxLevels {
			l.Keep(allocator.SKU(fmt.Sprint("sku-", i)))
		}
		l.Keep("one more")
		l.Keep("not a SKU!")
		useFor(l, 50*time.Millisecond, "one-more", "sku-7")
		if cachedUnits(l, "sku-7") != 7 || cachedUnits(l, "one-more") != -1 || l.tracked.len() != shardrpc.MaxLevels {
			t.Errorf("units %d and %d of %d", cachedUnits(l, "sku-7"), cachedUnits(l, "one-more"), l.tracked.len())
		}
		for range 10 { // those that are wanted again stay
			useFor(l, 100*time.Millisecond, "sku-7", "one-more")
		}
		if cachedUnits(l, "sku-7") != 7 || cachedUnits(l, "one-more") != 7 || cachedUnits(l, "sku-8") != -1 {
			t.Errorf("units %d, %d and %d", cachedUnits(l, "sku-7"), cachedUnits(l, "one-more"), cachedUnits(l, "sku-8"))
		}
	})
}

// TestCutsThatDoNotProveSoldOut lists what keeps a refusal from being made at once.
func TestCutsThatDoNotProveSoldOut(t *testing.T) {
	for what, change := range map[string]func(r *allocator.BucketReport){
		"paused":       func(r *allocator.BucketReport) { r.Policy.Paused = true },
		"unknown":      func(r *allocator.BucketReport) { *r = allocator.BucketReport{Shard: 0, Shards: 2} },
		"inconsistent": func(r *allocator.BucketReport) { r.Flows = []allocator.Flow{{Peer: 1, Sent: 5, Acked: 5}} },
		"on its way":   func(r *allocator.BucketReport) { r.Flows = []allocator.Flow{{Peer: 1, Sent: 5}} },
		"foreign":      func(r *allocator.BucketReport) { r.Shards = 3 },
	} {
		t.Run(what, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				l, n1, n2 := newTestTable(t)
				n1.setLevel(0, 0)
				n2.set(func(f *fakeLeader) { f.leads[1] = allocator.BucketReport{Shard: 1, Shards: 2} })
				useFor(l, 30*time.Millisecond, "a")
				if !l.SoldOut("a", 1) {
					t.Error("there is none")
				}
				n1.set(func(f *fakeLeader) {
					r := f.leads[0]
					change(&r)
					f.leads[0] = r
				})
				useFor(l, 30*time.Millisecond, "a")
				if l.SoldOut("a", 1) {
					t.Error("refused")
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
		notified := make(map[allocator.Quantity]int) // by what was known then
		l.cfg.Changed = func(skus []allocator.SKU) {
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
			t.Errorf("told at %v units", notified)
		}
	})
}

// TestOnePollAtATime has a node answer late: the next question waits, and
// the levels are as old as the last question that was answered.
func TestOnePollAtATime(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t) // the fake minds two at once
		useFor(l, time.Second, "a")
		n1.set(func(f *fakeLeader) { f.delay, f.received = 35*time.Millisecond, nil })
		useFor(l, time.Second, "a")
		if n := len(n1.takeRequests()); n < 20 || n > 30 {
			t.Errorf("%d questions in a second", n)
		}
		n1.set(func(f *fakeLeader) { f.delay = 0 })
		if got := cacheAge(l, "a"); got > 2*35*time.Millisecond {
			t.Errorf("%v old", got)
		}
		useFor(l, 100*time.Millisecond, "a")
	})
}

// TestPeerTermsAreConfirmed has a node answer with its terms: they hold from the moment
// before the question.
func TestPeerTermsAreConfirmed(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, n1, _ := newTestTable(t)
		n1.set(func(f *fakeLeader) { f.terms = []shardrpc.ShardTerm{{Shard: 5, Term: 2}, {Shard: 1, Term: 7}} })
		if l.terms.lastConfirmed("n1", 1, 7) != 0 {
			t.Error("agreed before it was asked")
		}
		before := l.terms.nextSequence()
		l.pollForTerms()
		<-time.After(100 * time.Millisecond)
		if at := l.terms.lastConfirmed("n1", 1, 7); at <= before || at >= l.terms.nextSequence() {
			t.Errorf("agreed at %d, after %d", at, before)
		}
		for _, no := range []shardrpc.ShardTerm{{Shard: 1, Term: 6}, {Shard: 1, Term: 8}, {Shard: 5, Term: 7}, {}} {
			if l.terms.lastConfirmed("n1", no.Shard, no.Term) != 0 {
				t.Errorf("agreed on %v", no)
			}
		}
		<-time.After(2 * termPollDuration)
		n1.takeRequests()
		l.pollForTerms()
		<-time.After(2 * termPollDuration)
		if n := len(n1.takeRequests()); n < 90 || n > 110 {
			t.Errorf("asked %d times in a second", n)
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
		l.Want("a")
		<-time.After(time.Millisecond)
	}
	b.ReportAllocs()
	b.RunParallel(func(p *testing.PB) {
		for p.Next() {
			l.Want("a")
			l.SoldOut("a", 4)
		}
	})
}
