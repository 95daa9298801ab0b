package router

import (
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/fakeshards"
	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
)

// TestDeleteWithLostResponse checks that a delete succeeds if its command is applied and then resent, and that it spares
// a SKU that was created under the same name in between.
func TestDeleteWithLostResponse(t *testing.T) {
	for _, recreate := range []bool{false, true} {
		c := newFakeCluster(t, 1)
		r := c.routerWithFormat(t, format.Newest)
		mustCreateSKU(t, r, "lamp", 1)
		mustPause(t, r, "lamp")
		proposals := 0
		c.InjectFaults(func(*shardrpc.Proposal) fakeshards.Fault {
			proposals++
			if proposals == 1 {
				return fakeshards.LostResponse
			}
			if proposals == 2 && recreate {
				c.MustApply(0, allocator.PutSKU{SKU: "lamp", HasOnHand: true, OnHand: 4, Paused: true}.AppendTo(nil))
			}
			return fakeshards.NoFault
		})
		if err := r.DeleteSKU(t.Context(), "lamp", 0); err != nil {
			t.Errorf("with recreate=%t, DeleteSKU returned %v, want success", recreate, err)
		}
		if _, err := r.ReadAtAnchor(t.Context(), "lamp"); (err == nil) != recreate {
			t.Errorf("with recreate=%t, reading the SKU returned %v, want only a recreated SKU to exist", recreate, err)
		}
	}
}
