package ledger

import (
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
)

// chain is three shards that transfer units of SKU "a", with all reports that
// they ever made.
type chain struct {
	shards  [3]*testShard
	reports [3][]allocator.BucketReport
}

func newChain(t *testing.T) *chain {
	var ch chain
	for i := range ch.shards {
		s, err := New(Config{Shard: allocator.ShardID(i), Shards: 3})
		if err != nil {
			t.Fatal(err)
		}
		ch.shards[i] = &testShard{State: s, t: t}
	}
	return &ch
}

// do applies a command to one shard and stores a report of each shard.
func (ch *chain) do(shard int, c allocator.Command) allocator.Result {
	r := ch.shards[shard].ok(c)
	for i, s := range ch.shards {
		report := s.Bucket("a")
		if n := len(ch.reports[i]); n == 0 || ch.reports[i][n-1].Applied != report.Applied {
			ch.reports[i] = append(ch.reports[i], report)
		}
	}
	return r
}

func (ch *chain) send(from, to int, units allocator.Quantity) {
	ch.do(from, &allocator.TransferOut{SKU: "a", To: allocator.ShardID(to), Quantity: units})
}

func (ch *chain) arrive(from, to int) {
	messages, first := ch.shards[from].Outbox(allocator.ShardID(to), 0, allocator.MaxMessages)
	ch.do(to, &allocator.TransferIn{From: allocator.ShardID(from), First: first, Messages: messages})
}

func (ch *chain) acknowledge(from, to int) {
	ch.do(from, &allocator.TransferAck{To: allocator.ShardID(to), Through: ch.shards[to].Vector().Received[from]})
}

// passUnits transfers units in a circle and sells some.
func (ch *chain) passUnits() {
	anchor := int(allocator.Anchor("a", 3))
	b, c := (anchor+1)%3, (anchor+2)%3
	ch.do(anchor, &allocator.PutSKU{SKU: "a", HasOnHand: true, OnHand: 100})
	ch.send(anchor, b, 40)
	ch.send(anchor, b, 7)
	ch.arrive(anchor, b)
	ch.send(b, c, 30)
	ch.arrive(b, c)
	ch.acknowledge(anchor, b)
	ch.send(c, anchor, 30)
	ch.acknowledge(b, c)
	ch.arrive(c, anchor)
	ch.do(b, &allocator.Reserve{Key: allocator.Key{1}, Lines: []allocator.Line{{SKU: "a", Quantity: 5}}})
	ch.send(anchor, c, 1)
	ch.acknowledge(c, anchor)
	ch.arrive(anchor, c)
}

// TestCutsOfAllMoments puts every report of one shard together with every one
// of the others. No cut misses a unit; an exact one balances, and can be backed up.
func TestCutsOfAllMoments(t *testing.T) {
	ch := newChain(t)
	ch.passUnits()
	consistent, exact := 0, 0
	for _, r0 := range ch.reports[0] {
		for _, r1 := range ch.reports[1] {
			for _, r2 := range ch.reports[2] {
				c := allocator.Cut{r0, r1, r2}
				deposited := r0.Deposited + r1.Deposited + r2.Deposited
				if c.OnHand() < deposited {
					t.Fatalf("a cut has %d of %d units: %+v", c.OnHand(), deposited, c)
				}
				if c.Consistent() {
					consistent++
				}
				b := c.Balance()
				if b.Exact != c.Exact() || b.Balanced != c.Exact() || b.Balanced != (len(b.Problems) == 0) {
					t.Fatalf("exact %v: %+v", c.Exact(), b)
				}
				if c.Exact() {
					exact++
				}
				if behind := allocator.Behind([]allocator.Vector{r0.Vector, r1.Vector, r2.Vector}); c.Exact() != (len(behind) == 0) {
					t.Fatalf("exact %v, and these are too old: %v", c.Exact(), behind)
				}
			}
		}
	}
	if all := len(ch.reports[0]) * len(ch.reports[1]) * len(ch.reports[2]); exact < 5 || exact >= consistent || consistent >= all {
		t.Errorf("of %d cuts %d are consistent, %d exact: the history shows nothing", all, consistent, exact)
	}
}

