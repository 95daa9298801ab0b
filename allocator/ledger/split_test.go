package ledger_test

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/testseed"
	"stockade/tests/harness/ledgertest"
)

// TestSplit runs the scenario of tests/model/split.pml against the ledger. A buyer and a guest reserve, cancel,
// confirm late and hand over reservations at both shards while the cluster is split. The new home shard may consult
// the filter of a stale replica of shard 0, and each request may be retried at either shard. No key may get two reservations, and
// the buyer must never exceed the limit.
func TestSplit(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		w := newSplitCluster(t)
		t.Repeat(map[string]func(*rapid.T){
			"": w.check,
			"split": func(*rapid.T) {
				w.shards[0].SetActiveShardCount(2)
				if w.shards[1].Config().Shards > 2 {
					w.do(1, &allocator.ActivateShard{ActiveShards: 2})
				}
				w.split = true
			},
			"the new home restarts": func(*rapid.T) { w.shards[1] = w.cloneViaSnapshot(w.shards[1]) },
			"a replica catches up":  func(t *rapid.T) { w.replicas[w.drawIndex.Draw(t, "replica")] = w.cloneViaSnapshot(w.shards[0]) },
			"reserve at shard 0": func(t *rapid.T) {
				r := w.requests[w.drawRequest.Draw(t, "request")]
				if here, _ := w.shards[0].IsHomeFor(r); !here {
					w.movedRequests[string(r)] = true
				}
				w.reserve(0, r)
			},
			"reserve at its new home": func(t *rapid.T) {
				r, old := w.requests[w.drawRequest.Draw(t, "request")], w.replicas[w.drawIndex.Draw(t, "replica")]
				if old.SpareShardsActivated() && !old.Freeze().SplitFilter().MayStayAtShard0(r) {
					w.movedRequests[string(r)] = true
				}
				if w.movedRequests[string(r)] {
					w.reserve(1, r)
				}
			},
			"end": func(t *rapid.T) {
				if len(w.reservations) > 0 {
					id := rapid.SampledFrom(w.reservations).Draw(t, "reservation")
					w.do(int(id.Shard), rapid.SampledFrom([]allocator.Command{
						&allocator.Cancel{ID: id}, &allocator.Confirm{ID: id}, &allocator.Return{Key: allocator.Key{byte(len(w.reservations)), 9}, ID: id},
					}).Draw(t, "how"))
				}
			},
			"give to another": func(t *rapid.T) {
				if len(w.reservations) == 0 {
					return
				}
				w.changes++
				c := &allocator.Change{Key: allocator.Key{w.changes, 8}, ID: rapid.SampledFrom(w.reservations).Draw(t, "reservation"), NewBuyer: w.buyer, NewBuyerID: "b"}
				if rapid.Bool().Draw(t, "a friend") {
					c.NewBuyer, c.NewBuyerID = allocator.BuyerHash(ledgertest.KeyForShard(allocator.Key{2}, 1, 2)), "friend"
				}
				w.do(int(c.ID.Shard), c)
			},
			"upgrade": func(t *rapid.T) {
				ledgertest.Upgrade(t, w.shards[w.drawIndex.Draw(t, "shard")], drawFormat(t))
			},
			"time passes": func(t *rapid.T) {
				w.now += 60
				for _, s := range w.shards {
					w.must(s.BeginBatch(w.now))
				}
			},
		})
	})
}

const splitLimit = 2

type splitCluster struct {
	t                      *rapid.T
	shards                 [2]*ledger.State
	replicas               [2]*ledger.State // Possibly stale replicas of shard 0.
	now                    allocator.Millis
	split                  bool
	requests               [][]byte
	movedRequests          map[string]bool // The requests that shard 0 has left to the new home.
	idByRequest            map[string]allocator.ReservationID
	reservations           []allocator.ReservationID
	buyer                  allocator.BuyerHash // The buyer whose limit is checked.
	changes                byte
	drawIndex, drawRequest *rapid.Generator[int]
}

