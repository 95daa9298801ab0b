package ledger

import (
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
)

// transferCluster consists of three shards that transfer units of the SKU "a". It keeps every report that the
// shards have produced.
type transferCluster struct {
	shards  [3]*testShard
	reports [3][]allocator.BucketReport
}

func newTransferCluster(t *testing.T) *transferCluster {
	var ch transferCluster
	for i := range ch.shards {
		s := newTestState(t, Config{Shard: allocator.ShardID(i), Shards: 3})
		ch.shards[i] = &testShard{State: s, t: t}
	}
	return &ch
}

// mustApply applies a command to one shard, and stores a report of each shard that has changed.
func (ch *transferCluster) mustApply(shard int, c allocator.Command) allocator.Result {
	r := ch.shards[shard].mustApply(c)
	for i, s := range ch.shards {
		report := s.FullBucketReport("a")
		if n := len(ch.reports[i]); n == 0 || ch.reports[i][n-1].AppliedCommands != report.AppliedCommands {
			ch.reports[i] = append(ch.reports[i], report)
		}
	}
	return r
}

func (ch *transferCluster) transferOut(from, to int, units allocator.Quantity) {
	ch.mustApply(from, &allocator.TransferOut{SKU: "a", To: allocator.ShardID(to), Quantity: units})
}

func (ch *transferCluster) transferIn(from, to int) {
	messages, first := ch.shards[from].OutboxMessages(allocator.ShardID(to), 0, allocator.MaxMessagesPerTransfer)
	ch.mustApply(to, &allocator.TransferIn{From: allocator.ShardID(from), FirstSeq: first, Messages: messages})
}

func (ch *transferCluster) acknowledge(from, to int) {
	ch.mustApply(from, &allocator.TransferAck{To: allocator.ShardID(to), ThroughSeq: ch.shards[to].TransferVector().LastReceivedSeq[from]})
}

// transferInCircle transfers units from shard to shard in a circle, and reserves some of them.
func (ch *transferCluster) transferInCircle() {
	anchor := int(allocator.AnchorShard("a", 3))
	b, c := (anchor+1)%3, (anchor+2)%3
	ch.mustApply(anchor, &allocator.PutSKU{SKU: "a", HasOnHand: true, OnHand: 100})
	ch.transferOut(anchor, b, 40)
	ch.transferOut(anchor, b, 7)
	ch.transferIn(anchor, b)
	ch.transferOut(b, c, 30)
	ch.transferIn(b, c)
	ch.acknowledge(anchor, b)
	ch.transferOut(c, anchor, 30)
	ch.acknowledge(b, c)
	ch.transferIn(c, anchor)
	ch.mustApply(b, &allocator.Reserve{Key: allocator.Key{1}, Lines: []allocator.Line{{SKU: "a", Quantity: 5}}})
	ch.transferOut(anchor, c, 1)
	ch.acknowledge(c, anchor)
	ch.transferIn(anchor, c)
}

// TestCutsOfAllMoments combines every report of each shard with every report of the others. No cut may miss a unit.
// An exact cut must balance, and must be usable for a backup.
func TestCutsOfAllMoments(t *testing.T) {
	ch := newTransferCluster(t)
	ch.transferInCircle()
	consistent, exact := 0, 0
	for _, r0 := range ch.reports[0] {
		for _, r1 := range ch.reports[1] {
			for _, r2 := range ch.reports[2] {
				c := allocator.Cut{r0, r1, r2}
				deposited := r0.InitialAndRestocked + r1.InitialAndRestocked + r2.InitialAndRestocked
				if c.OnHand() < deposited {
					t.Fatalf("a cut has %d units, want at least %d: %+v", c.OnHand(), deposited, c)
				}
				if c.MissesNoUnits() {
					consistent++
				}
				b := c.Reconcile()
				if b.IsCutExact != c.IsExact() || b.Balanced != c.IsExact() || b.Balanced != (len(b.Problems) == 0) {
					t.Fatalf("Exact returned %v, but the balance is %+v; want them to agree", c.IsExact(), b)
				}
				if c.IsExact() {
					exact++
				}
				if behind := allocator.StaleShards([]allocator.TransferVector{r0.TransferVector, r1.TransferVector, r2.TransferVector}); c.IsExact() != (len(behind) == 0) {
					t.Fatalf("Exact returned %v, but the shards %v are behind; want them to agree", c.IsExact(), behind)
				}
			}
		}
	}
	if all := len(ch.reports[0]) * len(ch.reports[1]) * len(ch.reports[2]); exact < 5 || exact >= consistent || consistent >= all {
		t.Errorf("of %d cuts, %d are consistent and %d exact; want at least 5 exact ones and some of every kind",
			all, consistent, exact)
	}
}

