package ledger_test

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
	"stockade/tests/harness/ledgertest"
)

// changeTotals has the sum of the reported unit changes of each SKU.
type changeTotals map[allocator.SKU]allocator.UnitChange

func (totals changeTotals) add(events []byte) {
	for change := range allocator.UnitChanges(events) {
		sum := totals[allocator.SKU(change.SKU)]
		sum.Reserved += change.Reserved
		sum.Sold += change.Sold
		sum.Released += change.Released
		sum.Returned += change.Returned
		sum.RemovedFromCommitted += change.RemovedFromCommitted
		sum.WaitlistSetAsideDelta += change.WaitlistSetAsideDelta
		sum.OnHandDelta += change.OnHandDelta
		totals[allocator.SKU(change.SKU)] = sum
	}
}

// levelsOf returns the reserved and committed units that result from a sum of changes.
func levelsOf(sum allocator.UnitChange) (reserved, committed allocator.Quantity) {
	return sum.Reserved + sum.WaitlistSetAsideDelta - sum.Sold - sum.Released, sum.Sold - sum.RemovedFromCommitted
}

// TestUnitChangesOfEachOperation starts each case with 5 hats, 5 mugs, and a reservation of 3 hats.
func TestUnitChangesOfEachOperation(t *testing.T) {
	type id = allocator.ReservationID
	hats := func(n allocator.Quantity) []allocator.Line { return []allocator.Line{{SKU: "hat", Quantity: n}} }
	mugs := []allocator.Line{{SKU: "mug", Quantity: 4}}
	confirm := func(s *shardFixture, r id) { s.mustApply(&allocator.Confirm{ID: r}) }
	cancel := func(s *shardFixture, r id) { s.mustApply(&allocator.Cancel{ID: r}) }
	expire := func(s *shardFixture, _ id) { s.begin(s.LogTime() + 5000) }
	ship := func(s *shardFixture, r id) { s.mustApply(&allocator.Ship{Key: s.nextKey(), ID: r}) }
	giveBack := func(from allocator.ReturnSource) func(*shardFixture, id) {
		return func(s *shardFixture, r id) {
			s.mustApply(&allocator.Return{Key: s.nextKey(), ID: r, Lines: hats(2), AllowPurged: true, From: from})
		}
	}
	waitForFour := func(s *shardFixture, _ id) {
		s.reserveUnits("hat", 2, 0)
		s.mustApply(s.waitCommand("hat", 4))
	}
	restock := func(s *shardFixture, _ id) {
		s.mustApply(&allocator.Restock{Key: s.nextKey(), SKU: "hat", Quantity: 2})
	}
	type steps = []func(*shardFixture, id)
	for name, c := range map[string]struct {
		steps steps // The last step is measured.
		want  changeTotals
	}{
		"confirm":             {steps{confirm}, changeTotals{"hat": {Sold: 3}}},
		"confirm again":       {steps{confirm, confirm}, changeTotals{}},
		"cancel":              {steps{cancel}, changeTotals{"hat": {Released: 3}}},
		"expiry":              {steps{expire}, changeTotals{"hat": {Released: 3}}},
		"cancel after expiry": {steps{expire, cancel}, changeTotals{}},
		"late confirm":        {steps{expire, confirm}, changeTotals{"hat": {Reserved: 3, Sold: 3}}},
		"shipment":            {steps{confirm, ship}, changeTotals{"hat": {RemovedFromCommitted: 3, OnHandDelta: -3}}},
		"unshipped return":    {steps{confirm, giveBack(allocator.FromUnshipped)}, changeTotals{"hat": {Returned: 2, RemovedFromCommitted: 2}}},
		"shipped return":      {steps{confirm, ship, giveBack(allocator.FromShipped)}, changeTotals{"hat": {Returned: 2, OnHandDelta: 2}}},
		"set aside":           {steps{waitForFour, restock}, changeTotals{"hat": {WaitlistSetAsideDelta: 2, OnHandDelta: 2}}},
		"waitlist offer":      {steps{waitForFour, restock, restock}, changeTotals{"hat": {Reserved: 4, WaitlistSetAsideDelta: -2, OnHandDelta: 2}}},
		"partial confirm": {
			steps{func(s *shardFixture, r id) { s.mustApply(&allocator.Confirm{ID: r, Lines: hats(1)}) }},
			changeTotals{"hat": {Sold: 1, Released: 2}},
		},
		"cart change": {
			steps{func(s *shardFixture, r id) { s.mustApply(&allocator.Change{Key: s.nextKey(), ID: r, Lines: mugs}) }},
			changeTotals{"hat": {Released: 3}, "mug": {Reserved: 4}},
		},
		"exchange": {
			steps{confirm, func(s *shardFixture, r id) {
				s.mustApply(&allocator.Exchange{Key: s.nextKey(), ID: r, Lines: mugs, RemovedLines: hats(2)})
			}},
			changeTotals{"hat": {Returned: 2, RemovedFromCommitted: 2}, "mug": {Reserved: 4, Sold: 4}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixtureWithConfig(t, ledger.Config{Shards: 1})
			s.mustApply(&allocator.PutSKU{SKU: "hat", HasOnHand: true, OnHand: 5})
			s.mustApply(&allocator.PutSKU{SKU: "mug", HasOnHand: true, OnHand: 5})
			reservation := s.mustApply(&allocator.Reserve{Key: s.nextKey(), TTL: 1000, Lines: hats(3)}).Reservation.ID
			for _, step := range c.steps {
				s.begin(s.LogTime() + 1)
				step(s, reservation)
			}
			got := changeTotals{}
			got.add(s.EncodedEventsOfBatch())
			if !reflect.DeepEqual(got, c.want) {
				t.Errorf("the unit changes are %+v, want %+v", got, c.want)
			}
		})
	}
}

