package ledger_test

// Unusual arguments of read methods and the configuration must get an empty
// answer or an error, not a panic.

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

func TestReadsWithOddArguments(t *testing.T) {
	s := newShop(t)
	a := s.stock("a", 9, openPolicy())
	for range 3 {
		s.ok(&allocator.TransferOut{SKU: a, To: 1, Quantity: 1})
	}
	for _, c := range []struct {
		to    allocator.ShardID
		after uint64
		most  int
		want  int
	}{
		{1, 0, 10, 3}, {1, 1, 10, 2}, {1, 2, 1, 1}, {1, 0, 2, 2}, {1, 3, 10, 0}, {1, 4, 10, 0}, {1, math.MaxUint64, 10, 0},
		{1, 0, math.MaxInt, 3}, {1, 0, 0, 0}, {1, 0, -1, 0}, {0, 0, 10, 0}, {2, 0, 10, 0}, {math.MaxUint16, 0, 10, 0},
	} {
		got, first := s.Outbox(c.to, c.after, c.most)
		if len(got) != c.want || c.want > 0 && first != c.after+1 {
			t.Errorf("Outbox(%d, %d, %d) = %d messages from %d, want %d", c.to, c.after, c.most, len(got), first, c.want)
		}
	}
	for _, id := range []allocator.ReservationID{{}, {Seq: math.MaxUint64}, {Shard: math.MaxUint16, Seq: 1}} {
		if r, ok := s.Reservation(id); ok {
			t.Errorf("%+v is %+v", id, r)
		}
	}
	for _, odd := range []allocator.SKU{"", "nobody", "with space", allocator.SKU(strings.Repeat("x", 1000))} {
		if b := s.Bucket(odd); b.Known || b.Stamp != s.Now() {
			t.Errorf("bucket %q: %+v", odd, b)
		}
	}
}

// TestReadsShareNoMemory: results of reads are independent of the state.
func TestReadsShareNoMemory(t *testing.T) {
	s := newShop(t)
	a := s.stock("a", 9, openPolicy())
	id := s.held(a, 2, 1)
	s.ok(&allocator.TransferOut{SKU: a, To: 1, Quantity: 1})
	r, _ := s.Reservation(id)
	b, v := s.Bucket(a), s.Vector()
	r.Lines[0].Quantity, b.Vector.Sent[1], b.Outbox[0].Quantity, b.Flows[0].Sent, v.Sent[1] = 99, 99, 99, 99, 99
	msgs, _ := s.Outbox(1, 0, 5)
	msgs[0].Quantity = 99
	if err := s.CheckInvariants(); err != nil {
		t.Error(err)
	}
	if again, _ := s.Reservation(id); again.Lines[0].Quantity != 2 || s.Vector().Sent[1] != 1 || s.Bucket(a).Flows[0].Sent != 1 {
		t.Error("a caller's change reached the state")
	}
}

func TestListing(t *testing.T) {
	s := newShop(t)
	units := map[allocator.SKU]allocator.Quantity{}
	var names []allocator.SKU
	var order ledger.Names
	for i := range 300 {
		id := s.stock(fmt.Sprintf("%c%d", "xyz"[i%3], i*7919%1000), allocator.Quantity(i+1), openPolicy())
		units[id] = allocator.Quantity(i + 1)
		if names = append(names, id); i%70 == 0 { // the order is extended as SKUs come
			order = order.Of(s.Freeze())
		}
	}
	slices.Sort(names)
	s.ok(&allocator.Adjust{SKU: names[0], Delta: 5, Key: s.key(), Reason: "found"})
	units[names[0]] += 5
	view := s.Freeze()
	order = order.Of(view)
	list := func(prefix string, after allocator.SKU, limit int) (rows []allocator.SKUSummary) {
		for sku := range view.SKUs(order, prefix, after) {
			if rows = append(rows, sku.Summary()); len(rows) == limit {
				break
			}
		}
		return rows
	}
	for _, limit := range []int{1, 7, 299, 300, 1000} {
		var got []allocator.SKU
		after := allocator.SKU("")
		for {
			rows := list("", after, limit)
			if len(rows) > limit {
				t.Fatalf("%d rows, limit %d", len(rows), limit)
			}
			for _, r := range rows {
				got = append(got, r.SKU)
				if r.OnHand != units[r.SKU] || r.Policy.Version != 1 || r.Created != 10_000 {
					t.Errorf("%+v, want %d units", r, units[r.SKU])
				}
			}
			if len(rows) == 0 {
				break
			}
			after = rows[len(rows)-1].SKU
		}
		if !slices.Equal(got, names) {
			t.Fatalf("limit %d: %d of %d names, or in another order", limit, len(got), len(names))
		}
	}
	for _, r := range list("y", "", 1000) {
		if !strings.HasPrefix(string(r.SKU), "y") {
			t.Errorf("prefix y lists %s", r.SKU)
		}
	}
	if n := len(list("y", "", 1000)); n != 100 {
		t.Errorf("%d names begin with y, want 100", n)
	}
	if n := len(list("nothing", "zzz", 10)) + len(list("x", "y", 10)); n != 0 {
		t.Errorf("%d rows where there are none", n)
	}
}

