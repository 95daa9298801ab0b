package leader

import (
	"testing"

	"stockade/shard/shardrpc"
)

// TestRedirectedReservationWaitsForNewsOfSplit redirects a reservation to a shard whose node has not learned of the
// split. The shard's ledger would assume that all shards are active, and could send the reservation to an inactive one.
func TestRedirectedReservationWaitsForNewsOfSplit(t *testing.T) {
	activeShards := 1
	f := New(Config{Shard: 1, ActiveShards: func() int { return activeShards }, AnchorShards: func() int { return 1 }})
	p := &shardrpc.Proposal{Command: newReserve(1, "hot", 1).AppendTo(nil), RedirectedFromShard0: true}
	if reason, home := f.checkHomeAfterSplit(nil, p); reason != shardrpc.ReasonNotReady || home != 1 {
		t.Errorf("before the news, the result is %v for shard %d, want a retry at shard 1", reason, home)
	}
	activeShards = 2
	if reason, _ := f.checkHomeAfterSplit(nil, p); reason != shardrpc.ReasonNone {
		t.Errorf("after the news, the result is %v, want the shard to decide", reason)
	}
}