// TestSellOutMarks starts each case with 5 hats and untracked postage. Format 8 must have none of the new fields.
func TestSellOutMarks(t *testing.T) {
	reserve := func(sku allocator.SKU, units allocator.Quantity) allocator.Command {
		return &allocator.Reserve{Key: allocator.Key{1}, TTL: 1000, Lines: []allocator.Line{{SKU: sku, Quantity: units}}}
	}
	for name, c := range map[string]struct {
		command     allocator.Command
		marks       allocator.UnitMarks
		policyDelta allocator.Quantity
	}{
		"some units":      {reserve("hat", 4), allocator.MarkChecked, 0},
		"the last units":  {reserve("hat", 5), allocator.MarkChecked | allocator.MarkEmptied, 0},
		"untracked units": {reserve("postage", 1), allocator.MarkChecked, 0},
		"a removal":       {&allocator.Adjust{Key: allocator.Key{1}, SKU: "hat", Delta: -5, Reason: "unsold"}, 0, 0},
		"safety stock":    {&allocator.PutSKU{SKU: "hat", Policy: allocator.Policy{SafetyStock: 5}}, 0, -5},
		"pre-orders":      {&allocator.PutSKU{SKU: "hat", Policy: allocator.Policy{BackorderLimit: 9}}, 0, 9},
	} {
		for _, v := range []format.Version{format.Version8, format.Version9} {
			s := fixtureOf(t, ledgertest.NewInFormat(t, ledger.Config{Shards: 1}, v))
			s.mustApply(&allocator.PutSKU{SKU: "hat", HasOnHand: true, OnHand: 5})
			s.mustApply(&allocator.PutSKU{SKU: "postage", Policy: allocator.Policy{Untracked: true}})
			s.begin(s.LogTime() + 1)
			s.mustApply(c.command)
			var got, want allocator.UnitChange
			for change := range allocator.UnitChanges(s.EncodedEventsOfBatch()) {
				got.Marks |= change.Marks
				got.PolicyDelta += change.PolicyDelta
			}
			if v == format.Version9 {
				want = allocator.UnitChange{Marks: c.marks, PolicyDelta: c.policyDelta}
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s in format %d: the marks are %b and the policy delta is %d, want %b and %d",
					name, v, got.Marks, got.PolicyDelta, want.Marks, want.PolicyDelta)
			}
		}
	}
}