func TestConfigIsChecked(t *testing.T) {
	for _, c := range []ledger.Config{
		{Shards: 0}, {Shards: -1}, {Shards: allocator.MaxShards + 1}, {Shards: 2, Shard: 2},
		{Shards: 1, Retention: -1}, {Shards: 1, ExpiryPerStamp: -1}, {Shards: 2, InUse: 3}, {Shards: 2, InUse: -1},
	} {
		if c.Validate() == nil {
			t.Errorf("%+v is accepted", c)
		}
		if _, err := ledger.New(c); err == nil {
			t.Errorf("New(%+v) works", c)
		}
	}
	s, err := ledger.New(ledger.Config{Shard: allocator.MaxShards - 1, Shards: allocator.MaxShards})
	if err != nil {
		t.Fatal(err)
	}
	if c := s.Config(); c.Retention != allocator.DefaultRetention || c.ExpiryPerStamp != ledger.DefaultExpiryPerStamp {
		t.Errorf("defaults: %+v", c)
	}
}

// TestAnchors: every shard anchors its share of the SKUs.
func TestAnchors(t *testing.T) {
	for _, shards := range []int{1, 3, 16, 100} {
		count := make([]int, shards)
		const perShard = 64
		for i := range perShard * shards {
			count[allocator.Anchor(allocator.SKU(fmt.Sprint("sku-", i)), shards)]++
		}
		if least, most := slices.Min(count), slices.Max(count); least < perShard/4 || most > perShard*2 {
			t.Errorf("%d shards anchor from %d to %d SKUs, %d on average", shards, least, most, perShard)
		}
	}
}

// TestIdleShards: the only shard in use has every SKU, and tells the others nothing. A snapshot keeps that.
func TestIdleShards(t *testing.T) {
	s, err := ledger.New(ledger.Config{Shards: 6, InUse: 1})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		sku := allocator.SKU(fmt.Sprint("sku-", i))
		for _, c := range []allocator.Command{
			&allocator.PutSKU{SKU: sku, HasOnHand: true, OnHand: 5}, &allocator.SetPaused{SKU: sku, Paused: true},
			&allocator.Count{SKU: sku, Counted: 4, Booked: 5},
		} {
			if _, err := s.Apply(c.AppendTo(nil), nil); err != nil {
				t.Fatal(err)
			}
		}
		if b := s.Bucket(sku); !b.Anchor || !b.Policy.Paused || !(allocator.Cut{b}).Exact() {
			t.Errorf("%s: %+v", sku, b)
		}
	}
	if n := s.Stats().OutboxLen; n != 0 {
		t.Errorf("%d messages to idle shards", n)
	}
	var snapshot bytes.Buffer
	if _, err := s.Freeze().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	if again, err := ledger.Restore(&snapshot); err != nil || again.Config() != s.Config() {
		t.Errorf("restored: %v", err)
	}
}

// TestStrangeShards: transfers with a shard that does not exist, or with the
// shard itself, pass the decoder, which does not know the cluster. They must
// move nothing.
func TestStrangeShards(t *testing.T) {
	s := newShop(t)
	a := s.stock("a", 9, openPolicy())
	for _, peer := range []allocator.ShardID{0, 2, allocator.MaxShards - 1} {
		for _, c := range []allocator.Command{
			&allocator.TransferOut{SKU: a, To: peer, Quantity: 1},
			&allocator.TransferIn{From: peer, First: 1, Messages: unitsOf(a, 1)},
			&allocator.TransferAck{To: peer, Through: 1},
		} {
			if _, err := s.Apply(c.AppendTo(nil), nil); err != nil {
				t.Logf("%T with shard %d: %v", c, peer, err)
			}
			if b := s.Bucket(a); b.Available != 9 || len(b.Flows) > 0 {
				t.Errorf("%T with shard %d: %+v", c, peer, b)
			}
		}
	}
}

// TestPolicyNeverGoesBack: a shard that missed a policy change sends the old
// policy with its units.
func TestPolicyNeverGoesBack(t *testing.T) {
	s := newShop(t)
	foreign := sku("foreign", 1)
	for i, version := range []uint64{2, 5, 3, 5, 1, 6} {
		msg := unitsOf(foreign, 1)
		msg[0].Policy.Version = version
		msg[0].Policy.MaxPerReservation = allocator.Quantity(10*version + uint64(i))
		s.ok(&allocator.TransferIn{From: 1, First: uint64(i + 1), Messages: msg})
		want := []allocator.Quantity{20, 51, 51, 51, 51, 65}[i]
		if b := s.Bucket(foreign); b.Policy.MaxPerReservation != want || b.Available != allocator.Quantity(i+1) {
			t.Errorf("after version %d: %+v", version, b)
		}
	}
}

