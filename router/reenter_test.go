package router

import (
	"testing"

	"stockade/router/api"
	"stockade/tests/harness/fakeshards"
)

func TestAdmissionWeighsReenteredOrders(t *testing.T) {
	c := newFakeCluster(t, 1)
	r := c.router(t)
	c.InjectFaults(fakeshards.AlwaysFault(fakeshards.HoldProposal))
	orders := []api.ReenterOrder{{IdempotencyKey: "order", Lines: numberedLines("sku-", 100)}}
	collector := &outcomeCollector{outcomes: make([]Outcome, len(orders)), finished: make(chan error, 1)}
	r.ReenterOrdersAsync(t.Context(), orders, collector)
	if got := r.inFlight.Load(); got != 100 {
		t.Errorf("an order with 100 lines holds %d permits, want 100", got)
	}
	c.ApplyHeldProposals()
	if err := <-collector.finished; err != nil {
		t.Errorf("the batch returned %v, want no error", err)
	}
}