// TestNewestCut truncates the sequence of states of each shard. For each shard, allocator.NewestConsistentStates must
// choose the newest state that is part of any exact cut.
func TestNewestCut(t *testing.T) {
	ch := newTransferCluster(t)
	ch.transferInCircle()
	vectors := func(shard, n int) (all []allocator.TransferVector) {
		for _, r := range ch.reports[shard][:n] {
			all = append(all, r.TransferVector)
		}
		return all
	}
	older := 0
	for a := range len(ch.reports[0]) {
		for b := range len(ch.reports[1]) {
			for c := range len(ch.reports[2]) {
				had := [][]allocator.TransferVector{vectors(0, a+1), vectors(1, b+1), vectors(2, c+1)}
				want := make([]int, 3)
				for i := range had[0] {
					for j := range had[1] {
						for k := range had[2] {
							if len(allocator.StaleShards([]allocator.TransferVector{had[0][i], had[1][j], had[2][k]})) == 0 {
								want = []int{max(want[0], i), max(want[1], j), max(want[2], k)}
							}
						}
					}
				}
				got, ok := allocator.NewestConsistentStates(had)
				if !ok || !slices.Equal(got, want) {
					t.Fatalf("with %d, %d and %d states, Newest chose %v, want %v", a+1, b+1, c+1, got, want)
				}
				if !slices.Equal(got, []int{a, b, c}) {
					older++
				}
			}
		}
	}
	if older == 0 {
		t.Error("Newest always chose the last states, want some cases in which it must go back")
	}
	if _, ok := allocator.NewestConsistentStates([][]allocator.TransferVector{vectors(0, 1), vectors(1, len(ch.reports[1]))[len(ch.reports[1])-1:], vectors(2, 1)}); ok {
		t.Error("Newest chose states that form no exact cut, want it to fail")
	}
}

func (ch *transferCluster) currentCut() allocator.Cut {
	var c allocator.Cut
	for _, s := range ch.shards {
		c = append(c, s.FullBucketReport("a"))
	}
	return c
}

func TestCutSums(t *testing.T) {
	ch := newTransferCluster(t)
	anchor := int(allocator.AnchorShard("a", 3))
	to := (anchor + 1) % 3
	if c := ch.currentCut(); c.HasBucket() || !c.IsComplete(3) || c.AvailableOrInTransit() != 0 || !c.Reconcile().Balanced {
		t.Errorf("the cut of an unknown SKU has the balance %+v, want an empty, complete and balanced cut", c.Reconcile())
	}
	ch.mustApply(anchor, &allocator.PutSKU{SKU: "a", HasOnHand: true, OnHand: 100, Policy: allocator.Policy{SafetyStock: 10}})
	ch.transferOut(anchor, to, 40)
	expect := func(available, moving allocator.Quantity) {
		t.Helper()
		c := ch.currentCut()
		if !c.HasBucket() || c.Available() != available || c.InTransit() != moving || c.AvailableOrInTransit() != available+moving || c.OnHand() != 100 {
			t.Errorf("available %d, in transit %d, on hand %d; want %d, %d", c.Available(), c.InTransit(), c.OnHand(), available, moving)
		}
	}
	expect(50, 40)
	ch.transferIn(anchor, to) // The units are still in the outbox, but count at the receiver.
	expect(90, 0)
	ch.acknowledge(anchor, to)
	expect(90, 0)
	want := allocator.TransferBalance{From: allocator.ShardID(anchor), To: allocator.ShardID(to), Sent: 40, Received: 40}
	if pairs := ch.currentCut().Reconcile().TransferBalances; !slices.Equal(pairs, []allocator.TransferBalance{want}) {
		t.Errorf("the balance has the pairs %+v, want %+v", pairs, want)
	}
}

func TestIncompleteCut(t *testing.T) {
	ch := newTransferCluster(t)
	ch.transferInCircle()
	c := ch.currentCut()
	for name, bad := range map[string]allocator.Cut{
		"nothing": {}, "one missing": c[:2], "out of order": {c[1], c[0], c[2]}, "one twice": {c[0], c[0], c[2]},
	} {
		b := bad.Reconcile()
		if bad.IsComplete(3) || bad.MissesNoUnits() || bad.IsExact() || b.Balanced || len(b.Problems) == 0 {
			t.Errorf("%s: the balance is %+v, want an incomplete cut with problems", name, b)
		}
		bad.AvailableOrInTransit() // This must not panic.
	}
}

func flowTo(r *allocator.BucketReport, peer int) *allocator.TransferFlow {
	at := slices.IndexFunc(r.Flows, func(f allocator.TransferFlow) bool { return f.Peer == allocator.ShardID(peer) })
	return &r.Flows[at]
}

// TestBalanceDescribesMismatches corrupts one number at a time, and checks the description of the problem.
func TestBalanceDescribesMismatches(t *testing.T) {
	ch := newTransferCluster(t)
	ch.transferInCircle()
	ch.transferOut(int(allocator.AnchorShard("a", 3)), (int(allocator.AnchorShard("a", 3))+1)%3, 3)
	anchor := int(allocator.AnchorShard("a", 3))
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
		c := ch.currentCut()
		damage(&c[anchor])
		if b := c.Reconcile(); b.Balanced || !strings.Contains(strings.Join(b.Problems, "\n"), want) {
			t.Errorf("the problems are %q, want one that contains %q", b.Problems, want)
		}
	}
}