// TestAcknowledgementsAreClamped: never beyond what was sent, and never back.
func TestAcknowledgementsAreClamped(t *testing.T) {
	s := newShop(t)
	a := s.stock("a", 9, openPolicy())
	send := func() { s.ok(&allocator.TransferOut{SKU: a, To: 1, Quantity: 1}) }
	send()
	send()
	send()
	for _, c := range []struct{ through, want uint64 }{{0, 0}, {2, 2}, {1, 2}, {100, 3}, {1 << 48, 3}, {0, 3}} {
		if r := s.ok(&allocator.TransferAck{To: 1, Through: c.through}); r.Through != c.want || s.Vector().Acked[1] != c.want {
			t.Errorf("acknowledged %d: through %d, want %d", c.through, r.Through, c.want)
		}
	}
	send()
	if got, first := s.Outbox(1, 3, 10); len(got) != 1 || first != 4 || s.Stats().InTransit != 1 {
		t.Errorf("the next message: %+v from %d", got, first)
	}
}

// TestLongOutbox compares an outbox of many messages with a slice, while it is
// read from any position, acknowledged in parts and restored.
func TestLongOutbox(t *testing.T) {
	s := newShop(t)
	a := s.stock("a", 1_000_000, openPolicy())
	rnd := rand.New(rand.NewPCG(4, 2))
	var sent []allocator.Quantity // message n stands at n-1
	acked := uint64(0)
	for range 120 {
		for range rnd.IntN(40) {
			sent = append(sent, allocator.Quantity(1+rnd.IntN(200)))
			s.ok(&allocator.TransferOut{SKU: a, To: 1, Quantity: sent[len(sent)-1]})
		}
		acked = min(acked+uint64(rnd.IntN(34)), uint64(len(sent)))
		s.ok(&allocator.TransferAck{To: 1, Through: acked})
		after, most := acked+rnd.Uint64N(uint64(len(sent))-acked+1), 1+rnd.IntN(600)
		want := sent[after:min(len(sent), int(after)+most)]
		got, first := s.Outbox(1, after, most)
		if len(got) != len(want) || len(want) > 0 && first != after+1 {
			t.Fatalf("%d messages from %d, want %d from %d", len(got), first, len(want), after+1)
		}
		for i, m := range got {
			if m.Quantity != want[i] || m.SKU != a {
				t.Fatalf("message %d: %+v, want %d units", first+uint64(i), m, want[i])
			}
		}
		if rnd.IntN(10) == 0 {
			s.restart()
		}
	}
	if err := s.CheckInvariants(); err != nil {
		t.Error(err)
	}
}

// restart replaces the state by a restored snapshot.
func (s *shop) restart() {
	s.Helper()
	back, err := ledger.Restore(bytes.NewReader(image(s, s.Freeze())))
	if err != nil {
		s.Fatalf("Restore: %v", err)
	}
	s.State = back
}

// TestIDsAfterARestore: nobody gets the id of a reservation that the backup lacks, however often the same
// backup is restored. Else its owner could cancel a stranger's.
func TestIDsAfterARestore(t *testing.T) {
	s := newShop(t)
	a := s.stock("a", 1_000, openPolicy())
	kept := s.held(a, 1, 0)
	backup := image(t, s.Freeze())
	var lost []allocator.ReservationID
	for life := range allocator.Millis(3) {
		lost = append(lost, s.held(a, 1, 0))
		back, err := ledger.Restore(bytes.NewReader(backup))
		if err != nil {
			t.Fatal(err)
		}
		back.Restored(1_798_000_000_000 + life*60_000) // in the year 2026
		s.State = back
		s.held(a, 1, 0)
		s.restart()
		for _, id := range lost {
			s.refused(&allocator.Cancel{ID: id}, allocator.CodeReservationNotFound)
		}
	}
	s.ok(&allocator.Cancel{ID: kept})
	s.begin(s.Now() + 10_000)
	if left := s.Stats().Records; left != 1 { // in the page that is being filled
		t.Errorf("%d records are left when all have ended", left)
	}
}