// TestNewestCut loses the end of what each shard had, and compares the states that are chosen with those
// of all cuts: each is the newest that is part of an exact one.
func TestNewestCut(t *testing.T) {
	ch := newChain(t)
	ch.passUnits()
	vectors := func(shard, n int) (all []allocator.Vector) {
		for _, r := range ch.reports[shard][:n] {
			all = append(all, r.Vector)
		}
		return all
	}
	older := 0
	for a := range len(ch.reports[0]) {
		for b := range len(ch.reports[1]) {
			for c := range len(ch.reports[2]) {
				had := [][]allocator.Vector{vectors(0, a+1), vectors(1, b+1), vectors(2, c+1)}
				want := make([]int, 3)
				for i := range had[0] {
					for j := range had[1] {
						for k := range had[2] {
							if len(allocator.Behind([]allocator.Vector{had[0][i], had[1][j], had[2][k]})) == 0 {
								want = []int{max(want[0], i), max(want[1], j), max(want[2], k)}
							}
						}
					}
				}
				got, ok := allocator.Newest(had)
				if !ok || !slices.Equal(got, want) {
					t.Fatalf("of %d, %d and %d states %v are chosen, want %v", a+1, b+1, c+1, got, want)
				}
				if !slices.Equal(got, []int{a, b, c}) {
					older++
				}
			}
		}
	}
	if older == 0 {
		t.Error("no state had to be left out")
	}
	if _, ok := allocator.Newest([][]allocator.Vector{vectors(0, 1), vectors(1, len(ch.reports[1]))[len(ch.reports[1])-1:], vectors(2, 1)}); ok {
		t.Error("states that don't fit together are chosen")
	}
}

func (ch *chain) now() allocator.Cut {
	var c allocator.Cut
	for _, s := range ch.shards {
		c = append(c, s.Bucket("a"))
	}
	return c
}

func TestCutSums(t *testing.T) {
	ch := newChain(t)
	anchor := int(allocator.Anchor("a", 3))
	to := (anchor + 1) % 3
	if c := ch.now(); c.Known() || !c.Complete(3) || c.Units() != 0 || !c.Balance().Balanced {
		t.Errorf("an unknown SKU: %+v", c.Balance())
	}
	ch.do(anchor, &allocator.PutSKU{SKU: "a", HasOnHand: true, OnHand: 100, Policy: allocator.Policy{SafetyStock: 10}})
	ch.send(anchor, to, 40)
	expect := func(available, moving allocator.Quantity) {
		t.Helper()
		c := ch.now()
		if !c.Known() || c.Available() != available || c.InTransit() != moving || c.Units() != available+moving || c.OnHand() != 100 {
			t.Errorf("available %d, in transit %d, on hand %d; want %d, %d", c.Available(), c.InTransit(), c.OnHand(), available, moving)
		}
	}
	expect(50, 40)
	ch.arrive(anchor, to) // not acknowledged: still in the outbox, but counted at the receiver
	expect(90, 0)
	ch.acknowledge(anchor, to)
	expect(90, 0)
	want := allocator.PairBalance{From: allocator.ShardID(anchor), To: allocator.ShardID(to), Sent: 40, Received: 40}
	if pairs := ch.now().Balance().Pairs; !slices.Equal(pairs, []allocator.PairBalance{want}) {
		t.Errorf("pairs %+v", pairs)
	}
}

func TestCutThatIsNotComplete(t *testing.T) {
	ch := newChain(t)
	ch.passUnits()
	c := ch.now()
	for name, bad := range map[string]allocator.Cut{
		"nothing": {}, "one missing": c[:2], "out of order": {c[1], c[0], c[2]}, "one twice": {c[0], c[0], c[2]},
	} {
		b := bad.Balance()
		if bad.Complete(3) || bad.Consistent() || bad.Exact() || b.Balanced || len(b.Problems) == 0 {
			t.Errorf("%s: %+v", name, b)
		}
		bad.Units() // must not panic
	}
}

func flowTo(r *allocator.BucketReport, peer int) *allocator.Flow {
	at := slices.IndexFunc(r.Flows, func(f allocator.Flow) bool { return f.Peer == allocator.ShardID(peer) })
	return &r.Flows[at]
}

// TestBalanceSaysWhatIsOff changes one number at a time.
func TestBalanceSaysWhatIsOff(t *testing.T) {
	ch := newChain(t)
	ch.passUnits()
	ch.send(int(allocator.Anchor("a", 3)), (int(allocator.Anchor("a", 3))+1)%3, 3)
	anchor := int(allocator.Anchor("a", 3))
	for want, damage := range map[string]func(r *allocator.BucketReport){
		"inflow is":                  func(r *allocator.BucketReport) { r.Available++ },
		"has a negative quantity":    func(r *allocator.BucketReport) { r.Reserved--; r.Committed++ },
		"stock mismatch":             func(r *allocator.BucketReport) { r.Committed++ },
		"99 acknowledged":            func(r *allocator.BucketReport) { flowTo(r, (anchor+1)%3).Acked = 99 },
		"it shows 1 units sent":      func(r *allocator.BucketReport) { flowTo(r, (anchor+1)%3).Sent = 1 },
		"the outbox contains 4":      func(r *allocator.BucketReport) { r.Outbox[0].Quantity++ },
		"which does not exist":       func(r *allocator.BucketReport) { r.Flows[0].Peer = 7 },
		"one report from each shard": func(r *allocator.BucketReport) { r.Shard = 7 },
	} {
		c := ch.now()
		damage(&c[anchor])
		if b := c.Balance(); b.Balanced || !strings.Contains(strings.Join(b.Problems, "\n"), want) {
			t.Errorf("no %q in %q", want, b.Problems)
		}
	}
}
