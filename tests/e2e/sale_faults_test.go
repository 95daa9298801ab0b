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
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// saleFault is a fault that is injected while buyers are in the shop. inject reports whether the fault hit the work
// that it is meant to interrupt. If not, the fault is injected again.
type saleFault struct {
	name   string
	inject func(*wholeSale, *testing.T) bool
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

// stopSales stops and resumes all sales. A checkout that starts in between must end at once. It reports whether a buyer
// who had a cart before the stop kept it after a rejected edit, and paid for it.
func (s *wholeSale) stopSales(t *testing.T) bool {
	s.restock(t, shoeSizes[2], 1)
	early := s.newVisit(s.newBuyer(), shoeSizes[2], 1)
	if !early.checkOut() {
		return false
	}
	s.cluster.administer(t, http.MethodPost, "/v1/cluster/stop-sales", nil)
	paid := early.edit("socks", "1") && early.checkout.Reason == "sku-paused" && early.pay("good")
	s.expectRejection(t, s.newBuyer(), shoeSizes[2], "sku-paused")
	s.cluster.administer(t, http.MethodPost, "/v1/cluster/resume-sales", nil)
	return paid
}

// failingShard returns the shard that loses its leader in this drop. It is shard 0 in the first drop, and the next
// active shard in the second.
func (s *wholeSale) failingShard() int { return (s.drop - 1) % s.cluster.activeShards }

func (s *wholeSale) killLeader(t *testing.T) bool {
	s.cluster.waitForLeader(t, s.failingShard()).Kill(t)
	return true
}

func (s *wholeSale) restartNode(t *testing.T) bool {
	s.cluster.waitForLeader(t, s.failingShard())
	stopped := slices.IndexFunc(s.cluster.nodes, func(node *proctest.Process) bool { return !node.IsRunning() })
	s.cluster.nodes[stopped].Start(t)
	return true
}

// killShop kills and restarts the shop. It reports whether a checkout was in the middle of a call to Stockade.
func (s *wholeSale) killShop(t *testing.T) bool {
	s.shop.Kill(t)
	interrupted := slices.ContainsFunc(s.shop.checkouts(t), func(c shopCheckout) bool {
		return slices.Contains([]string{"reserving", "changing", "extending", "confirming", "canceling", "returning"}, c.State)
	})
	s.shop.Start(t)
	return interrupted
}

// failHalfOfWebhooks starts a partial outage of the webhook, which continues during the next faults.
func (s *wholeSale) failHalfOfWebhooks(t *testing.T) bool {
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
	return true
}

// killExporters kills and restarts both exporters. One has written rows but not its cursor, and the other has sent an
// event but has no response.
func (s *wholeSale) killExporters(t *testing.T) bool {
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
	return true
}

// exhaustRateLimit uses up the quota of the shop's token on one target, with reserve requests that have no purchase
// token. It reports whether the target accepted a confirmation while it rejected the waiting room's polls.
func (s *wholeSale) exhaustRateLimit(*testing.T) bool {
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
	return pollIsRejected() && status(http.MethodPost, confirm, nil) == http.StatusOK && pollIsRejected()
}