func newSplitCluster(t *rapid.T) *splitCluster {
	w := &splitCluster{t: t, now: 1000, movedRequests: map[string]bool{}, idByRequest: map[string]allocator.ReservationID{}}
	policy := allocator.Policy{Version: 1, MaxPerBuyer: splitLimit, DefaultTTL: 100, MaxTTL: 100}
	first := drawFormat(t)
	shards := rapid.SampledFrom([]int{2, 6}).Draw(t, "shards") // The split activates two.
	for i := range w.shards {
		s := ledgertest.NewInFormat(t, ledger.Config{Shard: allocator.ShardID(i), Shards: shards, InUse: 1}, first)
		w.must(s.BeginBatch(w.now))
		w.shards[i] = s
	}
	for _, sku := range []allocator.SKU{"a", "b"} {
		w.do(0, &allocator.PutSKU{SKU: sku, HasOnHand: true, OnHand: 1000, Policy: policy})
		w.do(1, &allocator.TransferIn{From: 0, FirstSeq: uint64(sku[0]-'a') + 1, Messages: []allocator.Message{{Kind: allocator.MessageUnits, SKU: sku, Quantity: 1000, Policy: policy}}})
	}
	w.replicas = [2]*ledger.State{w.cloneViaSnapshot(w.shards[0]), w.cloneViaSnapshot(w.shards[0])}
	buyer := allocator.BuyerHash(ledgertest.KeyForShard(allocator.Key{1}, 1, 2))
	for i, lines := range [][]allocator.Line{{{SKU: "a", Quantity: 1}}, {{SKU: "a", Quantity: 2}}, {{SKU: "b", Quantity: 2}}, {{SKU: "a", Quantity: 1}, {SKU: "b", Quantity: 1}}} {
		r := &allocator.Reserve{Key: ledgertest.KeyForShard(allocator.Key{0, byte(i + 1)}, 1, 2), Lines: lines}
		w.requests = append(w.requests, r.AppendTo(nil))
		r.Key[15] = 1
		r.Buyer, r.BuyerID = buyer, "b"
		w.requests = append(w.requests, r.AppendTo(nil))
	}
	w.buyer = buyer
	w.drawIndex, w.drawRequest = rapid.IntRange(0, 1), rapid.IntRange(0, len(w.requests)-1)
	return w
}

func (w *splitCluster) must(err error) {
	if err != nil {
		w.t.Fatal(err)
	}
}

// cloneViaSnapshot returns a replica that was restored from a snapshot of s.
func (w *splitCluster) cloneViaSnapshot(s *ledger.State) *ledger.State {
	var b bytes.Buffer
	_, err := s.Freeze().WriteTo(&b)
	w.must(err)
	again, err := ledger.Restore(&b)
	w.must(err)
	if w.split && s.Config().Shard == 0 {
		again.SetActiveShardCount(2)
	}
	return again
}

func (w *splitCluster) do(shard int, cmd allocator.Command) allocator.Result {
	return w.apply(shard, cmd.AppendTo(nil))
}

func (w *splitCluster) apply(shard int, cmd []byte) (r allocator.Result) {
	out, err := w.shards[shard].Apply(cmd, nil)
	w.must(err)
	w.must(allocator.DecodeResult(out, &r))
	return r
}

func (w *splitCluster) reserve(shard int, cmd []byte) {
	r := w.apply(shard, cmd)
	if shard == 1 && r.Code == allocator.CodeHomeShardChanged {
		w.t.Fatal("the new home shard does not recognize itself as the home")
	}
	if r.Code != allocator.CodeOK {
		return
	}
	id := r.Reservation.ID
	if first, ok := w.idByRequest[string(cmd)]; ok && first != id {
		w.t.Fatalf("one key got the reservations %v and %v, want only one", first, id)
	} else if !ok {
		w.idByRequest[string(cmd)] = id
		w.reservations = append(w.reservations, id)
	}
}

// check verifies the invariants, and that the buyer is within the limit across both shards.
func (w *splitCluster) check(t *rapid.T) {
	has := map[allocator.SKU]allocator.Quantity{}
	for _, s := range w.shards {
		w.must(s.CheckInvariants())
	}
	for _, id := range w.reservations {
		r, ok := w.shards[id.Shard].ReservationFromRecord(id)
		if ok && r.BuyerID == "b" && (r.Status == allocator.StatusReserved || r.Status == allocator.StatusConfirmed) {
			for _, l := range r.Lines {
				has[l.SKU] += l.Quantity
			}
		}
	}
	for sku, units := range has {
		if units > splitLimit {
			t.Fatalf("the buyer has %d units of %s, want at most %d", units, sku, splitLimit)
		}
	}
}

