package ledger

import (
	"fmt"
	"testing"

	"stockade/allocator"
)

// runLines runs script lines, and returns the output of the last one.
func runLines(t *testing.T, sc *script, lines ...string) (output string) {
	t.Helper()
	for _, line := range lines {
		output = sc.runLine(line)
		for _, s := range sc.shards {
			if s.fatalErr != nil {
				t.Fatalf("%q stopped the shard: %v", line, s.fatalErr)
			}
		}
	}
	return output
}

func TestMovementLogLengthIsBounded(t *testing.T) {
	t.Parallel()
	const start, movements = 1_000_000, movementLogMergeThreshold + 100
	sc := &script{t: t, shards: map[int]*State{}}
	runLines(t, sc, "cluster", "begin 2000000", "put a key=p on_hand=0", "counted a key=c n=0 at=1000500")
	s := sc.state()
	for i := range allocator.Millis(movements) {
		s.appendToMovementLog(0, start+i, 1)
	}
	if got := len(s.stock.movements(0)); got >= movementLogMergeThreshold {
		t.Errorf("the movement log has %d entries, want fewer than %d", got, movementLogMergeThreshold)
	}
	// The last count, the end of any second, and a recent time still divide the movements exactly.
	for _, at := range []allocator.Millis{start + 500, start + 7999, start + movements - numExactMovements} {
		got := s.stock.at(0).bookInventory() - s.bookInventoryAt(0, at)
		if want := allocator.Quantity(start + movements - 1 - at); got != want {
			t.Errorf("%d units moved after %d, want %d", got, at, want)
		}
	}
}

func TestPendingMovementsReachAnchorInOneBatch(t *testing.T) {
	t.Parallel()
	const shipments = 50
	anchor := int(allocator.AnchorShard("a", 2))
	atAnchor, atHome := fmt.Sprintf("@%d ", anchor), fmt.Sprintf("@%d ", 1-anchor)
	deliver := fmt.Sprint(atHome, "deliver to=", anchor)
	sc := &script{t: t, shards: map[int]*State{}}
	runLines(t, sc, "cluster shards=2", "@0 begin 9000", "@1 begin 9000",
		atAnchor+"put a key=p on_hand=100", fmt.Sprint(atAnchor, "send a n=100 to=", 1-anchor),
		fmt.Sprint(atAnchor, "deliver to=", 1-anchor), atHome+"reserve key=k a=100", atHome+"confirm #1",
		atAnchor+"counted a key=c n=80 at=5020 left=a:0")
	wantOutbox := func(when string, want int) {
		t.Helper()
		if got := sc.shards[1-anchor].outboxes[anchor].len(); got != want {
			t.Fatalf("%s: the outbox has %d messages, want %d", when, got, want)
		}
	}
	for i := 1; i <= shipments; i++ {
		runLines(t, sc, fmt.Sprintf("%sship #1 key=s%d at=%d a=1", atHome, i, 5000+i))
	}
	wantOutbox("while the anchor is unreachable", 1)
	runLines(t, sc, deliver)
	wantOutbox("after the first acknowledgment", shipments-1)

	// A partly acknowledged batch holds back the next one, with or without a restart.
	runLines(t, sc, deliver+" unacknowledged", fmt.Sprint(atHome, "acknowledge through=10 to=", anchor),
		atHome+"ship #1 key=t1 at=6001 a=1")
	wantOutbox("after a partial acknowledgment", shipments-10)
	runLines(t, sc, atHome+"restart", atHome+"ship #1 key=t2 at=6002 a=1")
	wantOutbox("after a restart", shipments-10)

	got := runLines(t, sc, deliver, deliver, atAnchor+"stock a")
	if want := "on_hand=48 booked=48 short=0"; got != want {
		t.Errorf("the anchor reports %q, want %q", got, want)
	}
}