// TestEmptiedByRemoval starts each case with 5 hats, and applies its commands in one log entry. The time must survive a
// restart, and format 8 must not keep it.
func TestEmptiedByRemoval(t *testing.T) {
	type commands = []allocator.Command
	adjust := func(delta allocator.Quantity) allocator.Command {
		return &allocator.Adjust{Key: allocator.Key{1}, SKU: "hat", Delta: delta, Reason: "lost"}
	}
	setPolicy := func(p allocator.Policy) allocator.Command { return &allocator.PutSKU{SKU: "hat", Policy: p} }
	lines := func(units allocator.Quantity) []allocator.Line {
		return []allocator.Line{{SKU: "hat", Quantity: units}}
	}
	sellOut := &allocator.Reserve{Key: allocator.Key{2}, TTL: 1000, Lines: lines(5)}
	wait := &allocator.JoinWaitlist{Key: allocator.Key{3}, TTL: 1000, Lines: lines(1), Buyer: allocator.BuyerHash{9}, BuyerID: "ann"}
	restock := &allocator.Restock{Key: allocator.Key{4}, SKU: "hat", Quantity: 3}
	count := &allocator.InventoryCount{Key: allocator.Key{5}, SKU: "hat", Booked: 5, Reason: "count"}
	move := &allocator.MoveStock{Key: allocator.Key{6}, SKU: "hat", To: "cap", Quantity: 5}
	shortfall := &allocator.Adjust{
		Key: allocator.Key{7}, SKU: "hat", Delta: -7, Reason: "lost", AllowNegative: true, ClusterAvailable: allocator.ClusterAvailable{SKU: "hat"},
	}
	for name, c := range map[string]struct {
		commands commands
		wantTime bool
	}{
		"an adjustment":             {commands{adjust(-5)}, true},
		"a count":                   {commands{count}, true},
		"a move":                    {commands{move}, true},
		"safety stock":              {commands{setPolicy(allocator.Policy{SafetyStock: 5})}, true},
		"a lower backorder limit":   {commands{setPolicy(allocator.Policy{BackorderLimit: 2}), sellOut, setPolicy(allocator.Policy{})}, true},
		"a shortfall":               {commands{shortfall}, true},
		"units are left":            {commands{adjust(-4)}, false},
		"a policy after a sellout":  {commands{sellOut, setPolicy(allocator.Policy{MaxPerBuyer: 1})}, false},
		"a waitlist gets a restock": {commands{shortfall, wait, restock}, false},
	} {
		for _, v := range []format.Version{format.Version8, format.Version9} {
			s := fixtureOf(t, ledgertest.NewInFormat(t, ledger.Config{Shards: 1}, v))
			s.mustApply(&allocator.PutSKU{SKU: "hat", HasOnHand: true, OnHand: 5})
			s.mustApply(&allocator.PutSKU{SKU: "cap", HasOnHand: true})
			s.begin(s.LogTime() + 1)
			for _, command := range c.commands {
				s.mustApply(command)
			}
			var want allocator.Millis
			if c.wantTime && v == format.Version9 {
				want = s.LogTime()
			}
			s.restart()
			if got := s.BriefBucketReport("hat").EmptiedByRemovalAt; got != want {
				t.Errorf("%s in format %d: the time of the removal is %d, want %d", name, v, got, want)
			}
		}
	}
}

// scarceStockFixture draws random commands for a few SKUs that often sell out.
type scarceStockFixture struct {
	*shardFixture
	random *rand.Rand
	ids    []allocator.ReservationID
}

var scarceSKUs = []allocator.SKU{"backordered", "hat", "mug"}

func (s *scarceStockFixture) command() allocator.Command {
	sku := scarceSKUs[s.random.IntN(len(scarceSKUs))]
	other := scarceSKUs[(slices.Index(scarceSKUs, sku)+1)%len(scarceSKUs)]
	units := allocator.Quantity(1 + s.random.IntN(4))
	lines := []allocator.Line{{SKU: sku, Quantity: units}}
	cart := []allocator.Line{{SKU: min(sku, other), Quantity: 2}, {SKU: max(sku, other), Quantity: units}}
	one := []allocator.Line{{SKU: sku, Quantity: 1}}
	id := allocator.ReservationID{Seq: 1}
	if len(s.ids) > 0 {
		age := s.random.IntN(1 + s.random.IntN(len(s.ids))>>s.random.IntN(8)) // Mostly recent reservations.
		id = s.ids[len(s.ids)-1-age]
	}
	key := s.nextKey()
	commands := []allocator.Command{
		&allocator.Reserve{Key: key, TTL: 3000, Lines: lines},
		&allocator.Reserve{Key: key, TTL: 3000, Lines: cart},
		&allocator.JoinWaitlist{Key: key, TTL: 3000, Buyer: allocator.BuyerHash{1}, BuyerID: "ann", Lines: lines},
		&allocator.Confirm{ID: id},
		&allocator.Confirm{ID: id, Lines: one},
		&allocator.Cancel{ID: id},
		&allocator.Change{Key: key, ID: id, Lines: cart},
		&allocator.Exchange{Key: key, ID: id, Lines: []allocator.Line{{SKU: other, Quantity: units}}, RemovedLines: one},
		&allocator.Return{Key: key, ID: id, AllowPurged: true, WriteOff: units == 1},
		&allocator.Ship{Key: key, ID: id},
		&allocator.ShipSoldBefore{SKU: sku, Before: s.LogTime() - 5000},
		&allocator.Restock{Key: key, SKU: sku, Quantity: units, At: s.LogTime() - 2000},
		&allocator.Adjust{Key: key, SKU: sku, Delta: -1, Reason: "damaged"},
		&allocator.InventoryCount{Key: key, SKU: sku, Counted: s.FullBucketReport(sku).Committed + units, At: s.LogTime()},
		&allocator.MoveStock{Key: key, SKU: sku, To: other, Policy: s.FullBucketReport(other).Policy, Quantity: 1},
	}
	return commands[s.random.IntN(len(commands))]
}