// TestSplitChangesLevels checks that a split changes the level fingerprint of every SKU, even a sold-out one. The
// wait queues therefore learn of the split.
func TestSplitChangesLevels(t *testing.T) {
	s := ledgertest.New(t, ledger.Config{Shards: 2, InUse: 1})
	if _, err := s.Apply((&allocator.PutSKU{SKU: "a", HasOnHand: true}).AppendTo(nil), nil); err != nil {
		t.Fatal(err)
	}
	known, unknown := s.LevelFingerprint("a"), s.LevelFingerprint("b")
	s.SetActiveShardCount(2)
	if s.LevelFingerprint("a") == known || s.LevelFingerprint("b") == unknown {
		t.Errorf("the level now covers %d shards but has the same fingerprint, want a different one", s.BriefBucketReport("a").ActiveShards)
	}
}

// TestSplitWaitlistCapacity checks that a shard activated by a split gets only its share of a waitlist. Shard 0
// keeps the full capacity, because its entries can last for weeks.
func TestSplitWaitlistCapacity(t *testing.T) {
	for shard, places := range []int{ledger.MaxWaitlistEntries, ledger.MaxWaitlistEntries / 2} {
		s := newFixtureWithConfig(t, ledger.Config{Shard: allocator.ShardID(shard), Shards: 6, InUse: 1})
		if shard == 0 {
			s.mustApply(&allocator.PutSKU{SKU: "a", HasOnHand: true, Policy: unrestrictedPolicy()})
			s.SetActiveShardCount(2)
		} else {
			s.mustApply(&allocator.ActivateShard{ActiveShards: 2})
			s.mustApply(&allocator.TransferIn{FirstSeq: 1, Messages: transferMessages("a", 1)})
		}
		wait := func() allocator.Command {
			w := s.waitCommand("a", 2).(*allocator.JoinWaitlist)
			w.Buyer = allocator.BuyerHash(ledgertest.KeyForShard(allocator.Key{9}, allocator.ShardID(shard), 2))
			return w
		}
		for range places {
			s.mustApply(wait())
		}
		s.expectCode(wait(), allocator.CodeWaitlistFull)
	}
}

// TestSplitCart checks that a cart from before a split cannot add a SKU whose per-buyer limit another shard now
// enforces.
func TestSplitCart(t *testing.T) {
	s := &shardFixture{TB: t}
	s.resetToSplitCluster()
	s.SetActiveShardCount(1)
	limited := unrestrictedPolicy()
	limited.MaxPerBuyer = 3
	a, b := s.createSKU("a", 5, unrestrictedPolicy()), s.createSKU("b", 5, limited)
	cart := s.reserveUnits(a, 1, 9)
	s.SetActiveShardCount(2)
	r := s.expectCode(&allocator.Change{ID: cart, Key: s.nextKey(), Lines: []allocator.Line{{SKU: a, Quantity: 1}, {SKU: b, Quantity: 1}}}, allocator.CodeBuyerCountedElsewhere)
	if r.Available != 0 {
		t.Errorf("the rejection says that the buyer can get %d more units, want 0", r.Available)
	}
}

// A split gives the buyer of an older order another home shard. The rejection must name that cause, and not a limit
// that the buyer has not reached.
func TestExchangeAfterSplit(t *testing.T) {
	s := ledgertest.New(t, ledger.Config{Shards: 2, InUse: 1})
	apply := func(c allocator.Command) (r allocator.Result) {
		out, err := s.Apply(c.AppendTo(nil), nil)
		if err != nil || allocator.DecodeResult(out, &r) != nil {
			t.Fatalf("cannot apply %T: %v", c, err)
		}
		return r
	}
	begin(t, s, 1000)
	apply(&allocator.PutSKU{SKU: "a", HasOnHand: true, OnHand: 9})
	apply(&allocator.PutSKU{SKU: "b", HasOnHand: true, OnHand: 9, Policy: allocator.Policy{MaxPerBuyer: 3}})
	a, b := []allocator.Line{{SKU: "a", Quantity: 1}}, []allocator.Line{{SKU: "b", Quantity: 1}}
	buyer := allocator.BuyerHash(ledgertest.KeyForShard(allocator.Key{1}, 1, 2))
	id := apply(&allocator.Reserve{Key: allocator.Key{1}, Buyer: buyer, Lines: a}).Reservation.ID
	apply(&allocator.Confirm{ID: id})
	s.SetActiveShardCount(2)

	got := apply(&allocator.Exchange{Key: allocator.Key{2}, ID: id, Lines: b, RemovedLines: a})
	if got.Code != allocator.CodeBuyerCountedElsewhere {
		t.Errorf("Exchange returned %v, want %v", got.Code, allocator.CodeBuyerCountedElsewhere)
	}
}
