package cli

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
)

const advanceClockPath = "/v1/dev/advance-clock"

// advanceDevClock advances the clock of "stockade dev", and returns the new time.
func advanceDevClock(t *testing.T, addrs addresses, to api.Time) api.Time {
	t.Helper()
	var response struct {
		Now api.Time `json:"now"`
	}
	apitest.MustCall(t, http.StatusOK, http.MethodPost, addrs.Ops, advanceClockPath, "", map[string]any{"to": to}).Decode(t, &response)
	return response.Now
}

func newDevClients(t *testing.T, addrs addresses) (*client.Client, *client.Stock) {
	t.Helper()
	shop, err := client.New(client.Config{Nodes: []string{addrs.HTTP}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(shop.Close)
	stock, err := client.NewStock(client.Config{Nodes: []string{addrs.Ops}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stock.Close)
	return shop, stock
}

// mustSucceed returns a function that takes the results of a client's call, and fails the test after an error.
func mustSucceed(t *testing.T, operation string) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s returned %v, want success", operation, err)
		}
	}
}

// TestDevClockTakesEffectAtOnce reads the effects of an advance without waiting. With four nodes, one node has no
// replica of shard 0, and learns of the advance later than the others.
func TestDevClockTakesEffectAtOnce(t *testing.T) {
	suite.Require(t, suite.Slow)
	addrs := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "4", "--in-use", "2")...).addrs
	shop, stock := newDevClients(t, addrs)
	var reservations []*api.Reservation
	for i := range 20 {
		reservation, err := shop.Reserve(t.Context(), "", api.ReserveRequest{SKU: "demo", Quantity: 1, BuyerID: fmt.Sprint("buyer-", i)})
		if err != nil {
			t.Fatal(err)
		}
		reservations = append(reservations, reservation)
	}
	start := api.TimeOf(time.Now().Add(15 * time.Minute)) // The reservations have expired by then, but are still retained.
	mustSucceed(t, "Change")(stock.Change(t.Context(), "demo", map[string]any{"sale_starts_at": start}))
	var cluster api.Cluster
	apitest.MustCall(t, http.StatusOK, http.MethodGet, addrs.Ops, "/v1/cluster", "", nil).Decode(t, &cluster)

	if now := advanceDevClock(t, addrs, start); now != start {
		t.Errorf("the advance returned %v, want %v", now, start)
	}
	for _, node := range cluster.Nodes {
		var got api.Availability
		apitest.MustCall(t, http.StatusOK, http.MethodGet, node.HTTP, "/v1/skus/demo/availability", "", nil).Decode(t, &got)
		if got.Status != api.SaleOn || got.Available != 1000 {
			t.Errorf("node %s reports %+v, want an open sale with 1000 units", node.ID, got)
		}
	}
	for _, reservation := range reservations {
		if got, err := shop.Reservation(t.Context(), reservation.ID); err != nil || got.Status != "expired" {
			t.Errorf("Reservation returned %+v and %v, want an expired reservation", got, err)
		}
	}
	apitest.ReserveOne(t, addrs.HTTP, "demo", "after-the-start")
}

// TestDevClockIgnoresRetriesAndBadInput checks that a reservation of ten minutes outlasts such requests.
func TestDevClockIgnoresRetriesAndBadInput(t *testing.T) {
	suite.Require(t, suite.Slow)
	addrs := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs
	tomorrow := api.TimeOf(time.Now().Add(24 * time.Hour))
	advanceDevClock(t, addrs, tomorrow)
	reservation := apitest.ReserveOne(t, addrs.HTTP, "demo", "key")

	for _, body := range []map[string]any{
		{}, {"to": nil}, {"to": 3600}, {"to": "tomorrow"}, {"to": "2100-01-01T00:00:00Z"}, {"to": "9999-01-01T00:00:00Z"},
		{"to": reservation.ExpiresAt, "seconds": 60},
	} {
		apitest.MustCall(t, http.StatusBadRequest, http.MethodPost, addrs.Ops, advanceClockPath, "", body)
	}
	for _, to := range []api.Time{tomorrow, api.TimeOf(time.Now()), 1} {
		if now := advanceDevClock(t, addrs, to); now < tomorrow || now >= reservation.ExpiresAt {
			t.Errorf("an advance to %v returned %v, want a time from %v to %v", to, now, tomorrow, reservation.ExpiresAt)
		}
	}
	wantStockLevels(t, addrs, "demo", stockLevels{available: 999, reserved: 1})

	advanceDevClock(t, addrs, reservation.ExpiresAt-1) // The next advance is shorter than a second.
	advanceDevClock(t, addrs, reservation.ExpiresAt)
	shop, _ := newDevClients(t, addrs)
	if got, err := shop.Reservation(t.Context(), reservation.ID); err != nil || got.Status != "expired" {
		t.Errorf("Reservation returned %+v and %v, want an expired reservation", got, err)
	}
}