// TestUnitChangesExplainTheStock compares the sums of the reported changes with the ledger after every log entry.
func TestUnitChangesExplainTheStock(t *testing.T) {
	accepted := make(map[allocator.Kind]bool)
	for seed := range uint64(8) {
		v := format.Newest
		if seed%2 == 1 {
			v = format.Version5
		}
		state := ledgertest.NewInFormat(t, ledger.Config{Shards: 1, Retention: 4000}, v)
		s := &scarceStockFixture{shardFixture: fixtureOf(t, state), random: rand.New(rand.NewPCG(seed, 0))}
		s.mustApply(&allocator.SetReturnWindow{Window: 1_000_000})
		s.mustApply(&allocator.PutSKU{SKU: "backordered", HasOnHand: true, Policy: allocator.Policy{BackorderLimit: 6}})
		s.mustApply(&allocator.PutSKU{SKU: "hat", HasOnHand: true})
		s.mustApply(&allocator.PutSKU{SKU: "mug", HasOnHand: true})
		totals := changeTotals{}
		for range 400 {
			s.begin(s.LogTime() + allocator.Millis(s.random.IntN(1000)))
			for range s.random.IntN(6) {
				command := s.command()
				result := s.apply(command)
				accepted[command.Kind()] = accepted[command.Kind()] || result.Code == allocator.CodeOK
				if id := result.Reservation.ID; id.Seq != 0 && !slices.Contains(s.ids, id) {
					s.ids = append(s.ids, id)
				}
			}
			totals.add(s.EncodedEventsOfBatch())
			for _, sku := range scarceSKUs {
				b := s.FullBucketReport(sku)
				reserved, committed := levelsOf(totals[sku])
				got := [...]allocator.Quantity{reserved, committed, totals[sku].OnHandDelta}
				want := [...]allocator.Quantity{b.Reserved, b.Committed, b.NetInflow() - b.ShippedElsewhere - b.NotInWarehouse}
				if got != want {
					t.Fatalf("seed %d, %s: reserved, committed and on hand add up to %v, want %v", seed, sku, got, want)
				}
			}
		}
	}
	if slices.Contains(slices.Collect(maps.Values(accepted)), false) {
		t.Errorf("some kinds of commands were never accepted: %v", accepted)
	}
}

// TestUnitChangesOfOneShardAmongSeveral covers transfers, offers from other shards and the rules of all formats.
func TestUnitChangesOfOneShardAmongSeveral(t *testing.T) {
	s, totals := newReplayState(t), changeTotals{}
	for _, entry := range generateLog(t, 182, replayLength()) {
		begin(t, s, entry.timestamp)
		for _, command := range entry.cmds {
			if _, err := s.Apply(command, nil); err != nil {
				t.Fatal(err)
			}
		}
		totals.add(s.EncodedEventsOfBatch())
		var got [2]allocator.Quantity
		for _, sum := range totals {
			reserved, committed := levelsOf(sum)
			got[0] += reserved
			got[1] += committed
		}
		stats := s.Stats()
		if want := [...]allocator.Quantity{stats.Reserved, stats.Committed}; got != want {
			t.Fatalf("at %d, reserved and committed add up to %v, want %v", s.LogTime(), got, want)
		}
	}
}
