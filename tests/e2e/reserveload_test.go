package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
)

// reserveWithoutRetries reserves single units until during returns, and returns their number. It never retries a
// request, and every request must succeed.
func reserveWithoutRetries(t *testing.T, addr, sku string, during func()) int64 {
	t.Helper()
	run := startLoad(fromCallers(8, reservePause), func(int) error {
		// wait_ms allows for a busy machine.
		body := map[string]any{"sku": sku, "quantity": 1, "ttl_seconds": 3600, "wait_ms": 20_000}
		resp, err := apitest.Call(http.MethodPost, addr, "/v1/reservations", "", body)
		if err == nil && resp.Status != http.StatusCreated {
			return fmt.Errorf("got %d %s, want 201", resp.Status, resp.Body)
		}
		return err
	})
	defer run.expectNoFailures(t, "reserve requests") // The failures can explain a t.Fatal in during.
	run.stopAfter(during)
	return int64(run.succeeded)
}

// checkOutWithoutRetries is like reserveWithoutRetries, but confirms each reservation. Its requests have no idempotency
// key, with which net/http would resend them after a broken connection.
func checkOutWithoutRetries(t *testing.T, addr, sku string, during func()) int64 {
	t.Helper()
	post := func(path string, body any, wantStatus int) (reservation api.Reservation, err error) {
		resp, err := apitest.CallWith(apitest.PatientClient, http.MethodPost, addr, path, "", body)
		if err != nil {
			return reservation, err
		}
		if resp.Status != wantStatus {
			return reservation, fmt.Errorf("%s returned %d %s, want %d", path, resp.Status, resp.Body, wantStatus)
		}
		err = json.Unmarshal(resp.Body, &reservation)
		return reservation, err
	}
	run := startLoad(fromCallers(8, reservePause), func(int) error {
		reservation, err := post("/v1/reservations", map[string]any{"sku": sku, "quantity": 1}, http.StatusCreated)
		if err == nil {
			_, err = post("/v1/reservations/"+reservation.ID+"/confirm", nil, http.StatusOK)
		}
		return err
	})
	defer run.expectNoFailures(t, "checkouts") // The failures can explain a t.Fatal in during.
	run.stopAfter(during)
	return int64(run.succeeded)
}

// reservePause is how long a caller waits after a rejection, or between its calls if it never retries.
const reservePause = 10 * time.Millisecond

// reserveWithClient reserves single units with the Go client until during returns, and returns their number. The
// only allowed error is insufficient stock.
func reserveWithClient(t *testing.T, cfg client.Config, sku string, during func(sold *atomic.Int64)) int64 {
	t.Helper()
	cfg.Timeout = clitest.Timeout
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var sold atomic.Int64
	run := startLoad(fromCallers(32, 0), func(number int) error {
		_, err := c.Reserve(t.Context(), fmt.Sprintf("%s-%d", sku, number), api.ReserveRequest{SKU: sku, Quantity: 1, TTLSeconds: 3600})
		if errors.Is(err, client.InsufficientStock) {
			time.Sleep(reservePause)
			return nil
		}
		if err == nil {
			sold.Add(1)
		}
		return err
	})
	defer run.expectNoFailures(t, "Reserve calls") // The failures can explain a t.Fatal in during.
	run.stopAfter(func() { during(&sold) })
	return sold.Load()
}

// waitForReservations waits until the counter has reached want.
func waitForReservations(t *testing.T, sold *atomic.Int64, want int64) {
	t.Helper()
	await.Eventually(t, "reservations continue", func() error {
		if n := sold.Load(); n < want {
			return fmt.Errorf("%d of %d units are reserved", n, want)
		}
		return nil
	})
}
