package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/rounds"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// saleFault is a fault that is injected while buyers are in the shop. If the fault misses the work that it is
// meant to interrupt, it is injected again.
type saleFault struct {
	name   string
	inject func(*wholeSale, *testing.T, *rounds.Round)
}

// saleFaults lists the faults of each drop in order. The shop is killed once in a healthy cluster, and once while a
// node is down.
var saleFaults = []saleFault{
	{"staff stop all sales", (*wholeSale).stopSales},
	{"a bot exhausts the shop's rate limit", (*wholeSale).exhaustRateLimit},
	{"the shop is killed during a call", (*wholeSale).killShop},
	{"the webhook fails half of its requests", (*wholeSale).failHalfOfWebhooks},
	{"the leader is killed", (*wholeSale).killLeader},
	{"the exporters are killed during a delivery", (*wholeSale).killExporters},
	{"the shop is killed while a node is down", (*wholeSale).killShop},
	{"the node restarts after a failover", (*wholeSale).restartNode},
}

// stopSales stops and resumes all sales. A checkout that starts in between must end at once. A buyer who had a cart
// before the stop must keep it after a rejected edit, and can pay for it.
func (s *wholeSale) stopSales(t *testing.T, round *rounds.Round) {
	s.restock(t, shoeSizes[2], 1)
	early := s.newVisit(s.newBuyer(), shoeSizes[2], 1)
	began := time.Now()
	if !early.checkOut() {
		s.stopIfAborted(t)
		if !early.failedWith("insufficient-stock") && !early.checkout.hasExpired() {
			t.Fatalf("before the stop, the checkout is %+v, want it to be reserved, sold out or expired", early.checkout)
		}
		round.RequireSetup(false, "the crowd has taken the last unit")
		return
	}
	s.cluster.administer(t, http.MethodPost, "/v1/cluster/stop-sales", nil)
	round.RecordDelay("the stop", time.Since(began))
	early.expectSteps(round, "keeps the cart and pays during a stop", func(v *shopVisit) bool {
		cart := v.checkout.Lines
		return v.edit("socks", "1") && v.checkout.Lines == cart && v.pay("good")
	})
	s.expectRejection(t, s.newBuyer(), shoeSizes[2], "sku-paused")
	s.cluster.administer(t, http.MethodPost, "/v1/cluster/resume-sales", nil)
}

// failingShard returns the shard that loses its leader in this drop. It is shard 0 in the first drop, and the next
// active shard in the second.
func (s *wholeSale) failingShard() int { return (s.drop - 1) % s.cluster.activeShards }

func (s *wholeSale) killLeader(t *testing.T, _ *rounds.Round) {
	s.cluster.waitForLeader(t, s.failingShard()).Kill(t)
}

func (s *wholeSale) restartNode(t *testing.T, _ *rounds.Round) {
	s.cluster.waitForLeader(t, s.failingShard())
	stopped := slices.IndexFunc(s.cluster.nodes, func(node *proctest.Process) bool { return !node.IsRunning() })
	s.cluster.nodes[stopped].Start(t)
}

// killShop kills the shop while a checkout is in the middle of a call to Stockade, and restarts it.
func (s *wholeSale) killShop(t *testing.T, round *rounds.Round) {
	s.shop.Kill(t)
	interrupted := slices.ContainsFunc(s.shop.checkouts(t), func(c shopCheckout) bool {
		return slices.Contains([]string{"reserving", "changing", "extending", "confirming", "canceling", "returning"}, c.State)
	})
	s.shop.Start(t)
	round.RequireSetup(interrupted, "no checkout was calling Stockade")
}

// failHalfOfWebhooks starts a partial outage of the webhook, which continues during the next faults.
func (s *wholeSale) failHalfOfWebhooks(t *testing.T, _ *rounds.Round) {
	receiver := s.exporters.receiver
	before := receiver.failedEvents()
	receiver.failHalfOf(s.buyers / 2 * 2) // With an even number, the first request fails.
	s.restock(t, shoeSizes[1], 1)         // The exporter now has an event, even if all buyers are waiting.
	await.Eventually(t, "the webhook rejects an event", func() error {
		if receiver.failedEvents() == before {
			return errors.New("no request has failed")
		}
		return nil
	})
}

// killExporters kills and restarts both exporters. One has written rows but not its cursor, and the other has sent an
// event but has no response.
func (s *wholeSale) killExporters(t *testing.T, _ *rounds.Round) {
	e := s.exporters
	conn, err := pgx.Connect(t.Context(), e.db.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context()) // This releases the lock.
	if _, err := conn.Exec(t.Context(), `BEGIN; LOCK stockade_position IN EXCLUSIVE MODE`); err != nil {
		t.Fatal(err)
	}
	stalled := e.receiver.stallNextDelivery()
	s.restock(t, shoeSizes[0], 1) // The exporters now have an event, even if all buyers are waiting.
	await.Eventually(t, "the exporter tries to save its cursor", func() error {
		const query = `SELECT count(*) FROM pg_locks WHERE NOT granted AND relation = 'stockade_position'::regclass`
		if queryValue[int](t, e.db.URL, query) == 0 {
			return errors.New("no connection is waiting for the table")
		}
		return nil
	})
	select {
	case id := <-stalled:
		s.interruptedDeliveries = append(s.interruptedDeliveries, id)
	case <-time.After(clitest.Timeout):
		t.Fatal("timed out waiting for a delivery to the webhook")
	}
	for _, exporter := range []*proctest.Process{e.toPostgres, e.toWebhook} {
		exporter.Kill(t)
		exporter.Start(t)
	}
}

// exhaustRateLimit uses up the quota of the shop's token on one target, with reserve requests that have no purchase
// token. The target must accept a confirmation while it rejects the waiting room's polls.
func (s *wholeSale) exhaustRateLimit(_ *testing.T, round *rounds.Round) {
	status := func(method, path string, body any) int {
		resp, _ := apitest.CallWith(s.cluster.asShop, method, s.cluster.targets()[0].HTTP, path, "", body)
		return resp.Status // It is 0 after an error.
	}
	pollIsRejected := func() bool {
		return status(http.MethodGet, "/v1/skus/"+shoeSizes[0]+"/admission", nil) == http.StatusTooManyRequests
	}
	var flood []api.ReserveRequest
	for i := range 2 * shopRequestsPerSecond {
		flood = append(flood, api.ReserveRequest{SKU: shoeSizes[0], Quantity: 1, BuyerID: fmt.Sprint("bot-", i)})
	}
	status(http.MethodPost, "/v1/reservations/batch", map[string]any{"reservations": flood})
	confirm := "/v1/reservations/" + s.regularsOrder.checkout.ReservationID + "/confirm"
	if !round.RequireSetup(pollIsRejected(), "the flood did not exhaust the quota") {
		return
	}
	got := status(http.MethodPost, confirm, nil)
	if got == http.StatusServiceUnavailable || got == http.StatusGatewayTimeout {
		round.RecordStall("the cluster was unavailable")
	}
	round.ExpectUnlessStalled(got == http.StatusOK, "a confirmation returned %d while the quota was exhausted, want 200", got)
	round.RequireSetup(pollIsRejected(), "the quota recovered during the confirmation")
}