// TestDevClockKeepsGeneratedKeysValid calls each operation that has an idempotency key, with keys that seem to be older
// than the retention period and the return window.
func TestDevClockKeepsGeneratedKeysValid(t *testing.T) {
	suite.Require(t, suite.Slow)
	addrs := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs
	shop, stock := newDevClients(t, addrs)
	ctx := t.Context()
	now := advanceDevClock(t, addrs, api.TimeOf(time.Now().AddDate(2, 0, 0)))

	mustSucceed(t, "Create")(stock.Create(ctx, "", "mug", api.PutSKURequest{OnHand: new(int64(10))}))
	mustSucceed(t, "Restock")(stock.Restock(ctx, "", "mug", api.RestockRequest{Quantity: 5}))
	mustSucceed(t, "Adjust")(stock.Adjust(ctx, "", "mug", api.AdjustRequest{Delta: -1, Reason: "broken"}))
	mustSucceed(t, "Count")(stock.Count(ctx, "", "mug", api.CountRequest{Counted: 14, CountedAt: now}))
	mustSucceed(t, "Move")(stock.Move(ctx, "", "mug", api.MoveRequest{ToSKU: "demo", Quantity: 1}))
	mustSucceed(t, "Pause")(stock.Pause(ctx, "", "mug"))
	mustSucceed(t, "Resume")(stock.Resume(ctx, "", "mug"))

	order, err := shop.Reserve(ctx, "", api.ReserveRequest{SKU: "demo", Quantity: 1})
	mustSucceed(t, "Reserve")(order, err)
	mustSucceed(t, "Change")(shop.Change(ctx, "", order.ID, 1, api.ChangeRequest{Lines: []api.Line{{SKU: "demo", Quantity: 2}}}))
	mustSucceed(t, "Confirm")(shop.Confirm(ctx, order.ID))
	oneMug := api.Line{SKU: "mug", Quantity: 1}
	exchange := api.ExchangeRequest{Lines: []api.Line{oneMug}, InsteadOf: []api.Line{{SKU: "demo", Quantity: 1}}}
	mustSucceed(t, "Exchange")(shop.Exchange(ctx, "", order.ID, exchange))
	mustSucceed(t, "Ship")(shop.Ship(ctx, "", order.ID, oneMug))
	cancellation := api.CancelShipmentRequest{Lines: []api.Line{oneMug}, HappenedAt: advanceDevClock(t, addrs, now+60_000)}
	mustSucceed(t, "CancelShipment")(shop.CancelShipment(ctx, "", order.ID, cancellation))
	mustSucceed(t, "Return")(shop.Return(ctx, "", order.ID, oneMug))

	mustSucceed(t, "JoinWaitlist")(shop.JoinWaitlist(ctx, "", api.WaitlistRequest{SKU: "mug", Quantity: 100, BuyerID: "ann"}))
	mustSucceed(t, "ClearWaitlist")(stock.ClearWaitlist(ctx, "", "mug"))
	mustSucceed(t, "ResetBuyers")(stock.ResetBuyers(ctx, "", "mug"))
}

// TestDevRoutes checks which commands serve the routes that advance the clock and that kill a node.
func TestDevRoutes(t *testing.T) {
	suite.Require(t, suite.Slow)
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs
	for _, tc := range []struct {
		name                string
		args                []string
		wantClock, wantKill int
	}{
		{"dev", clitest.WithFreePortFlags("dev"), http.StatusOK, http.StatusNotFound},
		{"demo", clitest.WithFreePortFlags("dev", "--demo"), http.StatusOK, http.StatusNoContent},
		{
			"dev with a data directory", clitest.WithFreePortFlags("dev", "--nodes", "2", "--data-dir", filepath.Join(t.TempDir(), "data")),
			http.StatusNotFound, http.StatusNotFound,
		},
		{
			"node", clitest.WithFreePortFlags("node", "--id", "a", "--initial-cluster", "a=127.0.0.1:1", "--data-dir", filepath.Join(t.TempDir(), "data")),
			http.StatusNotFound, http.StatusNotFound,
		},
		{
			"router", []string{"router", "--http", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--initial-cluster", "n1=" + dev.Peer},
			http.StatusNotFound, http.StatusNotFound,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			addrs := startCLI(t, tc.args...).addrs
			apitest.MustCall(t, tc.wantKill, http.MethodPost, addrs.Ops, "/v1/demo/n2/kill", "", nil)
			body := map[string]any{"to": api.TimeOf(time.Now().Add(time.Hour))}
			response := apitest.MustCall(t, tc.wantClock, http.MethodPost, addrs.Ops, advanceClockPath, "", body)
			if tc.wantClock == http.StatusNotFound && !strings.Contains(string(response.Body), "without --data-dir") {
				t.Errorf("the response is %s, want it to say which command has the route", response.Body)
			}
			apitest.MustCall(t, http.StatusNotFound, http.MethodPost, addrs.HTTP, advanceClockPath, "", body)
		})
	}
}