// TestAdministrationIsTheAnchors: a shard that only has units of a SKU must
// refuse to change it.
func TestAdministrationIsTheAnchors(t *testing.T) {
	s := newShop(t)
	foreign := sku("foreign", 1)
	s.ok(&allocator.TransferIn{From: 1, First: 1, Messages: unitsOf(foreign, 7)})
	for _, c := range []allocator.Command{
		&allocator.PutSKU{SKU: foreign, Policy: openPolicy()},
		&allocator.PutSKU{SKU: sku("new", 1), HasOnHand: true, OnHand: 5, Policy: openPolicy()},
		&allocator.SetPaused{SKU: foreign, Paused: true},
		&allocator.Restock{Key: s.key(), SKU: foreign, Quantity: 1},
		&allocator.Adjust{Key: s.key(), SKU: foreign, Delta: -1, Reason: "x"},
	} {
		s.refused(c, allocator.CodeSKUNotFound)
		if b := s.Bucket(foreign); b.Available != 7 || b.Policy.Version != 1 || b.Policy.Paused || s.Bucket(sku("new", 1)).Known {
			t.Errorf("%T changed %+v", c, b)
		}
	}
}

// TestDefaultsOfAPolicy: zero means the default hold and the longest one.
func TestDefaultsOfAPolicy(t *testing.T) {
	s := newShop(t)
	a := s.stock("a", 9, allocator.Policy{})
	r := s.ok(&allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: a, Quantity: 1}}})
	if got := r.Reservation.Expires - s.Now(); got != allocator.DefaultTTL {
		t.Errorf("without any setting a hold lasts %d ms", got)
	}
	r = s.ok(&allocator.Reserve{Key: s.key(), TTL: allocator.MaxTTL, Lines: []allocator.Line{{SKU: a, Quantity: 1}}})
	if got := r.Reservation.Expires - s.Now(); got != allocator.MaxTTL {
		t.Errorf("the longest hold lasts %d ms", got)
	}
}

// TestQuietPage: a page may take months to fill when little is sold.
func TestQuietPage(t *testing.T) {
	const month = 30 * 24 * 3600 * 1000
	s := newShop(t)
	a := s.stock("a", 9, openPolicy())
	for range 6 {
		c := &allocator.Reserve{Key: s.key(), TTL: 5000, Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
		first := s.ok(c)
		if r := first.Reservation; r.Created != s.Now() || r.Expires != s.Now()+5000 {
			t.Errorf("made at %d: %+v", s.Now(), r)
		}
		if again := s.ok(c); again.Reservation.Created != s.Now() || again.Reservation.Expires != s.Now()+5000 {
			t.Errorf("replayed at %d: %+v", s.Now(), again.Reservation)
		}
		if got, _ := s.Reservation(first.Reservation.ID); got.Created != s.Now() {
			t.Errorf("read at %d: %+v", s.Now(), got)
		}
		s.begin(s.Now() + month)
	}
}

// TestEmptyStateSnapshot: the smallest one, and one of the widest cluster.
func TestEmptyStateSnapshot(t *testing.T) {
	for _, shards := range []int{1, allocator.MaxShards} {
		s, err := ledger.New(ledger.Config{Shards: shards})
		if err != nil {
			t.Fatal(err)
		}
		if !checkRestore(t, image(t, s.Freeze())) {
			t.Errorf("%d shards: refused", shards)
		}
	}
}

// TestWatchedFollowsThePolicies covers new SKUs, changed ones and those that
// arrive by a transfer, also after a restart.
func TestWatchedFollowsThePolicies(t *testing.T) {
	s := newShop(t)
	watch := openPolicy()
	watch.Watch = true
	a, b := s.stock("a", 9, watch), s.stock("b", 9, openPolicy())
	s.held(a, 2, 1)
	s.ok(&allocator.TransferOut{SKU: a, To: 1, Quantity: 3})
	foreign := sku("f", 1)
	from1 := unitsOf(foreign, 5)
	from1[0].Policy = watch
	from1[0].Policy.Version = 1
	s.ok(&allocator.TransferIn{From: 1, First: 1, Messages: from1})
	want := []allocator.Watched{{SKU: a, Available: 4, Reserved: 2, Transit: 3}, {SKU: foreign, Available: 5}}
	check := func(want []allocator.Watched) {
		t.Helper()
		if got := s.Watched(10); !slices.Equal(got, want) {
			t.Errorf("watched: %+v, want %+v", got, want)
		}
	}
	check(want)
	s.restart()
	check(want)
	if got := s.Watched(1); !slices.Equal(got, want[:1]) {
		t.Errorf("the first: %+v", got)
	}
	s.ok(&allocator.PutSKU{SKU: a, Policy: openPolicy()})
	s.ok(&allocator.PutSKU{SKU: b, Policy: watch})
	check([]allocator.Watched{{SKU: b, Available: 9}, want[1]})
}

// anchoredBy lists the SKUs of a shard.
func anchoredBy(s *ledger.State) (all []allocator.SKUSummary) {
	view := s.Freeze()
	for sku := range view.SKUs(ledger.Names{}.Of(view), "", "") {
		all = append(all, sku.Summary())
	}
	return all
}
